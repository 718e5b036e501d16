//! Keeps connectors away from the workers' password and from the secrets of other connectors.
//!
//! Tasks run in the worker's process, so only their settings can be checked. The file connectors of the image are
//! kept out of some folders. The settings of other plug-ins are unknown: no value may name the operator's folders or providers.

use super::names::{SECRETS_FOLDER, USER_FOLDER};
use crate::{Reason, Refusal, cluster::CONFIG_FOLDER};

/// The folders of `spec.connect.volumes`, and the workers' scratch folder.
const GIVEN: [&str; 2] = ["/mnt/", "/tmp/"];

/// The writable files of a worker that are in no volume. The root file system is read-only.
const KERNEL: [&str; 3] = ["/dev", "/proc", "/sys"];
/// The credentials that the operator and Kubernetes mount, and the workers' settings.
const MOUNTED: [&str; 3] = ["/run", "/var/run", CONFIG_FOLDER];
const STREAMS: [&str; 3] = ["/dev/null", "/dev/stderr", "/dev/stdout"];

/// The error does not contain the value, which may come from a Secret.
pub(crate) fn check(class: &str, key: &str, value: &str) -> Result<(), Refusal> {
    // Java also trims control characters.
    let value = value.trim_matches(|letter: char| letter <= ' ' || letter.is_whitespace());
    let problem = if is_private(value) {
        "refers to the credentials of the workers; use spec.secretConfig for a secret"
    } else if key == "config.providers" || key.ends_with(".config.providers") {
        // Kafka creates the providers that any of its configurations names, without the limits of the workers' own.
        "would let the connector read any file; put the provider into spec.connect.config of the Cluster"
    } else if is_input(class, key) && !may_read(value) {
        "must be a plain path outside of /dev, /proc, /sys, /run and /etc/klamm; spec.connect.volumes of the Cluster \
         are below /mnt"
    } else if key == "file" && class.contains("FileStreamSink") && !may_write(value) {
        "must be a file in a volume of the workers, or /dev/stdout"
    } else {
        return Ok(());
    };
    Err(Refusal::new(Reason::InvalidConfig, format!("the setting {key} {problem}")))
}

fn is_input(class: &str, key: &str) -> bool {
    (key == "file" && class.contains("FileStreamSource"))
        || (key == "schema.filename" && class.contains("Datagen"))
}

/// A value may contain paths among other text, and a `..` in that text must not hide them. So each part counts alone,
/// too. `/var/run` and `/proc/self/root/run` lead to the same folders as `/run`.
fn is_private(value: &str) -> bool {
    let parts = value.split(|letter: char| letter.is_whitespace() || ":,;=?&#{}\"'".contains(letter));
    let is_private_path = |path: String| {
        [SECRETS_FOLDER, USER_FOLDER].iter().any(|folder| path.contains(folder))
            || path.ends_with("/run/klamm")
    };
    value.contains("${klamm") || parts.chain([value]).map(normalize).any(is_private_path)
}

/// An image of the user can have another working folder and more links. So a relative path counts from the root, and
/// `..` is allowed only on the way to a given folder.
fn may_read(file: &str) -> bool {
    let is_given = file.starts_with('/') && GIVEN.iter().any(|folder| normalize(file).starts_with(folder));
    let is_plain = !file.contains("${") && (is_given || file.split('/').all(|part| part != ".."));
    is_plain && !enters(file, &KERNEL) && !enters(file, &MOUNTED)
}

/// A relative path begins in `/tmp`.
fn may_write(file: &str) -> bool {
    let path = if file.starts_with('/') { file.to_owned() } else { format!("/tmp/{file}") };
    STREAMS.contains(&file) || !enters(&path, &KERNEL)
}

/// Each step counts, because `..` does not undo a link: `/proc/thread-self/../../mem` is not `/mem`.
fn enters(path: &str, folders: &[&str]) -> bool {
    let mut parts = vec![];
    path.split('/').any(|part| {
        step(&mut parts, part);
        folders.iter().any(|folder| folder.split('/').skip(1).eq(parts.iter().copied()))
    })
}

/// Resolves `.`, `..` and repeated slashes. The result begins with a slash.
fn normalize(path: &str) -> String {
    let mut parts = vec![];
    path.split('/').for_each(|part| step(&mut parts, part));
    format!("/{}", parts.join("/"))
}

fn step<'a>(parts: &mut Vec<&'a str>, part: &'a str) {
    match part {
        "" | "." => {}
        ".." => drop(parts.pop()),
        name => parts.push(name),
    }
}
