//! Decides which suite starts next. It has no clock and no I/O.
//!
//! 1. The core comes first. With a budget, the changed slices follow, then the other changed suites, and then the
//!    rest. Without one, the order is that of the table.
//! 2. A suite outside of the core starts only if it is expected to end within the budget, with the preparations that
//!    it still needs. It is stopped when the budget ends.
//! 3. A suite starts when its [`Load`] goes with the running ones. It overtakes a suite that has to wait only if the
//!    two could run together. So a stream of small suites cannot hold back one that needs the machine for itself.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use super::suite::{Load, Preparation, Suite, Tier};

/// A suite starts only if the budget has room for this multiple of its expected duration.
const MARGIN: f64 = 1.2;

/// A suite, with what this machine remembers of it.
pub struct Candidate {
    pub suite: &'static Suite,
    pub expected: Duration,
    /// The expected duration of each of its preparations.
    pub preparations: Vec<(&'static str, Duration)>,
    pub passed_at: Option<SystemTime>,
    /// True if its directories differ from those of its last pass, or if it has none.
    pub has_changed: bool,
    /// Orders the changed suites of a tier, lowest first. The age of the last pass decides between equals.
    pub rank: usize,
}

pub struct Schedule {
    waiting: Vec<Candidate>,
    running: Vec<&'static Suite>,
    prepared: BTreeSet<&'static str>,
    budget: Option<Duration>,
    can_isolate: bool,
}

impl Schedule {
    /// Without `can_isolate`, suites share the machine's ports, so only one runs in real time.
    pub fn new(mut candidates: Vec<Candidate>, budget: Option<Duration>, can_isolate: bool) -> Schedule {
        // The sort is stable, so the table decides between equals.
        if budget.is_some() {
            candidates.sort_by_key(|one| {
                let tier = one.suite.tier;
                (tier != Tier::Core).then_some((!one.has_changed, tier, one.rank, one.passed_at))
            });
        }

        Schedule { waiting: candidates, running: Vec::new(), prepared: BTreeSet::new(), budget, can_isolate }
    }

    /// Returns a suite that starts now, if there is one.
    pub fn start_next(&mut self, elapsed: Duration) -> Option<&'static Suite> {
        let mut held_back = Vec::new();

        for (index, candidate) in self.waiting.iter().enumerate() {
            if !self.fits_budget(candidate, elapsed) {
                continue;
            }

            let suite = candidate.suite;
            let may_overtake = held_back.iter().all(|earlier| self.go_together(*earlier, suite.load));

            if may_overtake && self.has_room_for(suite) {
                self.waiting.remove(index);
                self.running.push(suite);
                return Some(suite);
            }

            held_back.push(suite.load);
        }

        None
    }

    pub fn end(&mut self, suite: &Suite) {
        self.running.retain(|one| one.name != suite.name);
    }

    pub fn must_stop(&self, suite: &Suite, elapsed: Duration) -> bool {
        suite.tier != Tier::Core && self.budget.is_some_and(|budget| elapsed >= budget)
    }

    pub fn set_prepared(&mut self, preparation: &Preparation) {
        self.prepared.insert(preparation.name);
    }

    pub fn is_prepared(&self, preparation: &Preparation) -> bool {
        self.prepared.contains(preparation.name)
    }

    /// Returns the suites that have not started.
    pub fn waiting(&self) -> impl Iterator<Item = &'static Suite> {
        self.waiting.iter().map(|candidate| candidate.suite)
    }

    fn fits_budget(&self, candidate: &Candidate, elapsed: Duration) -> bool {
        let missing = candidate.preparations.iter().filter(|(name, _)| !self.prepared.contains(name));
        let needed = candidate.expected + missing.map(|(_, expected)| *expected).sum::<Duration>();

        !self.must_stop(candidate.suite, elapsed + needed.mul_f64(MARGIN))
    }

    fn has_room_for(&self, suite: &Suite) -> bool {
        let waiting_suites = self.running.iter().filter(|one| one.load == Load::Waits).count();
        let is_third = suite.load == Load::Waits && waiting_suites >= 2;

        !is_third && self.running.iter().all(|one| self.go_together(one.load, suite.load))
    }

    fn go_together(&self, one: Load, other: Load) -> bool {
        match (one, other) {
            (Load::Waits, Load::Waits) => self.can_isolate,
            (Load::Computes, Load::Waits | Load::Busy) | (Load::Waits | Load::Busy, Load::Computes) => true,
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test::suite::Gate;
    use Load::{Alone, Busy, Computes, Waits};
    use Tier::{Core, Regular, Slice};

    const BUILD: Preparation = Preparation { name: "build", seconds: 0, command: "" };

    fn minutes(count: u64) -> Duration {
        Duration::from_secs(count * 60)
    }

    fn new(name: &'static str, tier: Tier, load: Load, expected_minutes: u64) -> Candidate {
        let suite = Suite {
            name,
            about: "",
            part: "",
            gate: Gate::Submit,
            tier,
            load,
            needs_network: false,
            seconds: 0,
            directories: &[],
            preparations: &[],
            commands: &[],
        };

        Candidate {
            suite: Box::leak(Box::new(suite)),
            expected: minutes(expected_minutes),
            preparations: Vec::new(),
            passed_at: None,
            has_changed: true,
            rank: 0,
        }
    }

    fn passed(candidate: Candidate, minute: u64, has_changed: bool) -> Candidate {
        Candidate { passed_at: Some(SystemTime::UNIX_EPOCH + minutes(minute)), has_changed, ..candidate }
    }

    /// Plays a run in which each suite takes as long as expected. `expected` has the minute of each start.
    fn check(candidates: Vec<Candidate>, budget: Option<u64>, can_isolate: bool, expected: &str) {
        let durations: Vec<_> = candidates.iter().map(|one| (one.suite.name, one.expected)).collect();
        let mut schedule = Schedule::new(candidates, budget.map(minutes), can_isolate);

        let mut now = Duration::ZERO;
        let mut ends = Vec::new();
        let mut events = Vec::new();

        loop {
            while let Some(suite) = schedule.start_next(now) {
                let (_, duration) = durations.iter().find(|(name, _)| *name == suite.name).unwrap();
                ends.push((now + *duration, suite));
                events.push(format!("{}@{}", suite.name, now.as_secs() / 60));
            }

            ends.sort_by_key(|(end, _)| std::cmp::Reverse(*end));
            let Some((end, suite)) = ends.pop() else { break };

            now = end;
            schedule.end(suite);
        }

        events.extend(schedule.waiting().map(|suite| format!("not {}", suite.name)));
        assert_eq!(events.join(", "), expected);
    }

    #[test]
    fn a_budget_goes_to_changed_slices_and_then_to_changed_suites_that_have_waited_longest() {
        let suites = || {
            vec![
                passed(new("core", Core, Alone, 1), 9, false),
                passed(new("same", Slice, Alone, 1), 1, false),
                passed(new("changed", Regular, Alone, 1), 8, true),
                passed(new("older", Regular, Alone, 1), 7, true),
                Candidate { rank: 5, ..new("second", Slice, Alone, 1) },
                Candidate { rank: 2, ..passed(new("first", Slice, Alone, 1), 9, true) },
            ]
        };

        check(suites(), Some(70), true, "core@0, first@1, second@2, older@3, changed@4, same@5");
        check(suites(), None, true, "core@0, same@1, changed@2, older@3, second@4, first@5");
    }

    #[test]
    fn the_core_runs_beyond_the_budget_and_others_only_if_they_fit() {
        let suites = |core| {
            vec![
                new("core", Core, Alone, core),
                new("big", Regular, Alone, 9),
                new("small", Regular, Alone, 2),
            ]
        };

        check(suites(20), Some(10), true, "core@0, not big, not small");
        check(suites(2), Some(10), true, "core@0, small@2, not big");
    }

    #[test]
    fn a_preparation_counts_until_it_is_done() {
        let candidate =
            Candidate { preparations: vec![(BUILD.name, minutes(30))], ..new("a", Regular, Busy, 1) };
        let mut schedule = Schedule::new(vec![candidate], Some(minutes(10)), true);
        assert!(schedule.start_next(Duration::ZERO).is_none());

        schedule.set_prepared(&BUILD);
        assert!(schedule.start_next(Duration::ZERO).is_some());
    }

    #[test]
    fn two_waiting_suites_run_beside_one_that_computes() {
        let suites = || {
            let loads =
                [("a", Waits, 2), ("b", Waits, 3), ("c", Waits, 4), ("x", Computes, 5), ("y", Computes, 1)];
            loads.map(|(name, load, minutes)| new(name, Regular, load, minutes)).into()
        };

        check(suites(), None, true, "a@0, b@0, x@0, c@2, y@5");
        check(suites(), None, false, "a@0, x@0, b@2, c@5, y@5");
    }

    #[test]
    fn later_suites_do_not_hold_back_one_that_needs_the_machine() {
        let loads =
            [("a", Waits), ("busy", Busy), ("b", Waits), ("x", Computes), ("alone", Alone), ("c", Waits)];
        let suites = loads.map(|(name, load)| new(name, Regular, load, 1)).into();

        check(suites, None, true, "a@0, x@0, busy@1, b@2, alone@3, c@4");
    }

    #[test]
    fn only_the_core_outlasts_the_budget() {
        let schedule = Schedule::new(Vec::new(), Some(minutes(10)), true);

        assert!(!schedule.must_stop(new("a", Regular, Busy, 1).suite, minutes(9)));
        assert!(schedule.must_stop(new("a", Regular, Busy, 1).suite, minutes(10)));
        assert!(!schedule.must_stop(new("core", Core, Busy, 1).suite, minutes(99)));
    }
}
