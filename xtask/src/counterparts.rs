//! `cargo xtask connectors` and `cargo xtask bucket`: the tests with servers and readers of other projects.

use std::{ffi::OsString, path::PathBuf, process::Command};

use anyhow::Result;

use crate::{bench, e2e, images::programs, installed, profile::Profile, revision, shell};

/// The directories of the tests.
pub const CONNECTORS: &str = "e2e/connect";
pub const BUCKET: &str = "e2e/bucket";
pub const EXCHANGE: &str = "e2e/exchange";
pub const EXPOSURE: &str = "e2e/exposure";
pub const GAMEDAY: &str = "e2e/gameday";
pub const GREY: &str = "e2e/grey";
pub const STANDBY: &str = "e2e/standby";
pub const TESTING: &str = "e2e/testing";
pub const UPGRADE: &str = "e2e/upgrade";

#[derive(clap::Args)]
pub struct Args {
    /// Also run the long tests
    #[arg(long)]
    long: bool,
    /// Run only the long tests
    #[arg(long, conflicts_with = "long")]
    only_long: bool,
    /// Test the optimised programs of the archive
    #[arg(long)]
    release: bool,
    /// Options of pytest, such as `-k mysql`
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    options: Vec<OsString>,
}

pub fn run(folder: &str, args: &Args) -> Result<()> {
    shell::run(&mut pytest(folder, args)?)
}

pub fn run_upgrade(args: &Args) -> Result<()> {
    let released = revision::build(&["klamm", "klamm-broker", "klamm-worker"])?;
    shell::run(pytest(UPGRADE, args)?.env(revision::PROGRAMS_VARIABLE, released))
}

/// Only the long tests run in the Kubernetes, whose network allows no download.
pub fn run_exposure(args: &Args) -> Result<()> {
    if !args.only_long {
        shell::run(pytest(EXPOSURE, args)?.args(["-m", "not long"]))?;
    }
    if args.long || args.only_long {
        e2e::run_with_all_images(pytest(EXPOSURE, args)?.args(["-m", "long"]))?;
    }
    Ok(())
}

fn pytest(folder: &str, args: &Args) -> Result<Command> {
    let mut pytest = python()?;
    let jars = installed::kafka_jars(&shell::cache(), &shell::root().join("e2e/clients"))?;
    let debug = build_debug()?;
    pytest.args(["-m", "pytest", "--verbose", folder]);
    if !args.long {
        pytest.args(["-m", if args.only_long { "long" } else { "not long" }]);
    }

    pytest.env("LAUNCHER", debug.join("launch-broker"));

    let tested = if args.release { programs::build(&programs::ALL, Profile::Release)? } else { debug };
    pytest.env("KLAMM_PROGRAMS", tested).env("JARS", jars);
    pytest.args(&args.options);

    Ok(pytest)
}

/// Builds the programs that the tests in Python run, and returns their folder.
pub fn build_debug() -> Result<PathBuf> {
    let programs = ["klamm", "klamm-broker", "klamm-worker", "launch-broker"];
    let mut targets = programs.map(|name| ["--bin", name]).concat();
    targets.extend(["--example", "convert"]);
    shell::build(&targets)?;

    Ok(shell::target().join("debug"))
}

/// `cargo xtask bench connect`: measures the native worker beside Kafka's.
pub fn measure(is_quick: bool) -> Result<()> {
    bench::build_release(&["klamm", "klamm-broker", "klamm-worker"])?;
    let driver = |script: &str| -> Result<Command> {
        let mut driver = python()?;
        driver.env("LAUNCHER", shell::program("debug", "launch-broker"));
        driver.env("KLAMM_PROGRAMS", shell::target().join("release"));
        driver.arg(shell::root().join("e2e/connect").join(script));
        Ok(driver)
    };

    for (script, quick) in [
        ("measure.py", "--records=150000"),
        ("measure_cdc.py postgres", "--rows=20000 --tables=100"),
        ("measure_cdc.py mysql", "--rows=20000 --tables=100"),
        ("measure_jdbc.py postgres", "--sizes 2000 20000"),
        ("measure_jdbc.py mysql", "--sizes 2000 20000"),
        ("measure_tables.py", "--rows 20000 200000 --tables 10 100"),
        ("measure_http.py", "--records=20000"),
        ("measure_http_produce.py", "--seconds=3"),
    ] {
        let mut words = script.split(' ').chain(quick.split(' ').filter(|_| is_quick));
        shell::run(driver(words.next().expect("each line begins with its script"))?.args(words))?;
    }
    Ok(())
}

/// `cargo xtask bench bucket`: measures backup, tiered storage and restore.
pub fn measure_bucket(is_quick: bool) -> Result<()> {
    let mut driver = python()?;
    let jars = installed::kafka_jars(&shell::cache(), &shell::root().join("e2e/clients"))?;
    bench::build_release(&["klamm-broker"])?;
    driver.env("LAUNCHER", shell::program("debug", "launch-broker"));
    driver.arg(shell::root().join("e2e/bucket/measure.py"));
    driver.args(["--seconds=30", "--mib=2048", "--shape-mib=400"].iter().filter(|_| is_quick));
    driver.env("JARS", jars);
    shell::run(driver.env("KLAMM_PROGRAMS", shell::target().join("release")))
}

/// `cargo xtask bench standby`: measures a standby beside MirrorMaker 2.
pub fn measure_standby(is_quick: bool) -> Result<()> {
    let mut driver = python()?;
    let jars = installed::mirror_maker_jars(&shell::cache(), &shell::root().join("e2e/clients"))?;
    bench::build_release(&["klamm", "klamm-broker"])?;

    driver.arg(shell::root().join(STANDBY).join("measure.py")).args(is_quick.then_some("--seconds=45"));
    driver.env("LAUNCHER", shell::program("debug", "launch-broker")).env("MIRROR_MAKER_JARS", jars);
    shell::run(driver.env("KLAMM_PROGRAMS", shell::target().join("release")))
}

pub fn python() -> Result<Command> {
    let folder = shell::cache().join("connect-python");
    installed::install_python(&folder, &shell::root().join("e2e/connect/requirements.txt"))?;
    let mut python = shell::command(folder.join("bin/python"));
    python.env("PYTHONPATH", shell::root().join("e2e"));

    // With a prefix Python ignores the bytecode of its installation. If it wrote none, each start would compile all.
    python.env("PYTHONPYCACHEPREFIX", shell::target().join("pycache"));
    python.env("PYTHONDONTWRITEBYTECODE", "");

    Ok(python)
}
