//! Starts and stops the local Kubernetes (e2e/operator/src/kubernetes) through its program.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use crate::shell;

pub struct Local {
    harness: PathBuf,
    folder: PathBuf,
}

impl Local {
    /// Starts a cluster, or reuses one that an earlier run kept. `programs` is a folder that comes first in a new cluster's PATH.
    pub fn start(harness: &Path, nodes: usize, ipv6: bool, programs: Option<PathBuf>) -> Result<Local> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let path = std::env::join_paths(programs.into_iter().chain(std::env::split_paths(&path)))?;
        let kept = shell::read(Command::new(harness).arg("list"))?;
        let folder = match kept.lines().find(|folder| Path::new(folder).join("ipv6").exists() == ipv6) {
            Some(folder) => folder.to_owned(),
            None => shell::read(
                Command::new(harness)
                    .args(["up", "--nodes", &nodes.to_string()])
                    .args(ipv6.then_some("--ipv6"))
                    .env("PATH", path),
            )?,
        };
        Ok(Local { harness: harness.into(), folder: folder.trim().into() })
    }

    pub fn load(&self, archives: &[PathBuf]) -> Result<()> {
        shell::run(Command::new(&self.harness).arg("load").arg(&self.folder).args(archives))
    }

    /// The command prefix that runs a program inside the cluster's network.
    pub fn enter(&self) -> String {
        format!("{} enter {}", self.harness.display(), self.folder.display())
    }

    pub fn stop(self) -> Result<()> {
        shell::run(Command::new(&self.harness).arg("down").arg(&self.folder))
    }
}
