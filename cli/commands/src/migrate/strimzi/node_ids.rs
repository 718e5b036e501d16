//! The node ids that Strimzi has given to its pools.

use super::{field::Weight, resource::Resource};
use serde_json::Value;
use std::{collections::BTreeSet, ops::RangeInclusive};

const REPLICAS_MAX: u64 = 1000;

pub fn replicas(spec: &Value) -> usize {
    spec["replicas"].as_u64().unwrap_or_default().min(REPLICAS_MAX) as usize
}

/// Returns the ids of each pool. A file has no status, so its ids are those of a new Strimzi cluster: the free ones of
/// `strimzi.io/next-node-ids`, and then the lowest free ones.
pub fn of_pools(pools: &[Resource]) -> Vec<Vec<i64>> {
    let mut taken: BTreeSet<i64> = pools.iter().flat_map(reported).collect();
    let mut all = Vec::new();
    for pool in pools {
        let mut ids = reported(pool);
        let missing = replicas(pool.spec.peek()).saturating_sub(ids.len());

        let preferred = pool.annotation("strimzi.io/next-node-ids").and_then(ranges).unwrap_or_default();
        let candidates = preferred.into_iter().flatten().chain(0..);
        ids.extend(candidates.filter(|id| taken.insert(*id)).take(missing));
        ids.sort_unstable();

        if missing > 0 {
            pool.spec
                .remark(Weight::Note, &format!("without status.nodeIds, the ids are assumed to be {ids:?}"));
        }
        all.push(ids);
    }
    all
}

fn reported(pool: &Resource) -> Vec<i64> {
    pool.status["nodeIds"].as_array().into_iter().flatten().filter_map(Value::as_i64).collect()
}

/// Reads a list such as `[3, 10-19]`. Strimzi ignores one that it cannot read.
fn ranges(text: &str) -> Option<Vec<RangeInclusive<i64>>> {
    let range = |part: &str| {
        let (first, last) = part.split_once('-').unwrap_or((part, part));
        Some(first.trim().parse().ok()?..=last.trim().parse().ok()?)
    };
    text.trim().strip_prefix('[')?.strip_suffix(']')?.split(',').map(range).collect()
}
