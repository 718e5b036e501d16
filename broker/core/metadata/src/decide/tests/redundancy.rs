use super::*;
use crate::{FeatureRange, METADATA_VERSION, decide::minimum::set};

const CONTROLLER: &str = "process.roles=controller\nlisteners=CONTROLLER://:9090";

fn cluster(count: usize) -> Image {
    let image = brokers(&vec![None; count]);
    apply_all(&image, &agree_on_minimum(&image, &Values::new()))
}

fn create_with(image: &Image, voters: &[i32], lines: &str, new: &NewTopic) -> Image {
    let settings = settings(lines);
    let voters: Vec<_> = voters.iter().copied().map(BrokerId).collect();
    let redundancy = Redundancy::of(image, &settings, &voters);
    let defaults = TopicDefaults::of(image.layers(BrokerId(0), settings.values()));

    create(image, TopicDefaults { redundancy, ..defaults }, new).unwrap()
}

/// Expects the replicas of the topic, and its own `min.insync.replicas`.
#[track_caller]
fn check(image: &Image, voters: &[i32], lines: &str, new: &NewTopic, expected: (usize, Option<&str>)) {
    let image = create_with(image, voters, lines, new);
    let replicas = image.topic(&new.name).unwrap().partitions[0].replicas.len();
    let minimum = image.config(&Resource::topic(new.name.clone())).get("min.insync.replicas");

    assert_eq!((replicas, minimum.map(Str::as_str)), expected);
}

#[test]
fn a_topic_gets_up_to_three_replicas() {
    let plain = wanted("a", 1, -1);
    check(&cluster(1), &[0], "", &plain, (1, None));
    check(&cluster(2), &[0], "", &plain, (2, None));
    check(&cluster(3), &[0], "", &plain, (3, Some("2")));
    check(&cluster(5), &[0, 1, 2], "", &plain, (3, Some("2")));

    let three = cluster(3);
    let one_down = apply_all(&three, &fence_broker(rules(&three), BrokerId(2), BrokerEpoch(5)).unwrap());
    check(&one_down, &[0], "", &plain, (3, Some("2")));
}

#[test]
fn voters_count_if_they_are_brokers() {
    let plain = wanted("a", 1, -1);
    check(&cluster(2), &[0, 1, 2], "", &plain, (2, Some("2")));
    check(&with_controller(&cluster(2), 2, ""), &[0, 1, 2], "", &plain, (2, Some("2")));
    check(&with_controller(&cluster(2), 2, CONTROLLER), &[0, 1, 2], "", &plain, (2, None));
    check(&cluster(2), &[7, 8, 9], CONTROLLER, &plain, (2, None));

    let image = create_with(&cluster(2), &[0, 1, 2], "", &plain);
    assert_eq!(hidden_factor(&image), Some(3), "the third replica follows its broker");
}

fn hidden_factor(image: &Image) -> Option<usize> {
    crate::decide::hidden::REQUESTED_FACTOR.get(image.config(&Resource::topic("a".into())))
}

#[test]
fn the_minimum_follows_the_replicas_that_a_topic_asks_for() {
    let assignments = vec![(PartitionIndex(0), (0..3).map(BrokerId).collect())];
    let configs = vec![("min.insync.replicas".into(), Some("1".into()))];
    check(&cluster(3), &[0], "", &wanted("a", 1, 3), (3, Some("2")));
    check(&cluster(3), &[0], "", &wanted("a", 1, 2), (2, None));
    check(&cluster(3), &[0], "", &NewTopic { assignments, ..wanted("a", -1, -1) }, (3, Some("2")));
    check(&cluster(3), &[0], "", &NewTopic { configs, ..wanted("a", 1, -1) }, (3, Some("1")));
    check(&cluster(3), &[0], "", &wanted(CONSUMER_OFFSETS, 1, 3), (3, Some("2")));
    check(&cluster(2), &[0], "", &wanted(CONSUMER_OFFSETS, 1, 3), (2, None));
}

#[test]
fn settings_keep_their_meaning() {
    let (three, plain) = (cluster(3), wanted("a", 1, -1));
    check(&three, &[0], "default.replication.factor=1", &plain, (1, None));
    check(&three, &[0], "min.insync.replicas=1", &plain, (3, None));
    check(&three, &[0], "klamm.control.listener=127.0.0.1:9190", &plain, (1, None));

    let dynamic =
        apply_all(&three, &[set(&Resource::all_brokers(), crate::decide::minimum::FROM_FILE, None)]);
    check(&dynamic, &[0], "", &plain, (3, None));
}

#[test]
fn a_cluster_with_a_node_of_kafka_keeps_kafkas_defaults() {
    let three = cluster(3);
    let features = [FeatureRange { name: METADATA_VERSION.into(), min: 7, max: 30 }];
    let record = klamm_protocol::RegisterControllerRecord {
        controller_id: 9,
        features: features.iter().map(Into::into).collect(),
        ..Default::default()
    };

    check(&apply_all(&three, &[record.into()]), &[9], "", &wanted("a", 1, -1), (1, None));
}
