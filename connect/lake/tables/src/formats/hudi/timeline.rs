//! The files that Hudi's readers see.

use super::{Entry, Slice};
use crate::{error::Result, rows::Dialect, store::Store};
use iceberg::spec::{NestedFieldRef, PrimitiveType as P, Type};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub const STEPS: [&str; 3] = ["commit.requested", "inflight", "commit"];
pub const PROPERTIES: &str = ".hoodie/hoodie.properties";
const CHECKSUM: &str = "hoodie.table.checksum";
const PARTITION_FIELDS: &str = "hoodie.table.partition.fields";

pub fn instant(time_ms: i64) -> Result<String> {
    Ok(jiff::Timestamp::from_millisecond(time_ms)?.strftime("%Y%m%d%H%M%S%3f").to_string())
}

impl Slice {
    /// Empty, or with a slash at the end.
    pub fn folder(&self) -> String {
        self.spelling.folder(&self.partition)
    }

    pub fn key(&self) -> String {
        format!("{}{}_0-0-0_{}.parquet", self.folder(), self.group, self.instant)
    }
}

/// Each step writes the same bytes whoever does it, and the completed instant is the last.
pub async fn publish(store: &Store, name: &str, entry: &Entry, listed: &BTreeSet<String>) -> Result<()> {
    let (instant, name) = (instant(entry.time_ms)?, Dialect::Hudi.column_name(name));
    let [requested, inflight, completed] = STEPS.map(|step| format!(".hoodie/{instant}.{step}"));
    write_properties(store, &name, &entry.partition_columns, listed).await?;
    store.put(&requested, "").await?;
    store.put(&inflight, "").await?;
    let staged = || entry.slices.iter().filter_map(|slice| Some((slice, slice.staged.as_ref()?)));

    let instant = &instant;
    let copy = |index: usize| async move {
        let slice = &entry.slices[index];
        let Some(staged) = &slice.staged else { return Ok(()) };
        if staged.previous_instant.is_none() {
            let about = format!("commitTime={instant}\npartitionDepth={}\n", slice.partition.len());
            store.offer(&format!("{}.hoodie_partition_metadata", slice.folder()), about).await?;
        }
        store.put(&slice.key(), store.get(&staged.key).await?).await
    };
    let new = (0..entry.slices.len()).filter(|index| entry.slices[*index].staged.is_some()).collect();
    store.overlap(new, |index: &usize| 2 * entry.slices[*index].bytes as usize, copy).await?;

    let mut written: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    for (slice, staged) in staged() {
        let folder = slice.folder();
        written.entry(folder.trim_end_matches('/').to_owned()).or_default().push(json!({
            "fileId": slice.group,
            "path": slice.key(),
            "partitionPath": folder.trim_end_matches('/'),
            "prevCommit": staged.previous_instant.as_deref().unwrap_or("null"),
            "numWrites": slice.rows,
            "numInserts": slice.rows.saturating_sub(staged.previous_rows),
            "numDeletes": staged.previous_rows.saturating_sub(slice.rows),
            "numUpdateWrites": 0,
            "totalWriteErrors": 0,
            "totalWriteBytes": slice.bytes,
            "fileSizeInBytes": slice.bytes,
        }));
    }
    let schema = record(&format!("{name}_record"), entry.schema.as_struct().fields()).to_string();
    let commit = json!({
        "partitionToWriteStats": written,
        "compacted": false,
        "extraMetadata": {"schema": schema},
        "operationType": "INSERT",
    });
    store.put(&completed, commit.to_string()).await?;

    let keys = staged().map(|(_, staged)| staged.key.clone()).collect();
    store.delete_all(keys).await
}

/// A table without files can still get partitions. The first write has a condition, so it cannot undo that if it is
/// late.
async fn write_properties(
    store: &Store,
    name: &str,
    partition_columns: &[String],
    listed: &BTreeSet<String>,
) -> Result<()> {
    let text = properties(name, partition_columns);
    if !listed.contains(PROPERTIES) {
        store.offer(PROPERTIES, text.clone()).await?;
    }
    if partition_columns.is_empty() {
        return Ok(());
    }

    let stored = store.get(PROPERTIES).await?;
    if value(&String::from_utf8_lossy(&stored), PARTITION_FIELDS).is_none_or(str::is_empty) {
        store.put(PROPERTIES, text).await?;
    }
    Ok(())
}

/// Adds the checksum that earlier versions left out. Hudi's own programs write it with each change of the file.
pub async fn complete_properties(store: &Store) -> Result<()> {
    let bytes = store.get(PROPERTIES).await?;
    let text = String::from_utf8_lossy(&bytes);
    if value(&text, CHECKSUM).is_some() {
        return Ok(());
    }
    store.put(PROPERTIES, [bytes.trim_ascii_end(), b"\n", checksum(&text).as_bytes()].concat()).await
}

fn value<'a>(properties: &'a str, name: &str) -> Option<&'a str> {
    properties.lines().find_map(|line| Some(line.strip_prefix(name)?.trim().strip_prefix('=')?.trim()))
}

/// The last line of the properties, by which Hudi knows that they are whole: the CRC-32 of `DATABASE.TABLE`.
fn checksum(properties: &str) -> String {
    let names =
        ["hoodie.database.name", "hoodie.table.name"].map(|name| value(properties, name).unwrap_or_default());
    format!("{CHECKSUM}={}\n", crc32fast::hash(names.join(".").as_bytes()))
}

fn properties(name: &str, partition_columns: &[String]) -> String {
    let (generator, partitions) = match partition_columns {
        [] => ("NonpartitionedKeyGenerator", String::new()),
        columns => ("ComplexKeyGenerator", format!("{PARTITION_FIELDS}={}\n", columns.join(","))),
    };
    let text = format!(
        "hoodie.table.name={name}\n\
         hoodie.table.type=COPY_ON_WRITE\n\
         hoodie.table.version=6\n\
         hoodie.timeline.layout.version=1\n\
         hoodie.table.timeline.timezone=UTC\n\
         hoodie.table.base.file.format=PARQUET\n\
         hoodie.archivelog.folder=archived\n\
         hoodie.populate.meta.fields=false\n\
         hoodie.datasource.write.drop.partition.columns=false\n\
         hoodie.datasource.write.hive_style_partitioning=true\n\
         hoodie.datasource.write.partitionpath.urlencode=true\n\
         hoodie.table.keygenerator.class=org.apache.hudi.keygen.{generator}\n\
         {partitions}"
    );
    format!("{text}{}", checksum(&text))
}

fn record(name: &str, fields: &[NestedFieldRef]) -> Value {
    let field = |field: &NestedFieldRef| json!({"name": field.name, "type": avro(field), "default": null});
    json!({"type": "record", "name": name, "fields": fields.iter().map(field).collect::<Vec<_>>()})
}

fn avro(field: &NestedFieldRef) -> Value {
    let name = format!("field_{}", field.id);
    let kind = match &*field.field_type {
        Type::Struct(fields) => record(&name, fields.fields()),
        Type::List(list) => json!({"type": "array", "items": avro(&list.element_field)}),
        Type::Map(map) => json!({"type": "map", "values": avro(&map.value_field)}),
        Type::Primitive(P::Decimal { precision, scale }) => {
            json!({
                "type": "fixed", "name": name, "size": 16,
                "logicalType": "decimal", "precision": precision, "scale": scale,
            })
        }
        Type::Primitive(P::Date) => json!({"type": "int", "logicalType": "date"}),
        Type::Primitive(P::Timestamptz) => json!({"type": "long", "logicalType": "timestamp-micros"}),
        Type::Primitive(P::Binary) => json!("bytes"),
        kind => json!(kind.to_string()),
    };
    json!(["null", kind])
}
