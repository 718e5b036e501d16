//! `cargo xtask connectors`: the tests with servers and readers of other projects.

use std::ffi::OsString;

use anyhow::Result;

use crate::{installed, shell};

#[derive(clap::Args)]
pub struct Args {
    /// Also run the long tests
    #[arg(long)]
    long: bool,
    /// Run only the long tests
    #[arg(long, conflicts_with = "long")]
    only_long: bool,
    /// Options of pytest, such as `-k mysql`
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    options: Vec<OsString>,
}

pub fn run(folder: &str, args: &Args) -> Result<()> {
    let python = shell::cache().join("connect-python");
    installed::install_python(&python, &shell::root().join("e2e/connect/requirements.txt"))?;
    let jars = installed::kafka_jars(&shell::cache(), &shell::root().join("e2e/clients"))?;
    let programs = ["klamm", "klamm-broker", "klamm-worker", "launch-broker"];
    let mut targets = programs.map(|name| ["--bin", name]).concat();
    targets.extend(["--example", "convert"]);
    shell::build(&targets)?;
    let mut pytest = shell::command(python.join("bin/python"));
    pytest.args(["-m", "pytest", "--verbose", folder]);
    if !args.long {
        pytest.args(["-m", if args.only_long { "long" } else { "not long" }]);
    }
    pytest.env("KLAMM_PROGRAMS", shell::target().join("debug")).env("JARS", jars);
    shell::run(pytest.env("PYTHONPYCACHEPREFIX", shell::target().join("pycache")).args(&args.options))
}
