//! A running suite: its preparations and commands in turn, their output, and their time limits.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

use super::Verdict;
use super::history::History;
use super::launch::{Launcher, Process};
use super::outcome::Outcome;
use super::schedule::Schedule;
use super::suite::{Load, Preparation, Suite};
use crate::shell;

/// Number of lines that are repeated of a command that fails without naming a test.
const LAST_LINES: usize = 30;

/// In a run without the core, even a short preparation may have to compile the workspace. That is no hang.
const FIRST_BUILD_SECONDS: u64 = 600;

pub struct Running {
    pub suite: &'static Suite,
    began: Instant,
    steps: VecDeque<Step>,
    current: Option<Current>,
    outcome: Outcome,
    /// The time that the suite's own commands have taken.
    tested_for: Duration,
    log: File,
    reader: BufReader<File>,
    unfinished_line: Vec<u8>,
}

struct Step {
    line: &'static str,
    preparation: Option<&'static Preparation>,
    limit: Duration,
}

struct Current {
    step: Step,
    process: Process,
    began: Instant,
    outcome: Outcome,
    last_lines: VecDeque<String>,
}

impl Running {
    /// The first call of [`Running::poll`] starts it. Its output is also kept in `target/suites`.
    pub fn new(
        suite: &'static Suite,
        preparations: Vec<&'static Preparation>,
        history: &History,
    ) -> Result<Running> {
        let mut steps = VecDeque::new();

        for preparation in preparations {
            let seconds = preparation.seconds.max(FIRST_BUILD_SECONDS);
            let limit = history.time_limit(preparation.name, seconds, Load::Computes);
            steps.push_back(Step { line: preparation.command, preparation: Some(preparation), limit });
        }

        let limit = history.time_limit(suite.name, suite.seconds, suite.load);
        steps.extend(suite.commands.iter().map(|line| Step { line, preparation: None, limit }));

        let directory = shell::target().join("suites");
        let path = directory.join(format!("{}.log", suite.name));
        fs::create_dir_all(&directory)?;
        let log = File::create(&path).with_context(|| format!("cannot create {}", path.display()))?;

        Ok(Running {
            suite,
            began: Instant::now(),
            steps,
            current: None,
            outcome: Outcome::default(),
            tested_for: Duration::ZERO,
            log,
            reader: BufReader::new(File::open(&path)?),
            unfinished_line: Vec::new(),
        })
    }

    pub fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    /// Prints new output and starts the next step when one has ended. Returns the outcome after the last one.
    pub fn poll(
        &mut self,
        launcher: &Launcher,
        history: &History,
        schedule: &mut Schedule,
    ) -> Result<Option<Outcome>> {
        if let Some(mut current) = self.current.take() {
            let status = current.process.exit_status()?;
            let hangs = current.began.elapsed() > current.step.limit;
            self.read_output(&mut current, status.is_some() || hangs)?;

            let failure = match status {
                Some(status) => (!status.success()).then(|| format!("ended with {status}")),
                None if hangs => {
                    Some(format!("hangs: it was stopped after {} s", current.step.limit.as_secs()))
                }
                None => {
                    self.current = Some(current);
                    return Ok(None);
                }
            };

            self.end_step(current, failure, history, schedule)?;
        }

        let Some(step) = self.steps.pop_front() else {
            return self.end(history).map(Some);
        };

        println!("[{}] $ {}", self.suite.name, step.line);

        let needs_network = step.preparation.is_some() || self.suite.needs_network;

        self.current = Some(Current {
            process: launcher.start(step.line, self.suite.load, needs_network, &self.log)?,
            step,
            began: Instant::now(),
            outcome: Outcome::default(),
            last_lines: VecDeque::new(),
        });

        Ok(None)
    }

    /// Stops the suite. Tests that have failed by now still count, and those that have passed do not.
    pub fn stop_at_end_of_budget(mut self, history: &History) -> Result<Verdict> {
        let Suite { name, seconds, .. } = self.suite;

        if let Some(mut current) = self.current.take() {
            self.read_output(&mut current, true)?;
            self.outcome.add(&current.outcome);

            if current.outcome.has_seen_failure {
                self.outcome.messages.extend(current.last_lines);
                self.outcome.add(&Outcome::failure("a test failed before the budget ended".to_owned()));
            }

            if current.step.preparation.is_none() {
                self.tested_for += current.began.elapsed();
            }
        }

        if !self.outcome.has_passed() {
            history.forget(name)?;
            return Ok(Verdict::Ran(self.outcome, self.began.elapsed()));
        }

        if self.tested_for <= history.expected(name, *seconds) {
            return Ok(Verdict::NotRun("stopped at the end of the budget"));
        }

        history.record_overdue(name)?;
        Ok(Verdict::NotRun("overdue at the end of the budget; its next run shows whether it hangs"))
    }

    /// Takes a line without a newline only if the command `has_ended`.
    fn read_output(&mut self, current: &mut Current, has_ended: bool) -> Result<()> {
        loop {
            self.reader.read_until(b'\n', &mut self.unfinished_line)?;

            let is_whole = self.unfinished_line.ends_with(b"\n") || has_ended;
            if self.unfinished_line.is_empty() || !is_whole {
                return Ok(());
            }

            let line = String::from_utf8_lossy(&self.unfinished_line).trim_end().to_owned();
            self.unfinished_line.clear();

            println!("[{}] {line}", self.suite.name);
            current.outcome.add_line(&line);

            current.last_lines.push_back(line);
            if current.last_lines.len() > LAST_LINES {
                current.last_lines.pop_front();
            }
        }
    }

    fn end_step(
        &mut self,
        current: Current,
        failure: Option<String>,
        history: &History,
        schedule: &mut Schedule,
    ) -> Result<()> {
        let Current { step, mut outcome, last_lines, began, .. } = current;
        let took = began.elapsed();

        match (step.preparation, &failure) {
            (Some(preparation), None) => {
                schedule.set_prepared(preparation);
                return history.record_pass(preparation.name, &[], took);
            }
            (Some(_), Some(_)) => self.steps.clear(),
            (None, _) => self.tested_for += took,
        }

        match failure {
            // A command that counts nothing, such as clippy, is one check.
            None => outcome.passed = outcome.passed.max(1),
            Some(why) if outcome.failed == 0 => {
                outcome.messages.extend(last_lines);
                outcome.add(&Outcome::failure(format!("`{}` {why}", step.line)));
            }
            Some(_) => {}
        }

        self.outcome.add(&outcome);
        Ok(())
    }

    fn end(&mut self, history: &History) -> Result<Outcome> {
        let Suite { name, directories, .. } = self.suite;
        println!("[{name}] ended after {} s: {}", self.elapsed().as_secs(), self.outcome);

        if self.outcome.has_passed() {
            history.record_pass(name, directories, self.tested_for)?;
        } else {
            history.forget(name)?;
        }

        Ok(std::mem::take(&mut self.outcome))
    }
}
