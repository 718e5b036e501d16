//! Finds the classes that Java's worker would lack, without starting it.

use super::{jars, settings::Files};
use klamm_connect_core::{Problem, Properties, Settings, common};
use std::{
    fs,
    io::{self, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

pub const PLUGIN_PATH: &str = "plugin.path";
const FOLDER_DEPTH: usize = 8;

/// Adds a problem for each class that is neither Kafka's, nor installed, nor about to be downloaded. A jar can name
/// further jars, which the search misses. So it only warns before a start, where the worker itself decides.
pub fn report_missing(files: &mut Files, is_downloaded: impl Fn(&str) -> bool, only_check: bool) {
    let places = own_places(&files.worker.settings.0);

    for file in files.connectors.iter_mut().chain([&mut files.worker]) {
        for key in class_keys(&file.settings) {
            let class = file.settings.0.get(&key).map_or("", |class| class.trim());
            if class.is_empty()
                || class.contains("${")
                || may_be_built_in(&key, class)
                || is_downloaded(class)
            {
                continue;
            }

            // A short name may lack its ending.
            let mut names = ["", "Connector", "Converter"].iter().map(|ending| format!("{class}{ending}"));
            if !names.any(|name| may_be_installed(&places, &name)) {
                let message = format!(
                    "the Java worker has no class {class}; install its plug-in in {PLUGIN_PATH}. The native \
                     worker's built-in classes are not available in Java"
                );
                let problem =
                    if only_check { Problem::error(key, message) } else { Problem::warning(key, message) };
                file.problems.push(problem);
            }
        }
    }
}

fn class_keys(settings: &Settings) -> Vec<String> {
    let mut keys = Vec::from(
        [common::CLASS.name, "key.converter", "value.converter", "header.converter"].map(str::to_owned),
    );
    for list in [&common::TRANSFORMS, &common::PREDICATES] {
        keys.extend(settings.list(list).into_iter().map(|name| format!("{}.{name}.type", list.name)));
    }
    keys
}

/// The jars that `klamm connect` downloads have all of Kafka's classes except MirrorMaker's.
fn may_be_built_in(key: &str, class: &str) -> bool {
    if class.contains('.') {
        class.starts_with("org.apache.kafka.") && !class.contains(".mirror.")
    } else if key == common::CLASS.name {
        class.starts_with("FileStream")
    } else {
        !["Avro", "Protobuf", "JsonSchema"].contains(&class.trim_end_matches("Converter"))
    }
}

/// The files and folders in which the worker finds classes of the user.
pub fn own_places(worker: &Properties) -> Vec<PathBuf> {
    let plugins = worker.get(PLUGIN_PATH).into_iter().flat_map(|list| list.split(','));
    let class_path = std::env::var("CLASSPATH").unwrap_or_default();
    let places = plugins.chain(class_path.split(':')).map(str::trim).filter(|place| !place.is_empty());

    places.map(|place| Path::new(".").join(place.trim_end_matches('*'))).chain(jars::installed()).collect()
}

/// Returns true if the user has installed this class for a Java worker with these settings.
pub fn has_plugin(worker: &Properties, class: &str) -> bool {
    may_be_installed(&own_places(worker), class)
}

pub fn may_be_installed(places: &[PathBuf], class: &str) -> bool {
    let entry = class.replace('.', "/") + ".class";
    places.iter().any(|place| may_have(place, &entry, FOLDER_DEPTH))
}

fn may_have(place: &Path, entry: &str, depth: usize) -> bool {
    // Only the worker can resolve a reference.
    if place.to_string_lossy().contains("${") || place.ends_with(entry) {
        return true;
    }

    match fs::read_dir(place) {
        Ok(children) => {
            depth > 0 && children.flatten().any(|child| may_have(&child.path(), entry, depth - 1))
        }
        Err(_) => {
            let is_archive = place.extension().is_some_and(|ending| ending == "jar" || ending == "zip");
            is_archive
                && read_tail(place).is_ok_and(|tail| memchr::memmem::find(&tail, entry.as_bytes()).is_some())
        }
    }
}

/// A jar ends with the names of its entries, as plain text.
fn read_tail(jar: &Path) -> io::Result<Vec<u8>> {
    const BYTES: u64 = 32 << 20;

    let mut file = fs::File::open(jar)?;
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(BYTES)))?;
    let mut tail = Vec::new();
    file.read_to_end(&mut tail)?;
    Ok(tail)
}
