//! The table of private requests in `docs/architecture.md`, from their declarations.

use anyhow::{Context, Result};

use super::Generated;
use crate::shell;

const PAGE: &str = "docs/architecture.md";
const HEAD: &str = "| Request | Carrier | Key | Permission | Purpose |\n|---|---|---|---|---|\n";

pub fn generate() -> Result<Generated> {
    let page = std::fs::read_to_string(shell::root().join(PAGE)).context(PAGE)?;
    let (before, table) = page.split_once(HEAD).with_context(|| format!("{PAGE} lacks the table\n{HEAD}"))?;
    let after: String = table.split_inclusive('\n').skip_while(|line| line.starts_with('|')).collect();

    let rows = shell::run_example("private_requests")?;
    let page = format!("{before}{HEAD}{}\n{after}", rows.trim_end());
    Ok(Generated { files: vec![(PAGE.into(), page)], folder: None })
}
