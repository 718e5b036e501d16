//! The status of connectors as the rules need it. Console, native worker and operator all judge through this.

use crate::{Activity, Advice, Area, Connect, Connector, State, monitor, text::count};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

const TABLE_CLASSES: [&str; 2] = ["klamm.TableSink", "TableSink"];

/// Rejected records are a fault from this number and this share on.
const REJECTED_MIN: u64 = 3;
const REJECTED_PERCENT_MIN: u64 = 10;
/// So many in a row are a fault too, however many records the task has delivered before them.
const IN_A_ROW_MIN: u64 = 10;

/// The records that a task of the native worker has dropped recently: the field `losses` of its status. Records that
/// it filters on purpose count nowhere.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Losses {
    /// Both are of the last ten minutes in which the task had records.
    pub delivered: u64,
    pub rejected: u64,
    /// Since the last delivered record.
    pub rejected_in_a_row: u64,
    /// The cause of the last rejection. It can quote the record.
    pub rejection: Option<String>,
    /// The offsets that the brokers deleted before the task had read them.
    pub expired: u64,
    /// The last of those gaps.
    pub gap: Option<String>,
}

impl Losses {
    /// The beginning of a `trace` that only repeats the losses, for the tools that know no other field.
    pub const TRACE: &str = "the task drops records: ";

    /// Returns `None` unless the losses are a fault.
    #[must_use]
    pub fn trace(&self) -> Option<String> {
        let faults: Vec<_> = self.rejection_fault().into_iter().chain(self.retention_fault()).collect();
        (!faults.is_empty()).then(|| format!("{}{}", Self::TRACE, faults.join("; ")))
    }

    pub(crate) fn rejection_fault(&self) -> Option<String> {
        let Self { rejected, rejected_in_a_row, .. } = *self;
        let all = rejected.saturating_add(self.delivered);

        let figures =
            if rejected >= REJECTED_MIN && rejected.saturating_mul(100) / all >= REJECTED_PERCENT_MIN {
                format!("{rejected} of the last {all} were rejected")
            } else if rejected_in_a_row >= IN_A_ROW_MIN {
                format!("the last {rejected_in_a_row} were all rejected")
            } else {
                return None;
            };
        Some(with_detail(figures, self.rejection.as_deref()))
    }

    pub(crate) fn retention_fault(&self) -> Option<String> {
        let figures = format!("retention deleted {}", count(self.expired as usize, "unread offset"));
        (self.expired > 0).then(|| with_detail(figures, self.gap.as_deref()))
    }
}

fn with_detail(figures: String, detail: Option<&str>) -> String {
    match detail {
        Some(detail) => format!("{figures} ({detail})"),
        None => figures,
    }
}

impl Activity {
    /// `state` is Kafka Connect's name, in any letter case. A native worker gives a running job an error while it makes
    /// no progress.
    #[must_use]
    pub fn of(state: &str, has_error: bool) -> Self {
        match state.to_ascii_uppercase().as_str() {
            "RUNNING" if has_error => Activity::Retrying,
            "RUNNING" => Activity::Running,
            "FAILED" => Activity::Failed,
            "PAUSED" => Activity::Paused,
            "STOPPED" => Activity::Stopped,
            _ => Activity::Starting,
        }
    }
}

impl Connector {
    /// Has all that decides whether a check fails. `jobs` are the connector itself and its tasks.
    pub fn new(class: &str, jobs: impl IntoIterator<Item = Activity>, losses: Vec<Losses>) -> Self {
        Self {
            is_table: TABLE_CLASSES.contains(&class.trim()),
            is_source: false,
            commit_interval: None,
            topics: BTreeSet::new(),
            activity: jobs.into_iter().min().unwrap_or(Activity::Starting),
            error: None,
            losses,
        }
    }
}

impl Connect {
    /// Applies the health checks of connectors, for a process that does not observe the brokers.
    #[must_use]
    pub fn monitor(self) -> Advice {
        monitor(&State { connect: self, ..State::default() }, |area| area == Area::Connectors)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Outcome::{self, Passed, Unknown, Warning};

    fn check(tasks: &[Losses], expected: Outcome) {
        for (class, own) in
            [("a.Sink", "connector-dropping-records"), ("TableSink", "table-dropping-records")]
        {
            let connector = Connector::new(class, [Activity::Running], tasks.to_vec());
            let advice =
                Connect { connectors: [("c".into(), connector)].into(), ..Connect::default() }.monitor();

            assert!(advice.outcomes.contains(&(own, expected)), "{tasks:?}: {:?}", advice.outcomes);
            assert!(advice.outcomes.iter().all(|(rule, outcome)| *rule == own || *outcome == Passed));
        }
        assert_eq!(tasks.iter().any(|task| task.trace().is_some()), expected == Warning);
    }

    fn task(delivered: u64, rejected: u64, rejected_in_a_row: u64) -> Losses {
        Losses { delivered, rejected, rejected_in_a_row, ..Losses::default() }
    }

    #[test]
    fn an_occasional_dead_letter_is_no_fault() {
        check(&[], Passed);
        check(&[task(1, 2, 2)], Passed);
        check(&[task(901, 100, 9)], Passed);
        check(&[task(0, 2, 2)], Unknown);
    }

    #[test]
    fn a_task_that_drops_much_is_a_fault() {
        check(&[task(0, 3, 3)], Warning);
        check(&[task(900, 100, 0)], Warning);
        check(&[task(1_000_000, 10, 10)], Warning);
        check(&[task(1_000_000, 1, 0), task(5, 5, 0)], Warning);
        check(&[Losses { expired: 1, ..Losses::default() }], Warning);
    }
}
