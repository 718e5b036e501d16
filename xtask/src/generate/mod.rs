//! `cargo xtask gen`: generated files. Each generator returns paths and contents; this module writes or compares them.

mod chart;
mod cli;
mod connectors;
mod control;
mod course;
mod crds;
mod custom_resources;
mod dashboards;
mod metrics;
mod private_requests;
pub mod protocol;
mod settings;

use std::path::PathBuf;

use anyhow::{Result, bail};

use crate::shell;

/// Options of `cargo xtask gen`.
#[derive(clap::Args)]
pub struct Args {
    /// Name of one generator; all run without it
    generator: Option<String>,
    /// Write nothing; fail if a file is stale
    #[arg(long)]
    check: bool,
}

/// Path from the root, and content.
pub type File = (PathBuf, String);

/// Output of one generator.
pub struct Generated {
    pub files: Vec<File>,
    /// Folder from the root in which all other files are removed.
    pub folder: Option<PathBuf>,
}

type Generator = fn() -> Result<Generated>;

const GENERATORS: &[(&str, Generator)] = &[
    ("chart", chart::generate),
    ("cli", cli::generate),
    ("connectors", connectors::generate),
    ("control", control::generate),
    ("course", course::generate),
    ("crds", crds::generate),
    ("custom-resources", custom_resources::generate),
    ("dashboards", dashboards::generate),
    ("metrics", metrics::generate),
    ("private-requests", private_requests::generate),
    ("protocol", protocol::generate),
    ("protocol-json", protocol::generate_json),
    ("protocol-page", protocol::docs::generate),
    ("settings", settings::generate),
];

/// One complaint for each stale file.
pub fn stale() -> Result<Vec<String>> {
    Ok(apply_all(None, true)?
        .into_iter()
        .map(|file| format!("{file} is stale: run cargo xtask gen"))
        .collect())
}

pub fn run(args: &Args) -> Result<()> {
    if let Some(generator) = &args.generator
        && !GENERATORS.iter().any(|(name, _)| name == generator)
    {
        let names: Vec<_> = GENERATORS.iter().map(|(name, _)| *name).collect();
        bail!("there is no generator {generator}; there are {}", names.join(", "));
    }
    let stale = apply_all(args.generator.as_deref(), args.check)?;
    if args.check && !stale.is_empty() {
        bail!("stale files (run cargo xtask gen):\n  {}", stale.join("\n  "));
    }
    Ok(())
}

/// Applies one generator, or all, and returns the files that were stale.
fn apply_all(only: Option<&str>, check: bool) -> Result<Vec<String>> {
    let mut stale = Vec::new();
    for (name, generate) in GENERATORS {
        if only.is_none_or(|only| only == *name) {
            stale.extend(apply(&generate()?, check)?);
        }
    }
    Ok(stale)
}

/// Returns the stale files; writes them unless `check` is set.
fn apply(generated: &Generated, check: bool) -> Result<Vec<String>> {
    let mut stale = Vec::new();
    for (path, content) in &generated.files {
        let file = shell::root().join(path);
        if std::fs::read_to_string(&file).ok().as_ref() == Some(content) {
            continue;
        }
        stale.push(path.display().to_string());
        if !check {
            std::fs::create_dir_all(file.parent().unwrap_or(shell::root()))?;
            std::fs::write(file, content)?;
        }
    }
    stale.extend(remove_obsolete(generated, check)?);
    Ok(stale)
}

/// Returns the files of the generated folder that no generator writes any more; removes them unless `check` is set.
fn remove_obsolete(generated: &Generated, check: bool) -> Result<Vec<String>> {
    let mut obsolete = Vec::new();
    let Some(folder) = &generated.folder else { return Ok(obsolete) };
    for entry in std::fs::read_dir(shell::root().join(folder))? {
        let path = folder.join(entry?.file_name());
        if !generated.files.iter().any(|(file, _)| *file == path) {
            if !check {
                std::fs::remove_file(shell::root().join(&path))?;
            }
            obsolete.push(path.display().to_string());
        }
    }
    Ok(obsolete)
}
