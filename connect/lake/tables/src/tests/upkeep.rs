//! What a table deletes, beside other tables and under its own properties.

use super::*;
use crate::error::Failure;
use arrow_array::{Float64Array, types::Float64Type};
use serde_json::{Value, json};

pub fn keys(memory: &Memory, part: &str) -> Vec<String> {
    memory
        .inner()
        .objects
        .keys()
        .filter(|key| key.starts_with("tables/t/") && key.contains(part))
        .cloned()
        .collect()
}

pub async fn commit_each(config: &Arc<Config>, end: i64) -> Result<()> {
    let mut writer = open(config).await?;
    for end in writer.progress.offsets[&0] + 1..=end {
        commit_until(&mut writer, end).await?;
    }
    Ok(())
}

/// The table loses its name, as in a rename, and another one is written into its folder under faults.
async fn keeps_files_of_predecessor(format: &str, ignores_mark: bool) -> bool {
    let memory = Arc::new(Memory::default());
    let config = config(&memory, format, "append");
    commit_until(&mut open(&config).await.unwrap(), 10).await.unwrap();
    memory.inner().objects.retain(|key, _| !key.starts_with("tables/t/") || key.contains(crate::store::MARK));
    let unmarked = format!("tables/t/data/{}.parquet", crate::store::marked_uuid());
    memory.inner().objects.insert(unmarked, "".into());
    let theirs = keys(&memory, "");

    memory.inner().has_faults = true;
    let attempt = async |end| {
        let mut writer = open(&config).await?;
        writer.table.sweep.ignores_mark = ignores_mark;
        commit_until(&mut writer, end).await
    };
    for end in [10, 20] {
        while let Err(failure) = attempt(end).await {
            assert!(matches!(failure, Failure::Restart(_)), "{failure}");
        }
    }
    memory.inner().heal();

    assert_eq!(stored(&config).await, expected(&config, 20));
    theirs.iter().all(|key| memory.inner().objects.contains_key(key))
}

#[tokio::test(start_paused = true)]
async fn the_files_of_another_table_stay_and_a_sweep_that_ignores_the_mark_is_caught() {
    for format in ["Iceberg", "Delta", "Hudi"] {
        assert!(keeps_files_of_predecessor(format, false).await, "{format}");
        assert!(!keeps_files_of_predecessor(format, true).await, "{format}");
    }
}

/// Commits to the Iceberg table as another program, and returns the metadata.
pub fn edit_iceberg(memory: &Memory, edit: impl FnOnce(&mut Value)) -> Value {
    let key = |version: i64| format!("tables/t/metadata/v{version}.metadata.json");
    let objects = &mut memory.inner().objects;
    let version = (0..100).rfind(|version| objects.contains_key(&key(*version))).unwrap();

    let mut metadata = serde_json::from_slice(&objects[&key(version)]).unwrap();
    edit(&mut metadata);
    objects.insert(key(version + 1), metadata.to_string().into());
    metadata
}

#[tokio::test(start_paused = true)]
async fn iceberg_keeps_the_history_that_the_table_demands() {
    type Edit = fn(&mut Value);
    let cases: [(Edit, usize); 7] = [
        (|_| {}, 4),
        (|table| table["properties"]["history.expire.min-snapshots-to-keep"] = "5".into(), 6),
        (|table| table["properties"]["history.expire.max-snapshot-age-ms"] = "86400000".into(), 8),
        (|table| table["properties"]["gc.enabled"] = "FALSE".into(), 8),
        (|table| table["refs"]["main"]["min-snapshots-to-keep"] = 100.into(), 8),
        (|table| table["refs"]["audit"] = table["refs"]["main"].clone(), 6),
        (
            |table| table["refs"]["v1"] = json!({"type": "tag", "snapshot-id": table["current-snapshot-id"]}),
            5,
        ),
    ];
    for (index, (edit, snapshots)) in cases.into_iter().enumerate() {
        let memory = Arc::new(Memory::default());
        let config = config(&memory, "Iceberg", "append");
        commit_each(&config, 2).await.unwrap();
        edit_iceberg(&memory, edit);

        commit_each(&config, 8).await.unwrap();
        assert_eq!(keys(&memory, "/snap-").len(), snapshots, "case {index}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_manifest_list_is_named_after_its_snapshot() {
    let memory = Arc::new(Memory::default());
    commit_each(&config(&memory, "Iceberg", "append"), 1).await.unwrap();

    let table = edit_iceberg(&memory, |_| {});
    let prefix = format!("/snap-{}-1-", table["current-snapshot-id"]);
    assert_eq!(keys(&memory, &prefix).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_rollback_of_iceberg_doubles_no_record() {
    let memory = Arc::new(Memory::default());
    let config = config(&memory, "Iceberg", "upsert");
    let mut writer = open(&config).await.unwrap();
    commit_until(&mut writer, 10).await.unwrap();
    let early = edit_iceberg(&memory, |_| {});
    commit_until(&mut writer, 25).await.unwrap();

    edit_iceberg(&memory, |table| {
        for part in ["refs", "current-snapshot-id", "snapshot-log"] {
            table[part] = early[part].clone();
        }
    });
    assert!(matches!(commit_until(&mut writer, 26).await, Err(Failure::Restart(_))));

    let mut writer = open(&config).await.unwrap();
    assert_eq!(writer.progress.offsets[&0], 10);
    commit_until(&mut writer, 40).await.unwrap();
    assert_eq!(stored(&config).await, expected(&config, 40));
}

#[tokio::test(start_paused = true)]
async fn a_rollback_to_before_a_new_type_keeps_the_values() {
    let memory = Arc::new(Memory::default());
    let mut config = config(&memory, "Iceberg", "append");
    Arc::make_mut(&mut config).retention_ms = None;
    let mut writer = open(&config).await.unwrap();
    add(&mut writer, r#"{"region":"north","price":5}"#).await;
    writer.commit().await.unwrap();
    let early = edit_iceberg(&memory, |_| {});
    add(&mut writer, r#"{"region":"north","price":1.5}"#).await;
    writer.commit().await.unwrap();

    edit_iceberg(&memory, |table| {
        for part in ["refs", "current-snapshot-id", "snapshot-log"] {
            table[part] = early[part].clone();
        }
    });
    let mut writer = open(&config).await.unwrap();
    writer.commit().await.unwrap();

    let file = &writer.table.state().files[0];
    let store = writer.table.format.store();
    let mut input = Input::open(store, &file.key, file.bytes, |path| path == ["price"]).await.unwrap();
    let batch = input.next().await.unwrap().unwrap();
    assert_eq!(batch.column(0).as_primitive::<Float64Type>(), &Float64Array::from(vec![5.0]));
}

pub async fn delta_with(mode: &str, properties: Value) -> (Arc<Memory>, Arc<Config>) {
    let memory = Arc::new(Memory::default());
    let config = config(&memory, "Delta", mode);
    commit_each(&config, 1).await.unwrap();

    let key = |version: i64| format!("tables/t/_delta_log/{version:020}.json");
    let first = memory.inner().objects[&key(0)].clone();
    let line = str::from_utf8(&first).unwrap().lines().find(|line| line.contains("metaData")).unwrap();
    let mut action: Value = serde_json::from_str(line).unwrap();
    action["metaData"]["configuration"] = properties;
    action["metaData"]["configuration"]["delta.checkpointInterval"] = "3".into();
    memory.inner().objects.insert(key(1), action.to_string().into());
    (memory, config)
}

#[tokio::test(start_paused = true)]
async fn delta_keeps_the_history_that_the_table_demands() {
    // The store dates all objects to 1970.
    let long = "interval 9999 weeks";
    for (properties, wanted) in [
        (json!({}), (false, false)),
        (json!({"delta.logRetentionDuration": long}), (true, false)),
        (json!({"delta.enableExpiredLogCleanup": "false"}), (true, false)),
        (json!({"delta.deletedFileRetentionDuration": long}), (true, true)),
    ] {
        let (memory, config) = delta_with("upsert", properties.clone()).await;
        commit_each(&config, 3).await.unwrap();
        let early = keys(&memory, "/data/");

        commit_each(&config, 24).await.unwrap();
        let has_log = !keys(&memory, &format!("{:020}.json", 0)).is_empty();
        let has_files = early.iter().all(|key| memory.inner().objects.contains_key(key));
        assert_eq!((has_log, has_files), wanted, "{properties}");
    }
}

/// Default settings, an hour later.
fn aged(memory: &Arc<Memory>, format: &str) -> Arc<Config> {
    let settings = Settings::from([("topics", "t"), ("table.format", format), ("table.mode", "upsert")]);
    let mut config = Config::at(&settings, Home::Bucket(memory.clone())).unwrap();
    config.retention_ms = Some(0);
    Arc::new(config)
}

#[tokio::test(start_paused = true)]
async fn iceberg_keeps_the_snapshots_around_a_commit_of_another_engine() {
    for (days, stays) in [(4, true), (6, false)] {
        let memory = Arc::new(Memory::default());
        let config = aged(&memory, "Iceberg");
        commit_each(&config, 3).await.unwrap();

        let mut ids = Vec::new();
        edit_iceberg(&memory, |table| {
            let own = table["current-snapshot-id"].clone();
            let snapshots = table["snapshots"].as_array_mut().unwrap();
            let parent = snapshots.iter().find(|one| one["snapshot-id"] == own).unwrap();
            let parent = parent["parent-snapshot-id"].clone();
            let foreign = snapshots.iter_mut().find(|one| one["snapshot-id"] == parent).unwrap();

            foreign["summary"].as_object_mut().unwrap().remove("klamm.progress");
            foreign["timestamp-ms"] = (crate::now_ms() - days * 86_400_000).into();
            ids = vec![parent, foreign["parent-snapshot-id"].clone()];
        });
        commit_each(&config, 20).await.unwrap();

        let table = edit_iceberg(&memory, |_| {});
        let snapshots = table["snapshots"].as_array().unwrap();
        assert!(snapshots.len() <= 6, "our own snapshots expire");
        for id in ids {
            assert_eq!(snapshots.iter().any(|one| one["snapshot-id"] == id), stays, "{days}");
            assert_eq!(!keys(&memory, &format!("/snap-{id}")).is_empty(), stays, "{days}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn delta_keeps_the_versions_around_a_commit_of_another_engine() {
    let key = |version: usize| format!("tables/t/_delta_log/{version:020}.json");
    for (days, stays) in [(6, true), (8, false)] {
        let memory = Arc::new(Memory::default());
        let config = aged(&memory, "Delta");
        commit_each(&config, 14).await.unwrap();

        let writer = open(&config).await.unwrap();
        let files: Vec<String> = writer.table.state().files.iter().map(|file| file.key.clone()).collect();
        let version =
            (0..99).rfind(|version| memory.inner().objects.contains_key(&key(*version))).unwrap() + 1;
        let commit = json!({"commitInfo": {"timestamp": crate::now_ms() - days * 86_400_000}});
        memory.inner().objects.insert(key(version), commit.to_string().into());
        commit_each(&config, 45).await.unwrap();
        commit_each(&config, 70).await.unwrap();

        let has = |part: &str| !keys(&memory, part).is_empty();
        assert_eq!(files.iter().all(|file| has(file)), stays, "{days}");
        let checkpoint = (0..version).rfind(|one| has(&format!("{one:020}.checkpoint")));
        let is_readable = checkpoint.is_some_and(|first| (first..=version).all(|one| has(&key(one))));
        assert_eq!(is_readable, stays, "{days}");
        assert!(!has(&key(version + 5)), "our own versions expire");
        assert_eq!(stored(&config).await, expected(&config, 70));
    }
}

#[tokio::test(start_paused = true)]
async fn no_row_of_an_append_only_table_changes() {
    let (_, config) = delta_with("upsert", json!({"delta.appendOnly": "true"})).await;
    let outcome = commit_each(&config, 20).await;
    assert!(matches!(outcome, Err(Failure::Fatal(cause)) if cause.contains("delta.appendOnly")));

    // Merges are allowed, and a fraction does not write the table again.
    let (_, config) = delta_with("append", json!({"delta.appendOnly": "true"})).await;
    commit_each(&config, 33).await.unwrap();
    let (rows, bad) = stored(&config).await;
    assert_eq!(rows.len() + bad.len(), 33);
}

#[tokio::test(start_paused = true)]
async fn a_new_column_of_delta_keeps_the_metadata_of_the_others() {
    let memory = Arc::new(Memory::default());
    let config = config(&memory, "Delta", "append");
    let key = |version: i64| format!("tables/t/_delta_log/{version:020}.json");
    let commit = async |version, value| {
        let mut writer = open(&config).await.unwrap();
        add(&mut writer, value).await;
        writer.commit().await.unwrap();
        String::from_utf8(memory.inner().objects[&key(version)].to_vec()).unwrap()
    };

    let first = commit(0, r#"{"region":"north","items":[{"n":1}]}"#).await;
    let noted = first.replace(r#"\"metadata\":{}"#, r#"\"metadata\":{\"steward\":1}"#);
    let columns = noted.matches("steward").count();
    memory.inner().objects.insert(key(0), noted.into());

    let second = commit(1, r#"{"region":"north","items":[{"new":1}]}"#).await;
    assert!(columns >= 7);
    assert_eq!(second.matches("steward").count(), columns);
}

#[tokio::test(start_paused = true)]
async fn a_compressed_version_of_another_program_is_not_forked() {
    let memory = Arc::new(Memory::default());
    let config = config(&memory, "Iceberg", "append");
    let mut writer = open(&config).await.unwrap();
    commit_until(&mut writer, 2).await.unwrap();

    let next = format!("tables/t/metadata/v{}", writer.table.state().version + 1);
    memory.inner().objects.insert(format!("{next}.gz.metadata.json"), "".into());
    let failure = commit_until(&mut writer, 4).await.unwrap_err();
    assert!(failure.to_string().contains("compression-codec"), "{failure}");

    // That program's next version is plain again.
    let plain = memory.inner().objects["tables/t/metadata/v2.metadata.json"].clone();
    memory.inner().objects.insert("tables/t/metadata/v4.metadata.json".to_owned(), plain);
    commit_until(&mut open(&config).await.unwrap(), 4).await.unwrap();
}
