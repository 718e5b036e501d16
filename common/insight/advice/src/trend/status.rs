//! A trend in a few words, for the lists of the console and the command line.

use super::{LAG_MIN, WAIT_OF_WARNING, series::takes_at_least};
use crate::text::{count, time};
use klamm_evidence::{Pace, RecordLoss, Standstill, Trend};

/// One outage of a database can make a member late twice.
pub(crate) const OVERRUNS_MIN: u32 = 3;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupStatus {
    pub label: &'static str,
    /// Continues a sentence that begins with the group. `None` if the label says everything.
    pub detail: Option<String>,
    pub is_trouble: bool,
}

impl GroupStatus {
    /// Returns the most urgent part of a trend.
    #[must_use]
    pub fn of(trend: &Trend) -> Self {
        if let Some((label, detail)) = find_trouble(trend) {
            return Self { label, detail: Some(detail), is_trouble: true };
        }

        let is_recovering = matches!(trend.pace, Pace::CatchingUp { .. });
        let (label, detail) = match trend.pace {
            _ if !trend.is_active => ("Inactive", None),
            _ if trend.keeps_limit() == Some(true) && !is_recovering => ("Keeping up", None),
            Pace::Unknown => ("Unknown", None),
            Pace::KeepingUp => ("Keeping up", None),
            Pace::Behind | Pace::FallingBehind { .. } => ("Behind", None),
            Pace::CatchingUp { time_left } => {
                ("Catching up", Some(format!("is catching up, with about {} left", time(time_left))))
            }
        };
        Self { label, detail, is_trouble: false }
    }
}

fn find_trouble(trend: &Trend) -> Option<(&'static str, String)> {
    // A running group keeps its offsets of topics that it no longer reads.
    let matters = |loss: &&RecordLoss| !trend.is_active || loss.is_acute || loss.skipped > 0;
    let lost: i64 = trend.losses.iter().filter(matters).map(RecordLoss::records).sum();
    let exhausted: i64 = trend.discards.iter().map(|one| one.exhausted).sum();

    if let Some(expiry) = trend.expiry.as_ref().filter(|_| lost == 0) {
        let (topic, index) = &expiry.partition;
        Some(("Records expire", format!("is about to lose unread records of {topic}-{index}")))
    } else if let Some(standstill) = find_standstill(trend).filter(|_| trend.max_lag.is_none()) {
        Some(standstill)
    } else if let Some(first) = trend.beyond_end.first() {
        Some((
            "Beyond the log end",
            format!("has committed {}, beyond the log end", describe_position(first)),
        ))
    } else if lost > 0 {
        Some(("Lost records", format!("has lost {lost} records, which expired unread")))
    } else if exhausted > 0 {
        let records = count(exhausted as usize, "record");
        Some(("Discarded records", format!("has discarded {records} at the delivery limit")))
    } else if let Some((lag_time, limit)) =
        trend.lag_time.zip(trend.max_lag).filter(|(lag, limit)| lag > limit)
    {
        Some(("Over its limit", format!("has a lag of {}, and allows {}", time(lag_time), time(limit))))
    } else if trend.overruns >= OVERRUNS_MIN || trend.restarts > 0 && trend.max_lag.is_none() {
        Some(("Unstable", "keeps losing members".to_owned()))
    } else {
        let falls_behind = trend.max_lag.is_none() && is_far_behind(trend.pace, true);
        falls_behind.then(|| ("Falling behind", "is falling behind".to_owned()))
    }
}

fn find_standstill(trend: &Trend) -> Option<(&'static str, String)> {
    let is_overdue = |one: &&Standstill| one.duration >= WAIT_OF_WARNING;
    let uncommitted: i64 = trend.uncommitted.iter().filter(is_overdue).map(|one| one.records).sum();

    if let Some(first) = trend.proven_crash_loop() {
        Some(("Crash loop", format!("is in a crash loop at {}", describe_position(first))))
    } else if let Some(first) = trend.stalled.iter().filter(is_overdue).max_by_key(|one| one.duration) {
        Some((
            "Stuck",
            format!("has been stuck at {} for {}", describe_position(first), time(first.duration)),
        ))
    } else if trend.is_missed {
        Some(("Consumers gone", format!("has had no consumers for {}", time(trend.absence))))
    } else if let Some(first) = trend.blocked.iter().find(|one| is_blocked(one)) {
        Some(("Blocked", format!("is blocked by a transaction at {}", describe_position(first))))
    } else if trend.rebalancing >= WAIT_OF_WARNING {
        Some(("Stuck", format!("has been rebalancing for {}", time(trend.rebalancing))))
    } else {
        (uncommitted >= LAG_MIN)
            .then(|| ("Stuck", format!("has no offset in partitions with {uncommitted} new records")))
    }
}

/// A transaction has held records back for far longer than the earlier ones.
pub(crate) fn is_blocked(block: &Standstill) -> bool {
    block.duration >= WAIT_OF_WARNING.max(block.patience)
}

/// The lag grows, and equals the traffic of a minute. With a history it must also have grown for that long.
pub(crate) fn is_far_behind(pace: Pace, has_history: bool) -> bool {
    let Pace::FallingBehind { window, produced, lag, .. } = pace else { return false };
    takes_at_least(WAIT_OF_WARNING, lag, produced, window) && (window >= WAIT_OF_WARNING || !has_history)
}

/// Returns "offset 5 of orders-0".
pub(crate) fn describe_position(standstill: &Standstill) -> String {
    let (topic, index) = &standstill.partition;
    match standstill.committed {
        Some(offset) => format!("offset {offset} of {topic}-{index}"),
        None => format!("its first records of {topic}-{index}"),
    }
}
