//! Chooses the ids that expire before their time when a coordinator is full.
//!
//! Some clients take new ids without end: Flink has one for each subtask and checkpoint. They need only their latest
//! ones, while a quiet application needs its only id after days. So age alone would choose the wrong ids.
//!
//! 1. Ids whose names differ only in numbers or UUIDs form a series.
//! 2. The ids with the most successors in their series go first. That shortens the longest series from their old ends.
//! 3. Then the ids go that were idle for the longest time.
//!
//! A client may repeat a commit after an outage, which is shorter than the longest timeout of a transaction. An id is
//! safe for that time, unless its own successors are a quarter of all ids.

use klamm_types::Str;
use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

/// Fewer similar ids at one coordinator are taken for the instances of an application.
const SERIES_MIN: usize = 32;

/// An id without an open transaction or a request in progress.
pub(crate) struct IdleId<'a> {
    pub id: &'a Str,
    pub idle_for: Duration,
}

/// Returns the ids that may expire, in the order in which they should. `id_count` includes the ids that are not idle.
pub(crate) fn order(mut idle: Vec<IdleId<'_>>, id_count: usize, timeout_max: Duration) -> Vec<Str> {
    idle.sort_by_key(|one| one.idle_for);
    let mut lengths = BTreeMap::<Vec<u8>, usize>::new();
    let mut ranked = Vec::new();
    for IdleId { id, idle_for } in idle {
        let length = lengths.entry(series_of(id)).or_default();
        let successors = if *length < SERIES_MIN { 0 } else { *length };
        *length += 1;
        if idle_for >= timeout_max || successors > id_count / 4 {
            ranked.push((successors, idle_for, id));
        }
    }

    ranked.sort_by_key(|&(successors, idle_for, _)| Reverse((successors, idle_for)));
    ranked.into_iter().map(|(.., id)| id.clone()).collect()
}

/// The name without its numbers. A run of hexadecimal digits is one if it has a decimal digit or four letters.
fn series_of(id: &str) -> Vec<u8> {
    let mut series = Vec::with_capacity(id.len());
    for run in id.as_bytes().chunk_by(|one, next| one.is_ascii_hexdigit() == next.is_ascii_hexdigit()) {
        let is_number = run[0].is_ascii_hexdigit() && (run.len() >= 4 || run.iter().any(u8::is_ascii_digit));
        series.extend_from_slice(if is_number { b"0" } else { run });
    }
    series
}
