//! The anomalies of a share group.

use std::collections::{BTreeMap, BTreeSet};

use super::{Action, Operation, Outcome, Place};

/// Returns the values that were acknowledged to a producer and that no member has accepted.
pub fn unaccepted<'a>(history: impl Iterator<Item = &'a Operation> + Clone) -> BTreeSet<u64> {
    let sent = history.clone().filter_map(|operation| match operation.action {
        Action::Send { value, outcome: Outcome::Ok { .. }, .. } => Some(value),
        _ => None,
    });
    let mut left: BTreeSet<u64> = sent.collect();
    for operation in history {
        if let Action::Accept { records, .. } = &operation.action {
            records.iter().for_each(|(_, _, value)| _ = left.remove(value));
        }
    }
    left
}

/// Returns a line for each record that is lost, or that a fetch has got after its acknowledgement was confirmed.
pub fn check(history: &[&Operation]) -> Vec<String> {
    let lost = unaccepted(history.iter().copied()).into_iter();
    let mut found: Vec<_> =
        lost.map(|value| format!("SharedRecordLost: no member has accepted {value}")).collect();
    let mut confirmations: BTreeMap<u64, &Operation> = BTreeMap::new();
    for &operation in history {
        let Action::Accept { records, confirmed: true } = &operation.action else { continue };
        for (_, _, value) in records {
            let first = confirmations.entry(*value).or_insert(operation);
            *first = if operation.end < first.end { operation } else { first };
        }
    }
    for operation in history {
        let Action::Acquire { records } = &operation.action else { continue };
        for &(partition, offset, value) in records {
            if let Some(earlier) = confirmations.get(&value).filter(|earlier| earlier.end <= operation.begin)
            {
                let (place, by, to) = (Place { partition, offset }, &earlier.process, &operation.process);
                found.push(format!(
                    "DeliveredAfterAcknowledgement: {by} has accepted {place}, and {to} gets it again"
                ));
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_and_repeated_records_are_found() {
        let records = || vec![(0, 5, 7)];
        let send = || Action::Send { partition: 0, value: 7, outcome: Outcome::Ok { offset: Some(5) } };
        let acquire = || Action::Acquire { records: records() };
        let accept = |confirmed| Action::Accept { records: records(), confirmed };
        let expect = |actions: Vec<(u64, Action)>, expected: &[&str]| {
            let operation =
                |(begin, action)| Operation { process: "share/1".into(), begin, end: begin + 10, action };
            let history: Vec<_> = actions.into_iter().map(operation).collect();
            let found = check(&history.iter().collect::<Vec<_>>());
            assert_eq!(
                found.iter().map(|line| line.split(':').next().unwrap()).collect::<Vec<_>>(),
                expected
            );
        };
        expect(vec![(0, send()), (10, acquire())], &["SharedRecordLost"]);
        expect(vec![(0, send()), (20, accept(false)), (30, acquire())], &[]);
        expect(vec![(0, send()), (20, accept(true)), (29, acquire())], &[]);
        expect(vec![(0, send()), (20, accept(true)), (30, acquire())], &["DeliveredAfterAcknowledgement"]);
    }
}
