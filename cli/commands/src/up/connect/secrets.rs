//! The values of `secretConfig`, as files that only their owner can read.
//!
//! As on Kubernetes, a connector has a reference in place of each value, and the name of a file depends on its content.
//! So a new value changes the connector's settings, which restarts it.

use super::{NATIVE, definition::Entry, worker::copy_file};
use crate::{local::replace_secret, up::deployment::Deployment};
use anyhow::Context;
use klamm_plan::connect::{Settings, add_provider};
use klamm_world::real::platform::{create_private_directory, with_slashes};
use serde_json::json;
use std::{fs, io::ErrorKind, path::PathBuf};

const PROVIDER: &str = "klammsecrets";

fn directory(deployment: &Deployment) -> PathBuf {
    deployment.folder.path.join("secrets")
}

pub fn reference(deployment: &Deployment, file: &str) -> String {
    format!("${{{PROVIDER}:{}:{file}}}", with_slashes(&directory(deployment)))
}

/// Lets a worker resolve the references.
pub fn configure_worker(deployment: &Deployment, settings: &mut Settings) {
    let path = with_slashes(&directory(deployment));
    add_provider(settings, PROVIDER, "DirectoryConfigProvider", ("allowed.paths", &path));
}

/// Java's worker needs the directory even if it is empty.
pub fn write(deployment: &Deployment, entries: &[Entry]) -> anyhow::Result<()> {
    let directory = directory(deployment);
    create_private_directory(&directory).with_context(|| directory.display().to_string())?;

    let files =
        entries.iter().flat_map(|entry| &entry.secrets).map(|(file, value)| (directory.join(file), value));
    files.filter(|(file, _)| !file.exists()).try_for_each(|(file, value)| replace_secret(&file, value))
}

/// Deletes the values to which no connector refers.
pub fn delete_unused(deployment: &Deployment) -> anyhow::Result<()> {
    let copy = copy_file(deployment, NATIVE);
    let of_console = match fs::read_to_string(&copy) {
        Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
        text => text.with_context(|| copy.display().to_string())?,
    };
    let settings = json!(deployment.record.applied.connect).to_string() + &of_console;

    for file in fs::read_dir(directory(deployment))? {
        let file = file?;
        if !settings.contains(&*file.file_name().to_string_lossy()) {
            fs::remove_file(file.path()).with_context(|| file.path().display().to_string())?;
        }
    }
    Ok(())
}
