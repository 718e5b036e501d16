//! `cargo xtask soak`: builds the programs for `e2e/soak/soak.py`, which runs all features together under faults.

use std::path::PathBuf;

use anyhow::Result;

use crate::{counterparts, images::programs, profile::Profile, revision, shell};

/// It also has the tests of the soak's own checks.
pub const DIRECTORY: &str = "e2e/soak";

#[derive(clap::Args)]
pub struct Args {
    /// Seed of the events and of the rows
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Planned duration of the events; the start and the comparison add about a minute
    #[arg(long, default_value_t = 5.0)]
    minutes: f64,
    /// Only these kinds of events, by their names in e2e/soak/events.py
    #[arg(long, value_delimiter = ',')]
    events: Vec<String>,
    /// Test unoptimised programs, which share their build with the other tests
    #[arg(long)]
    debug: bool,
    /// Begin with the brokers and workers of the last release, and upgrade them
    #[arg(long)]
    upgrade: bool,
    /// Begin with a switchover to a standby, so that the events happen to a promoted cluster
    #[arg(long)]
    promoted: bool,
}

pub fn run(args: &Args) -> Result<()> {
    let mut python = counterparts::python()?;
    let folders = ["e2e", "e2e/connect", "e2e/bucket"].map(|folder| shell::root().join(folder));
    python.env("PYTHONPATH", std::env::join_paths(folders)?);
    python.env("KLAMM_PROGRAMS", build(args)?);
    python.env("LAUNCHER", shell::program("debug", "launch-broker"));

    // Each broker gets a file system of its own, which ends with this namespace.
    let mut soak = shell::command("unshare");
    soak.args(["--map-root-user", "--mount"]).arg(python.get_program());
    soak.envs(python.get_envs().filter_map(|(name, value)| Some((name, value?))));

    soak.arg(shell::root().join("e2e/soak/soak.py"));
    soak.args(["--seed", &args.seed.to_string(), "--minutes", &args.minutes.to_string()]);
    soak.args(args.events.iter().flat_map(|name| ["--event", name]));
    soak.args(args.promoted.then_some("--promoted"));
    if args.upgrade {
        soak.arg("--upgrade-from").arg(revision::build(&["klamm-broker", programs::WORKER])?);
    }

    shell::run(python.args(["-m", "pytest", "--quiet", DIRECTORY]))?;
    shell::run(&mut soak)
}

/// Returns the folder of the programs. The optimised ones are those of the archive, as in the other long tests.
fn build(args: &Args) -> Result<PathBuf> {
    if args.debug {
        return counterparts::build_debug();
    }

    shell::build(&["--bin", "launch-broker"])?;
    programs::build(&programs::ALL, Profile::Release)
}
