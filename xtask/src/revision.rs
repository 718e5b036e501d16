//! The source and the programs of the last release, for the tests of upgrades.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context, Result};

use crate::shell;

/// `cargo xtask tidy` and the tests of upgrades compare the checkout with it.
pub const LAST_RELEASE: &str = "f4136dd8";

/// Names a folder with the programs of the last release, which saves their build.
pub const PROGRAMS_VARIABLE: &str = "KLAMM_RELEASED_PROGRAMS";

/// Returns the folder of the source. The files get the time of the commit, so cargo reuses an earlier build.
pub fn unpack() -> Result<PathBuf> {
    let source = shell::cache().join(format!("earlier-{LAST_RELEASE}/source"));
    let archive = source.with_extension("tar");
    fs::create_dir_all(&source)?;

    shell::run(shell::command("git").args(["archive", LAST_RELEASE, "-o"]).arg(&archive))
        .context("the test of an upgrade needs the history: run `git fetch --unshallow`")?;
    shell::run(shell::command("tar").arg("-xf").arg(archive).arg("-C").arg(&source))?;

    Ok(source)
}

/// Returns the folder of the programs.
pub fn build(programs: &[&str]) -> Result<PathBuf> {
    if let Some(given) = std::env::var_os(PROGRAMS_VARIABLE) {
        return Ok(std::path::absolute(given)?);
    }

    let source = unpack()?;
    let target = source.with_file_name("target");

    let mut cargo = shell::cargo();
    cargo.current_dir(source).env("CARGO_TARGET_DIR", &target).env("CARGO_PROFILE_DEV_DEBUG", "none");
    cargo.env("RUSTFLAGS", "--cap-lints=allow"); // this compiler can be newer than the release
    cargo.args(["build", "--locked", "--workspace"]).args(programs.iter().flat_map(|name| ["--bin", name]));
    shell::run(&mut cargo)?;

    Ok(target.join("debug"))
}
