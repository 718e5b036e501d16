use super::*;
use klamm_protocol::{PartitionRecord, TopicRecord};

/// Applies the decisions in turn, after one that creates a topic, and compares their messages.
fn check(decisions: &[Vec<Record>], expected: &[&str]) {
    let mut records = vec![Record::from(TopicRecord { name: "t".into(), ..Default::default() })];
    for partition_id in 0..7 {
        let replicas = vec![1, 2, 3];
        let partition =
            PartitionRecord { partition_id, replicas, isr: vec![1, 2], leader: 1, ..Default::default() };
        records.push(partition.into());
    }

    let mut image = Image::default();
    let mut messages = Vec::new();
    for records in [&records].into_iter().chain(decisions) {
        messages.extend(describe(&image, records).iter().map(Event::message));
        image = image.apply(records, Default::default()).unwrap().0;
    }
    assert_eq!(messages, [&["Topic t was created with 7 partitions"], expected].concat());
}

fn config(resource_type: i8, owner: &str, name: &str, value: Option<&str>) -> Record {
    ConfigRecord {
        resource_type,
        resource_name: owner.into(),
        name: name.into(),
        value: value.map(Str::from),
    }
    .into()
}

#[test]
fn elections_are_aggregated_and_unclean_ones_marked() {
    let elect = |partition_id, leader, leader_recovery_state| {
        Record::from(PartitionChangeRecord {
            partition_id,
            leader,
            leader_recovery_state,
            ..Default::default()
        })
    };
    check(
        &[
            (0..7).map(|index| elect(index, 2, -1)).collect(),
            vec![elect(0, -1, -1), elect(1, 3, 1), elect(2, 2, -1), elect(3, -2, -1)],
        ],
        &[
            "Broker 2 became the leader of 7 partitions: t-0, t-1, t-2, t-3, t-4, …",
            "No leader is left for 1 partition: t-0",
            "Unclean leader election, records may be lost: broker 3 became the leader of 1 partition: t-1",
        ],
    );
}

#[test]
fn a_reassignment_completes_or_is_cancelled() {
    let change = |partition_id, replicas: Option<&[i32]>, adding: &[i32]| {
        let replicas = replicas.map(Vec::from);
        let adding_replicas = Some(adding.to_vec());
        Record::from(PartitionChangeRecord { partition_id, replicas, adding_replicas, ..Default::default() })
    };
    check(
        &[
            (0..2).map(|index| change(index, Some(&[1, 2, 3, 4]), &[4])).collect(),
            vec![change(0, Some(&[1, 2, 3]), &[]), change(1, None, &[])],
        ],
        &[
            "Reassignment started for 2 partitions: t-0, t-1",
            "Reassignment cancelled or replaced for 1 partition: t-0",
            "Reassignment completed for 1 partition: t-1",
        ],
    );
}

#[test]
fn secrets_and_internal_state_do_not_appear() {
    let records = [
        config(2, "t", "retention.ms", Some("5")),
        config(2, "t", "retention.ms", Some("6")),
        config(4, "1", "listener.name.a.ssl.keystore.key", Some("tea")),
        config(4, "", "custom.thing", Some("tea")),
        config(4, "", "custom.thing", None),
        config(4, "", "klamm.bucket.token", Some("tea")),
        config(4, "", "klamm.bucket.history", Some("1")),
    ];
    check(
        &records.map(|record| vec![record]),
        &[
            "Topic t: retention.ms was set to 5",
            "Topic t: retention.ms was changed from 5 to 6",
            "Broker 1: listener.name.a.ssl.keystore.key was set (the value is hidden)",
            "All brokers: custom.thing was set (the value is hidden)",
            "All brokers: custom.thing was removed",
        ],
    );
}

#[test]
fn a_large_request_says_what_is_left_out() {
    let events =
        describe(&Image::default(), &vec![config(2, "t", "retention.ms", Some("5")); EVENTS_MAX + 2]);
    assert_eq!(events[EVENTS_MAX].text, "Not listed: 2 more changes of the same request");
}
