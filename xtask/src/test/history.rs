//! The last pass of each suite and preparation on this machine, in a file each in the cache directory.
//!
//! The history only orders the suites and estimates their duration. No suite is skipped or passed because of it, so a
//! missing or damaged file means "never passed".

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};

use super::changes::Changes;
use super::schedule::Candidate;
use super::suite::{Load, Suite, Tier};
use crate::shell;

const OVERDUE: &str = "overdue\n";

pub struct History {
    directory: PathBuf,
    /// The path and checksum of each file of the checkout, at the start of the run.
    files: Vec<(String, u32)>,
    changes: Changes,
}

struct Pass {
    at: SystemTime,
    took: Duration,
    /// The checksum of the suite's directories.
    checksum: u32,
}

impl History {
    pub fn open() -> Result<History> {
        let directory = shell::cache().join("suites");
        fs::create_dir_all(&directory).with_context(|| format!("cannot create {}", directory.display()))?;

        let arguments = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
        let listed = shell::read(shell::command("git").args(arguments)).unwrap_or_default(); // an archive has no git

        // Git lists a deleted file until the commit.
        let checksum =
            |path: &str| fs::read(shell::root().join(path)).ok().map(|bytes| crc32c::crc32c(&bytes));
        let mut files: Vec<_> =
            listed.split('\0').filter_map(|path| Some((path.to_owned(), checksum(path)?))).collect();
        files.sort();

        Ok(History { directory, files, changes: Changes::read(shell::root()) })
    }

    /// Returns the history of a machine that has run nothing.
    #[cfg(test)]
    pub fn empty(changes: Changes) -> History {
        History { directory: PathBuf::from("/nonexistent"), files: Vec::new(), changes }
    }

    pub fn candidate(&self, suite: &'static Suite) -> Candidate {
        let pass = self.last_pass(suite.name);

        // At idle priority, the last duration tells more about the suites beside it. It must not rule out the next run.
        let estimate = |name, seconds| match suite.load {
            Load::Computes => self.expected(name, seconds).min(Duration::from_secs(seconds)),
            _ => self.expected(name, seconds),
        };
        let preparations = suite.preparations.iter().map(|one| (one.name, estimate(one.name, one.seconds)));

        // An overdue suite may hang. It starts only with time for a verdict, or each budget would hide the hang.
        let is_overdue =
            fs::read_to_string(self.directory.join(suite.name)).is_ok_and(|text| text == OVERDUE);
        let expected = match is_overdue {
            true => self.time_limit(suite.name, suite.seconds, suite.load),
            false => estimate(suite.name, suite.seconds),
        };

        let has_changed = pass.as_ref().is_none_or(|pass| pass.checksum != self.checksum(suite.directories));
        let rank = match suite.tier {
            _ if is_overdue => 0,
            Tier::Slice if has_changed => 1 + self.changes.age(suite.directories),
            _ => 1,
        };

        Candidate {
            suite,
            expected,
            rank,
            preparations: preparations.collect(),
            passed_at: pass.as_ref().map(|pass| pass.at),
            has_changed,
        }
    }

    /// Returns the duration of the last pass, or else that of the table.
    pub fn expected(&self, name: &str, seconds_in_table: u64) -> Duration {
        self.last_pass(name).map_or(Duration::from_secs(seconds_in_table), |pass| pass.took)
    }

    /// Returns the time after which a command counts as hanging. The duration of computing depends much more on the
    /// machine, and on the suites beside it, than that of waiting.
    pub fn time_limit(&self, name: &str, seconds_in_table: u64, load: Load) -> Duration {
        let expected = self.expected(name, seconds_in_table).max(Duration::from_secs(seconds_in_table));

        match load {
            Load::Waits | Load::Busy => expected * 2 + Duration::from_secs(8 * 60),
            Load::Computes | Load::Alone => expected * 4 + Duration::from_secs(15 * 60),
        }
    }

    pub fn age_of_last_pass(&self, suite: &Suite) -> Option<Duration> {
        self.last_pass(suite.name).map(|pass| pass.at.elapsed().unwrap_or_default())
    }

    pub fn record_pass(&self, name: &str, directories: &[&str], took: Duration) -> Result<()> {
        let now = SystemTime::UNIX_EPOCH.elapsed()?;
        let line = format!("{} {} {}\n", now.as_secs(), took.as_secs(), self.checksum(directories));

        self.write(name, &line)
    }

    /// Forgets the last pass of a suite that has failed, so that it counts as changed.
    pub fn forget(&self, name: &str) -> Result<()> {
        self.write(name, "")
    }

    /// Records that the budget has stopped a suite which had already taken longer than expected.
    pub fn record_overdue(&self, name: &str) -> Result<()> {
        self.write(name, OVERDUE)
    }

    fn write(&self, name: &str, text: &str) -> Result<()> {
        let path = self.directory.join(name);
        fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
    }

    fn last_pass(&self, name: &str) -> Option<Pass> {
        let line = fs::read_to_string(self.directory.join(name)).ok()?;
        let numbers: Vec<u32> = line.split_whitespace().map_while(|word| word.parse().ok()).collect();
        let [at, took, checksum] = numbers[..] else { return None };

        let at = SystemTime::UNIX_EPOCH + Duration::from_secs(at.into());
        Some(Pass { at, took: Duration::from_secs(took.into()), checksum })
    }

    fn checksum(&self, directories: &[&str]) -> u32 {
        let files = self.files.iter().filter(|(path, _)| directories.iter().any(|one| path.starts_with(one)));

        files.fold(0, |sum, (path, content)| {
            crc32c::crc32c_append(sum, format!("{path} {content}\n").as_bytes())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test::suite::Gate;

    const SUITE: Suite = Suite {
        name: "example",
        about: "",
        part: "unit",
        gate: Gate::Submit,
        tier: Tier::Regular,
        load: Load::Waits,
        needs_network: false,
        seconds: 60,
        directories: &["broker/"],
        preparations: &[],
        commands: &[],
    };

    #[test]
    fn a_pass_is_remembered_until_the_directories_change_or_the_suite_fails() {
        let directory = std::env::temp_dir().join(format!("klamm-history-{}", std::process::id()));
        fs::create_dir_all(&directory).unwrap();

        let history = |broker, docs| History {
            directory: directory.clone(),
            files: vec![("broker/a.rs".to_owned(), broker), ("docs/a.md".to_owned(), docs)],
            changes: Changes::default(),
        };
        let state = |history: History| {
            let candidate = history.candidate(&SUITE);
            (candidate.has_changed, candidate.passed_at.is_some(), candidate.expected.as_secs())
        };

        assert_eq!(state(history(1, 1)), (true, false, 60));

        history(1, 1).record_pass(SUITE.name, SUITE.directories, Duration::from_secs(90)).unwrap();
        assert_eq!(state(history(1, 2)), (false, true, 90));
        assert_eq!(state(history(2, 1)), (true, true, 90));

        let computing = Box::leak(Box::new(Suite { load: Load::Computes, ..SUITE }));
        assert_eq!(history(1, 1).candidate(computing).expected.as_secs(), 60);

        history(1, 1).forget(SUITE.name).unwrap();
        assert_eq!(state(history(1, 1)), (true, false, 60));

        let usual_rank = history(1, 1).candidate(&SUITE).rank;
        history(1, 1).record_overdue(SUITE.name).unwrap();
        assert!(history(1, 1).candidate(&SUITE).rank < usual_rank);
        assert_eq!(state(history(1, 1)), (true, false, 600), "it needs room for its time limit");

        fs::remove_dir_all(&directory).unwrap();
    }
}
