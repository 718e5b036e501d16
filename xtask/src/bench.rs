//! `cargo xtask bench`: measures Apache Kafka and Klamm on this machine and prints one table. This module builds and installs the
//! programs; `e2e/bench/bench.py` measures.

use crate::installed::{self, Installed};
use crate::shell;
use anyhow::{Result, ensure};
use std::path::PathBuf;
use std::process::Command;

#[derive(clap::Args, Clone)]
pub struct Args {
    /// Use less data and shorter runs; the figures are less exact
    #[arg(long)]
    quick: bool,
    /// Number of runs; the table has the median, the minimum and the maximum (default: 1, or 3 for `capacity`)
    #[arg(long, visible_alias = "rounds")]
    runs: Option<u32>,
    /// Measure one broker only: kafka or klamm
    #[arg(long)]
    only: Option<String>,
    /// An earlier klamm-broker to measure as a third column, for the aims that compare with it
    #[arg(long, value_name = "PROGRAM")]
    baseline: Option<PathBuf>,
    /// Kills per failure mode in the phase `failover` (default: 10, or 2 with --quick)
    #[arg(long)]
    kills: Option<u32>,
    /// Print the table of an earlier run from the file of --out
    #[arg(long)]
    table: bool,
    /// File for all single figures
    #[arg(long, default_value = "target/bench.jsonl")]
    out: PathBuf,
    /// Phases: start peak fixed recovery compaction tls java compressed cold scrub transactions
    /// second_member share many_connections, and with three brokers failover fixed3s fencings partitions3 transactions3
    /// production counts many_partitions (default: all).
    /// `capacity` measures the work of one core, and can be followed by rows: small idempotent consumers partitions
    /// medium read large fanout replicated latency production production-wide fsync fsync-wide.
    /// `registry`, `console`, `connect`, `bucket` and `standby`, each alone, measure that part.
    /// `all` measures all these.
    /// `disk` measures on models of cloud volumes, needs root, and can be followed by rows: bandwidth 16 256 1000
    /// replicas overload cuts cuts3.
    /// `figures` measures the figures of the README and the manual, and writes them there
    phases: Vec<String>,
    #[command(flatten)]
    rows: Rows,
    #[command(flatten)]
    disk: Disk,
}

#[derive(clap::Args, Clone, Default, PartialEq)]
#[command(next_help_heading = "Options of `capacity` and `disk`")]
struct Rows {
    /// Measure this klamm-broker instead of a release build, such as the result of `cargo xtask pgo`
    #[arg(long, value_name = "PROGRAM")]
    broker: Option<PathBuf>,
    /// A further klamm-broker to measure in the same run; can be repeated
    #[arg(long, value_name = "PROGRAM")]
    compare: Vec<PathBuf>,
    /// Duration of each measurement (default: 2 for `capacity` and 40 for `disk`, or 1 and 10 with --quick)
    #[arg(long)]
    seconds: Option<f64>,
    /// Limit of Kafka's warm-up for each row and JVM (default: 45)
    #[arg(long, value_name = "SECONDS")]
    warm_limit: Option<u32>,
}

#[derive(clap::Args, Clone, Default, PartialEq)]
#[command(next_help_heading = "Options of `disk`")]
struct Disk {
    /// Measure on one file system only
    #[arg(long, value_parser = ["ext4", "xfs"])]
    file_system: Option<String>,
    /// Klamm's durability; can be repeated (default: replicated and auto)
    #[arg(long, value_parser = ["replicated", "auto", "fsync"])]
    durability: Vec<String>,
    /// Factor for the rates of the loads (default: 1)
    #[arg(long)]
    scale: Option<f64>,
    /// Power cuts of each cluster (default: 3)
    #[arg(long)]
    cuts: Option<u32>,
}

pub fn run(args: &Args) -> Result<()> {
    let bench = shell::root().join("e2e/bench");
    std::fs::create_dir_all(shell::root().join("target"))?; // for the default of --out
    if args.phases.first().is_some_and(|first| first == "disk") {
        return disk(args);
    }
    ensure!(
        args.disk == Disk::default(),
        "--file-system, --durability, --scale and --cuts are options of `cargo xtask bench disk`"
    );
    if args.phases.first().is_some_and(|first| first == "capacity") {
        return measure_rows(args, shell::command("python3").args(["-B", "e2e/bench/capacity.py"]), 1.0);
    }
    ensure!(
        args.rows == Rows::default(),
        "--broker, --compare, --seconds and --warm-limit are options of `cargo xtask bench capacity` and `disk`"
    );
    if args.phases == ["all"] {
        let parts: [&[&str]; 7] =
            [&["capacity"], &[], &["registry"], &["console"], &["connect"], &["bucket"], &["standby"]];
        let only =
            |part: &[&str]| Args { phases: part.iter().map(ToString::to_string).collect(), ..args.clone() };
        // a failed part does not keep the others from running
        return parts.map(|part| run(&only(part))).into_iter().collect();
    }
    if args.phases == ["figures"] {
        return figures(args);
    }
    if args.phases == ["registry"] {
        return registry(args);
    }
    if args.phases == ["connect"] {
        return crate::counterparts::measure(args.quick);
    }
    if args.phases == ["bucket"] {
        return crate::counterparts::measure_bucket(args.quick);
    }
    if args.phases == ["standby"] {
        return crate::counterparts::measure_standby(args.quick);
    }
    if args.phases == ["console"] {
        build_release(&["klamm", "klamm-broker"])?;
        let klamm = shell::program("release", "klamm");
        return shell::run(shell::command("python3").arg(bench.join("console.py")).arg(klamm));
    }
    let installed = Installed::ensure(&shell::cache(), &shell::root().join("e2e/clients"))?;
    let librdkafka = installed.librdkafka()?;
    let lat = shell::cache().join("lat");
    let settings = [format!("LIBRDKAFKA={}", librdkafka.display()), format!("OUT={}", lat.display())];
    shell::run(shell::command("make").arg("-s").arg("-C").arg(bench.join("lat")).args(settings))?;
    build_release(&["klamm-broker"])?;
    let mut driver = crate::counterparts::python()?;
    driver.env("KLAMM_PROGRAMS", shell::target().join("release"));
    driver
        .arg(bench.join("bench.py"))
        .arg("--out")
        .arg(&args.out)
        .args(["--runs", &args.runs.unwrap_or(1).to_string()]);
    driver.args(args.quick.then_some("--quick")).args(args.table.then_some("--table"));
    driver.args(args.kills.iter().flat_map(|kills| ["--kills".to_owned(), kills.to_string()]));
    driver.args(args.only.iter().flat_map(|broker| ["--only", broker]));
    driver.args(&args.phases);
    driver.env("JARS", installed.jars()).env("KLAMM_BROKER", shell::program("release", "klamm-broker"));
    if let Some(program) = &args.baseline {
        driver.env("KLAMM_BASELINE", std::path::absolute(program)?);
    }
    driver.env("LAUNCHER", shell::program("debug", "launch-broker"));
    driver.env("LAT", lat).env("RDKAFKA_PERFORMANCE", librdkafka.join("examples/rdkafka_performance"));
    shell::run(&mut driver)
}

/// Measures all published figures with one build, and rewrites the pages that have them.
fn figures(args: &Args) -> Result<()> {
    let out = shell::target().join("figures.jsonl");
    let python = |script: &str| {
        let mut python = shell::command("python3");
        python.arg("-B").arg(shell::root().join("e2e/bench").join(script));
        python
    };

    if !args.table {
        ensure!(args.only.is_none(), "the figures need both brokers, so they have no --only");
        std::fs::write(&out, "")?;
        shell::run(python("first_run.py").arg("--out").arg(&out))?;

        let part = |words: &str, quick| Args {
            phases: words.split(' ').map(ToString::to_string).collect(),
            out: out.clone(),
            quick,
            ..args.clone()
        };
        run(&part("start recovery peak fixed fixed3s failover many_partitions", true))?;
        run(&part("capacity small medium large read production", false))?;

        let on_ext4 = Disk { file_system: Some("ext4".into()), ..Disk::default() };
        run(&Args { disk: on_ext4, ..part("disk 1000 bandwidth cuts", false) })?;
    }

    shell::run(python("figures.py").arg(&out))
}

fn disk(args: &Args) -> Result<()> {
    let Disk { file_system, durability, scale, cuts } = &args.disk;

    let mut driver = crate::counterparts::python()?;
    driver.arg("e2e/bench/disk.py");
    driver.args(file_system.iter().flat_map(|name| ["--file-system", name]));
    driver.args(durability.iter().flat_map(|name| ["--durability", name]));
    driver.args(scale.map(|factor| format!("--scale={factor}")));
    driver.args(cuts.map(|count| format!("--cuts={count}")));
    measure_rows(args, &mut driver, 10.0)
}

/// Runs the script of `capacity` or `disk`, with the rows and options that both take.
fn measure_rows(args: &Args, driver: &mut Command, quick_seconds: f64) -> Result<()> {
    let Rows { broker, compare, seconds, warm_limit } = &args.rows;
    let broker = if let Some(program) = broker {
        shell::build(&["--bin", "launch-broker"])?;
        std::path::absolute(program)?
    } else {
        build_release(&["klamm-broker"])?;
        shell::program("release", "klamm-broker")
    };

    driver.args(&args.phases[1..]).arg("--out").arg(&args.out);
    driver.args(args.runs.map(|rounds| format!("--rounds={rounds}")));
    driver
        .args(seconds.or(args.quick.then_some(quick_seconds)).map(|seconds| format!("--seconds={seconds}")));
    driver.args(warm_limit.map(|seconds| format!("--warm-limit={seconds}")));
    driver.args(args.only.iter().flat_map(|broker| ["--only", broker]));
    for program in args.baseline.iter().chain(compare) {
        driver.arg("--compare").arg(std::path::absolute(program)?);
    }

    driver.env("JARS", installed::kafka_jars(&shell::cache(), &shell::root().join("e2e/clients"))?);
    driver.env("KLAMM_BROKER", broker).env("LAUNCHER", shell::program("debug", "launch-broker"));
    shell::run(driver)
}

/// Builds programs as `cargo install` does, so that both share their crates, and a debug build of the launcher.
pub fn build_release(programs: &[&str]) -> Result<()> {
    let programs = programs.iter().flat_map(|name| ["--bin", name]);
    shell::run(shell::cargo().args(["build", "--release", "--package", "klamm"]).args(programs))?;
    shell::build(&["--bin", "launch-broker"])
}

/// The peer of the schema registry.
const APICURIO: (&str, &str) = (
    "io/apicurio/apicurio-registry-app/2.3.1.Final/apicurio-registry-app-2.3.1.Final-all.zip",
    "1eecbd1bbd46148db9f130c5b871e4bafc2c09237d12375197f8f6bcfa1a85b8",
);

fn registry(args: &Args) -> Result<()> {
    build_release(&["klamm-broker"])?;
    let mut driver = shell::command("python3");
    driver.arg(shell::root().join("e2e/bench/registry.py")).args(args.quick.then_some("--quick"));
    driver.env("APICURIO", klamm_tools::maven::files(&[APICURIO])?.remove(0));
    driver.env("KLAMM_BROKER", shell::program("release", "klamm-broker"));
    if let Some(program) = &args.baseline {
        driver.env("KLAMM_BASELINE", std::path::absolute(program)?);
    }
    shell::run(driver.env("LAUNCHER", shell::program("debug", "launch-broker")))
}
