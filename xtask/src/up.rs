//! `cargo xtask up`: builds the programs of this checkout and runs `klamm up`.

#[cfg(unix)]
pub mod background;

use anyhow::{Context, Result};

use crate::{compile, images::programs::WORKER, profile::Profile, shell, system};

/// Not an option for clap, which would find it only in front of those of `klamm up`.
const RELEASE: &str = "--release";

/// Cargo compiles all dependencies of a package for each of its programs, so the feature `worker` is off. The worker's
/// library is selected but not compiled: it gives the shared libraries the features that the worker's build needs.
pub const WITHOUT_WORKER: [&str; 3] =
    ["--package=klamm", "--package=klamm-worker-program", "--no-default-features"];

#[derive(clap::Args)]
#[command(disable_help_flag = true)]
pub struct Args {
    /// Options of `klamm up`, and --release for optimised programs
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    options: Vec<String>,
}

pub fn run(args: &Args) -> Result<()> {
    let is_release = args.options.iter().any(|option| option == RELEASE);
    let profile = if is_release { Profile::Release } else { Profile::Quick };

    let mut cargo = shell::cargo();
    cargo.args(["build", profile.option(), "--bin=klamm", "--bin=klamm-broker"]).args(WITHOUT_WORKER);
    compile::run("klamm and klamm-broker", profile, &mut cargo)?;

    #[cfg(unix)]
    background::start(profile)?;
    #[cfg(windows)]
    build_worker(profile)?;

    let klamm = shell::program(profile.folder(), "klamm");
    let options = args.options.iter().filter(|option| !["--", RELEASE].contains(&option.as_str()));
    let error = system::hand_over(shell::command(&klamm).arg("up").args(options));
    Err(error).with_context(|| format!("cannot start {}", klamm.display()))
}

fn build_worker(profile: Profile) -> Result<()> {
    let arguments = ["build", profile.option(), "--package=klamm", "--bin", WORKER];

    compile::run(WORKER, profile, shell::cargo().args(arguments))
}
