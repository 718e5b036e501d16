//! Evens out the volumes of each broker. A broker moves one log at a time between them.
//!
//! The fill of a volume is the share that its logs take. Free space would not do, because volumes can share a file
//! system. Each move lowers the sum of `bytes² / size` over the volumes, so the moves end.

use super::moves::usable_bytes;
use klamm_types::{BrokerId, PartitionIndex};
use std::{collections::BTreeMap, fmt};

/// The fills of two volumes may differ by ten percentage points.
const TOLERANCE: f64 = 0.1;
/// A smaller log is not worth a move.
const BYTES_MIN: u64 = 1 << 20;

/// A log directory that is online.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObservedLogDir {
    pub path: String,
    pub total_bytes: u64,
    pub free_bytes: u64,
    pub is_cordoned: bool,
    /// The size of each log, by topic and partition.
    pub logs: BTreeMap<(String, PartitionIndex), u64>,
    /// The copied bytes of the logs that are moving here. `None` if there are no such logs.
    pub copied_bytes: Option<u64>,
}

impl ObservedLogDir {
    fn share(&self, bytes: u64) -> f64 {
        bytes as f64 / self.total_bytes as f64
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogMove {
    pub broker: BrokerId,
    pub topic: String,
    pub index: PartitionIndex,
    /// Path of the log directory.
    pub target: String,
}

impl fmt::Display for LogMove {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}: broker {} -> {}", self.topic, self.index.0, self.broker, self.target)
    }
}

/// Returns the broker's next move, unless one is running.
pub(super) fn next(broker: BrokerId, dirs: &[ObservedLogDir]) -> Option<LogMove> {
    if dirs.iter().any(|dir| dir.copied_bytes.is_some()) {
        return None;
    }

    let measured = dirs.iter().filter(|dir| dir.total_bytes > 0);
    let mut fills: Vec<_> = measured.map(|dir| (dir.share(dir.logs.values().sum()), dir)).collect();
    fills.sort_by(|one, other| one.0.total_cmp(&other.0));

    for (high, source) in fills.iter().rev() {
        for (low, target) in fills.iter().filter(|(low, dir)| high - low > TOLERANCE && !dir.is_cordoned) {
            let room = usable_bytes((target.total_bytes, target.free_bytes));
            // A too large log would only reverse the gap.
            let narrows = |bytes| source.share(bytes) + target.share(bytes) <= (high - low) * 1.5;
            let is_useful = |bytes| (BYTES_MIN..=room).contains(&bytes) && narrows(bytes);

            let useful = source.logs.iter().filter(|(_, bytes)| is_useful(**bytes));
            // Rounded, so that the choice and the status do not change with each record.
            if let Some(((topic, index), _)) = useful.max_by_key(|(_, bytes)| bytes.ilog2()) {
                let target = target.path.clone();
                return Some(LogMove { broker, topic: topic.clone(), index: *index, target });
            }
        }
    }
    None
}
