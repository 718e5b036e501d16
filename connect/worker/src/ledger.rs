//! Accounts for the recent records of a task: delivered, rejected, or lost to retention.
//!
//! Only new records push old ones out. A task that has rejected a burst and is idle since then has not shown that it
//! works, so time alone must not make it healthy.

use klamm_advice::Losses;
use klamm_connect_api::TopicPartition;
use klamm_connect_core::Settings;
use klamm_security::redaction::Secrets;
use std::{collections::VecDeque, ops::Range, time::Duration};
use tokio::time::Instant;

const PERIOD: Duration = Duration::from_secs(60);
const PERIODS: usize = 10;
/// Nothing brings expired records back, so they stay in the status for a fixed time after the last gap.
const GAP_SHOWN: Duration = Duration::from_secs(3600);
const CAUSE_BYTES_MAX: usize = 500;

#[derive(Default)]
pub struct Ledger {
    periods: VecDeque<Period>,
    rejected_in_a_row: u64,
    rejection: String,
    expiry: Option<Expiry>,
    secrets: Secrets,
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
            self.rejected_in_a_row = 0;
        }
    }

    pub fn count_rejected(&mut self, cause: String) {
        self.period().rejected += 1;
        self.rejected_in_a_row += 1;
        self.rejection = cause;
    }

    pub fn count_expired(&mut self, (topic, index): &TopicPartition, gap: Range<i64>) {
        if !gap.is_empty() {
            self.expiry = Some(Expiry {
                offsets: self.recent_expiry().map_or(0, |earlier| earlier.offsets)
                    + gap.end.abs_diff(gap.start),
                last_gap: format!("offsets {} to {} of {topic}-{index}", gap.start, gap.end - 1),
                at: Instant::now(),
            });
        }
    }

    pub fn losses(&self) -> Option<Losses> {
        let rejected = self.periods.iter().map(|period| period.rejected).sum();
        let expiry = self.recent_expiry();

        (rejected > 0 || expiry.is_some()).then(|| Losses {
            delivered: self.periods.iter().map(|period| period.delivered).sum(),
            rejected,
            rejected_in_a_row: self.rejected_in_a_row,
            rejection: (rejected > 0).then(|| self.shown_rejection()),
            expired: expiry.map_or(0, |expiry| expiry.offsets),
            gap: expiry.map(|expiry| expiry.last_gap.clone()),
        })
    }

    fn shown_rejection(&self) -> String {
        let mut shown = self.secrets.hide_known(&self.rejection);
        shown.truncate(shown.floor_char_boundary(CAUSE_BYTES_MAX));
        shown
    }

    fn recent_expiry(&self) -> Option<&Expiry> {
        self.expiry.as_ref().filter(|expiry| expiry.at.elapsed() < GAP_SHOWN)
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
    use tokio::time::advance;

    #[tokio::test(start_paused = true)]
    async fn only_later_records_clear_a_rejection() {
        let mut ledger = Ledger::default();
        ledger.hide_secrets_of(&Settings::from([("connection.password", "hunter2")]));
        ledger.count_rejected("hunter2 is refused".into());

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
}
