//! The clusters that `klamm up` runs on this machine: their folders and processes.

mod catalog;
mod companion;
mod folder;
mod foreign;
mod listener;
mod lock;
mod orphans;
pub mod ports;
mod processes;
mod supervisor;

pub use catalog::running_clusters;
pub use companion::Companion;
pub use folder::{Folder, NodeRoles};
pub use foreign::{ForeignProcess, Parent};
pub use listener::listen;
pub use lock::Lock;
pub use processes::{
    broker_process, start_broker, stop_brokers, stop_cluster, stop_companions, stop_orphans,
};
pub use supervisor::{Supervisor, server as supervise};

use anyhow::Context;
use clap::Args;
use std::{
    fs::OpenOptions,
    io::Write,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

pub const DEFAULT_DATA: &str = ".klamm";
pub const DATA_VARIABLE: &str = "KLAMM_UP_DATA";

#[derive(Args)]
pub struct DataFolder {
    /// Directory for the data, with a subdirectory for each cluster
    #[arg(long = "data", env = DATA_VARIABLE, default_value = DEFAULT_DATA, value_name = "DIR")]
    pub path: PathBuf,
}

/// The command that stops the clusters of a data folder.
pub fn down_command(data: &Path) -> String {
    // The variable may have been set for this command alone, or for the whole shell.
    match data == Path::new(DEFAULT_DATA) && std::env::var_os(DATA_VARIABLE).is_none() {
        true => "klamm down".to_owned(),
        false => format!("klamm down --data {}", shell_word(data)),
    }
}

/// Quotes a path for a command that the user may paste.
pub fn shell_word(path: &Path) -> String {
    let path = path.display().to_string();
    let plain = if cfg!(windows) { r"/._-+:\" } else { "/._-+" };

    if path.chars().all(|letter| letter.is_alphanumeric() || plain.contains(letter)) {
        path
    } else if cfg!(windows) {
        format!("\"{path}\"")
    } else {
        format!("'{}'", path.replace('\'', r"'\''"))
    }
}

/// The time until the next check of a wait. It prolongs the wait by a twentieth, and a long wait costs little.
pub fn pause(began: Instant) -> Duration {
    (began.elapsed() / 20).clamp(Duration::from_millis(1), Duration::from_millis(100))
}

/// Writes a file that only its owner can read.
pub fn write_secret(file: &Path, content: &(impl AsRef<[u8]> + ?Sized)) -> anyhow::Result<()> {
    let opened = klamm_world::real::platform::create_private_file(file);
    opened.and_then(|mut file| file.write_all(content.as_ref())).with_context(|| file.display().to_string())
}

/// Like [`write_secret`], but a reader finds the old text or the new one, also after a crash.
pub fn replace_secret(file: &Path, content: &(impl AsRef<[u8]> + ?Sized)) -> anyhow::Result<()> {
    let partial = file.with_extension("partial");
    write_secret(&partial, content)?;
    OpenOptions::new()
        .write(true)
        .open(&partial)
        .and_then(|written| if klamm_world::real::is_fsync_disabled() { Ok(()) } else { written.sync_all() })
        .and_then(|()| std::fs::rename(&partial, file))
        .with_context(|| file.display().to_string())
}
