use super::*;
use crate::{METADATA_VERSION, METADATA_VERSION_4_0, config::METADATA_VERSION_4_4};
use klamm_protocol::FeatureLevelRecord;
use std::collections::BTreeMap;

fn ticket(ids: &[i32]) -> RestartTicket {
    RestartTicket(ids.iter().map(|id| (BrokerId(*id), format!("pod-{id}"))).collect())
}

fn voters(caught_up: &[bool]) -> BTreeMap<BrokerId, bool> {
    (0..).map(BrokerId).zip(caught_up.iter().copied()).collect()
}

fn three_brokers(partitions: i32) -> Image {
    let configs = vec![("min.insync.replicas".into(), Some("2".into()))];
    create(&brokers(&[None; 3]), DEFAULTS, &NewTopic { configs, ..wanted("a", partitions, 3) }).unwrap()
}

fn fence(image: &Image, id: i32) -> Image {
    apply_all(image, &fence_broker(rules(image), BrokerId(id), BrokerEpoch(5)).unwrap())
}

fn unfence(image: &Image, id: i32) -> Image {
    apply_all(image, &unfence_broker(rules(image), BrokerId(id), BrokerEpoch(5)).unwrap())
}

fn led_by(image: &Image, id: i32) -> usize {
    image.topic("a").unwrap().partitions.iter().filter(|one| one.leader.0 == id).count()
}

#[test]
fn a_ticket_moves_leaders_away_and_back_in_batches() {
    let (mut image, first) = (three_brokers(900), ticket(&[0]));
    for expected in [(100, false), (0, true)] {
        image = apply_all(&image, &first.acquire(rules(&image), &voters(&[true; 3])).unwrap());
        assert_eq!((led_by(&image, 0), first.has_handed_over(&image)), expected);
    }
    refused(
        ticket(&[1]).acquire(rules(&image), &voters(&[true; 3])),
        ErrorCode::PolicyViolation,
        "broker 0 has",
    );
    assert_eq!(ticket(&[1]).release(&image), []);
    for expected in [(200, first.clone()), (300, ticket(&[]))] {
        image = apply_all(&image, &first.release(&image));
        assert_eq!((led_by(&image, 0), RestartTicket::of(&image)), expected);
    }
}

#[test]
fn an_unsafe_ticket_is_refused() {
    let check = |image: &Image, ids: &[i32], caught_up: &[bool], part| {
        refused(ticket(ids).acquire(rules(image), &voters(caught_up)), ErrorCode::PolicyViolation, part);
    };
    let image = three_brokers(1);
    check(&image, &[0], &[true, false, true], "1 of 3 voters");
    check(&image, &[0, 1], &[true; 5], "partition a-0");
    check(&fence(&image, 1), &[0], &[true; 3], "partition a-0");
}

#[test]
fn a_reduced_topic_gets_its_replicas_when_brokers_join() {
    let (one, reduce) = (brokers(&[None]), TopicDefaults { excess: Excess::Reduce, ..DEFAULTS });
    let records =
        create_topic(&one, &mut Load::of(&one), reduce, &wanted("a", 2, 3), TopicId(Uuid([1; 16]))).unwrap();
    let mut image = apply_all(&(1..4).fold(brokers(&[None; 4]), |image, id| fence(&image, id)), &records);
    let resource = Resource::topic("a".into());
    assert_eq!(
        replace_configs(&image, &resource, Values::new(), &Values::new()),
        Ok(vec![]),
        "AlterConfigs keeps the marker"
    );
    for (id, expected) in [(1, 2), (2, 3), (3, 3)] {
        image = unfence(&image, id);
        assert!(image.topic("a").unwrap().partitions.iter().all(|one| one.replicas.len() == expected));
        assert_eq!(image.config(&resource).is_empty(), expected == 3);
    }
}

#[test]
fn features_are_raised_once_an_old_node_is_unregistered() {
    let level = FeatureLevelRecord { name: METADATA_VERSION.into(), feature_level: METADATA_VERSION_4_0 };
    let mut image = apply_all(&brokers(&[None; 2]), &[level.into()]);
    let mut old = Registration { id: BrokerId(1), ..Registration::default() };
    old.features[0].max = METADATA_VERSION_4_0;
    image = apply_all(&image, &register_controller(&image, &old).unwrap());
    let upgrade =
        |image: &Image| update_features(image, &Values::new(), &newer_features(image, Release::THIS));
    refused(upgrade(&image), ErrorCode::InvalidUpdateVersion, "controller 1");
    for in_use in [&image, &fence(&three_brokers(1), 1)] {
        refused(unregister_node(rules(in_use), old.id), ErrorCode::PolicyViolation, "broker 1");
    }
    image = fence(&image, 1);
    image = apply_all(&image, &unregister_node(rules(&image), old.id).unwrap());
    assert_eq!((image.brokers().count(), unregister_node(rules(&image), old.id)), (1, Ok(vec![])));
    image = apply_all(&image, &upgrade(&image).unwrap());
    assert_eq!(image.features.level(METADATA_VERSION), METADATA_VERSION_4_4);
    assert!(newer_features(&image, Release::THIS).is_empty());
}

#[test]
fn a_surviving_replica_leads_although_it_was_not_in_sync() {
    let image = unfence(&fence(&three_brokers(3), 2), 2);
    let records = elect_surviving_replicas(rules(&image), &[BrokerId(0), BrokerId(1)]).unwrap();
    assert_eq!(led_by(&apply_all(&image, &records), 2), 3);
}
