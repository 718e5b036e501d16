//! Counts the transaction markers and aborted records after offsets that stand still. A consumer never gets those, so
//! they must not make it look stuck. A count may read the log, and is therefore kept while the offset stays.

use super::{
    leaders::{Commit, read_backlogs},
    progress::{GroupSample, Logs},
};
use crate::Host;
use klamm_advice::LAG_MIN;
use klamm_types::Mono;
use std::{collections::BTreeMap, time::Duration};

/// Longer than the default commit interval, and shorter than the first wait that a rule reports.
const STANDSTILL_MIN: Duration = Duration::from_secs(8);
const QUERIES_PER_ROUND: usize = 256;

#[derive(Clone, Copy)]
struct Count {
    /// The first sample with this offset, or the last query.
    since: Mono,
    /// The offsets after the committed one at the last count, and the markers among them.
    offsets: i64,
    markers: i64,
}

impl Count {
    /// Once enough real records wait, more markers change no judgement.
    fn is_outdated(self, offsets: i64) -> bool {
        offsets != self.offsets && self.offsets - self.markers < LAG_MIN
    }
}

#[derive(Default)]
pub(super) struct MarkerCounts(BTreeMap<Commit, Count>);

impl MarkerCounts {
    pub async fn count(
        &mut self,
        broker: &dyn Host,
        samples: &[GroupSample],
        logs: &Logs,
    ) -> BTreeMap<Commit, i64> {
        let now = broker.now();
        let due = self.select_due(now, samples, logs);

        for (key, backlog) in read_backlogs(broker, &due).await {
            let offsets = logs.offsets[&key.0].offsets_after(key.1);
            self.0.insert(key, Count { since: now, offsets, markers: (offsets - backlog.messages).max(0) });
        }
        self.0
            .iter()
            .filter(|(_, count)| count.markers > 0)
            .map(|(key, count)| (*key, count.markers))
            .collect()
    }

    /// Forgets the offsets that have moved. Returns those to ask for, of groups with members first.
    fn select_due(&mut self, now: Mono, samples: &[GroupSample], logs: &Logs) -> Vec<Commit> {
        let known = std::mem::take(&mut self.0);
        let mut due = Vec::new();
        for sample in samples {
            for (id, position) in sample.positions() {
                let Some((committed, log)) = position.committed().zip(logs.offsets.get(&id)) else {
                    continue;
                };
                let offsets = log.offsets_after(committed);
                if offsets == 0 {
                    continue;
                }

                // retention may have deleted the markers
                let key = (id, committed);
                let count =
                    known.get(&key).copied().filter(|count| count.markers == 0 || count.offsets <= offsets);
                let count = count.unwrap_or(Count { since: now, offsets: 0, markers: 0 });
                let is_first = self.0.insert(key, count).is_none();
                let stands_still = count.offsets > 0 || now.since(count.since) >= STANDSTILL_MIN;
                if is_first && stands_still && count.is_outdated(offsets) {
                    due.push((sample.snapshot.assignments.is_empty(), count.since, key));
                }
            }
        }

        due.sort_unstable();
        due.truncate(QUERIES_PER_ROUND);

        // a query that fails goes to the end of the line
        for (.., key) in &due {
            self.0.entry(*key).and_modify(|count| count.since = now);
        }
        due.into_iter().map(|(.., key)| key).collect()
    }
}
