//! `cargo xtask sim`: runs many seeds of the simulation, or one seed with its trace (docs/internals/simulation.md).

use crate::shell;

#[derive(clap::Args)]
pub struct Args {
    /// Seeds per scenario, at most
    #[arg(long, default_value_t = 100)]
    seeds: u64,
    /// Minutes, at most
    #[arg(long, default_value_t = 60)]
    minutes: u64,
    /// The first seed
    #[arg(long, default_value_t = 0)]
    first: u64,
    /// Number of seeds that run in parallel
    #[arg(long, default_value_t = 1)]
    workers: u64,
    /// Run only this scenario
    #[arg(long)]
    scenario: Option<String>,
    /// Run this seed once and print its trace
    #[arg(long, value_name = "SEED")]
    replay: Option<u64>,
    /// Enable a seeded bug and run seeds until one detects it
    #[arg(long, conflicts_with = "replay")]
    mutant: Option<String>,
}

pub fn run(args: &Args) -> anyhow::Result<()> {
    let mut cargo = shell::cargo();
    cargo.args([
        "run",
        "--quiet",
        "--profile",
        "sim",
        "--package",
        "klamm-sim",
        "--features",
        "broker",
        "--bin",
        "klamm-sim",
        "--",
    ]);
    let numbers = [
        ("--seeds", args.seeds),
        ("--minutes", args.minutes),
        ("--first", args.first),
        ("--workers", args.workers),
    ];
    for (name, number) in numbers {
        cargo.arg(name).arg(number.to_string());
    }
    if let Some(scenario) = &args.scenario {
        cargo.arg("--scenario").arg(scenario);
    }
    if let Some(mutant) = &args.mutant {
        cargo.arg("--mutant").arg(mutant);
    }
    if let Some(seed) = args.replay {
        cargo.arg("--replay").arg(seed.to_string());
    }
    shell::run(&mut cargo)
}
