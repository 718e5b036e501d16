//! The programs for users are built without the simulation (docs/internals/simulation.md).

use anyhow::{Result, ensure};

use crate::shell;

pub fn check() -> Result<Vec<String>> {
    // covers the default members, which a plain `cargo build` compiles
    let arguments = ["tree", "--locked", "--edges", "normal,build", "--prefix", "none", "--format", "{p}"];
    let tree = shell::read(shell::cargo().args(arguments))?;
    ensure!(tree.contains("klamm-server "), "cargo tree does not list klamm-server:\n{tree}");
    let simulated = tree.contains("klamm-sim ");
    Ok(simulated.then(|| "the default members depend on klamm-sim".to_owned()).into_iter().collect())
}
