//! Where a table continues in the log that its topic has now.
//!
//! The worker answers this from the lineage and the leader epochs. It cannot if the table has followed another topic or
//! another restore in between, or is older than the epochs. The table then compares records:
//!
//! 1. It reads the last records that the log can have in common with it.
//! 2. It looks for rows with the same partition, offset, timestamp and key.
//! 3. It continues after the last such record. Without one it repeats these steps with the records before them.
//!
//! Two histories of a log are equal up to their fork, so the table has also passed all records before that one.

use crate::{
    records::{Spans, is_of_identity},
    table::Table,
    topic::Log,
};
use klamm_connect_api::{Gap, Result, Starts};
use klamm_connect_commits::Progress;
use std::collections::{BTreeMap, HashMap};

/// The offsets of one partition in the first round.
const FIRST_WINDOW: i64 = 256;
/// The offsets of all partitions in a round. Each takes up to 100 bytes.
const MOST_OFFSETS: i64 = 400_000;

struct Fork {
    /// The offset after the last common record, if there is one.
    common_end: Option<i64>,
    log_start: i64,
    /// The offset after the last row.
    table_end: i64,
    /// The last offset at which a row and the log have different timestamps.
    last_difference: Option<i64>,
}

/// Returns the progress with which the table continues. Its offsets can differ from `starts`.
///
/// `may_be_copy` is true if the topic was restored, or the table taken over.
pub async fn resume(
    table: &mut Table,
    before: &Progress,
    may_be_copy: bool,
    starts: &Starts,
    log: &dyn Log,
) -> Result<Progress> {
    let mut next = before.clone();
    let Some(first) = starts.values().next() else { return Ok(next) };

    let has_new_id = !before.topic_id.is_empty() && before.topic_id != first.at.log.topic;
    if has_new_id && first.gap != Some(Gap::Recreated) {
        let partitions: Vec<_> = starts.keys().map(|(_, partition)| *partition).collect();
        next.follow_restored_topic(&first.at.log.topic, &partitions);

        for ((_, partition), start) in starts {
            next.continue_at(*partition, start.at.offset, start.at.leader_epoch);
        }

        // A table with one row for each key gets the earlier values back only if it reads all records again.
        if before.upserts && next.rewound > before.rewound {
            next.offsets
                .extend(log.bounds().await?.into_iter().map(|(partition, bounds)| (partition, bounds.start)));
        }
        return Ok(next);
    }

    next.follow_topic(&first.at.log.topic);
    if next.recreated > before.recreated && may_be_copy && !before.upserts {
        let all = log.bounds().await?.into_keys().map(|partition| (partition, i64::MAX)).collect();
        for (partition, fork) in find_forks(table, log, &all).await? {
            if let Some(common_end) = fork.common_end {
                next.recreated = before.recreated;
                next.offsets.insert(partition, fork.table_end);
                next.continue_at(partition, common_end, log.leader_epoch(partition));
            }
        }
    }

    let mut doubted = BTreeMap::new();
    for ((_, partition), start) in starts {
        let stored = next.offsets.get(partition).copied();
        let is_doubted = match start.gap {
            Some(Gap::Rewound { .. }) => !before.upserts,
            None => may_be_copy && !before.epochs.contains_key(partition),
            _ => false,
        };
        match stored {
            Some(_) if next.topic_id != before.topic_id => {}
            Some(offset) if is_doubted => drop(doubted.insert(*partition, offset)),
            _ => next.continue_at(*partition, start.at.offset, start.at.leader_epoch),
        }
    }

    let forks = find_forks(table, log, &doubted).await?;
    for ((_, partition), start) in starts.iter().filter(|((_, partition), _)| doubted.contains_key(partition))
    {
        // That the last records have no rows does not show a fork: they can be bad, filtered or deleted.
        let has_forked =
            |fork: &&Fork| start.gap.is_some() || fork.last_difference >= fork.common_end.or(Some(0));
        let fork = forks.get(partition).filter(has_forked);
        let offset = fork.map_or(start.at.offset, |fork| fork.common_end.unwrap_or(fork.log_start));
        next.continue_at(*partition, offset, log.leader_epoch(*partition));
    }
    Ok(next)
}

/// Compares the records before these offsets. It leaves out the partitions that have none.
async fn find_forks(
    table: &mut Table,
    log: &dyn Log,
    limits: &BTreeMap<i32, i64>,
) -> Result<BTreeMap<i32, Fork>> {
    let mut forks = BTreeMap::new();
    let mut bounds = if limits.is_empty() { BTreeMap::new() } else { log.bounds().await? };
    bounds.retain(|partition, bounds| limits.get(partition).is_some_and(|limit| *limit > bounds.start));
    if bounds.is_empty() {
        return Ok(forks);
    }

    let mut unread = Spans::new();
    for (partition, table_end) in table.records.ends(&*table.format).await? {
        if let Some(bounds) = bounds.get(&partition) {
            unread.insert(partition, bounds.start..bounds.end.min(table_end).min(limits[&partition]));
            forks.insert(
                partition,
                Fork { common_end: None, log_start: bounds.start, table_end, last_difference: None },
            );
        }
    }

    let mut window = FIRST_WINDOW;
    while !unread.is_empty() {
        let mut spans = Spans::new();
        for (partition, rest) in &mut unread {
            let start = rest.start.max(rest.end - window);
            spans.insert(*partition, start..rest.end);
            rest.end = start;
        }
        compare(table, log, &spans, &mut forks).await?;

        window = (window * 8).min(MOST_OFFSETS / unread.len() as i64).max(1);
        unread.retain(|partition, rest| !rest.is_empty() && forks[partition].common_end.is_none());
    }
    Ok(forks)
}

async fn compare(
    table: &mut Table,
    log: &dyn Log,
    spans: &Spans,
    forks: &mut BTreeMap<i32, Fork>,
) -> Result<()> {
    let mut records = HashMap::new();
    log.read(spans, &mut |record| {
        records.insert((record.stamp.partition, record.offset), (record.stamp.time_ms, record.digest()));
    })
    .await?;

    let scan = table.records.scan(&*table.format, spans, is_of_identity, |row, _| {
        let Some((time_ms, digest)) = records.get(&(row.stamp.partition, row.offset)) else { return };
        let Some(fork) = forks.get_mut(&row.stamp.partition) else { return };

        if *digest == row.digest() {
            fork.common_end = fork.common_end.max(Some(row.offset + 1));
        } else if *time_ms != row.stamp.time_ms && row.stamp.time_ms >= 0 {
            fork.last_difference = fork.last_difference.max(Some(row.offset));
        }
    });
    Ok(scan.await?)
}
