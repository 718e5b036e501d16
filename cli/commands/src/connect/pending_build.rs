//! Waits for a `klamm-worker` that `cargo xtask up` compiles while the brokers already run.
//!
//! The build locks a file beside the programs and deletes the old worker before `klamm up` starts. The file stays,
//! so an unlocked one without a worker marks a build that has failed or was interrupted.

use crate::output;
use anyhow::ensure;
use klamm_world::real::platform::program_beside;
use std::{
    fs::{File, TryLockError},
    path::PathBuf,
    time::Duration,
};

const INTERVAL: Duration = Duration::from_millis(200);

fn marker() -> PathBuf {
    program_beside("klamm-worker").with_extension("build-lock")
}

pub fn is_running() -> bool {
    File::open(marker()).is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

/// The build ends with the `klamm up` that xtask has started, so one that leaves a cluster running calls this last.
pub async fn outlast() {
    if is_running() {
        output::progress("Kafka Connect is available as soon as klamm-worker is built");
    }
    while is_running() {
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Fails after an unfinished build, so that neither an older worker in the PATH nor Java's takes its place.
pub async fn wait() -> anyhow::Result<()> {
    outlast().await;

    ensure!(
        !marker().exists() || program_beside("klamm-worker").exists(),
        "the build of klamm-worker has not finished; `cargo xtask up` continues it"
    );
    Ok(())
}
