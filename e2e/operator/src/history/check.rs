//! The checks, one function for each kind of anomaly.

use std::collections::{BTreeMap, BTreeSet};

use super::record_index::RecordIndex;
use super::{Action, Anomaly, Kind, Operation, Outcome, Place};

/// Returns all anomalies in a history. It must have all operations of a run, those of each process in order, and each consumer must have
/// read to the end.
///
/// [`super::transactions::check`] finds the anomalies of transactions.
pub fn check(history: &[Operation]) -> Vec<Anomaly<'_>> {
    let index = RecordIndex::new(history);
    let mut found = Vec::new();
    offset_divergences(&index, &mut found);
    duplicates(&index, &mut found);
    unexpected_records(&index, &mut found);
    let lost = lost_writes(&index, &mut found);
    unseen_records(history, &index, &lost, &mut found);
    find_sends_out_of_order(&index, &mut found);
    poll_anomalies(history, &index, &mut found);
    super::owners::two_owners(history, &mut found);
    found.sort_by_key(|anomaly| anomaly.kind);
    found
}

/// Finds offsets with two records.
fn offset_divergences<'h>(index: &RecordIndex<'h>, found: &mut Vec<Anomaly<'h>>) {
    for (place, values) in index.places().filter(|(_, values)| values.len() > 1) {
        let all: Vec<_> = values.keys().collect();
        let what = format!("{place} has the records {all:?}");
        let operations = values.values().copied().collect();
        found.push(Anomaly { kind: Kind::OffsetDivergence, what, operations });
    }
}

/// Finds records at two offsets.
fn duplicates<'h>(index: &RecordIndex<'h>, found: &mut Vec<Anomaly<'h>>) {
    for (value, places) in index.values().filter(|(_, places)| places.len() > 1) {
        let all: Vec<_> = places.keys().map(Place::to_string).collect();
        let what = format!("{value} is at {}", all.join(" and "));
        let operations = places.values().copied().collect();
        found.push(Anomaly { kind: Kind::Duplicate, what, operations });
    }
}

/// Finds records that were read, but not sent to this partition, or whose produce request had failed.
fn unexpected_records<'h>(index: &RecordIndex<'h>, found: &mut Vec<Anomaly<'h>>) {
    for (value, reader) in index.read() {
        let partition = reader.read().find(|(_, read)| *read == value).map(|(place, _)| place.partition);
        match index.sent(value) {
            Some(sent) if sent.outcome == Outcome::Fail => found.push(Anomaly {
                kind: Kind::FailedWrite,
                what: format!("{value} was read although its produce request failed"),
                operations: vec![sent.operation, reader],
            }),
            Some(sent) if Some(sent.partition) == partition => {}
            sent => found.push(Anomaly {
                kind: Kind::NeverSent,
                what: format!("{value} was read from partition {partition:?}, but was not sent there"),
                operations: sent.map(|sent| sent.operation).into_iter().chain([reader]).collect(),
            }),
        }
    }
}

/// Finds acknowledged records that no client read although a later record was read. Returns them.
fn lost_writes<'h>(index: &RecordIndex<'h>, found: &mut Vec<Anomaly<'h>>) -> BTreeSet<u64> {
    let mut lost = BTreeSet::new();
    for (value, sender) in index.acknowledged().filter(|(value, _)| !index.is_read(*value)) {
        // `unseen_records` reports the records that are skipped here.
        let Some((place, _)) = sender.acknowledged() else { continue };
        let Some((behind, reader)) = index.last_read(place.partition).filter(|(last, _)| *last >= place)
        else {
            continue;
        };
        lost.insert(value);
        let what = format!("{value} was acknowledged at {place} and not read, but {behind} was read");
        found.push(Anomaly { kind: Kind::LostWrite, what, operations: vec![sender, reader] });
    }
    lost
}

/// Finds acknowledged records that a consumer has not read.
fn unseen_records<'h>(
    history: &'h [Operation],
    index: &RecordIndex<'h>,
    lost: &BTreeSet<u64>,
    found: &mut Vec<Anomaly<'h>>,
) {
    let mut seen: BTreeMap<&str, BTreeSet<u64>> = BTreeMap::new();
    for operation in history.iter().filter(|one| !matches!(one.action, Action::Send { .. })) {
        seen.entry(operation.consumer()).or_default().extend(operation.read().map(|(_, value)| value));
    }
    for (consumer, seen) in seen {
        for (value, sender) in index.acknowledged() {
            if seen.contains(&value) || lost.contains(&value) {
                continue;
            }
            let what = format!("{value} was acknowledged, but {consumer} did not read it");
            let others = index.read().find(|(read, _)| *read == value).map(|(_, reader)| reader);
            let operations = [sender].into_iter().chain(others).collect();
            found.push(Anomaly { kind: Kind::Unseen, what, operations });
        }
    }
}

/// Finds records of a producer that are not in the order in which it sent them.
fn find_sends_out_of_order<'h>(index: &RecordIndex<'h>, found: &mut Vec<Anomaly<'h>>) {
    let mut sent: BTreeMap<(&str, i32), Vec<(Place, &Operation)>> = BTreeMap::new();
    for (value, operation) in index.acknowledged() {
        if let Some(place) = operation.acknowledged().map(|(place, _)| place).or(index.place_of(value)) {
            sent.entry((&operation.process, place.partition)).or_default().push((place, operation));
        }
    }
    for mut sends in sent.into_values() {
        sends.sort_by_key(|(_, operation)| operation.begin);
        for pair in sends.windows(2) {
            let [(first, earlier), (second, later)] = pair else { continue };
            if second <= first {
                let what = format!("{second} was sent after {first} by the same producer");
                let operations = vec![*earlier, *later];
                found.push(Anomaly { kind: Kind::SendOutOfOrder, what, operations });
            }
        }
    }
}

/// Finds consumers that went back or skipped a record between two assignments.
fn poll_anomalies<'h>(history: &'h [Operation], index: &RecordIndex<'h>, found: &mut Vec<Anomaly<'h>>) {
    // By process and partition: the position, as the offset before the next one, and the operation that set it.
    let mut positions: BTreeMap<(&str, i32), (i64, &Operation)> = BTreeMap::new();
    for operation in history {
        let process = operation.process.as_str();
        match &operation.action {
            Action::Send { .. } | Action::Acquire { .. } | Action::Accept { .. } => {}
            Action::Revoke { partitions } => {
                positions.retain(|(of, partition), _| *of != process || !partitions.contains(partition));
            }
            Action::Assign { partitions } => {
                for (partition, next) in partitions {
                    positions.remove(&(process, *partition));
                    if let Some(next) = next {
                        positions.insert((process, *partition), (next - 1, operation));
                    }
                }
            }
            Action::Transaction { .. } | Action::Offset { .. } => {}
            Action::Poll { .. } => {
                for (place, _) in operation.read() {
                    let before = positions.insert((process, place.partition), (place.offset, operation));
                    found.extend(before.and_then(|before| check_step(before, place, operation, index)));
                }
            }
        }
    }
}

/// Checks one record that a consumer read against its position.
fn check_step<'h>(
    (last, before): (i64, &'h Operation),
    place: Place,
    reader: &'h Operation,
    index: &RecordIndex<'h>,
) -> Option<Anomaly<'h>> {
    let process = &reader.process;
    if place.offset <= last {
        let what = format!("{process} read {place} after {}:{last}", place.partition);
        return Some(Anomaly { kind: Kind::PollOutOfOrder, what, operations: vec![before, reader] });
    }
    let (skipped, witness) = index.between(place.partition, last, place.offset)?;
    let what = format!("{process} read {place} after {}:{last} and skipped {skipped}", place.partition);
    Some(Anomaly { kind: Kind::Skip, what, operations: vec![before, reader, witness] })
}
