//! Chooses between the native worker and Kafka's.

use super::{debezium, pending_build, settings::Files};
use anyhow::Context;
use clap::ValueEnum;
use std::{
    path::PathBuf,
    process::{Output, Stdio},
};
use tokio::process::Command;

/// Exit status of `klamm-worker --check` for files that need a class or a feature of Kafka's worker.
const NEEDS_JAVA: i32 = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// klamm-worker, which needs no Java
    Native,
    /// The worker of Apache Kafka
    Java,
}

pub struct Choice {
    pub kind: Kind,
    pub reason: String,
    /// What the native worker says about the files.
    pub report: Vec<String>,
    pub is_accepted: bool,
}

/// `klamm-worker` from the folder of this program, else from the PATH.
pub fn native_program() -> PathBuf {
    let own = klamm_world::real::platform::program_beside("klamm-worker");
    if own.exists() { own } else { PathBuf::from("klamm-worker") }
}

/// `paths` are the arguments for the native worker.
pub async fn choose(
    wanted: Option<Kind>,
    files: &Files,
    paths: &[PathBuf],
    only_check: bool,
) -> anyhow::Result<Choice> {
    let java = |reason: &str| Choice {
        kind: Kind::Java,
        reason: reason.to_owned(),
        report: Vec::new(),
        is_accepted: false,
    };
    match wanted {
        Some(Kind::Java) => return Ok(java("--worker asks for it")),
        None if files.connectors.is_empty() && has_plugins(files) => {
            return Ok(java(
                "connectors that come through the REST API may need the plug-ins in plugin.path",
            ));
        }
        None if debezium::needs_own_default(files) => {
            return Ok(java(
                "without delete.tombstone.handling.mode, the installed version of Debezium decides on deletions",
            ));
        }
        _ => {}
    }
    pending_build::wait().await?;
    let output = match check(paths, wanted.is_none(), only_check).await {
        Err(_) if wanted.is_none() => {
            return Ok(java("klamm-worker is neither beside klamm nor in the PATH"));
        }
        output => output.context("cannot start klamm-worker, which must be beside klamm or in the PATH")?,
    };
    let report: Vec<String> = String::from_utf8_lossy(&output.stderr).lines().map(str::to_owned).collect();
    let (kind, reason) = match wanted {
        None if output.status.code() == Some(NEEDS_JAVA) => (Kind::Java, why_java(&report)),
        None => (Kind::Native, "it has all classes of the files".to_owned()),
        Some(_) => (Kind::Native, "--worker asks for it".to_owned()),
    };
    Ok(Choice { kind, reason, report, is_accepted: output.status.success() })
}

/// Returns true if these files need Kafka's worker. The first is that of the worker. So does a connector that has run
/// there with Debezium.
pub async fn needs_java(paths: &[PathBuf]) -> bool {
    let files = paths.split_first().and_then(|(worker, connectors)| Files::read(worker, connectors).ok());

    files.is_some_and(|files| debezium::needs_own_default(&files))
        || check(paths, true, false).await.is_ok_and(|output| output.status.code() == Some(NEEDS_JAVA))
}

async fn check(paths: &[PathBuf], keeps_java: bool, reads_topics: bool) -> std::io::Result<Output> {
    let mut check = Command::new(native_program());
    check.args(keeps_java.then_some("--keep-java"));
    check.args((!reads_topics).then_some("--before-start"));
    check.args(["--check", "--"]).args(paths).stdin(Stdio::null()).kill_on_drop(true).output().await
}

fn has_plugins(files: &Files) -> bool {
    let folders = files.worker.settings.0.get("plugin.path").into_iter().flat_map(|list| list.split(','));
    folders
        .filter_map(|folder| std::fs::read_dir(folder.trim()).ok())
        .any(|mut entries| entries.next().is_some())
}

/// With that exit status, each line of the report names something that only Kafka's worker has.
fn why_java(report: &[String]) -> String {
    report.first().map_or("the files need it", String::as_str).replacen(": error: ", ": ", 1)
}
