//! `cargo xtask test`: runs the suites of [`table`], and prints a table of the results.
//!
//! A suite that cannot run on this machine counts as failed. A suite of the gate that was not selected, or did not fit
//! the budget, is listed as not run and never counts as passed.

mod changes;
mod history;
mod launch;
mod outcome;
mod running;
mod schedule;
pub mod suite;
pub mod table;

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use history::History;
use launch::Launcher;
use outcome::Outcome;
use running::Running;
use schedule::Schedule;
use suite::{Gate, Suite, Tier};
use table::SUITES;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(clap::Args)]
pub struct Args {
    /// Suites or parts to run, as in --list, or `core`; the whole gate by default
    names: Vec<String>,
    /// The gate to run; submit by default. A suite that is named runs whatever its gate is
    #[arg(long)]
    gate: Option<Gate>,
    /// A suite or part to leave out
    #[arg(long, value_name = "NAME")]
    without: Vec<String>,
    /// The same as --gate release
    #[arg(long, conflicts_with = "gate")]
    long: bool,
    /// Run the core, and then the gate's other suites while they fit, starting with the slices of changed areas
    #[arg(long, value_name = "MINUTES")]
    budget: Option<u32>,
    /// Describe all suites, or those of --gate, and run nothing
    #[arg(long)]
    list: bool,
}

impl Args {
    fn gate(&self) -> Gate {
        self.gate.unwrap_or(if self.long { Gate::Release } else { Gate::Submit })
    }

    fn selects(&self, suite: &Suite) -> bool {
        if self.without.iter().any(|name| suite.has_name(name)) {
            return false;
        }

        if self.names.iter().any(|name| name == suite.name) {
            return true;
        }

        let is_in_part = self.names.is_empty() || self.names.iter().any(|name| suite.has_name(name));
        is_in_part && self.gate().includes(suite)
    }
}

/// The end of a suite.
enum Verdict {
    Ran(Outcome, Duration),
    NotRun(&'static str),
}

pub fn run(args: &Args) -> Result<()> {
    for name in args.names.iter().chain(&args.without) {
        let is_known = SUITES.iter().any(|suite| suite.has_name(name));
        ensure!(is_known, "there is no suite or part `{name}`; `cargo xtask test --list` prints them");
    }

    let history = History::open()?;
    if args.list {
        list(args.gate.unwrap_or(Gate::Release), &history);
        return Ok(());
    }

    let selected = SUITES.iter().filter(|suite| args.selects(suite));
    let candidates: Vec<_> = selected.map(|suite| history.candidate(suite)).collect();
    ensure!(
        !candidates.is_empty(),
        "no suite of this gate is selected; `cargo xtask test --list` prints the gates"
    );

    let budget = args.budget.map(|minutes| Duration::from_secs(u64::from(minutes) * 60));

    let verdicts = run_suites(candidates, budget, &history)?;
    let (text, has_passed) = report(args.gate(), &verdicts, &history);
    println!("{text}");

    if !has_passed {
        std::process::exit(1); // without an error message, because CI reads the counts from the last line
    }

    Ok(())
}

/// Runs the suites in the order of the schedule, also after a failure.
fn run_suites(
    candidates: Vec<schedule::Candidate>,
    budget: Option<Duration>,
    history: &History,
) -> Result<Vec<(&'static Suite, Verdict)>> {
    let began = Instant::now();
    let launcher = Launcher::new()?;
    let mut schedule = Schedule::new(candidates, budget, launcher.can_isolate());

    let mut running: Vec<Running> = Vec::new();
    let mut verdicts = Vec::new();

    loop {
        while let Some(suite) = schedule.start_next(began.elapsed()) {
            let preparations = suite.preparations.iter().filter(|one| !schedule.is_prepared(one));
            running.push(Running::new(suite, preparations.copied().collect(), history)?);
        }

        if running.is_empty() {
            break;
        }

        std::thread::sleep(POLL_INTERVAL);

        for mut one in std::mem::take(&mut running) {
            let suite = one.suite;
            let outcome = one.poll(&launcher, history, &mut schedule)?;

            let verdict = match outcome {
                Some(outcome) => Verdict::Ran(outcome, one.elapsed()),
                None if schedule.must_stop(suite, began.elapsed()) => one.stop_at_end_of_budget(history)?,
                None => {
                    running.push(one);
                    continue;
                }
            };

            schedule.end(suite);
            verdicts.push((suite, verdict));
        }
    }

    verdicts.extend(schedule.waiting().map(|suite| (suite, Verdict::NotRun("does not fit the budget"))));
    Ok(verdicts)
}

/// Returns the failures, a line for each suite of the gate, and the counts; and true if nothing has failed.
fn report(gate: Gate, verdicts: &[(&'static Suite, Verdict)], history: &History) -> (String, bool) {
    let mut total = Outcome::default();
    let mut ran = Vec::new();
    let mut not_run = Vec::new();

    for suite in SUITES {
        let name = suite.name;

        match verdicts.iter().find(|(one, _)| one.name == name).map(|(_, verdict)| verdict) {
            Some(Verdict::Ran(outcome, took)) => {
                ran.push(format!("{name:<24}{outcome}, {} s", took.as_secs()));
                total.add(outcome);
            }
            Some(Verdict::NotRun(why)) => not_run.push(format!("{name:<24}not run: {why}")),
            None if gate.includes(suite) => not_run.push(format!("{name:<24}not run: not selected")),
            None => {}
        }
    }

    let unreached = unreached_slices(verdicts, history);
    let sections =
        [&total.messages, &not_run, &ran, &unreached].into_iter().filter(|lines| !lines.is_empty());
    let sections: Vec<String> = sections.map(|lines| lines.join("\n")).collect();

    let failed = total.failed + total.skipped;
    (format!("\n{}\n{} passed, {failed} failed", sections.join("\n\n"), total.passed), failed == 0)
}

/// Returns lines about the slices that the budget has left out, unless their directories have passed as they are.
fn unreached_slices(verdicts: &[(&'static Suite, Verdict)], history: &History) -> Vec<String> {
    let not_run = verdicts.iter().filter(|(_, verdict)| matches!(verdict, Verdict::NotRun(_)));
    let slices: Vec<&Suite> = not_run
        .map(|(suite, _)| *suite)
        .filter(|suite| suite.tier == Tier::Slice && history.candidate(suite).has_changed)
        .collect();
    if slices.is_empty() {
        return Vec::new();
    }

    let mut lines = vec!["INCOMPLETE: the budget did not reach the slices of these directories:".to_owned()];
    lines.extend(slices.iter().map(|slice| format!("{:<24}{}", slice.name, slice.directories.join(" "))));

    let names: Vec<&str> = slices.iter().map(|slice| slice.name).collect();
    lines.push(format!("Run them with: cargo xtask test {}", names.join(" ")));

    lines
}

fn list(gate: Gate, history: &History) {
    println!("{:<24}{:<14}{:<9}{:<9}{:>8}  LAST PASS", "SUITE", "PART", "GATE", "TIER", "MINUTES");

    for suite in SUITES.iter().filter(|suite| gate.includes(suite)) {
        let candidate = history.candidate(suite);
        let minutes = candidate.expected.as_secs_f64() / 60.0;
        let gate = format!("{:?}", suite.gate).to_lowercase();
        let tier = format!("{:?}", suite.tier).to_lowercase();

        let last_pass = match history.age_of_last_pass(suite) {
            None => "never".to_owned(),
            Some(age) => {
                let changed = if candidate.has_changed { ", changed" } else { "" };
                format!("{:.1} hours ago{changed}", age.as_secs_f64() / 3600.0)
            }
        };

        println!("\n{:<24}{:<14}{gate:<9}{tier:<9}{minutes:>8.1}  {last_pass}", suite.name, suite.part);
        println!("  {}", suite.about);

        if suite.tier == Tier::Slice {
            println!("  Watches {}", suite.directories.join(" "));
        }

        for command in suite.commands {
            println!("  $ {command}");
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: Args,
    }

    fn selects(line: &str, name: &str) -> bool {
        let args = Line::parse_from(format!("test {line}").split_whitespace()).args;
        args.selects(SUITES.iter().find(|suite| suite.name == name).unwrap())
    }

    #[test]
    fn a_run_has_the_suites_of_its_gate_and_those_that_are_named() {
        let check = |line: &str, expected: [bool; 3]| {
            let selected = ["sweeps", "seeded-bugs", "more-seeds"].map(|name| selects(line, name));
            assert_eq!(selected, expected, "{line}");
        };

        for line in ["", "--gate submit", "simulation", "--budget 70"] {
            check(line, [true, false, false]);
        }

        for line in ["--gate release", "--long", "simulation --long"] {
            check(line, [true, true, true]);
        }

        check("--gate nightly", [false, true, false]);
        check("core more-seeds", [false, false, true]);
    }

    #[test]
    fn a_report_names_only_what_its_gate_lacks() {
        let slice = SUITES.iter().find(|suite| suite.name == "cdc-slice").unwrap();
        let history = History::empty(changes::Changes::default());
        let (text, _) = report(Gate::Submit, &[(slice, Verdict::NotRun("too late"))], &history);

        assert!(text.contains("sweeps") && !text.contains("cdc-long"), "{text}");
        assert!(
            text.ends_with("connect/cdc/\nRun them with: cargo xtask test cdc-slice\n0 passed, 0 failed"),
            "{text}"
        );
    }

    #[test]
    fn released_names_of_parts_select_suites() {
        for part in ["tidy", "unit", "differential", "simulation", "clients", "counterparts", "e2e"] {
            let suite = SUITES.iter().find(|suite| suite.part == part).unwrap();

            assert!(selects(part, suite.name), "{part}");
            assert!(!selects(&format!("--without {part}"), suite.name), "{part}");
        }

        assert!(!selects("unit clients", "clippy"));
    }
}
