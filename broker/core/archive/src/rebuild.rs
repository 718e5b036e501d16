//! Continues a lost or older head with the objects that are in the partition's folder.

use crate::{Extent, Head};
use klamm_log::LeaderEpochCache;
use klamm_types::Offset;
use std::{collections::BinaryHeap, ops::Range};

impl Head {
    /// Appends `found` up to `until`. `epochs` are those of the log, if it is known.
    ///
    /// All leaders upload the same records, except after an unclean election. The later leader is right then, so each
    /// offset comes from the latest writer that has it.
    ///
    /// # Errors
    /// The last offsets that no object has. The head then has only the records after them.
    pub fn rebuild(
        &mut self,
        found: &[Extent],
        until: Offset,
        epochs: &LeaderEpochCache,
    ) -> Result<(), Range<Offset>> {
        let mut found: Vec<Extent> =
            found.iter().map(|extent| before_later_epochs(*extent, epochs)).collect();
        found.sort_by_key(|extent| extent.start);

        let mut result = Ok(());
        let mut begun = BinaryHeap::new();
        let mut next = 0;
        while self.end < until {
            while let Some(extent) = found.get(next).filter(|extent| extent.start <= self.end) {
                begun.push((extent.object.epoch(), extent.end, next));
                next += 1;
            }
            while begun.peek().is_some_and(|(_, end, _)| *end <= self.end) {
                begun.pop();
            }

            let Some(best) = begun.peek().map(|(_, _, index)| found[*index]) else {
                let end = found.get(next).map_or(until, |extent| extent.start.min(until));
                result = Err(self.end..end);
                self.clear(self.start, end);
                continue;
            };
            let mut within = found[next..].iter().take_while(|other| other.start < best.end);
            let later = within.find(|other| other.object.epoch() > best.object.epoch());
            let end = later.map_or(best.end, |other| other.start).min(until);
            self.append(Extent { end, ..best }, epochs);
        }
        result
    }
}

/// A leader cannot have uploaded the records of a later one.
fn before_later_epochs(extent: Extent, epochs: &LeaderEpochCache) -> Extent {
    let later = epochs.entries().iter().find(|entry| Some(entry.epoch) > extent.object.epoch());
    Extent { end: later.map_or(extent.end, |entry| entry.start.min(extent.end)), ..extent }
}
