//! Starts the suites in e2e/suites, which have their own options.

use std::ffi::{OsStr, OsString};
use std::os::unix::process::CommandExt;

use anyhow::{Context, Result};

use crate::shell;

#[derive(clap::Args)]
#[command(disable_help_flag = true)]
pub struct Args {
    /// Options of the suite
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub options: Vec<OsString>,
}

/// Replaces this process by a suite, so that the messages and the exit code are the suite's.
pub fn run(suite: &str, options: &[impl AsRef<OsStr>]) -> Result<()> {
    shell::build(&["--bin", "klamm-suites", "--bin", "launch-broker"])?;
    let program = shell::program("debug", "klamm-suites");
    let error = std::process::Command::new(&program).arg(suite).args(options).exec();
    Err(error).with_context(|| format!("cannot start {}", program.display()))
}
