//! Hidden settings keep the names and values of b3454a48.

use super::*;
use crate::{
    FeatureRange,
    decide::{
        hidden::{check_bucket, check_topic},
        minimum::set,
    },
};
use klamm_types::{LeaderEpoch, TopicIdPartition, Wall};

const FORMER: &str = "KDrUx6N0RKaZsquI1RFitA";
const POINT: &str = "1,423293830299237501,10,1798921318039";

fn topic() -> Resource {
    Resource::topic("events".into())
}

/// Broker 0 serves, and broker 1 has registered with a bucket.
fn cluster() -> Image {
    let image = brokers(&[None]);
    let mut registration = Registration {
        id: BrokerId(1),
        incarnation: Uuid([1; 16]),
        endpoints: image.broker(BrokerId(0)).unwrap().endpoints.clone(),
        directories: vec![volume(1)],
        ..Registration::default()
    };
    registration.features.push(FeatureRange {
        name: BUCKET_FEATURE.into(),
        min: 0,
        max: LATE_PARTITIONS_LEVEL,
    });

    let image = create(&image, DEFAULTS, &wanted("events", 1, 1)).unwrap();
    let image = create(&image, DEFAULTS, &wanted(CONSUMER_OFFSETS, 3, 1)).unwrap();
    apply_all(&image, &register_broker(rules(&image), &registration, false, Offset(5)).unwrap().1)
}

/// Compares the settings in `records` with `expected`, and applies all records.
#[track_caller]
fn write(image: &mut Image, records: &[Record], expected: &[&str]) {
    let settings = records.iter().filter_map(|record| match record {
        Record::Config(one) => Some(format!("{}={}", one.name, one.value.as_deref().unwrap_or("(removed)"))),
        _ => None,
    });
    assert_eq!(settings.collect::<Vec<_>>(), expected);
    *image = apply_all(image, records);
    assert!(image.malformed.is_empty());
}

fn with(image: &Image, resource: &Resource, name: &str, value: &str) -> Image {
    apply_all(image, &[set(resource, name, Some(&value.into()))])
}

#[test]
fn the_claim_the_history_and_deletions_keep_their_bytes() {
    let image = &mut cluster();
    let token = "ZTqWd8_5Sg-la8GvKcE98g".parse().unwrap();
    let records = [BucketClaim::begin(image, token), BucketClaim::confirm()].concat();
    write(image, &records, &["klamm.bucket.token=ZTqWd8_5Sg-la8GvKcE98g", "klamm.bucket.claimed=true"]);
    assert_eq!(BucketClaim::of(image), Some(BucketClaim { token, is_written: true }));

    let history = History {
        number: 11,
        last: Seal { value: 16_876_971_330_023_979_289, covers: BrokerEpoch(12) },
        next: Seal { value: 22, covers: BrokerEpoch(13) },
        term: 1,
        kept: 2,
        kept_period: 3,
        earliest: Wall(4),
        latest: Wall(5),
        is_inherited: false,
    };
    write(
        image,
        &[history.record()],
        &["klamm.bucket.history=11,16876971330023979289,12,22,13,1,2,3,4,5,false"],
    );
    assert_eq!(History::of(image), Some(history));

    let hold = Hold { name: "audit".into(), sampled: 7, needed_period: 1, time: Wall(1_798_921_316_942) };
    let record = hold.place(image).unwrap();
    write(image, &[record], &["klamm.bucket.hold.audit=7,1,1798921316942"]);
    assert_eq!(Hold::all(image).collect::<Vec<_>>(), [hold]);

    *image = with(image, &topic(), "klamm.restored.token", "a,b");
    *image = with(image, &topic(), "klamm.restored.from", &format!("{FORMER},{POINT}"));
    let records = DeletedTopic::note(image, image.topic("events").unwrap(), Wall(9), false, true);
    let expected = [
        "klamm.bucket.deleted.AQEBAQEBAQEBAQEBAQEBAQ=11,events",
        "klamm.bucket.deleted.AQEBAQEBAQEBAQEBAQEBAQ.details=-1,9,1,false,true",
        "klamm.bucket.deleted.AQEBAQEBAQEBAQEBAQEBAQ.token=a,b",
        "klamm.bucket.deleted.AQEBAQEBAQEBAQEBAQEBAQ.source=1,423293830299237501,10,1798921318039",
    ];
    write(image, &records, &expected);

    let deleted = DeletedTopic::all(image).next().unwrap();
    assert_eq!(
        (deleted.entry, deleted.name.as_str(), deleted.source_point.as_deref()),
        (11, "events", Some(POINT))
    );
    assert_eq!(deleted.deletion.map(|one| (one.time, one.is_backed_up)), Some((Wall(9), true)));
    write(image, &[deleted.note_uncopied()], &["klamm.restored.uncopied=AQEBAQEBAQEBAQEBAQEBAQ"]);
    assert_eq!(DeletedTopic::uncopied(image), Some(deleted));
}

#[test]
fn the_restore_of_a_cluster_keeps_its_bytes() {
    let image = &mut cluster();
    let records = RestoreRequest { url: "s3://a".into(), time: "".into() }.records(image, Wall(9));
    write(image, &records, &["klamm.restored.began=9", "klamm.restored.url=s3://a", "klamm.restored.time="]);
    assert_eq!(RestoreRequest::began(image), Some(Wall(9)));

    assert!(!RestoreRequest::began_as_drill(image));
    write(image, &[RestoreRequest::mark_as_drill()], &["klamm.restored.drill=true"]);
    assert!(RestoreRequest::began_as_drill(image));

    let records = Origin::begin_cluster(Some(&POINT.into()));
    write(image, &records, &[&format!("klamm.restore.point={POINT}"), "klamm.restore.stage=importing"]);
    write(image, &[Origin::accept_loss("a, b")], &["klamm.restore.accepted.loss=a, b"]);
    write(image, &[RestoreStage::Copying.record()], &["klamm.restore.stage=copying"]);
    assert_eq!(Origin::of_cluster(image), Some(Origin::Source { point: Some(POINT.into()) }));

    let id = TopicIdPartition { topic: image.topic("events").unwrap().id, partition: PartitionIndex(0) };
    let record = RestoreLoss { id, offsets: Offset(0)..Offset(100) }.record(image).unwrap();
    write(image, &[record], &["klamm.restored.lost.0=0 to 99"]);
    assert_eq!(RestoreLoss::describe_all(image).collect::<Vec<_>>(), ["offsets 0 to 99 of events-0"]);

    write(image, &[RestoreStage::Done.record()], &["klamm.restore.stage=done"]);
    assert_eq!(RestoreStage::of(image), Some(RestoreStage::Done));
}

#[test]
fn the_restore_of_a_topic_keeps_its_bytes() {
    let image = &mut create(&brokers(&[None]), DEFAULTS, &wanted(CONSUMER_OFFSETS, 3, 1)).unwrap();
    let former = TopicId(FORMER.parse().unwrap());
    let saved = BackupTopic { name: "events".into(), id: TopicId(Uuid([9; 16])), partitions: 1, replicas: 3 };
    let partition = RestoredPartition {
        start: Offset(0),
        end: Offset(8),
        newest: Wall(7),
        is_local: false,
        tail_end: Offset(10),
        bytes: 141,
    };
    let partitions = [(partition, LeaderEpoch(0))];
    let settings = with_fork(&Values::new(), "a2xhbW0tY2xpZW50LXRlcw", former, &partitions, Wall(8));

    let mut records =
        restore_topic(image, &mut Load::of(image), &saved, &settings, &partitions, Wall(9)).unwrap();
    records.push(Origin::begin_topic(&saved.name, former, POINT));
    records.extend(GroupRestore::begin(image, &saved.name));
    let expected = [
        "klamm.replication.factor.requested=3",
        "klamm.restored.at=9",
        "klamm.restored.lineage.8=KDrUx6N0RKaZsquI1RFitA,a2xhbW0tY2xpZW50LXRlcw",
        "klamm.restored.lineage.8.0=10",
        "klamm.restored.0=0,8,7,bucket,10,141",
        "klamm.restored.from=KDrUx6N0RKaZsquI1RFitA,1,423293830299237501,10,1798921318039",
        "klamm.restored.groups=0, 1, 2;0",
    ];
    write(image, &records, &expected);
    assert_eq!(RestoredPartition::of(image.config(&topic()), PartitionIndex(0)), Some(partition));
    assert_eq!(Origin::of(image, saved.id), Some(Origin::Own { point: POINT.into(), topic: former }));
    assert!(reads_bucket(image));

    let record = GroupRestore::advance(image, saved.id, BrokerId(0), &[]).unwrap();
    write(image, &[record], &["klamm.restored.groups=0, 1, 2;"]);
    let events = image.topic("events").unwrap().clone();
    write(
        image,
        &Origin::end_topic(&events),
        &["klamm.restored.from=(removed)", "klamm.restored.copied=true"],
    );
    write(image, &[set_closed(&events, Some(LeaderEpoch(1)))], &["klamm.restored.closed=1"]);
    assert!(is_closed(image, &events));
    assert_eq!(RESTORE_LOSS, "klamm.restored.warnings");

    // AlterConfigs keeps all of them. A backup has only the factor and the lineage.
    assert!(replace_configs(image, &topic(), Values::new(), &Values::new()).unwrap().is_empty());
    let backup = Backup::of(image, &Values::new()).effective_settings(&Values::new());
    let names: Vec<_> = backup[&saved.name].keys().map(Str::as_str).collect();
    assert_eq!(
        names,
        ["klamm.replication.factor.requested", "klamm.restored.lineage.8", "klamm.restored.lineage.8.0"]
    );

    let of_309b13e5 = with(image, &topic(), "klamm.restored.0", "0,8,7,local");
    let expected = RestoredPartition { is_local: true, tail_end: Offset(8), bytes: 0, ..partition };
    assert_eq!(RestoredPartition::of(of_309b13e5.config(&topic()), PartitionIndex(0)), Some(expected));
}

#[test]
fn the_ticket_the_minimum_and_the_trial_keep_their_bytes() {
    let image = &mut brokers(&[None, None, None]);
    let ticket = RestartTicket([(BrokerId(1), "a".to_owned()), (BrokerId(2), "b".to_owned())].into());
    let records = ticket.acquire(rules(image), &[(BrokerId(0), true)].into()).unwrap();
    write(image, &records, &["klamm.restart.ticket=1=a,2=b"]);
    assert_eq!(RestartTicket::of(image), ticket);

    let records = crate::decide::minimum::make_cluster_wide(&Image::default(), &Values::new());
    write(image, &records, &["min.insync.replicas=1", "klamm.min.insync.replicas.from.file=1"]);

    *image = with(image, &Resource::all_brokers(), "klamm.migration", "trial");
    *image = with(image, &Resource::all_brokers(), "klamm.migration.levels", "a.version=1,b.version=2");
    let allows = |level| crate::decide::migration::check_level(image, "b.version", level).is_ok();
    assert!(allows(2) && !allows(3));
}

#[test]
fn a_malformed_value_stops_deletions_until_it_is_repaired() {
    let all = Resource::all_brokers();
    let cases = [
        (&all, "klamm.bucket.history", "11,1,1"),
        (&all, "klamm.bucket.token", "tea"),
        (&all, "klamm.bucket.hold.a.b", "7,x,1"),
        (&all, "klamm.bucket.deleted.AQEBAQEBAQEBAQEBAQEBAQ", "11"),
        (&all, "klamm.restore.stage", ""),
        (&topic(), "klamm.restored.0", "0,8,7,elsewhere"),
        (&topic(), "klamm.restored.groups", "0, x;"),
        (&topic(), "klamm.restored.lineage.8.0", "10,"),
    ];
    for (resource, name, value) in cases {
        let alter = |image: &Image, operation| {
            let alteration = Alteration { name: name.into(), operation, value: Some(value.into()) };
            alter_configs(image, resource, &[alteration], &Values::new())
        };
        assert!(alter(&cluster(), Operation::Set).is_err(), "{name}");

        let image = with(&cluster(), resource, name, value);
        assert!(History::checked(&image).is_err() && reads_bucket(&image), "{name}");
        assert_eq!(check_topic(&image, &"events".into()).is_err(), *resource == topic());
        refused(delete_topic(&image, Some("events"), TopicId::default()), ErrorCode::PolicyViolation, name);

        let repaired = apply_all(&image, &alter(&image, Operation::Delete).unwrap());
        assert_eq!(check_bucket(&repaired), Ok(()));
    }
}

#[test]
fn a_client_cannot_change_a_valid_value() {
    let all = Resource::all_brokers();
    for (resource, name, value) in [
        (&all, "klamm.bucket.hold.audit", "7,1,1798921316942"),
        (&all, "klamm.restore.stage", "done"),
        (&topic(), "klamm.restored.at", "9"),
    ] {
        let image = with(&cluster(), resource, name, value);
        for operation in [Operation::Delete, Operation::Set] {
            let alteration = Alteration { name: name.into(), operation, value: Some(value.into()) };
            assert!(alter_configs(&image, resource, &[alteration], &Values::new()).is_err(), "{name}");
        }
    }
}

#[test]
fn a_malformed_value_is_not_overwritten() {
    let broken = |name: &str| with(&cluster(), &Resource::all_brokers(), name, "x");
    assert!(BucketClaim::begin(&broken("klamm.bucket.token"), Uuid([1; 16])).is_empty());
    assert_eq!(RestoreStage::of(&broken("klamm.restore.stage")), Some(RestoreStage::Copying));
    assert_eq!(migration_stage(&broken("klamm.migration")).name(), "trial");

    let image = broken("klamm.restart.ticket");
    let ticket = RestartTicket([(BrokerId(1), "a".to_owned())].into());
    refused(
        ticket.acquire(rules(&image), &[(BrokerId(0), true)].into()),
        ErrorCode::PolicyViolation,
        "malformed",
    );
    assert_eq!(check_bucket(&image), Ok(()));

    let image = with(&cluster(), &topic(), "klamm.restored.groups", "x");
    let events = image.topic("events").unwrap();
    assert!(GroupRestore::of(&image, &events.name).unwrap().holds_groups_of(PartitionIndex(0)));
    assert_eq!(GroupRestore::advance(&image, events.id, BrokerId(0), &[]), None);
}

#[test]
fn names_and_fields_of_later_versions_are_kept() {
    let image = with(&cluster(), &topic(), "klamm.restored.later", "x");
    let image = with(&image, &topic(), "klamm.restored.0", "0,8,7,bucket,10,141,later");
    assert_eq!(check_bucket(&image), Ok(()));
    assert!(replace_configs(&image, &topic(), Values::new(), &Values::new()).unwrap().is_empty());
}
