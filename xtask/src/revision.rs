//! The source and the programs of an earlier revision, for the tests of upgrades.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::shell;

/// `cargo xtask tidy` and `cargo xtask upgrade` compare the checkout with it.
pub const LAST_RELEASE: &str = "b3454a48";

/// Returns the folder of the source. The files get the time of the commit, so cargo reuses an earlier build.
pub fn unpack(revision: &str) -> Result<PathBuf> {
    let source = shell::cache().join(format!("earlier-{revision}/source"));
    let archive = source.with_extension("tar");
    fs::create_dir_all(&source)?;

    shell::run(shell::command("git").args(["archive", revision, "-o"]).arg(&archive))
        .context("the test of an upgrade needs the history: run `git fetch --unshallow`")?;
    shell::run(shell::command("tar").arg("-xf").arg(archive).arg("-C").arg(&source))?;

    Ok(source)
}

/// Returns the folder of the programs.
pub fn build(source: &Path, programs: &[&str]) -> Result<PathBuf> {
    let target = source.with_file_name("target");

    let mut cargo = shell::cargo();
    cargo.current_dir(source).env("CARGO_TARGET_DIR", &target).env("CARGO_PROFILE_DEV_DEBUG", "none");
    cargo.args(["build", "--locked", "--workspace"]).args(programs.iter().flat_map(|name| ["--bin", name]));
    shell::run(&mut cargo)?;

    Ok(target.join("debug"))
}
