//! Tables that released workers have written, from a topic on their own broker: 1 is 309b13e5, 2 is 84087ec0, and 3 is
//! b3454a48.
//!
//! The connector had `table.bucket.url=/mnt`, `table.partition.by=region` and the mode below. The topic `t` got the
//! first [`RECORDS`] records of [`key`] and [`value`] in several steps. So each table has bad records and a column that
//! has become a double. Iceberg also has a merge and position deletes, and Delta a checkpoint.
//!
//! The tables of changes have three rows with `id`, `region` and `qty`, and a notice about the added column `rank`.

use super::*;
use arrow_array::types::Float64Type;
use serde_json::json;
use std::{fs, path::Path};

const RECORDS: i64 = 34;

/// The objects of a fixture are in one file: each has a line with its size and key, and then its bytes.
pub fn load(format: &str, release: u8) -> Arc<Memory> {
    let name = format!("fixtures/{}-{release}.objects", format.to_lowercase());
    let mut rest = bytes::Bytes::from(fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join(name)).unwrap());

    let memory = Memory::at("file:///mnt");
    while let Some(end) = rest.iter().position(|byte| *byte == b'\n') {
        let line = rest.split_to(end + 1);
        let (size, key) = str::from_utf8(&line).unwrap().trim_end().split_once(' ').unwrap();
        memory.inner().objects.insert(key.to_owned(), rest.split_to(size.parse().unwrap()));
    }
    Arc::new(memory)
}

async fn check_prices(writer: &Writer) {
    for file in &writer.table.state().files {
        let store = writer.table.format.store();
        let mut input = Input::open(store, &file.key, file.bytes, |_| true).await.unwrap();

        while let Some(batch) = input.next().await.unwrap() {
            let offsets = batch[OFFSET].as_primitive::<Int64Type>().values();
            for (offset, price) in offsets.iter().zip(batch["price"].as_primitive::<Float64Type>()) {
                let record = value(*offset).map(|text| text.parse::<serde_json::Value>().unwrap());
                assert_eq!(price, record.and_then(|record| record["price"].as_f64()));
            }
        }
    }
}

async fn check(format: &str, mode: &str, release: u8) {
    let memory = load(format, release);
    let config = config(&memory, format, mode);
    assert_eq!(stored(&config).await, expected(&config, RECORDS));

    let table = config.table("t", config.terms.clone()).await.unwrap();
    assert!(!table.format.is_moved());
    let mut writer = Writer::open(table, config.clone()).await.unwrap();
    let old_files = writer.table.state().files.clone();
    let old_schema = writer.table.state().schema.clone();
    assert_eq!(writer.progress.offsets, [(0, RECORDS)].into());

    for end in (RECORDS + 2..=90).step_by(3) {
        commit_until(&mut writer, end).await.unwrap();
    }
    assert_eq!(stored(&config).await, expected(&config, 90));
    assert_eq!(writer.table.state().schema.as_struct(), old_schema.as_struct());
    assert_eq!(writer.progress.notices(), [""; 0]);
    check_prices(&writer).await;

    // Replaced files go, although those of release 1 lack the mark of their table.
    let is_gone = |key: &str| !memory.inner().objects.contains_key(&format!("tables/t/{key}"));
    assert!(old_files.iter().any(|file| is_gone(&file.key)), "{format}");
}

#[tokio::test(start_paused = true)]
async fn stored_tables_are_continued() {
    for release in [1, 2] {
        check("Iceberg", "upsert", release).await;
        check("Delta", "upsert", release).await;
        check("Hudi", "append", release).await;
    }
}

/// The index is not stored. Later records replace the rows of the fixture only if it is built right from the files.
#[tokio::test(start_paused = true)]
async fn the_key_index_is_rebuilt_from_a_stored_table() {
    check("Iceberg", "upsert", 3).await;
    check("Delta", "upsert", 3).await;
}

#[tokio::test(start_paused = true)]
async fn a_stored_table_of_changes_follows_the_ids_of_an_upgraded_source() {
    for format in ["Iceberg", "Delta"] {
        let config = config(&load(&format!("{format}-changes"), 3), format, "changes");
        let mut writer = changes::open(&config).await;
        assert!(stated::complaints(&writer).contains("`rank` is null"));

        let mut source = stated::Source::new(&["id", "region", "qty", "rank"]);
        source.alter(|columns| columns[0].name = "no".to_owned());
        source.alter(|columns| columns[2].name = "quantity".to_owned());
        source.event("u", &[json!(1), json!("north"), json!(7), json!(1)]).apply(&mut writer, 0).await;

        assert!(writer.clear_notices());
        writer.commit().await.unwrap();
        assert_eq!(stated::read(&writer, &["no", "quantity"]).await, ["[0,0]", "[1,7]", "[2,2]"]);
        assert_eq!(stated::complaints(&changes::open(&config).await), "");
    }
}
