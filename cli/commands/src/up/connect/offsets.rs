//! The files in which the two workers keep the offsets of sources. Both have the same format.
//!
//! A worker writes its whole file from memory, so only the files of stopped workers may change here.

use crate::{local::replace_secret, up::deployment::Deployment};
use anyhow::Context;
use klamm_connect_state::{Entry, decode_offset_file, encode_offset_file};
use serde::de::IgnoredAny;
use std::{
    collections::{BTreeMap, BTreeSet},
    io::ErrorKind,
    path::PathBuf,
};

/// A removed offset keeps its key. The native worker would otherwise get it back from its copy in a topic.
type Offsets = BTreeMap<Vec<u8>, Option<Vec<u8>>>;

pub fn file(deployment: &Deployment, worker: &str) -> PathBuf {
    deployment.folder.path.join(format!("{worker}.offsets"))
}

fn read(deployment: &Deployment, worker: &str) -> anyhow::Result<Offsets> {
    let file = file(deployment, worker);
    let content = match std::fs::read(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        content => content.with_context(|| file.display().to_string())?,
    };

    let entries = decode_offset_file(&content).with_context(|| format!("{} is damaged", file.display()))?;
    Ok(entries.into_iter().map(|entry| (entry.key, entry.value)).collect())
}

fn write(deployment: &Deployment, worker: &str, offsets: Offsets) -> anyhow::Result<()> {
    let entries: Vec<_> = offsets.into_iter().map(|(key, value)| Entry { key, value }).collect();
    replace_secret(&file(deployment, worker), &encode_offset_file(&entries))
}

fn connector_of(key: &[u8]) -> Option<String> {
    serde_json::from_slice::<(String, IgnoredAny)>(key).ok().map(|(connector, _)| connector)
}

/// Returns the connectors that have offsets in the file of this worker.
pub fn connectors(deployment: &Deployment, worker: &str) -> anyhow::Result<BTreeSet<String>> {
    let offsets = read(deployment, worker)?;
    Ok(offsets.iter().filter(|(_, value)| value.is_some()).filter_map(|(key, _)| connector_of(key)).collect())
}

/// Moves the offsets of a connector. They leave the first file last, so the next call repeats an interrupted move.
pub fn transfer(deployment: &Deployment, connector: &str, from: &str, to: &str) -> anyhow::Result<()> {
    let mut source = read(deployment, from)?;
    let moved = take(&mut source, connector);
    if moved.is_empty() {
        return Ok(());
    }

    let mut target = read(deployment, to)?;
    take(&mut target, connector);
    target.extend(moved);
    write(deployment, to, target)?;
    write(deployment, from, source)
}

fn take(offsets: &mut Offsets, connector: &str) -> Offsets {
    let own = offsets.iter_mut().filter(|(key, _)| connector_of(key).as_deref() == Some(connector));
    own.filter_map(|(key, value)| Some((key.clone(), Some(value.take()?)))).collect()
}

/// Adds all records of one file to another. They replace those with the same key.
pub fn merge(deployment: &Deployment, from: &str, to: &str) -> anyhow::Result<()> {
    let mut added = read(deployment, from)?;
    if added.is_empty() {
        return Ok(());
    }

    let mut all = read(deployment, to)?;
    all.append(&mut added);
    write(deployment, to, all)
}
