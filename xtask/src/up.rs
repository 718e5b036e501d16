//! `cargo xtask up`: builds the programs of this checkout and runs `klamm up`.

use std::os::unix::process::CommandExt;

use anyhow::{Context, Result};

use crate::shell;

#[derive(clap::Args)]
#[command(disable_help_flag = true)]
pub struct Args {
    /// Options of `klamm up`
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    options: Vec<String>,
}

pub fn run(args: &Args) -> Result<()> {
    // The default features would compile the libraries of the worker, which take half of the time.
    let programs = ["--no-default-features", "--bin", "klamm-broker", "--bin", "klamm"];
    shell::run(shell::cargo().args(["build", "--release"]).args(programs))?;
    let klamm = shell::target().join("release/klamm");
    // exec: Ctrl-C and the exit code are those of klamm
    let options = args.options.iter().filter(|option| *option != "--");
    let error = shell::command(&klamm).arg("up").args(options).exec();
    Err(error).with_context(|| format!("cannot start {}", klamm.display()))
}
