//! `real-faults` runs three brokers as processes, with load and faults.
//! See `e2e/operator/README.md`.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use clap::Parser;
use klamm_e2e::processes::{Plan, enter, run};

#[derive(Parser)]
#[command(name = "real-faults", about = "Checks that three brokers lose no data while faults are injected")]
struct Args {
    /// Path of klamm-broker
    #[arg(long)]
    broker: PathBuf,
    /// Seed of the schedule of faults
    #[arg(long)]
    seed: u64,
    /// Duration of the faults in seconds
    #[arg(long)]
    seconds: u64,
    /// Folder of the run. Set for the first process of the new namespaces
    #[arg(long, hide = true)]
    inside: Option<PathBuf>,
}

fn main() -> Result<()> {
    let args = Args::parse();
    let Some(folder) = args.inside else {
        let folder = std::env::temp_dir().join(format!("klamm-faults-{}", std::process::id()));
        let mut words: Vec<String> = std::env::args().skip(1).collect();
        words.extend(["--inside".to_owned(), folder.display().to_string()]);
        return enter(&words);
    };
    let plan =
        Plan { broker: args.broker, folder, seed: args.seed, length: Duration::from_secs(args.seconds) };
    run(&plan)
}
