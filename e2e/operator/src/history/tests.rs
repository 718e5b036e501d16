//! Correct histories, and one test for each kind of anomaly.

use super::{Action, Kind, Operation, Outcome, check, parse};

/// Builds a history. Each operation takes 10 ns and begins when the previous one ends.
#[derive(Default)]
struct HistoryBuilder(Vec<Operation>);

impl HistoryBuilder {
    fn then(mut self, process: &str, action: Action) -> HistoryBuilder {
        let begin = 10 * self.0.len() as u64;
        self.0.push(Operation { process: process.into(), begin, end: begin + 10, action });
        self
    }

    fn send(self, process: &str, value: u64, outcome: Outcome) -> HistoryBuilder {
        self.then(process, Action::Send { partition: 0, value, outcome })
    }

    fn ok(self, process: &str, value: u64, offset: i64) -> HistoryBuilder {
        self.send(process, value, Outcome::Ok { offset: Some(offset) })
    }

    fn assign(self, process: &str, next: Option<i64>) -> HistoryBuilder {
        self.then(process, Action::Assign { partitions: vec![(0, next)] })
    }

    fn poll(self, process: &str, records: &[(i64, u64)]) -> HistoryBuilder {
        let records = records.iter().map(|(offset, value)| (0, *offset, *value)).collect();
        self.then(process, Action::Poll { records })
    }

    /// Checks the kinds of all anomalies, and the number of operations that prove each.
    #[track_caller]
    fn expect(self, expected: &[(Kind, usize)]) {
        let found = check(&self.0);
        let kinds: Vec<_> = found.iter().map(|anomaly| (anomaly.kind, anomaly.operations.len())).collect();
        assert_eq!(kinds, expected, "{found:#?}");
    }
}

/// A history with three acknowledged records.
fn sent() -> HistoryBuilder {
    HistoryBuilder::default().ok("produce/1", 10, 0).ok("produce/1", 11, 1).ok("produce/1", 12, 2)
}

const ALL: &[(i64, u64)] = &[(0, 10), (1, 11), (2, 12)];

#[test]
fn correct_histories_have_no_anomaly() {
    HistoryBuilder::default().expect(&[]);
    sent().expect(&[]); // without a consumer
    sent().assign("reader", Some(0)).poll("reader", ALL).expect(&[]);
    // After a new assignment, a group reads records again that it had not committed.
    let group = sent().assign("group/1", None).poll("group/1", &ALL[..2]);
    group.assign("group/2", None).poll("group/2", &ALL[1..]).expect(&[]);
    let again = sent().assign("group/1", None).poll("group/1", ALL);
    again.assign("group/1", None).poll("group/1", &ALL[1..]).expect(&[]);
    // A record with an unknown result may be in the log or not.
    let unknown = || sent().send("produce/1", 13, Outcome::Unknown);
    unknown().assign("reader", Some(0)).poll("reader", ALL).expect(&[]);
    unknown().assign("reader", Some(0)).poll("reader", ALL).poll("reader", &[(3, 13)]).expect(&[]);
    // Offsets without a record, such as those of control records, are skipped.
    let gap = HistoryBuilder::default().ok("produce/1", 10, 0).ok("produce/1", 11, 2);
    gap.assign("reader", Some(0)).poll("reader", &[(0, 10), (2, 11)]).expect(&[]);
    // Acknowledgements may be in any order.
    let mut swapped = sent();
    swapped.0.swap(0, 2);
    swapped.assign("reader", Some(0)).poll("reader", ALL).expect(&[]);
}

#[test]
fn lost_write() {
    // The offset has no record.
    let gone = sent().assign("reader", Some(0)).poll("reader", &[(0, 10), (2, 12)]);
    gone.expect(&[(Kind::LostWrite, 2), (Kind::Skip, 3)]);
    // The offset has another record.
    let taken = sent().send("produce/2", 20, Outcome::Unknown).assign("reader", Some(0));
    taken
        .poll("reader", &[(0, 10), (1, 20), (2, 12)])
        .expect(&[(Kind::LostWrite, 2), (Kind::OffsetDivergence, 2)]);
}

#[test]
fn an_acknowledgement_without_an_offset_counts() {
    let line = r#"{"process":"produce/1","begin":1,"end":2,"kind":"send","partition":0,"value":11,"outcome":"ok","offset":null}"#;
    let send = parse(&format!("{line}\n")).unwrap().remove(0).action;
    let history = |last| {
        let sent = HistoryBuilder::default().ok("produce/1", 10, 0).then("produce/1", send.clone());
        sent.ok("produce/1", 12, last).assign("reader", Some(0))
    };
    history(2).poll("reader", ALL).expect(&[]);
    history(1).poll("reader", &[(0, 10), (1, 12)]).expect(&[(Kind::Unseen, 1)]);
    history(1).poll("reader", &[(0, 10), (1, 12), (2, 11)]).expect(&[(Kind::SendOutOfOrder, 2)]);
}

#[test]
fn duplicate() {
    let twice = sent().assign("reader", Some(0)).poll("reader", ALL).poll("reader", &[(3, 11)]);
    twice.expect(&[(Kind::Duplicate, 2)]);
    // The record was acknowledged at one offset and read at another.
    let moved =
        HistoryBuilder::default().ok("produce/1", 10, 0).assign("reader", Some(0)).poll("reader", &[(1, 10)]);
    moved.expect(&[(Kind::Duplicate, 2), (Kind::Skip, 3)]);
}

#[test]
fn offset_divergence() {
    // Two records were acknowledged at the same offset.
    let told = sent().ok("produce/2", 20, 2).assign("reader", Some(0)).poll("reader", ALL);
    told.expect(&[(Kind::LostWrite, 2), (Kind::OffsetDivergence, 2)]);
    // Two consumers read different records at the same offset.
    let unsure = || sent().send("produce/2", 20, Outcome::Unknown).send("produce/2", 21, Outcome::Unknown);
    let first = unsure().assign("reader", Some(0)).poll("reader", ALL).poll("reader", &[(3, 20)]);
    let second = first.assign("afterwards", Some(0)).poll("afterwards", ALL).poll("afterwards", &[(3, 21)]);
    second.expect(&[(Kind::OffsetDivergence, 2)]);
}

#[test]
fn failed_write_and_never_sent() {
    let failed = sent().send("produce/1", 13, Outcome::Fail).assign("reader", Some(0)).poll("reader", ALL);
    failed.poll("reader", &[(3, 13)]).expect(&[(Kind::FailedWrite, 2)]);
    let unsent = sent().assign("reader", Some(0)).poll("reader", ALL).poll("reader", &[(3, 99)]);
    unsent.expect(&[(Kind::NeverSent, 1)]);
    // The record was sent to another partition.
    let elsewhere = Action::Send { partition: 1, value: 30, outcome: Outcome::Unknown };
    let elsewhere = sent().then("produce/1", elsewhere).assign("reader", Some(0)).poll("reader", ALL);
    elsewhere.poll("reader", &[(3, 30)]).expect(&[(Kind::NeverSent, 2)]);
}

#[test]
fn sends_out_of_order() {
    let inverted = HistoryBuilder::default().ok("produce/1", 10, 1).ok("produce/1", 11, 0);
    inverted
        .assign("reader", Some(0))
        .poll("reader", &[(0, 11), (1, 10)])
        .expect(&[(Kind::SendOutOfOrder, 2)]);
    // Records of two producers have no order.
    let two = HistoryBuilder::default().ok("produce/1", 10, 1).ok("produce/2", 11, 0);
    two.assign("reader", Some(0)).poll("reader", &[(0, 11), (1, 10)]).expect(&[]);
}

#[test]
fn polls_out_of_order() {
    // Within a poll, and between two polls.
    let within = sent().assign("reader", Some(0)).poll("reader", &[(0, 10), (1, 11), (1, 11), (2, 12)]);
    within.expect(&[(Kind::PollOutOfOrder, 2)]);
    let between = sent().assign("reader", Some(0)).poll("reader", ALL).poll("reader", &[(1, 11)]);
    between.expect(&[(Kind::PollOutOfOrder, 2)]);
    // Before the first offset of the assignment.
    let early = sent().assign("reader", Some(1)).poll("reader", ALL);
    early.expect(&[(Kind::PollOutOfOrder, 2)]);
}

#[test]
fn skip() {
    let afterwards = |history: HistoryBuilder| history.assign("afterwards", Some(0)).poll("afterwards", ALL);
    // Within a poll, between two polls, and before the first one. The consumer never reads the record, so it is also unseen.
    for polls in [&[&[(0, 10), (2, 12)][..]][..], &[&[(0, 10)], &[(2, 12)]], &[&[(1, 11), (2, 12)]]] {
        let history = afterwards(sent()).assign("reader", Some(0));
        let history = polls.iter().fold(history, |history, records| history.poll("reader", records));
        history.expect(&[(Kind::Skip, 3), (Kind::Unseen, 2)]);
    }
    // A skipped record is an anomaly even if the group reads it after a new assignment.
    let history = afterwards(sent()).assign("group/1", None).poll("group/1", &[(0, 10), (2, 12)]);
    history.assign("group/2", None).poll("group/2", ALL).expect(&[(Kind::Skip, 3)]);
    // After a partition was revoked and assigned again, the group continues at the committed offset.
    let history = afterwards(sent()).assign("group/1", None).poll("group/1", &ALL[..1]);
    let history = history.then("group/1", Action::Revoke { partitions: vec![0] });
    let history = history.assign("group/2", None).poll("group/2", &ALL[1..2]);
    history.assign("group/1", None).poll("group/1", &ALL[2..]).expect(&[]);
}

#[test]
fn unseen() {
    // No consumer read the last record.
    let tail = sent().assign("reader", Some(0)).poll("reader", &ALL[..2]);
    tail.expect(&[(Kind::Unseen, 1)]);
    // The group committed a record that no member has read.
    let group = sent().assign("reader", Some(0)).poll("reader", ALL).assign("group/1", None);
    group
        .poll("group/1", &ALL[..1])
        .assign("group/2", None)
        .poll("group/2", &ALL[2..])
        .expect(&[(Kind::Unseen, 2)]);
    // A consumer without any record.
    let idle = sent().assign("reader", Some(0)).poll("reader", ALL).assign("group/1", None);
    idle.expect(&[(Kind::Unseen, 2), (Kind::Unseen, 2), (Kind::Unseen, 2)]);
}

/// Introduces an error into one record of a poll.
type Corruption = fn(&mut Vec<(i32, i64, u64)>, usize);

/// Removes, duplicates or changes each record of a long history in turn. Each error must be found.
#[test]
fn every_single_error_in_a_long_history_is_found() {
    let correct = || {
        let mut history =
            (0..40).fold(HistoryBuilder::default(), |history, n| history.ok("produce/1", 100 + n, n as i64));
        for consumer in ["reader", "afterwards"] {
            history = history.assign(consumer, Some(0));
            for from in (0..40).step_by(7) {
                let records: Vec<_> = (from..40.min(from + 7)).map(|n| (n, 100 + n as u64)).collect();
                history = history.poll(consumer, &records);
            }
        }
        history.0
    };
    assert_eq!(check(&correct()), []);
    let polls = |history: &[Operation]| {
        (0..history.len()).filter(|at| matches!(history[*at].action, Action::Poll { .. })).collect::<Vec<_>>()
    };
    for at in polls(&correct()) {
        for index in 0..correct()[at].read().count() {
            let corruptions: [Corruption; 5] = [
                |records, index| _ = records.remove(index),
                |records, index| records.insert(index, records[index]),
                |records, index| records[index].2 += 1,
                |records, index| records[index].1 += 1,
                |records, index| records[index].0 += 1,
            ];
            for (number, corrupt) in corruptions.into_iter().enumerate() {
                let mut history = correct();
                let Action::Poll { records } = &mut history[at].action else { unreachable!() };
                corrupt(records, index);
                assert_ne!(check(&history), [], "corruption {number} of record {index} in {}", history[at]);
            }
        }
    }
}

#[test]
fn operations_are_parsed() {
    let lines = r#"{"process":"produce/1","begin":1,"end":2,"kind":"send","partition":3,"value":7,"outcome":"ok","offset":9}
{"process":"produce/1","begin":1,"end":2,"kind":"send","partition":3,"value":8,"outcome":"unknown"}
{"process":"group/1","begin":2,"end":2,"kind":"assign","partitions":[[0,null],[1,5]]}
{"process":"group/1","begin":3,"end":4,"kind":"poll","records":[[3,9,7]]}
{"process":"group/1","begin":5,"end":5,"kind":"revoke","partitions":[0,1]}
{"process":"gro"#;
    let parsed = parse(lines).unwrap();
    assert_eq!(parsed.len(), 5, "the incomplete line is skipped");
    assert_eq!(
        parsed[0].acknowledged().map(|(place, value)| (place.to_string(), value)),
        Some(("3:9".into(), 7))
    );
    assert_eq!(parsed[2].action, Action::Assign { partitions: vec![(0, None), (1, Some(5))] });
    assert_eq!((parsed[3].consumer(), parsed[3].read().count()), ("group", 1));
    let wrong = parse("{\"process\":\"a\"}\n").unwrap_err().to_string();
    assert!(wrong.contains("invalid operation"), "{wrong}");
}
