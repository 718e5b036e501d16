//! Delta's checkpoints: the actions of the log as rows of a Parquet file.

use super::log::{Log, parse_lines};
use crate::{error::Result, files::Input, store::Store};
use arrow_json::{ReaderBuilder, WriterBuilder, writer::LineDelimited};
use arrow_schema::{DataType, Field, Schema};
use klamm_world::ListedObject;
use parquet::{arrow::ArrowWriter, basic::Compression, file::properties::WriterProperties};
use serde_json::{Value, json};
use std::sync::Arc;

fn schema() -> Schema {
    let of = |kind: DataType| move |name: &str| Field::new(name, kind.clone(), true);
    let (text, long, int, flag) =
        (of(DataType::Utf8), of(DataType::Int64), of(DataType::Int32), of(DataType::Boolean));
    let map = |name: &str| {
        Field::new_map(name, "key_value", text("key").with_nullable(false), text("value"), false, true)
    };
    let group = |name: &str, fields: Vec<Field>| Field::new_struct(name, fields, true);
    let list = |name: &str| Field::new_list(name, text("element"), true);
    let vector = group(
        "deletionVector",
        vec![
            text("storageType"),
            text("pathOrInlineDv"),
            int("offset"),
            int("sizeInBytes"),
            long("cardinality"),
        ],
    );
    let add = vec![
        text("path"),
        map("partitionValues"),
        long("size"),
        long("modificationTime"),
        flag("dataChange"),
        text("stats"),
        map("tags"),
        vector.clone(),
    ];
    let metadata = vec![
        text("id"),
        text("name"),
        text("description"),
        group("format", vec![text("provider"), map("options")]),
        text("schemaString"),
        list("partitionColumns"),
        map("configuration"),
        long("createdTime"),
    ];
    Schema::new(vec![
        group("txn", vec![text("appId"), long("version"), long("lastUpdated")]),
        group("add", add),
        group("remove", vec![text("path"), long("deletionTimestamp"), flag("dataChange"), vector]),
        group("metaData", metadata),
        group(
            "protocol",
            vec![
                int("minReaderVersion"),
                int("minWriterVersion"),
                list("readerFeatures"),
                list("writerFeatures"),
            ],
        ),
    ])
}

pub async fn write(store: &Store, log: &Log) -> Result<()> {
    let mut lines =
        vec![json!({"protocol": log.protocol}).to_string(), json!({"metaData": log.metadata}).to_string()];
    let transactions =
        log.transactions.iter().map(|(id, version)| json!({"txn": {"appId": id, "version": version}}));
    lines.extend(transactions.map(|action| action.to_string()));
    lines.extend(log.files.values().map(|(_, add)| format!(r#"{{"add":{add}}}"#)));
    lines.extend(log.tombstones.values().map(|gone| format!(r#"{{"remove":{}}}"#, gone.action)));
    let schema = Arc::new(schema());
    let properties = WriterProperties::builder().set_compression(Compression::SNAPPY).build();
    let mut writer = ArrowWriter::try_new(Vec::new(), schema.clone(), Some(properties))?;
    for batch in ReaderBuilder::new(schema).build(lines.join("\n").as_bytes())? {
        writer.write(&batch?)?;
    }
    store.offer(&format!("_delta_log/{:020}.checkpoint.parquet", log.version), writer.into_inner()?).await?;
    store
        .put("_delta_log/_last_checkpoint", json!({"version": log.version, "size": lines.len()}).to_string())
        .await
}

pub async fn read(store: &Store, part: &ListedObject) -> Result<Vec<Value>> {
    let is_known = |path: &[String]| {
        ["txn", "add", "remove", "metaData", "protocol"].contains(&path[0].as_str())
            && !path.iter().any(|name| name.ends_with("_parsed"))
    };
    let mut input = Input::open(store, &part.key, part.size, is_known).await?;
    let mut writer = WriterBuilder::new().with_explicit_nulls(true).build::<_, LineDelimited>(Vec::new());
    while let Some(batch) = input.next().await? {
        writer.write(&batch)?;
    }
    parse_lines(&writer.into_inner())
}
