//! `docs/reference/connectors.md`, from the definitions of the connectors' settings.

use std::path::PathBuf;

use anyhow::Result;

use super::Generated;
use crate::shell;

const HEAD: &str = "<!-- Generated from `klamm-worker --settings` by `cargo xtask gen connectors`. -->\n";

pub fn generate() -> Result<Generated> {
    shell::build(&["--bin", "klamm-worker"])?;
    let text = shell::read(shell::command(shell::target().join("debug/klamm-worker")).arg("--settings"))?;
    let page = format!("{HEAD}{}\n", text.trim_end());
    Ok(Generated { files: vec![(PathBuf::from("docs/reference/connectors.md"), page)], folder: None })
}
