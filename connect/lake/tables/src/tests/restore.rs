//! A table of a restored cluster, whose source has gone on and was moved.

use super::{commit_until, expected, open, push, stored, stored_offsets};
use crate::{config::Config, restore::Restore, rows::Envelope};
use klamm_connect_commits::Bounds;
use klamm_connect_core::Settings;
use std::sync::Arc;

#[tokio::test]
async fn a_restored_table_has_the_rows_that_its_topic_has_lost() {
    let cases = [
        ("Iceberg", "append", 90),
        ("Delta", "append", 90),
        ("Hudi", "append", 90),
        ("Iceberg", "upsert", 60),
    ];
    for (format, mode, source_end) in cases {
        let folder = std::env::temp_dir().join(format!("klamm-tables-{}", uuid::Uuid::new_v4()));
        let [old, moved, new] = ["old", "moved", "new"].map(|name| folder.join(name).display().to_string());
        let config = |bucket: &str| {
            let settings = Settings::from([
                ("topics", "t"),
                ("table.format", format),
                ("table.mode", mode),
                ("table.partition.by", "region"),
                ("table.bucket.url", bucket),
                ("table.restore.url", &moved),
            ]);
            Arc::new(Config::new(&settings).unwrap())
        };
        let mut source = open(&config(&old)).await.unwrap();
        for end in [20, 50, source_end] {
            commit_until(&mut source, end).await.unwrap();
        }
        std::fs::rename(&old, &moved).unwrap();

        let config = config(&new);
        let bounds = [(0, Bounds { start: 40, end: 60 })].into();
        for (topic_id, has_rows) in [("another", false), ("id", true), ("id", true)] {
            let mut table = config.table("t", config.terms.clone()).await.unwrap();
            Restore::default().run(&config, &mut table, topic_id, &bounds).await.unwrap();
            assert_eq!(table.state().rows() > 0, has_rows);
        }
        std::fs::remove_dir_all(&moved).unwrap();

        commit_until(&mut open(&config).await.unwrap(), 60).await.unwrap();
        assert_eq!(stored(&config).await, expected(&config, 60), "{format} {mode}");
        std::fs::remove_dir_all(folder).unwrap();
    }
}

#[tokio::test]
async fn a_key_stays_whose_record_is_lost_and_that_the_source_has_changed() {
    let records = ["lost", "lost and changed", "changed", "kept", "lost and changed", "changed"];
    let write = async |config: &Arc<Config>, end: i64| {
        let mut writer = open(config).await.unwrap();
        for offset in writer.progress.offsets[&0]..end {
            let key = Some(records[offset as usize].as_bytes());
            let envelope = Envelope { offset, key, ..Envelope::default() };
            push(&mut writer, &envelope, Some(br#"{"n":1}"#)).await.unwrap();
        }
        writer.commit().await.unwrap();
        writer.progress.rewound
    };

    for format in ["Iceberg", "Delta"] {
        let folder = std::env::temp_dir().join(format!("klamm-tables-{}", uuid::Uuid::new_v4()));
        let places = ["old", "new"].map(|name| folder.join(name).display().to_string());
        let [old, new] = places.each_ref().map(|bucket| {
            let settings = Settings::from([
                ("topics", "t"),
                ("table.format", format),
                ("table.mode", "upsert"),
                ("table.bucket.url", bucket),
                ("table.restore.url", &places[0]),
            ]);
            Arc::new(Config::new(&settings).unwrap())
        });
        write(&old, 4).await;
        write(&old, 6).await;

        let mut table = new.table("t", Vec::new()).await.unwrap();
        let bounds = [(0, Bounds { start: 2, end: 4 })].into();
        Restore::default().run(&new, &mut table, "id", &bounds).await.unwrap();

        assert_eq!(write(&new, 4).await, 2);
        assert_eq!(new.evolution.remarks.read().damage.incidents.len(), 1);
        assert_eq!(stored_offsets(&new, "t").await, [0, 2, 3, 4], "{format}");
        std::fs::remove_dir_all(folder).unwrap();
    }
}

#[tokio::test]
async fn the_rows_of_an_earlier_topic_are_restored_too() {
    let folder = std::env::temp_dir().join(format!("klamm-tables-{}", uuid::Uuid::new_v4()));
    let places = ["old", "new"].map(|name| folder.join(name).display().to_string());
    let [old, new] = places.each_ref().map(|bucket| {
        let settings = [("topics", "t"), ("table.bucket.url", bucket), ("table.restore.url", &places[0])];
        Arc::new(Config::new(&Settings::from(settings)).unwrap())
    });

    let mut source = open(&old).await.unwrap();
    source.progress.topic_id = "earlier".into();
    commit_until(&mut source, 20).await.unwrap();
    commit_until(&mut open(&old).await.unwrap(), 3).await.unwrap();

    let mut table = new.table("t", Vec::new()).await.unwrap();
    Restore::default().run(&new, &mut table, "id", &[(0, Bounds { start: 0, end: 3 })].into()).await.unwrap();
    assert_eq!(table.state().progress.offsets[&0], 3);
    assert_eq!(stored(&new).await, stored(&old).await);
    std::fs::remove_dir_all(folder).unwrap();
}
