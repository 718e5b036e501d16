//! The last lines of the brokers' logs.

use super::secrets::learn_from;
use crate::local::Folder;
use anyhow::Context;
use klamm_security::redaction::Secrets;
use serde_json::{Value, json};
use std::{
    fs::File,
    io::{self, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

const TAIL_BYTES: u64 = 256 << 10;

pub struct Log {
    file: PathBuf,
    text: String,
}

impl Log {
    pub fn without(&self, secrets: &Secrets) -> Value {
        let text = secrets.hide_all(&self.text);
        json!({"file": self.file.to_string_lossy(), "lines": text.lines().collect::<Vec<_>>()})
    }
}

pub fn read(file: &Path) -> anyhow::Result<Log> {
    let text = tail(file).with_context(|| format!("cannot read {}", file.display()))?;
    Ok(Log { file: file.to_owned(), text })
}

/// A pipe, such as that of `<(kubectl logs POD)`, is read to its end.
fn tail(file: &Path) -> io::Result<String> {
    let (mut file, mut bytes) = (File::open(file)?, Vec::new());
    let _ = file.seek(SeekFrom::End(-2 * TAIL_BYTES as i64)); // fails for short files and pipes
    let mut is_cut = false;
    while file.by_ref().take(TAIL_BYTES).read_to_end(&mut bytes)? > 0 {
        is_cut |= bytes.drain(..bytes.len().saturating_sub(TAIL_BYTES as usize)).len() > 0;
    }
    let text = String::from_utf8_lossy(&bytes);
    // The rest of a line may be a secret without the name that gives it away.
    Ok(if is_cut { text.split_once('\n').map_or("", |(_, rest)| rest) } else { &text }.to_owned())
}

/// Returns the logs of the cluster with this id in the data folder of `klamm up`, or of all if the id is unknown.
/// Learns the secrets in its files of settings.
pub fn of_local_cluster(data: &Path, id: Option<&str>, secrets: &mut Secrets) -> Vec<Log> {
    let is_meant = |path: &PathBuf| {
        Folder::read(path)
            .ok()
            .flatten()
            .is_some_and(|folder| id.is_none_or(|id| id == folder.state.cluster_id))
    };
    let in_clusters: Vec<_> =
        entries(data).into_iter().filter(is_meant).flat_map(|cluster| entries(&cluster)).collect();
    let in_brokers: Vec<_> = in_clusters.iter().flat_map(|folder| entries(folder)).collect();
    in_clusters.iter().chain(&in_brokers).for_each(|file| learn_from(file, secrets));
    in_brokers.iter().filter(|file| file.ends_with("broker.log")).filter_map(|file| read(file).ok()).collect()
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut entries: Vec<_> =
        std::fs::read_dir(folder).into_iter().flatten().flatten().map(|one| one.path()).collect();
    entries.sort();
    entries
}
