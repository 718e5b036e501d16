//! Counts the passed and failed tests in the output of a suite.

use std::fmt::{Display, Formatter};

/// The counts of a suite.
#[derive(Default)]
pub struct Outcome {
    pub passed: usize,
    pub failed: usize,
    pub skipped: usize,
    why: Option<String>,
    /// Output of failed tests, which is repeated above the table.
    pub messages: Vec<String>,
    /// True once a line has reported a failed test, which may be long before the counts.
    pub has_seen_failure: bool,
    /// True between cargo's lines `failures:` and `test result:`.
    in_failures: bool,
}

impl Outcome {
    pub fn failure(why: String) -> Outcome {
        Outcome { failed: 1, why: Some(why), ..Outcome::default() }
    }

    /// Returns true if no test has failed or was skipped.
    pub fn has_passed(&self) -> bool {
        self.failed + self.skipped == 0
    }

    pub fn add(&mut self, other: &Outcome) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.skipped += other.skipped;
        self.why = self.why.take().or_else(|| other.why.clone());
        self.messages.extend_from_slice(&other.messages);
    }

    /// Adds the counts of a summary line: cargo's `test result: ok. 3 passed; 0 failed; 1 ignored; …` or `3 passed, 0 failed, 1 skipped`.
    pub fn add_line(&mut self, line: &str) {
        self.in_failures = !line.starts_with("test result: ") && (self.in_failures || line == "failures:");
        let names_failure = FAILURE_PREFIXES.iter().any(|prefix| line.starts_with(prefix));
        self.has_seen_failure |= names_failure || reports_failed_test(line);
        if (self.in_failures || names_failure) && self.messages.len() < MESSAGES_MAX {
            self.messages.push(line.to_owned());
        }
        let cargos = line.strip_prefix("test result: ").and_then(|rest| rest.split_once(". "));
        let line = cargos.map_or(line, |(_, counts)| counts);
        let words = line.split([',', ';']).filter_map(|count| count.trim().split_once(' '));
        let counts: Vec<(usize, &str)> = words.map_while(|(n, what)| Some((n.parse().ok()?, what))).collect();
        let [(passed, "passed"), (failed, "failed"), rest @ ..] = &*counts else { return };
        self.passed += passed;
        self.failed += failed;
        let skipped = rest.iter().filter(|(_, what)| ["ignored", "skipped"].contains(what));
        self.skipped += skipped.map(|(n, _)| n).sum::<usize>();
    }
}

impl Display for Outcome {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} passed, {} failed", self.passed, self.failed)?;
        if self.skipped > 0 {
            write!(f, ", {} skipped, which counts as failed", self.skipped)?;
        }
        self.why.iter().try_for_each(|why| write!(f, " ({why})"))
    }
}

/// Maximum number of lines of failed tests that are repeated for a suite.
const MESSAGES_MAX: usize = 100;
/// The suite of clients, pytest and the simulation name their failures in lines that begin so.
const FAILURE_PREFIXES: [&str; 5] = ["  failed: ", "FAILED ", "ERROR ", "VIOLATION ", "HOLE "];

/// Recognises the line that cargo or pytest prints as soon as a test has failed.
fn reports_failed_test(line: &str) -> bool {
    match line.split_whitespace().collect::<Vec<_>>()[..] {
        // The test's own output can come between its name and the result.
        ["test", .., "FAILED"] | ["FAILED"] => true,
        [test, "FAILED" | "ERROR", ..] => test.contains(".py::"),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::Outcome;

    fn check(line: &str, expected: (usize, usize, usize)) {
        let mut outcome = Outcome::default();
        outcome.add_line(line);
        assert_eq!((outcome.passed, outcome.failed, outcome.skipped), expected, "{line}");
    }

    #[test]
    fn summary_lines_are_counted() {
        check(
            "test result: ok. 3 passed; 0 failed; 1 ignored; 0 measured; 0 filtered out; finished in 0.1s",
            (3, 0, 1),
        );
        check("test result: FAILED. 3 passed; 2 failed; 0 ignored; 0 measured; 0 filtered out", (3, 2, 0));
        check("40 passed, 1 failed, 2 skipped", (40, 1, 2));
        check("the broker passed, nothing failed", (0, 0, 0));
        check("test a::b ... ok", (0, 0, 0));
    }

    #[test]
    fn output_of_failed_tests_is_kept() {
        let mut outcome = Outcome::default();
        let lines = ["test a ... FAILED", "successes:", "one", "failures:", "---- a stdout ----", "too late"];
        lines.iter().for_each(|line| outcome.add_line(line));
        outcome.add_line("test result: FAILED. 3 passed; 1 failed; 0 ignored; 0 measured; 0 filtered out");
        outcome.add_line("more");
        assert_eq!(outcome.messages, ["failures:", "---- a stdout ----", "too late"]);
    }

    #[test]
    fn a_failed_test_is_seen_before_the_counts() {
        let check = |line: &str, expected: bool| {
            let mut outcome = Outcome::default();
            outcome.add_line(line);
            assert_eq!(outcome.has_seen_failure, expected, "{line}");
        };

        check("test a::b ... FAILED", true);
        check("test a::b - should panic ... FAILED", true);
        check("FAILED", true);
        check("e2e/connect/test_jdbc.py::test_kill FAILED          [ 12%]", true);
        check("e2e/connect/test_jdbc.py::test_kill ERROR [ 12%]", true);
        check("FAILED   kcat reads a record", true);
        check("e2e/connect/test_jdbc.py::test_state[FAILED] PASSED [ 12%]", false);
        check("ok       the task is FAILED (0.1 s)", false);
    }

    #[test]
    fn failed_tests_of_other_suites_are_named() {
        let mut outcome = Outcome::default();
        let named = ["  failed: console: the flow has rates", "FAILED connect/test_jdbc.py::test_kill"];

        for line in ["ok - the broker failed: as it should", named[0], named[1], "1 passed, 2 failed"] {
            outcome.add_line(line);
        }
        assert_eq!(outcome.messages, named);
    }

    #[test]
    fn failed_seeds_of_the_simulation_are_named() {
        let mut outcome = Outcome::default();
        let named = ["VIOLATION grey, seed 7: no writes", "HOLE snapshot fetched"];

        for line in [named[0], "states reached", named[1]] {
            outcome.add_line(line);
        }
        assert_eq!(outcome.messages, named);
    }
}
