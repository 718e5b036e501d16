//! Keys that change their columns, types or schemas, with the index in memory and on disk.

use super::{changes, config, memory::Memory, open, stored_offsets};
use crate::{
    changes::Change,
    error::{Failure, Result},
    rows::{Content, Envelope, Need},
    writer::Writer,
};
use klamm_connect_api::{MemoryBudget, Remarks};
use klamm_registry_formats::{Format, Schema, framing};
use serde_json::{Map, Value, json};
use std::{collections::VecDeque, sync::Arc};

/// `number` is the offset, the timestamp and the position in the database's log.
struct Event {
    number: i64,
    key: String,
    value: String,
}

fn event(number: i64, op: &str, fields: &[&str], row: &Value, has_lsn: bool) -> Event {
    let key: Map<_, _> = fields.iter().map(|field| (field.to_string(), row[field].clone())).collect();
    let source = json!({"ts_ms": number, "lsn": if has_lsn { number } else { 0 }});
    let value = json!({"op": op, "source": source, if op == "d" { "before" } else { "after" }: row});

    Event { number, key: Value::from(key).to_string(), value: value.to_string() }
}

async fn apply(writer: &mut Writer, partition: i32, event: &Event) -> Result<()> {
    let change =
        Change::read(Content::Json(event.key.as_bytes()), Content::Json(event.value.as_bytes())).unwrap();
    apply_change(writer, partition, event.number, &change).await
}

pub async fn apply_change(
    writer: &mut Writer,
    partition: i32,
    number: i64,
    change: &Change<'_>,
) -> Result<()> {
    let envelope = Envelope { partition, offset: number, timestamp_ms: Some(number), ..Envelope::default() };
    apply_record(writer, &envelope, change).await
}

pub async fn apply_record(writer: &mut Writer, envelope: &Envelope<'_>, change: &Change<'_>) -> Result<()> {
    while let Some(need) = writer.push(envelope, Ok(Content::Change(change)), None)? {
        match need {
            Need::Aliases => writer.follow_keys().await?,
            _ => writer.commit().await?,
        }
    }
    Ok(())
}

pub fn notices(writer: &Writer) -> String {
    let remarks = Remarks::default();
    writer.remark_on_keys("t", &remarks);
    let remarked = remarks.read();
    remarked
        .notices
        .into_values()
        .chain(remarked.damage.incidents.into_values())
        .map(|one| one.problem)
        .collect()
}

/// Returns the events of a table whose primary key changes twice, and the numbers of those that wrote its last rows.
fn random_history(random: &impl Fn(usize) -> usize, has_lsn: bool) -> (Vec<Event>, Vec<i64>) {
    let mut keys: Vec<&[&str]> = vec![&["id"], &["id", "tenant"], &["code"], &["code", "tenant"]];
    let is_same =
        |fields: &[&str], one: &Value, other: &Value| fields.iter().all(|name| one[name] == other[name]);
    let mut rows: Vec<(Value, i64)> = Vec::new();
    let mut events = Vec::new();
    let mut emit = |op: &str, fields: &[&str], row: &Value| {
        events.push(event(events.len() as i64 + 1, op, fields, row, has_lsn));
        events.len() as i64
    };

    let mut fields = keys.remove(random(keys.len()));
    for round in 0..3 {
        for _ in 0..10 {
            let row = json!({"id": random(5), "tenant": random(2), "code": format!("c{}", random(5)), "region": "n"});
            let old = rows.iter().position(|(old, _)| is_same(fields, old, &row)).map(|at| rows.remove(at));
            match old {
                Some((old, _)) if random(2) == 0 => drop(emit("d", fields, &old)),
                _ => rows.push((row.clone(), emit(if old.is_some() { "u" } else { "c" }, fields, &row))),
            }
        }

        let next = if round < 2 { keys.remove(random(keys.len())) } else { fields };
        for (row, number) in std::mem::take(&mut rows) {
            if rows.iter().any(|(kept, _)| is_same(next, kept, &row)) {
                emit("d", fields, &row);
            } else {
                rows.push((row, number));
            }
        }
        fields = next;
    }
    (events, rows.into_iter().map(|(_, number)| number).collect())
}

#[tokio::test(start_paused = true)]
async fn rows_follow_a_changed_primary_key_in_any_order_of_the_partitions() {
    let dice = Memory::default();
    let random = |bound: usize| dice.inner().below(bound as u64) as usize;

    for seed in 0..klamm_sweep::scaled(48) as usize {
        let (events, wanted) = random_history(&random, seed % 4 < 2);
        let mut partitions = [(); 3].map(|()| VecDeque::new());
        for event in events {
            partitions[crc32fast::hash(event.key.as_bytes()) as usize % 3].push_back(event);
        }

        let mut config = config(&Arc::default(), ["Iceberg", "Delta"][seed % 2], "changes");
        if seed % 3 == 0 {
            Arc::make_mut(&mut config).memory = MemoryBudget::new(0);
        }
        let mut writer = changes::open(&config).await;
        while partitions.iter().any(|events| !events.is_empty()) {
            let partition = random(3);
            let count = random(9).min(partitions[partition].len());
            for event in partitions[partition].drain(..count) {
                apply(&mut writer, partition as i32, &event).await.unwrap();
            }
            if count > 0 && random(4) == 0 {
                writer.commit().await.unwrap();
                writer = changes::open(&config).await;
            }
        }

        writer.commit().await.unwrap();
        assert_eq!(stored_offsets(&config, "t").await, wanted, "seed {seed}");
        assert_eq!(writer.table.keys.has_spilled(), seed % 3 == 0);
        assert_eq!(notices(&writer), "");
    }
}

#[tokio::test(start_paused = true)]
async fn a_deletion_with_the_new_key_outlasts_a_restart() {
    let config = config(&Arc::default(), "Delta", "changes");
    let row = json!({"id": 1, "tenant": 1, "region": "n"});

    for (partition, number, op, fields) in [(0, 1, "c", 1), (1, 3, "d", 2), (0, 2, "u", 1)] {
        let mut writer = changes::open(&config).await;
        apply(&mut writer, partition, &event(number, op, &["id", "tenant"][..fields], &row, false))
            .await
            .unwrap();
        writer.commit().await.unwrap();
    }
    assert_eq!(stored_offsets(&config, "t").await, [0; 0]);
}

/// The table has the ids 1 and 2 from the events 1 and 2. Event 3 is `op`.
async fn alter(op: &str, fields: &[&str], row: Value, rename: &str) -> Result<(Vec<i64>, String)> {
    let mut config = config(&Arc::default(), "Iceberg", "changes");
    Arc::make_mut(&mut config).memory = MemoryBudget::new(0);
    let mut writer = changes::open(&config).await;
    writer.table.keys.forms.renames.insert("id".to_owned(), rename.to_owned());

    for id in 1..3 {
        apply(&mut writer, 0, &event(id, "c", &["id"], &json!({"id": id, "region": "n"}), true)).await?;
    }
    writer.commit().await?;
    apply(&mut writer, 0, &event(3, op, fields, &row, true)).await?;
    writer.commit().await?;

    Ok((stored_offsets(&config, "t").await, notices(&writer)))
}

#[tokio::test(start_paused = true)]
async fn a_key_is_followed_or_the_user_is_told() {
    let equal = |offsets: &[i64]| (offsets.to_vec(), String::new());
    assert_eq!(alter("u", &["id"], json!({"id": "1"}), "id").await.unwrap(), equal(&[2, 3]));
    assert_eq!(alter("c", &["id"], json!({"id": "01"}), "id").await.unwrap(), equal(&[1, 2, 3]));
    assert_eq!(alter("d", &["no"], json!({"no": 1}), "no").await.unwrap(), equal(&[2]));
    assert_eq!(alter("t", &[], json!({}), "id").await.unwrap(), equal(&[]));

    let failure = alter("d", &["no"], json!({"no": 1}), "id").await.unwrap_err();
    assert!(matches!(failure, Failure::Fatal(cause) if cause.contains("table.column.renames=id:no")));

    let (_, notice) = alter("d", &["id", "new"], json!({"id": 1, "new": 0}), "id").await.unwrap();
    assert!(notice.starts_with("2 rows of t have no value for the primary key (id, new)"), "{notice}");
}

/// The versions of the key subject. Other ids are not in it.
fn key_schema(id: i32) -> Option<Schema> {
    let fields = match id {
        1 => json!([{"name": "id", "type": "int"}]),
        2 => json!([{"name": "shard", "type": "int", "default": 7}, {"name": "id", "type": "long"}]),
        3 => json!([{"name": "id", "type": "long"}]),
        4 => json!([{"name": "name", "type": "int"}]),
        7 => json!([{"name": "no", "type": "int", "aliases": ["id"]}]),
        _ => return None,
    };
    let text = json!({"type": "record", "name": "Key", "fields": fields}).to_string();
    Some(Schema::parse(Format::Avro, &text, &[]).unwrap())
}

async fn check_upserts(keys: &[Vec<u8>], wanted: &[i64], has_notice: bool) {
    for restarts in [false, true] {
        let config = config(&Arc::default(), "Delta", "upsert");
        let mut writer = open(&config).await.unwrap();

        for (offset, key) in (0..).zip(keys) {
            if restarts && offset > 0 {
                writer.commit().await.unwrap();
                writer = open(&config).await.unwrap();
            }
            let envelope = Envelope { offset, key: Some(key), ..Envelope::default() };
            while let Some(need) =
                writer.push(&envelope, Ok(Content::Json(br#"{"region":"n"}"#)), None).unwrap()
            {
                let Need::KeySchema(id) = need else { panic!("{need:?}") };
                writer.key_schemas.insert(id, key_schema(id));
            }
        }

        writer.commit().await.unwrap();
        assert_eq!(stored_offsets(&config, "t").await, wanted, "{keys:?}");

        let remarks = Remarks::default();
        writer.remark_on_keys("t", &remarks);
        open(&config).await.unwrap().remark_on_keys("t", &remarks);
        assert_eq!(!remarks.read().damage.incidents.is_empty(), has_notice, "{keys:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_upsert_replaces_the_row_of_another_version_of_its_key() {
    let avro = |id, key: Value| {
        framing::write(id, &key_schema(id).unwrap().from_json(&key.to_string(), None).unwrap())
    };
    let first = || avro(1, json!({"id": 1}));

    check_upserts(&[first(), avro(2, json!({"id": 1})), avro(3, json!({"id": 1}))], &[2], false).await;
    check_upserts(&[first(), avro(2, json!({"id": 1, "shard": 8}))], &[0, 1], false).await;
    check_upserts(&[first(), avro(3, json!({"id": i64::MAX}))], &[0, 1], false).await;
    check_upserts(&[first(), avro(4, json!({"name": 1}))], &[0, 1], true).await;
    check_upserts(&[first(), avro(7, json!({"no": 1})), first()], &[2], false).await;
    check_upserts(&[5_i64 << 24, 6 << 24].map(|long| long.to_be_bytes().to_vec()), &[0, 1], false).await;

    let enveloped = |kind| format!(r#"{{"schema":{{"type":"{kind}"}},"payload":1}}"#).into_bytes();
    check_upserts(&["int32", "int64"].map(enveloped), &[1], false).await;
    check_upserts(&["int32", "double"].map(enveloped), &[0, 1], true).await;
}
