//! `cargo xtask tidy`: rules that no compiler checks. All complaints of all checks are printed; one is enough to fail.

mod anchors;
mod cycles;
mod features;
mod imports;
mod leftovers;
mod lints;
mod members;
mod references;
mod released;
mod sizes;
mod test_targets;
mod wording;

use std::process::Command;

use anyhow::{Context, Result, bail};

use crate::{pinned, shell};

/// Takes no options: every check always runs.
#[derive(clap::Args)]
pub struct Args {}

type Check = fn() -> Result<Vec<String>>;

const CHECKS: &[(&str, Check)] = &[
    ("imports", imports::check),
    ("members", members::check),
    ("features of libraries", features::check),
    ("tests in suites", test_targets::check),
    ("import cycles", cycles::check),
    ("left-overs", leftovers::check),
    ("generated files", crate::generate::stale),
    ("released names", released::check),
    ("licences", licences),
    ("Python, shell and Go", lints::check),
    ("workflows", workflows),
    ("manual as a site", site),
    ("formatting", formatting),
    ("file sizes", sizes::check),
    ("references to files", references::check),
    ("links to headings", anchors::check),
    ("wording of comments", wording::check),
];

pub fn run(_: &Args) -> Result<()> {
    let mut complaints = 0;
    for (name, check) in CHECKS {
        let found = check().unwrap_or_else(|error| vec![format!("{error:#}")]);
        println!("{name}: {}", if found.is_empty() { "tidy" } else { "NOT TIDY" });
        for complaint in &found {
            println!("  {complaint}");
        }
        complaints += found.len();
    }
    if complaints > 0 {
        bail!("{complaints} complaints");
    }
    Ok(())
}

/// Runs a checker. If it fails, the lines of its output are the complaints.
fn complaints_of(checker: &mut Command) -> Result<Vec<String>> {
    let name = checker.get_program().display().to_string();
    let output =
        checker.output().with_context(|| format!("{name} could not be started; is it installed?"))?;
    if output.status.success() {
        return Ok(Vec::new());
    }
    let text = [output.stdout, output.stderr].concat();
    let lines: Vec<String> = String::from_utf8_lossy(&text).lines().map(str::to_owned).collect();
    Ok(if lines.is_empty() { vec![format!("{name} ended with {}", output.status)] } else { lines })
}

/// Advisories are left out: their database needs the network, and changes without a commit.
fn licences() -> Result<Vec<String>> {
    let arguments = ["--log-level=error", "--locked", "check", "licenses", "bans", "sources"];
    complaints_of(pinned::CARGO_DENY.command()?.args(arguments))
}

fn workflows() -> Result<Vec<String>> {
    let shellcheck = pinned::SHELLCHECK.command()?;
    let mut actionlint = pinned::ACTIONLINT.command()?;
    actionlint.args(["-oneline", "-pyflakes=", "-shellcheck"]).arg(shellcheck.get_program());
    complaints_of(actionlint.args(files(&[".github/workflows/*"])?))
}

fn site() -> Result<Vec<String>> {
    complaints_of(
        pinned::MDBOOK.command()?.args(["build", "docs", "--dest-dir"]).arg(shell::target().join("book")),
    )
}

fn formatting() -> Result<Vec<String>> {
    let tidy = shell::cargo().args(["fmt", "--all", "--check", "--", "-l"]).output()?;
    if tidy.status.success() {
        return Ok(Vec::new());
    }
    let files = String::from_utf8_lossy(&tidy.stdout);
    let complain = |file: &str| format!("{file} is not formatted: run cargo fmt");
    let mut complaints: Vec<_> = files.lines().map(complain).collect();
    if complaints.is_empty() {
        complaints.push(format!("cargo fmt failed: {}", String::from_utf8_lossy(&tidy.stderr).trim()));
    }
    Ok(complaints)
}

/// The tracked Rust files, relative to the root.
fn sources() -> Result<Vec<String>> {
    files(&["*.rs"])
}

/// The tracked files that match one of the patterns, or all, relative to the root.
fn files(patterns: &[&str]) -> Result<Vec<String>> {
    let listed = shell::read(shell::command("git").args(["ls-files", "--"]).args(patterns))?;
    let exists = |file: &&str| shell::root().join(file).exists(); // git lists deleted files until the commit
    Ok(listed.lines().filter(exists).map(str::to_owned).collect())
}
