//! The suites whose programs configure and start their own brokers (`e2e/clients/python/nodes.py`), and the search for secrets.

use super::Run;
use anyhow::Result;
use klamm_tools::installed::{Installed, SECRET_SEARCH};

pub fn run(run: &mut Run, program: &str, installed: &Installed) -> Result<()> {
    run.program(
        program,
        &[("JARS", installed.jars()), ("FRANZ_GO", installed.franz_go()?.display().to_string())],
    )
}

/// Searches the output of the suites that have run for passwords and keys.
pub fn search_secrets(run: &mut Run) -> Result<()> {
    let Some(broker) = &run.broker else { return Ok(()) };
    broker.save_metrics()?;
    run.program(SECRET_SEARCH, &[])
}
