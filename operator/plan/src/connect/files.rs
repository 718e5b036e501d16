//! Keeps connectors away from the workers' password and from the secrets of other connectors.
//!
//! Tasks run in the worker's process, so only their settings can be checked. The file source of the image has a list of
//! allowed folders. The settings of other plug-ins are unknown: no value may name the operator's folders or providers.

use super::names::{SECRETS_FOLDER, USER_FOLDER};
use crate::{Reason, Refusal};

/// The folders of `spec.connect.volumes`, and the workers' scratch folder.
const GIVEN: [&str; 2] = ["/mnt/", "/tmp/"];

/// The error does not contain the value, which may come from a Secret.
pub(crate) fn check(class: &str, key: &str, value: &str) -> Result<(), Refusal> {
    let path = normalize(value.trim());
    let is_given = value.trim().starts_with('/')
        && !value.contains("${")
        && GIVEN.iter().any(|one| path.starts_with(one));
    // `/var/run` and `/proc/self/root/run` lead to the same folders.
    let is_private = [SECRETS_FOLDER, USER_FOLDER].iter().any(|folder| path.contains(folder))
        || path.ends_with("/run/klamm")
        || value.contains("${klamm");
    let problem = if is_private {
        "refers to the credentials of the workers; use spec.secretConfig for a secret"
    } else if class.contains("FileStreamSource") && key == "file" && !is_given {
        "must be a file below /tmp, or below /mnt, where spec.connect.volumes of the Cluster are"
    } else {
        return Ok(());
    };
    Err(Refusal::new(Reason::InvalidConfig, format!("the setting {key} {problem}")))
}

/// Resolves `.`, `..` and repeated slashes. The result begins with a slash.
fn normalize(path: &str) -> String {
    let mut parts = vec![];
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            name => parts.push(name),
        }
    }
    format!("/{}", parts.join("/"))
}
