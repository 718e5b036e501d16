use super::*;
use crate::FeatureRange;

/// The registration of a new process of broker `id`.
fn life(id: i32, incarnation: u8) -> Registration {
    Registration {
        id: BrokerId(id),
        incarnation: Uuid([incarnation; 16]),
        directories: vec![volume(id)],
        ..Registration::default()
    }
}

#[test]
fn registrations_are_validated() {
    let image = brokers(&[None, None]);
    let register = |new: &Registration, has_session| {
        register_broker(rules(&image), new, has_session, Offset(50)).map(|(epoch, _)| epoch.0)
    };
    let check = |new: Registration, has_session, expected: Result<i64, (ErrorCode, &str)>| {
        let got = register(&new, has_session);
        match (got, expected) {
            (Ok(epoch), Ok(expected)) => assert_eq!(epoch, expected, "{new:?}"),
            (Err(refused), Err((code, part))) => {
                assert!(refused.code == code && refused.message.contains(part), "{refused:?}");
            }
            (got, expected) => panic!("{new:?}: {got:?} instead of {expected:?}"),
        }
    };
    use ErrorCode::{DuplicateBrokerRegistration, InvalidRegistration, UnsupportedVersion};
    check(life(2, 1), false, Ok(50));
    check(life(1, 2), false, Ok(50));
    check(
        life(1, 2),
        true,
        Err((DuplicateBrokerRegistration, "broker 1 is registered in epoch 5 by another process")),
    );
    check(life(1, 1), true, Ok(5)); // the same process keeps its epoch
    let on = |directories: &[DirectoryId]| Registration { directories: directories.to_vec(), ..life(1, 2) };
    check(on(&[]), false, Err((InvalidRegistration, "no log directory")));
    check(on(&[volume(0)]), false, Err((InvalidRegistration, "belongs to broker 0")));
    check(on(&[volume(1), volume(1)]), false, Err((InvalidRegistration, "twice")));
    check(on(&[DirectoryId::UNASSIGNED]), false, Err((InvalidRegistration, "reserved")));
    let older = FeatureRange { name: "metadata.version".into(), min: 7, max: 25 };
    let serves = |features: Vec<FeatureRange>| Registration { features, ..life(2, 1) };
    let mut features = life(2, 1).features;
    features.retain(|one| one.name != older.name);
    features.push(older);
    check(
        serves(features),
        false,
        Err((UnsupportedVersion, "metadata.version 33, but broker 2 supports 7 to 25")),
    );
    check(serves(vec![]), false, Err((UnsupportedVersion, "broker 2 does not support it")));
    refused(register_controller(&image, &serves(vec![])), UnsupportedVersion, "controller 2");
    assert_eq!(register_controller(&image, &life(7, 1)).map(|records| records.len()), Ok(1));
}

#[test]
fn a_process_that_registers_again_keeps_its_epoch_and_state() {
    let image = brokers(&[None, None]);
    let (epoch, records) =
        register_broker(rules(&image), &life(1, 1), true, Offset(50)).expect("it is the same process");
    let after = apply_all(&image, &records);
    let broker = after.broker(BrokerId(1)).expect("it is registered");
    assert_eq!((epoch, broker.epoch, broker.fenced), (BrokerEpoch(5), BrokerEpoch(5), false));
}

/// Checks fencing and controlled shutdown in the response, and in the image afterwards.
#[test]
fn heartbeats_fence_unfence_and_shut_down() {
    let unfenced = brokers(&[None, None]);
    let next = |image: &Image, records: Vec<Record>| apply_all(image, &records);
    let fenced =
        next(&unfenced, fence_broker(rules(&unfenced), BrokerId(1), BrokerEpoch(5)).expect("it is there"));
    let beat = |want_fence, want_shut_down| Heartbeat {
        id: BrokerId(1),
        epoch: BrokerEpoch(5),
        applied: Offset(5),
        want_fence,
        want_shut_down,
        ..Heartbeat::default()
    };
    let leaving =
        next(&unfenced, heartbeat(rules(&unfenced), &beat(false, true), false).expect("it is there").1);
    let check = |image: &Image, beat: &Heartbeat, handed_over, response: (bool, bool), is: (bool, bool)| {
        let (answer, records) = heartbeat(rules(image), beat, handed_over).expect("it is registered");
        assert_eq!((answer.is_fenced, answer.should_shut_down), response, "{beat:?}");
        let after = apply_all(image, &records);
        let broker = after.broker(BrokerId(1)).expect("it is there");
        assert_eq!((broker.fenced, broker.in_controlled_shutdown), is, "{beat:?}");
    };
    check(&fenced, &beat(true, false), false, (true, false), (true, false));
    check(&fenced, &beat(false, false), false, (false, false), (false, false));
    let behind = Heartbeat { applied: Offset(4), ..beat(false, false) };
    check(&fenced, &behind, false, (true, false), (true, false));
    check(&fenced, &beat(false, true), false, (true, true), (true, false));
    check(&unfenced, &beat(false, false), false, (false, false), (false, false));
    check(&unfenced, &beat(true, false), false, (true, false), (true, false));
    check(&unfenced, &beat(true, true), false, (true, true), (true, false));
    check(&unfenced, &beat(false, true), true, (false, false), (false, true));
    check(&leaving, &beat(false, true), false, (false, false), (false, true));
    check(&leaving, &beat(false, true), true, (true, true), (true, true));
    let offline = Heartbeat { offline: vec![volume(1)], ..beat(false, false) };
    check(&unfenced, &offline, false, (false, false), (true, false));
    let stale = Heartbeat { epoch: BrokerEpoch(4), ..beat(false, false) };
    refused(heartbeat(rules(&fenced), &stale, false), ErrorCode::StaleBrokerEpoch, "in epoch 5, not in 4");
    let unknown = Heartbeat { id: BrokerId(9), ..beat(false, false) };
    refused(heartbeat(rules(&fenced), &unknown, false), ErrorCode::BrokerIdNotRegistered, "Broker ID 9");
}

#[test]
fn replicas_in_a_failed_directory_leave_the_isr() {
    let two = Registration { directories: vec![volume(1), volume(11)], ..life(1, 2) };
    let image = brokers(&[None, None]);
    let image = apply_all(
        &image,
        &register_broker(rules(&image), &two, false, Offset(9)).expect("the former process has ended").1,
    );
    let image = apply_all(
        &image,
        &unfence_broker(rules(&image), BrokerId(1), BrokerEpoch(9)).expect("it is registered"),
    );
    let image = create(&image, DEFAULTS, &wanted("a", 2, 2)).expect("there are brokers");
    let id = |index| klamm_types::TopicIdPartition {
        topic: image.topic("a").expect("it was made").id,
        partition: PartitionIndex(index),
    };
    let assign = |index, directory| {
        assign_directory(rules(&image), BrokerId(1), id(index), directory).expect("it is a replica")
    };
    let records: Vec<_> = [assign(0, volume(1)), assign(1, volume(11))].into_iter().flatten().collect();
    assert_eq!(records.len(), 2);
    let image = apply_all(&image, &records);
    let beat = Heartbeat {
        id: BrokerId(1),
        epoch: BrokerEpoch(9),
        applied: Offset(9),
        offline: vec![volume(11)],
        ..Heartbeat::default()
    };
    let (_, records) = heartbeat(rules(&image), &beat, false).expect("it is registered");
    let after = apply_all(&image, &records);
    let in_sync =
        |index| after.partition("a", PartitionIndex(index)).map(|one| one.isr.contains(&BrokerId(1)));
    assert_eq!((in_sync(0), in_sync(1)), (Some(true), Some(false)));
    assert_eq!(after.broker(BrokerId(1)).map(|one| one.directories.clone()), Some(vec![volume(1)]));
    assert_eq!(heartbeat(rules(&after), &beat, false).map(|(_, records)| records.len()), Ok(0), "no change");
    let other = assign_directory(rules(&after), BrokerId(7), id(0), volume(1));
    refused(other, ErrorCode::NotLeaderOrFollower, "broker 7 is no replica of a-0");
    let lost = assign_directory(rules(&after), BrokerId(1), id(0), volume(11)).expect("it is a replica");
    let after = apply_all(&after, &[lost.expect("it changes")]);
    assert_eq!(after.partition("a", PartitionIndex(0)).map(|one| one.isr.clone()), Some(vec![BrokerId(0)]));
}

/// Brokers 0 to 2. Broker 1 has a second directory with the only partition of topic "a", whose other replicas are on `others`.
fn in_a_second_directory(others: &[i32]) -> Image {
    let mut image = brokers(&[None; 3]);
    image =
        apply_all(&image, &register_broker(rules(&image), &of_two(), false, Offset(9)).expect("it is new").1);
    image =
        apply_all(&image, &unfence_broker(rules(&image), BrokerId(1), BrokerEpoch(9)).expect("it is there"));
    let replicas = [1].iter().chain(others).copied().map(BrokerId).collect();
    let new = NewTopic { assignments: vec![(PartitionIndex(0), replicas)], ..wanted("a", -1, -1) };
    image = create(&image, DEFAULTS, &new).expect("there are brokers");
    let assigned = assign(&image, volume(11)).expect("it is known now");
    apply_all(&image, &[assigned])
}

fn of_two() -> Registration {
    Registration { directories: vec![volume(1), volume(11)], ..life(1, 2) }
}

fn assign(image: &Image, directory: DirectoryId) -> Option<Record> {
    let topic = image.topic("a").expect("it was made").id;
    let id = klamm_types::TopicIdPartition { topic, partition: PartitionIndex(0) };
    assign_directory(rules(image), BrokerId(1), id, directory).expect("it is a replica")
}

/// The image after the second directory of broker 1 has failed.
fn failed(image: &Image) -> Image {
    let (id, epoch) = (BrokerId(1), BrokerEpoch(9));
    let beat = Heartbeat { id, epoch, applied: Offset(9), offline: vec![volume(11)], ..Heartbeat::default() };
    apply_all(image, &heartbeat(rules(image), &beat, false).expect("it is registered").1)
}

/// Leader, ISR, ELR and last known ELR.
fn state(image: &Image) -> (i32, [Vec<i32>; 3]) {
    let one = image.partition("a", PartitionIndex(0)).expect("it was made");
    let ids = |list: &[BrokerId]| list.iter().map(|id| id.0).collect();
    (one.leader.0, [&one.isr, &one.elr, &one.last_known_elr].map(|list| ids(list)))
}

#[test]
fn replicas_in_a_failed_directory_are_not_elected() {
    let image = failed(&in_a_second_directory(&[]));
    let nobody = (-1, [vec![], vec![], vec![1]]);
    assert_eq!(state(&image), nobody);
    let offline = image.offline_replicas(image.partition("a", PartitionIndex(0)).expect("it was made"));
    assert_eq!(offline.collect::<Vec<_>>(), [BrokerId(1)], "clients see it as offline");
    let tried = |records: Vec<Record>| assert_eq!(state(&apply_all(&image, &records)), nobody);
    tried(follow_up(rules(&image)));
    tried(unfence_broker(rules(&image), BrokerId(1), BrokerEpoch(9)).expect("it is registered"));
    tried(elect_leaders(rules(&image), ElectionType::Unclean, None).1);
    // a registration of the same process does not bring the directory back
    let again = register_broker(rules(&image), &of_two(), true, Offset(20)).expect("it is the same").1;
    let again = apply_all(&image, &again);
    assert_eq!(state(&apply_all(&again, &follow_up(rules(&again)))), nobody);
    // a new process does
    let next = Registration { incarnation: Uuid([3; 16]), ..of_two() };
    let back =
        apply_all(&image, &register_broker(rules(&image), &next, false, Offset(30)).expect("it is new").1);
    let unfenced = unfence_broker(rules(&back), BrokerId(1), BrokerEpoch(30)).expect("it is registered");
    assert_eq!(state(&apply_all(&back, &unfenced)), (1, [vec![1], vec![], vec![]]));
}

#[test]
fn a_replica_that_replaces_one_in_a_failed_directory_is_empty() {
    let image = failed(&in_a_second_directory(&[]));
    let anew = apply_all(&image, &[assign(&image, volume(1)).expect("it is elsewhere")]);
    let nobody = (-1, [vec![], vec![], vec![]]);
    assert_eq!(state(&anew), nobody);
    assert_eq!(state(&apply_all(&anew, &follow_up(rules(&anew)))), nobody);
    let unclean = elect_leaders(rules(&anew), ElectionType::Unclean, None).1;
    assert_eq!(state(&apply_all(&anew, &unclean)).0, 1, "an unclean election permits it");
}

#[test]
fn replicas_in_a_failed_directory_cannot_join_the_isr() {
    let image = failed(&in_a_second_directory(&[2]));
    assert_eq!(state(&image), (2, [vec![2], vec![], vec![]]));
    let join = |image: &Image| {
        let partition = image.partition("a", PartitionIndex(0)).expect("it was made");
        let new = IsrChange {
            topic: image.topic("a").expect("it was made").id,
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            isr: vec![(BrokerId(2), None), (BrokerId(1), None)],
            ..IsrChange::default()
        };
        alter_partition(rules(image), BrokerId(2), &new).result.map(|one| one.isr.len())
    };
    refused(join(&image), ErrorCode::IneligibleReplica, "without its log directory");
    let anew = apply_all(&image, &[assign(&image, volume(1)).expect("it is elsewhere")]);
    assert_eq!(join(&anew), Ok(2));
}

#[test]
fn internal_topics_get_replicas_on_new_brokers() {
    own_topics_grow(1..4);
}

#[test]
fn internal_topics_get_replicas_on_new_brokers_during_a_reassignment() {
    own_topics_grow(3..4);
}

/// Registers three brokers. The replicas of __consumer_offsets become in sync after each broker in `in_sync_after`.
fn own_topics_grow(in_sync_after: std::ops::Range<i32>) {
    let mut image = brokers(&[None]);
    let offsets = NewTopic { configs: Vec::new(), ..wanted(CONSUMER_OFFSETS, 4, 1) };
    image = create(&image, DEFAULTS, &offsets).expect("there is a broker");
    for id in 1..4 {
        image = apply_all(
            &image,
            &register_broker(rules(&image), &life(id, 1), false, Offset(9)).expect("it is new").1,
        );
        image = apply_all(
            &image,
            &unfence_broker(rules(&image), BrokerId(id), BrokerEpoch(9)).expect("it is registered"),
        );
        for index in (0..4).filter(|_| in_sync_after.contains(&id)) {
            let partition = image.partition(CONSUMER_OFFSETS, PartitionIndex(index)).expect("it is there");
            let new = IsrChange {
                topic: image.topic(CONSUMER_OFFSETS).expect("it is there").id,
                index: PartitionIndex(index),
                leader_epoch: partition.leader_epoch,
                partition_epoch: partition.partition_epoch,
                isr: partition.replicas.iter().map(|id| (*id, None)).collect(),
                recovery_state: 0,
            };
            image = apply_all(&image, &alter_partition(rules(&image), partition.leader, &new).records);
        }
    }
    let topic = image.topic(CONSUMER_OFFSETS).expect("it is there");
    for partition in &topic.partitions {
        assert_eq!((partition.replicas.len(), partition.isr.len(), partition.is_reassigned()), (3, 3, false));
    }
}

#[test]
fn a_node_that_returns_as_only_a_broker_is_no_controller_any_more() {
    let image = brokers(&[None, None]);
    let image = apply_all(&image, &register_controller(&image, &life(1, 7)).unwrap());

    for (incarnation, controllers) in [(7, 1), (8, 0)] {
        let (_, records) = register_broker(rules(&image), &life(1, incarnation), false, Offset(50)).unwrap();
        assert_eq!(apply_all(&image, &records).controllers().count(), controllers);
    }
}
