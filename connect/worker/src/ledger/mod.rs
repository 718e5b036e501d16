//! Accounts for each record of a task: delivered, filtered, rejected, or lost to retention. The task's own remarks
//! add the values that did not fit. Status, metrics and health checks all come from here (docs/internals/connect.md).
//!
//! Only new records push old ones out. A task that has rejected a burst and is idle since then has not shown that it
//! works, so time alone must not make it healthy.

mod fields;
mod stored;

pub use stored::{forget_damage, read_damage};

use klamm_advice::{Losses, Misfits, Notice, Rejections};
use klamm_connect_api::{Damage, Remarked, Remarks, TopicPartition, tally};
use klamm_connect_core::Settings;
use klamm_security::redaction::Secrets;
use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
    sync::Arc,
    time::Duration,
};
use tokio::time::Instant;

const PERIOD: Duration = Duration::from_secs(60);
const PERIODS: usize = 10;
/// Nothing brings expired records back, so they stay in the status for a fixed time after the last gap, unless a
/// copy is repaired.
const GAP_SHOWN: Duration = Duration::from_secs(3600);

// A status must fit into one record of the status topic.
const TEXT_BYTES_MAX: usize = 1000;
const NOTICES_MAX: usize = 20;
const FACTS_MAX: usize = 1000;

#[derive(Default)]
pub struct Ledger {
    pub remarks: Remarks,
    connector: String,
    totals: Totals,
    periods: VecDeque<Period>,
    rejected_in_a_row: u64,
    rejection: String,
    /// By topic.
    expiries: BTreeMap<Arc<str>, Expiry>,
    secrets: Secrets,
}

/// Since the start of the job.
#[derive(Default)]
pub struct Totals {
    pub delivered: u64,
    pub filtered: u64,
    /// By stage and field.
    rejected: BTreeMap<(&'static str, String), u64>,
    /// By topic.
    pub expired: BTreeMap<Arc<str>, u64>,
}

/// It begins with the first record after the previous period.
struct Period {
    began: Instant,
    delivered: u64,
    rejected: u64,
}

struct Expiry {
    offsets: u64,
    last_gap: String,
    at: Instant,
}

impl Ledger {
    /// A cause can repeat the answer of another system, and that can repeat a setting.
    pub fn hide_secrets_of(&mut self, settings: &Settings) {
        for (name, value) in &settings.0 {
            self.secrets.learn(name, value);
        }
    }

    /// Follows the rejections of the same batch.
    pub fn count_delivered(&mut self, records: usize) {
        if records > 0 {
            self.period().delivered += records as u64;
            self.totals.delivered += records as u64;
            self.rejected_in_a_row = 0;
        }
    }

    pub fn count_filtered(&mut self) {
        self.totals.filtered += 1;
    }

    pub fn count_rejected(&mut self, stage: &'static str, cause: String) {
        tally(&mut self.totals.rejected, stage, &fields::field_of(&cause), 1);
        self.period().rejected += 1;
        self.rejected_in_a_row += 1;
        self.rejection = cause;
    }

    pub fn count_expired(&mut self, (topic, index): &TopicPartition, gap: Range<i64>) {
        if !gap.is_empty() {
            let offsets = gap.end.abs_diff(gap.start);
            *self.totals.expired.entry(topic.clone()).or_default() += offsets;

            self.expiries.retain(|_, expiry| expiry.at.elapsed() < GAP_SHOWN);
            let expiry = Expiry {
                offsets: self.expiries.get(topic).map_or(0, |earlier| earlier.offsets) + offsets,
                last_gap: format!("offsets {} to {} of {topic}-{index}", gap.start, gap.end - 1),
                at: Instant::now(),
            };
            self.expiries.insert(topic.clone(), expiry);
        }
    }

    pub fn forget_expiry(&mut self, topic: &str) {
        self.expiries.remove(topic);
    }

    /// Returns false if it has followed this acceptance before. That of a copy's notice includes its expired records.
    fn accept(&mut self, number: u64, text: &str) -> bool {
        let remarks = &self.remarks;
        let noticed =
            Vec::from_iter(self.expiries.keys().filter(|topic| remarks.find_drift(topic).is_some()).cloned());
        let is_new = remarks.accept(number, text);

        self.expiries.retain(|topic, _| !noticed.contains(topic) || remarks.find_drift(topic).is_some());
        is_new
    }

    pub fn totals(&self) -> &Totals {
        &self.totals
    }

    /// Returns `None` if the status has nothing to show.
    pub fn losses(&self) -> Option<Losses> {
        let all = self.balance();
        let has_remarks = !all.misfits.is_empty() || !all.notices.is_empty();

        (all.rejected > 0 || all.expired > 0 || has_remarks).then_some(all)
    }

    pub fn balance(&self) -> Losses {
        let rejected = self.periods.iter().map(|period| period.rejected).sum();
        let expiries = self.expiries.values().filter(|expiry| expiry.at.elapsed() < GAP_SHOWN);
        let Remarked { damage: Damage { misfits, remedies, incidents, .. }, notices, .. } =
            self.remarks.read();

        let rejections = self.totals.rejected.iter().map(|((stage, field), records)| Rejections {
            cause: (*stage).to_owned(),
            field: field.clone(),
            records: *records,
        });
        let misfits = misfits.into_iter().map(|((cause, field), values)| Misfits {
            remedy: remedies[&cause].clone(),
            cause,
            field,
            values,
        });

        let incidents = incidents.into_values().map(|one| Notice {
            problem: one.problem,
            remedy: format!(
                "{} `klamm connect accept {}` dismisses this notice.",
                one.remedy, self.connector
            ),
        });
        let notices = notices.into_values().map(|one| Notice { problem: one.problem, remedy: one.remedy });
        let notices: Vec<_> = incidents.chain(notices).collect();

        let omitted = (notices.len() > NOTICES_MAX).then(|| Notice {
            problem: format!("the task has {} notices in all", notices.len()),
            remedy: "The status shows only the first ones, so check the other tables and topics too."
                .to_owned(),
        });

        let losses = Losses {
            delivered: self.periods.iter().map(|period| period.delivered).sum(),
            rejected,
            rejected_in_a_row: self.rejected_in_a_row,
            rejection: (rejected > 0).then(|| self.rejection.clone()),
            expired: expiries.clone().map(|expiry| expiry.offsets).sum(),
            gap: expiries.max_by_key(|expiry| expiry.at).map(|expiry| expiry.last_gap.clone()),
            rejections: rejections.collect(),
            misfits: misfits.collect(),
            notices: notices.into_iter().take(NOTICES_MAX).chain(omitted).collect(),
        };
        losses.redact(|text| Some(self.shown(text)))
    }

    pub fn facts(&self) -> BTreeMap<String, String> {
        let facts = self.remarks.read().facts.into_iter().take(FACTS_MAX);
        facts.map(|(name, value)| (name, self.shown(&value))).collect()
    }

    pub fn shown(&self, text: &str) -> String {
        let mut shown = self.secrets.hide_known(text);
        shown.truncate(shown.floor_char_boundary(TEXT_BYTES_MAX));
        shown
    }

    fn period(&mut self) -> &mut Period {
        if self.periods.back().is_none_or(|last| last.began.elapsed() >= PERIOD) {
            self.periods.push_back(Period { began: Instant::now(), delivered: 0, rejected: 0 });
        }
        if self.periods.len() > PERIODS {
            self.periods.pop_front();
        }
        self.periods.back_mut().expect("there is a current period")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_connect_api::Misfit;
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn only_later_records_clear_a_rejection() {
        let mut ledger = Ledger::default();
        ledger.hide_secrets_of(&Settings::from([("connection.password", "hunter2")]));
        ledger.count_rejected("TASK_PUT", "hunter2 is refused".into());

        for _ in 0..1000 {
            advance(PERIOD).await;
            ledger.count_delivered(0);
        }
        for minute in 0..10 {
            let losses = ledger.losses().unwrap();
            assert_eq!((losses.delivered, losses.rejected), (minute, 1));
            assert_eq!(losses.rejected_in_a_row, u64::from(minute == 0));
            assert_eq!(losses.rejection.unwrap(), "[hidden] is refused");

            ledger.count_delivered(1);
            advance(PERIOD).await;
        }
        assert_eq!(ledger.losses(), None);
    }

    #[tokio::test]
    async fn any_number_of_fields_and_notices_gives_a_small_status_with_exact_sums() {
        let mut ledger = Ledger::default();
        ledger.hide_secrets_of(&Settings::from([("connection.password", "hunter2")]));
        for number in 0..5000 {
            let name = format!("hunter2-{number}");
            ledger.count_rejected("TASK_PUT", format!("field {name}: too long"));
            ledger.remarks.count_misfits(Misfit { cause: "rounded", remedy: "Widen it." }, &name, 2);
            ledger.remarks.notify(&name, name.repeat(100), name.clone());
        }

        let losses = ledger.losses().unwrap();
        assert_eq!(losses.rejections.iter().map(|one| one.records).sum::<u64>(), 5000);
        assert_eq!(losses.misfits.iter().map(|one| one.values).sum::<u64>(), 10_000);
        assert_eq!(losses.notices.last().unwrap().problem, "the task has 5000 notices in all");

        let json = serde_json::to_string(&losses).unwrap();
        assert!(json.len() < 30_000 && !json.contains("hunter2"), "{json}");
    }
}
