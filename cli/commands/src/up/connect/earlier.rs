//! Tells a worker which connectors `klamm up` of 309b13e5 has run natively (docs/internals/mappings.md).
//!
//! That version wrote the worker's file, then a file for each connector, and then the log, which names the kind of
//! worker. A file that is older than the worker's is left from another start.

use crate::local::replace_secret;
use klamm_operator_api::WorkerKind;
use serde_json::Value;
use std::{
    fs::{self, File},
    io::{BufRead, BufReader},
    path::Path,
};

/// It must precede the start of the worker, which replaces its file and its log.
pub fn keep(folder: &Path, worker: &str, next: WorkerKind) -> anyhow::Result<()> {
    let file = folder.join(format!("{worker}.offsets.earlier"));
    if next == WorkerKind::Native {
        if let Some(names) = native_connectors(folder, worker).filter(|names| !names.is_empty()) {
            replace_secret(&file, &serde_json::to_string(&names)?)?;
        }
    } else if file.exists() {
        fs::remove_file(&file)?;
    }
    Ok(())
}

fn native_connectors(folder: &Path, worker: &str) -> Option<Vec<String>> {
    let started = fs::metadata(folder.join(format!("{worker}.properties"))).ok()?.modified().ok()?;
    let open = |name: String| -> Option<BufReader<File>> {
        let file = File::open(folder.join(name)).ok()?;
        let modified = file.metadata().ok()?.modified().ok()?;
        (modified >= started).then(|| BufReader::new(file))
    };

    let first_line = open(format!("{worker}.log"))?.lines().next()?.ok()?;
    if !first_line.starts_with("taking the native worker") {
        return None;
    }

    let mut names = Vec::new();
    while let Some(file) = open(format!("{worker}-{}.json", names.len())) {
        let connector: Value = serde_json::from_reader(file).ok()?;
        names.push(connector["name"].as_str()?.to_owned());
    }
    Some(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_connectors_of_the_last_native_start_are_kept() {
        let folder = std::env::temp_dir().join(format!("klamm-earlier-{}", std::process::id()));
        fs::create_dir_all(&folder).unwrap();
        for (name, text) in
            [("w.properties", ""), ("w-0.json", r#"{"name":"a"}"#), ("w-1.json", r#"{"name":"b"}"#)]
        {
            fs::write(folder.join(name), text).unwrap();
        }
        File::open(folder.join("w-1.json")).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();

        for (last, next, expected) in [
            ("Java", WorkerKind::Native, None),
            ("native", WorkerKind::Native, Some(r#"["a"]"#)),
            ("native", WorkerKind::Java, None),
        ] {
            fs::write(folder.join("w.log"), format!("taking the {last} worker: a reason\n")).unwrap();
            keep(&folder, "w", next).unwrap();
            assert_eq!(fs::read_to_string(folder.join("w.offsets.earlier")).ok().as_deref(), expected);
        }
        fs::remove_dir_all(folder).unwrap();
    }
}
