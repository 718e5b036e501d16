//! Checks transactions against what read-committed consumers got. Each transaction commits its number as the offset of
//! its writer's group.

use std::collections::{BTreeMap, BTreeSet};

use super::{Action, Anomaly, Kind, Operation, Outcome};

/// The values that one consumer has read.
type Values = BTreeSet<u64>;

/// `writers` has the operations of each writer in their order. The consumers in `readers` have read all partitions to
/// their ends, after the last transaction.
pub fn check<'h>(writers: &[&'h Operation], readers: &[&'h Operation]) -> Vec<Anomaly<'h>> {
    let mut found = Vec::new();
    let mut read: BTreeMap<&str, Values> = BTreeMap::new();
    for poll in readers {
        for (place, value) in poll.read() {
            if !read.entry(poll.consumer()).or_default().insert(value) {
                let what = format!("{value} is read again at {place}");
                found.push(Anomaly { kind: Kind::Duplicate, what, operations: vec![poll] });
            }
        }
    }
    for (consumer, values) in &read {
        let mut last_visible = BTreeMap::new();
        for operation in writers {
            if let Some((kind, what)) = judge(operation, values, &mut last_visible) {
                found.push(Anomaly { kind, what: format!("{consumer} {what}"), operations: vec![operation] });
            }
        }
    }
    found
}

/// `last_visible` has the last transaction of each writer of which the consumer has read records.
fn judge<'h>(
    operation: &'h Operation,
    values: &Values,
    last_visible: &mut BTreeMap<&'h str, i64>,
) -> Option<(Kind, String)> {
    match &operation.action {
        Action::Transaction { number, records, outcome } => {
            let count = records.iter().filter(|(_, value)| values.contains(value)).count();
            if count > 0 {
                last_visible.insert(&operation.process, *number);
            }
            let kind = match (outcome, count) {
                (Outcome::Fail, 1..) => Kind::AbortedRead,
                (Outcome::Ok { .. }, 0) => Kind::LostTransaction,
                (_, 1..) if count < records.len() => Kind::TornTransaction,
                _ => return None,
            };
            Some((kind, format!("has read {count} of the {} records of a transaction", records.len())))
        }
        Action::Offset { offset } => {
            let last = last_visible.get(&*operation.process).copied();
            let what = format!("has read transaction {last:?} as the last one before this offset");
            (*offset != last).then_some((Kind::TornTransaction, what))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::parse;

    /// Transaction 7 has the values 70 and 71. Its writer fetches `offset` afterwards.
    fn verify(outcome: &str, values: &[u64], offset: &str, want: &[Kind]) {
        let polled: Vec<_> = values.iter().chain(&[1]).map(|value| [0, *value, *value]).collect();
        let lines = [
            format!(r#""kind":"transaction","number":7,"records":[[0,70],[0,71]],"outcome":"{outcome}""#),
            format!(r#""kind":"offset","offset":{offset}"#),
            format!(r#""kind":"poll","records":{polled:?}"#),
        ];
        let lines = lines.map(|line| format!("{{\"process\":\"p\",\"begin\":0,\"end\":1,{line}}}\n"));
        let history = parse(&lines.concat()).unwrap();
        let found = check(&[&history[0], &history[1]], &[&history[2]]);
        assert_eq!(
            found.iter().map(|one| one.kind).collect::<Vec<_>>(),
            want,
            "{outcome} {values:?} {offset}"
        );
    }

    #[test]
    fn each_anomaly_is_found() {
        verify("ok", &[70, 71], "7", &[]);
        verify("unknown", &[70, 71], "7", &[]);
        verify("unknown", &[], "null", &[]);
        verify("fail", &[], "null", &[]);
        verify("fail", &[70, 71], "7", &[Kind::AbortedRead]);
        verify("ok", &[], "null", &[Kind::LostTransaction]);
        verify("unknown", &[71], "7", &[Kind::TornTransaction]);
        verify("ok", &[70, 71], "null", &[Kind::TornTransaction]);
        verify("fail", &[], "7", &[Kind::TornTransaction]);
        verify("ok", &[70, 71, 71], "7", &[Kind::Duplicate]);
    }
}
