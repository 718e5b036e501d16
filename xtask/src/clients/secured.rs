//! The suites whose programs configure and start their own brokers (`e2e/clients/python/nodes.py`), and the search for secrets.

use super::{Installed, Kind, Run, broker};
use anyhow::Result;
use klamm_world::real::unused_port;
use serde_json::Value;
use std::path::Path;
use std::process::Command;

pub const PROGRAMS: [&str; 2] = ["login-checks", "security-switch-checks"];

/// The program that searches the output of all suites.
pub const SEARCH: &str = "secret-checks";

/// Three nodes have four listeners and a port for metrics each.
const PORTS: usize = 15;

pub fn run(run: &mut Run, program: &str, kind: &Kind, installed: &Installed) -> Result<()> {
    let config = Path::new("server.properties");
    let ports = (0..PORTS).map(|_| unused_port()).collect::<Result<Value, _>>()?;
    let variables = [
        ("FORMAT", to_json(&kind.format_as(config, broker::CLUSTER_ID))),
        ("START", to_json(&kind.start(config, broker::HEAP_MIB))),
        ("PORTS", ports.to_string()),
        ("FRANZ_GO", installed.franz_go()?.display().to_string()),
    ];
    run.program(program, &variables)
}

fn to_json(command: &Command) -> String {
    let words = [command.get_program()].into_iter().chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Value>().to_string()
}

/// Searches the output of the suites that have run for passwords and keys.
pub fn search_secrets(run: &mut Run) -> Result<()> {
    let Some(broker) = &run.broker else { return Ok(()) };
    broker.save_metrics()?;
    run.program(SEARCH, &[])
}
