//! `cargo xtask package`: an archive with static programs, licences and shell completions, for machines without Rust.

mod third_party;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use crate::images::{self, programs};
use crate::{profile::Profile, shell, suites};

/// Shells, and the file names under which they look for completions.
const COMPLETIONS: &[(&str, &str)] = &[("bash", "klamm.bash"), ("zsh", "_klamm"), ("fish", "klamm.fish")];

#[derive(clap::Args)]
pub struct Args {
    /// Also unpack the archive into an empty folder, and run a cluster from there
    #[arg(long)]
    check: bool,
    /// Instead, run a cluster from programs that `cargo install` has built from a clone of this checkout (takes minutes)
    #[arg(long, conflicts_with = "check")]
    check_install: bool,
}

pub fn run(args: &Args) -> Result<()> {
    if args.check_install {
        return suites::run("cargo-install", &[] as &[&str]);
    }
    let archive = build()?;
    println!("{}", archive.display());
    if args.check { suites::run("archive", &[archive]) } else { Ok(()) }
}

/// Returns the path of the archive, `dist/klamm-<version>-linux-<arch>.tar.gz`.
fn build() -> Result<PathBuf> {
    let programs = programs::build(&programs::ALL, Profile::Release)?;
    let name = format!("klamm-{}-linux-{}", env!("CARGO_PKG_VERSION"), images::architecture());
    let dist = shell::root().join("dist");
    let folder = dist.join(&name);
    if folder.exists() {
        fs::remove_dir_all(&folder)?;
    }
    fill(&folder, &programs).with_context(|| format!("cannot fill {}", folder.display()))?;
    let archive = dist.join(format!("{name}.tar.gz"));
    let mut tar = shell::command("tar");
    tar.args(["--create", "--gzip", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--file"]);
    shell::run(tar.arg(&archive).arg("--directory").arg(&dist).arg(&name))?;
    fs::remove_dir_all(&folder)?;
    Ok(archive)
}

fn fill(folder: &Path, programs: &Path) -> Result<()> {
    fs::create_dir_all(folder.join("completions"))?;
    for program in programs::ALL {
        fs::copy(programs.join(program), folder.join(program))?;
    }
    std::os::unix::fs::symlink("klamm", folder.join("kubectl-klamm"))?; // kubectl finds plug-ins by this name
    fs::copy(shell::root().join("LICENSE"), folder.join("LICENSE"))?;
    fs::write(folder.join("THIRD-PARTY-LICENSES"), third_party::licences()?)?;
    for (shell_name, file) in COMPLETIONS {
        let script = shell::read(shell::command(folder.join("klamm")).args(["completions", shell_name]))?;
        fs::write(folder.join("completions").join(file), script)?;
    }
    Ok(())
}
