use super::*;
use crate::checkpoint;
use klamm_metadata::{FeatureRange, Features, Record};
use klamm_protocol::{ConfigRecord, FeatureLevelRecord, RegisterControllerRecord, ZkMigrationStateRecord};
use klamm_records::{BatchBuilder, Compression};
use klamm_types::{Offset, Wall};
use std::fs;

const META: &[u8] = b"version=1\ncluster.id=c\nnode.id=1\ndirectory.id=JEXY6aqzQY-32P5TStzaFg\n";
const SEGMENT: &str = "b/orders-0/00000000000000000000.log";

fn level(name: &str, feature_level: i16) -> Record {
    FeatureLevelRecord { name: name.into(), feature_level }.into()
}

fn zookeeper(zk_migration_state: i8) -> Record {
    ZkMigrationStateRecord { zk_migration_state }.into()
}

/// Inspects the folders `a` and `b` of a static Kafka 3.9 without a snapshot, with these further records and files.
#[track_caller]
fn check(records: &[Record], files: &[(&str, &[u8])], expected: &str) {
    let levels = FeatureRange { name: METADATA_VERSION.into(), min: 1, max: 21 };
    let kafka = RegisterControllerRecord { features: vec![(&levels).into()], ..Default::default() };
    let mut batch = BatchBuilder::new(Offset(0), Compression::None);
    for record in [level(METADATA_VERSION, 21), kafka.into()].iter().chain(records) {
        batch.push(Wall(0), None, Some(&checkpoint::to_bytes(&Features::default(), record).unwrap()), &[]);
    }
    let log = batch.build();

    let world = klamm_world::real::world();
    let home = std::env::temp_dir().join(format!("klamm-folders-{}", world.uuid()));
    let usual = [
        ("a/meta.properties", META),
        ("b/meta.properties", META),
        ("a/__cluster_metadata-0/00000000000000000000.log", log.bytes()),
        (SEGMENT, log.bytes()),
    ];
    for (name, content) in usual.iter().chain(files) {
        fs::create_dir_all(home.join(name).parent().unwrap()).unwrap();
        fs::write(home.join(name), content).unwrap();
    }

    let both = format!("{0}/a,{0}/b", home.display());
    let settings =
        Settings::new([("node.id", "1"), ("log.dirs", &both), ("controller.quorum.voters", "1@h:1")]);
    let found = inspect_folders(world.disk.as_ref(), &settings.unwrap());
    fs::remove_dir_all(home).unwrap();
    assert_eq!(found.len(), usize::from(!expected.is_empty()), "{found:?}");
    assert!(found.iter().all(|one| one.to_string().contains(expected)), "{found:?}");
}

#[tokio::test]
async fn obstacles_in_the_metadata_are_named() {
    let tiered = ConfigRecord {
        resource_type: ResourceKind::Topic.wire(),
        resource_name: "orders".into(),
        name: "remote.storage.enable".into(),
        value: Some("TRUE".into()),
    };
    check(&[], &[], "");
    check(&[level(METADATA_VERSION, 14)], &[], "metadata.version 14");
    check(&[level(METADATA_VERSION, 34)], &[], "metadata.version 34");
    check(&[level("share.version", 3)], &[], "share.version 3");
    check(&[level(METADATA_VERSION, 33), level("share.version", 2)], &[], "");
    check(&[zookeeper(1)], &[], "ZooKeeper is not finished");
    check(&[zookeeper(1), zookeeper(3)], &[], "");
    check(&[ConfigRecord { resource_type: 64, ..tiered.clone() }.into()], &[], "resource of type 64");
    check(&[tiered.into()], &[], "orders uses Kafka's tiered storage");
}

#[tokio::test]
async fn folders_from_zookeeper_are_judged_by_the_metadata_log() {
    let old: &[u8] = b"version=0\ncluster.id=c\nbroker.id=1\ndirectory.id=JEXY6aqzQY-32P5TStzaFg\n";
    let both = [("a/meta.properties", old), ("b/meta.properties", old)];
    let finished = [zookeeper(2), zookeeper(1), zookeeper(3)];
    check(&finished, &both, "");
    check(&finished[..2], &both, "ZooKeeper is not finished");
    check(&finished[..1], &both, "ZooKeeper is not finished");
    check(&finished, &[("b/meta.properties", &[old, b"broker.id=2"].concat())], "its node.id is 2");

    for file in both {
        check(&[], &[file, ("a/__cluster_metadata-0/00000000000000000000.log", b"")], "with ZooKeeper");
    }
}

#[tokio::test]
async fn obstacles_in_the_files_are_named() {
    let of_other_node = [META, b"node.id=2"].concat();
    check(&[], &[("b/meta.properties", &of_other_node)], "its node.id is 2");
    check(&[], &[("a/__cluster_metadata-0/quorum-state", b"{\"data_version\":2}")], "data_version");
    check(&[], &[("a/orders-0.0a1b-future/partition.metadata", b"")], "move between log directories");
    check(&[], &[(SEGMENT, &[1; 40])], "before Kafka 0.11");
    check(&[], &[(SEGMENT, &[0; 40])], "");
}
