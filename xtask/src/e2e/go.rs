//! Builds Helm and kind if the machine has none, and a recent containerd.

use std::path::PathBuf;

use anyhow::{Context, Result};

use crate::shell;

/// Its go.mod lists them as tools next to Kubernetes, so that shared dependencies are compiled once.
const MODULE: &str = "e2e/kubernetes/node";

/// Debian's containerd has no image volumes.
const CONTAINERD: &str = "v2.2.10";

/// Returns the folder with containerd and its shim. The first build takes two minutes on two cores.
pub fn containerd() -> Result<PathBuf> {
    let (folder, programs) =
        (shell::cache().join(format!("containerd-{CONTAINERD}")), ["containerd", "containerd-shim-runc-v2"]);
    if !programs.iter().all(|program| folder.join(program).exists()) {
        let mut go = shell::command("go");
        go.args([
            "install",
            "-trimpath",
            "-tags=no_btrfs,no_devmapper,no_zfs,no_tracing",
            "-gcflags=all=-dwarf=false -l",
            "-ldflags=-s -w",
        ]);
        go.args(
            programs.map(|program| format!("github.com/containerd/containerd/v2/cmd/{program}@{CONTAINERD}")),
        );
        shell::fetch(go.env("GOBIN", &folder).env("CGO_ENABLED", "0"))?;
    }
    Ok(folder)
}

/// Returns the folder with the program of a Go package, or none if the program is on the path.
pub fn tool(package: &str) -> Result<Option<PathBuf>> {
    let name = package.rsplit('/').next().unwrap_or(package);
    if shell::has(name) {
        return Ok(None);
    }
    let folder = shell::cache().join("go");
    if !folder.join(name).exists() {
        std::fs::create_dir_all(&folder)?;
        let build = shell::root().join(MODULE).join("build.sh");
        shell::fetch(shell::command(build).arg(&folder).arg(package))
            .with_context(|| format!("neither {name} nor Go is here"))?;
    }
    Ok(Some(folder))
}
