//! The advice about traffic between racks.

use super::{tests::healthy, *};
use crate::{BrokerTraffic, Counters, Group, Member};
use klamm_evidence::{ClientActivity, ClientName, CrossRackBytes, TopicTraffic};

const MIB: u64 = 1 << 20;

/// Each broker has its own rack, and broker 0 has sent these bytes of the topic `t`.
fn zoned(second: u64, cross_rack: CrossRackBytes) -> State {
    let mut state = healthy(second);
    for (id, place) in &mut state.places {
        place.rack = Some(format!("zone-{id}"));
    }

    let topics = [("t".to_owned(), TopicTraffic { cross_rack, ..TopicTraffic::default() })];
    let traffic =
        BrokerTraffic { at: Duration::from_secs(second), counters: Counters::Topics(topics.into()) };
    state.traffic.brokers.insert(0, traffic);
    state
}

fn savings(state: &State) -> Vec<Finding> {
    let findings = advise(state, Some(&zoned(0, CrossRackBytes::default()))).findings;
    findings.into_iter().filter(|finding| finding.rule == "cross-zone-traffic").collect()
}

#[test]
fn a_topic_gets_the_settings_that_would_save_its_traffic() {
    let none = CrossRackBytes::default();
    let check = |bytes, expected: &[&str]| {
        let changes =
            Vec::from_iter(savings(&zoned(10, bytes)).into_iter().map(|finding| finding.change)).concat();
        let named =
            ["Set client.rack", "klamm cluster brokers", "transport=bucket", "transport=direct", "only if"];
        assert_eq!(
            Vec::from_iter(named.into_iter().filter(|one| changes.contains(one))),
            expected,
            "{bytes:?}"
        );
    };

    check(CrossRackBytes { consumer_without_rack: 3 * MIB, ..none }, &[]);
    check(CrossRackBytes { consumer_without_rack: 4 * MIB, ..none }, &["Set client.rack"]);
    check(CrossRackBytes { consumer: 3 * MIB, ..none }, &["klamm cluster brokers"]);
    // The two followers of this broker need 4 MiB/s. Idle links do not count.
    check(CrossRackBytes { follower: 39 * MIB, ..none }, &[]);
    check(CrossRackBytes { follower: 40 * MIB, ..none }, &["transport=bucket"]);
    check(CrossRackBytes { bucket: 900 * MIB, follower: 9 * MIB, too_few_for_bucket: 9 * MIB, ..none }, &[]);
    check(CrossRackBytes { follower: MIB, too_few_for_bucket: MIB, ..none }, &["transport=direct"]);
}

#[test]
fn a_small_topic_saves_only_beside_a_large_one() {
    let advice_beside = |cross_rack| {
        let mut state = zoned(10, CrossRackBytes { follower: 5 * MIB, ..CrossRackBytes::default() });
        state.topics.insert("large".to_owned(), state.topics["t"].clone());
        // The console reads no settings.
        state.topics.get_mut("t").unwrap().settings = Err("not read".to_owned());

        let Counters::Topics(topics) = &mut state.traffic.brokers.get_mut(&0).unwrap().counters else {
            panic!()
        };
        topics.insert("large".to_owned(), TopicTraffic { cross_rack, ..TopicTraffic::default() });
        savings(&state).pop().unwrap().change
    };

    let none = CrossRackBytes::default();
    assert!(advice_beside(CrossRackBytes { follower: 90 * MIB, ..none }).ends_with("do so too."));
    assert!(advice_beside(CrossRackBytes { bucket: 90 * MIB, ..none }).ends_with("transport=bucket`."));
}

#[test]
fn a_missing_replica_selector_is_named() {
    let mut state = zoned(10, CrossRackBytes { consumer_without_rack: 9 * MIB, ..CrossRackBytes::default() });
    let evidence = state.brokers.get_mut(&1).unwrap().evidence.as_mut().unwrap();
    evidence.vitals.as_mut().unwrap().lacks_replica_selector = true;

    assert!(
        savings(&state)[0]
            .change
            .contains("replica.selector.class=org.apache.kafka.common.replica.RackAware")
    );
}

#[test]
fn the_rate_is_given_for_a_month() {
    let bytes =
        CrossRackBytes { follower: 20 * MIB, consumer_without_rack: 30 * MIB, ..CrossRackBytes::default() };
    let expected =
        "At the present rate, 5133 GB a month cross zones for its followers, and 5133 GB for its consumers.";

    assert_eq!(savings(&zoned(10, bytes))[0].evidence, expected);
}

#[test]
fn one_zone_has_nothing_to_save() {
    let mut state =
        zoned(10, CrossRackBytes { consumer_without_rack: 900 * MIB, ..CrossRackBytes::default() });
    state.places.values_mut().for_each(|place| place.rack = Some("zone".to_owned()));

    assert!(savings(&state).is_empty());
}

#[test]
fn bytes_count_for_a_group_only_if_no_other_has_that_client_id() {
    let mut state = zoned(10, CrossRackBytes::default());
    for (group, ids) in [("own", ["own-1", "own-2"]), ("first", ["rdkafka"; 2]), ("second", ["rdkafka"; 2])] {
        let members = ids.map(|id| Member { client_id: id.to_owned(), ..Member::default() }).into();
        state.groups.insert(group.to_owned(), Group { members, ..Group::default() });
    }

    let readers = &mut state.brokers.get_mut(&0).unwrap().evidence.as_mut().unwrap().readers;
    for (id, active_millis, mib) in
        [("own-1", 10_000, 2), ("own-2", 10_000, 2), ("rdkafka", 10_000, 9), ("look", 9000, 99)]
    {
        let activity =
            ClientActivity { active_millis, bytes_from_other_racks: mib * MIB, ..ClientActivity::default() };
        readers.insert(ClientName::shortened("ANONYMOUS", id), activity);
    }

    let findings = savings(&state);
    let subjects = Vec::from_iter(findings.iter().map(|finding| finding.subject.clone()));
    assert_eq!(subjects, [Subject::Client("rdkafka".to_owned()), Subject::Group("own".to_owned())]);
    assert!(findings[0].evidence.ends_with("The groups first, second share this client.id."));
}
