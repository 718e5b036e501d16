//! Columns that change their type or name, and the values that they keep.

use super::{
    keys::{apply_change, notices},
    upkeep::edit_iceberg,
    *,
};
use crate::{
    changes::Change,
    error::Failure,
    rows::{Typed, cells},
};
use klamm_connect_columns::{Datum, Primitive, Shape, Slot, json::parse};
use serde_json::json;

const TYPES: &str = "table.column.types";
const APPEND: (&str, &str) = ("table.mode", "append");

pub fn configured(memory: &Arc<Memory>, setting: (&str, &str)) -> Arc<Config> {
    let settings = Settings::from([("topics", "t"), ("table.format", "Iceberg"), setting]);
    Arc::new(Config::at(&settings, Home::Bucket(memory.clone())).unwrap())
}

pub async fn write(memory: &Arc<Memory>, setting: (&str, &str), values: &[&str]) -> Writer {
    let mut writer = open(&configured(memory, setting)).await.unwrap();
    for value in values {
        add(&mut writer, value).await;
    }
    writer.commit().await.unwrap();
    writer
}

/// Returns the cells of a column as JSON, sorted.
pub async fn column(writer: &Writer, name: &str) -> Vec<String> {
    let table = &writer.table;
    let schema = Arc::new(iceberg::arrow::schema_to_arrow_schema(&table.state().schema).unwrap());

    let mut found = Vec::new();
    for file in &table.state().files {
        let mut input = Input::for_rewrite(&*table.format, file).await.unwrap();
        while let Some(batch) = input.next().await.unwrap() {
            let batch = table.conform(batch, &file.partition, &schema, None).unwrap();
            found
                .extend((0..batch.num_rows()).map(|row| cells::read(&batch[name], row).unwrap().to_string()));
        }
    }
    found.sort();
    found
}

#[tokio::test(start_paused = true)]
async fn a_value_survives_a_fixed_type_and_the_way_back() {
    for (value, there, converted, back) in [
        ("5", "string", r#""5""#, "long"),
        ("5", "double", "5.0", "long"),
        ("5", "decimal(9,2)", "5.00", "long"),
        ("1.5", "float", "1.5", "double"),
        ("true", "string", r#""true""#, "boolean"),
        (r#""12""#, "long", "12", "string"),
        ("1700000000", "timestamptz", r#""2023-11-14T22:13:20.000Z""#, "long"),
        (r#""2024-01-01T10:00:00+02:00""#, "timestamptz", r#""2024-01-01T08:00:00.000Z""#, "string"),
    ] {
        let memory = Arc::default();
        write(&memory, APPEND, &[&format!(r#"{{"a":{value}}}"#)]).await;

        for (kind, wanted) in [(there, converted), (back, value)] {
            let writer = write(&memory, (TYPES, &format!("a:{kind}")), &[]).await;
            assert_eq!(column(&writer, "a").await, [wanted], "{value} as {kind}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_rounding_that_nobody_has_chosen_is_counted() {
    for (value, setting, wanted) in [
        ("0.10000000000000001", APPEND, 0),
        ("-1.1000000000000001e+00", APPEND, 0),
        ("0.10000000000000002001", APPEND, 1),
        ("0.10000000000000002001", (TYPES, "a:double"), 0),
    ] {
        let writer = write(&Arc::default(), setting, &[&format!(r#"{{"a":{value}}}"#)]).await;
        assert_eq!(writer.table.evolution.remarks.read().damage.misfits.len(), wanted, "{value}");
    }
}

/// Commits a record as Avro's converter gives it to a transform, with or without `timestamp-micros`.
async fn write_micros(memory: &Arc<Memory>, mode: &str, has_hint: bool) -> Writer {
    use klamm_connect_core::{
        Kind, Schema,
        logical::{Meaning, Unit},
    };
    let hint = has_hint.then_some(Meaning::Instant(Unit::Micros));
    let slot = Slot::new("at", Shape::of(&Schema { hint, ..Schema::of(Kind::Int64) }));
    let mut row = Typed { shape: Shape::Struct([slot].into()), value: parse(br#"{"at":1000001}"#).unwrap() };
    row.shape.apply(&mut row.value);

    let mut writer = open(&configured(memory, ("table.mode", mode))).await.unwrap();
    let offset = writer.progress.offsets[&0];
    let key = offset.to_string();
    let envelope = Envelope { offset, key: Some(key.as_bytes()), ..Envelope::default() };
    while writer.push(&envelope, Ok(Content::of(Some(&row), None)), None).unwrap().is_some() {
        writer.commit().await.unwrap();
    }
    writer.commit().await.unwrap();
    writer
}

#[tokio::test(start_paused = true)]
async fn converted_microseconds_are_a_timestamp_unless_the_column_has_numbers() {
    for mode in ["append", "upsert"] {
        let writer = write_micros(&Arc::default(), mode, true).await;
        assert_eq!(column(&writer, "at").await, [r#""1970-01-01T00:00:01.000001Z""#], "{mode}");

        let memory = Arc::default();
        write_micros(&memory, mode, false).await;
        let writer = write_micros(&memory, mode, true).await;
        assert_eq!(column(&writer, "at").await, ["1000001", "1000001"], "{mode}");
        assert!(writer.table.evolution.remarks.read().damage.misfits.is_empty());
    }
}

#[test]
fn a_corrected_cell_comes_before_its_overflow() {
    for (cell, rest, wanted) in [
        (Datum::Double(5.0), r#""n/a""#, "5.0"),
        (Datum::Long(5), r#""n/a""#, "5"),
        (Datum::Text("8".into()), "7", r#""8""#),
        (Datum::Date(0), r#""never""#, r#""1970-01-01""#),
        (Datum::Text("7".into()), "7", "7"),
        (Datum::Double(0.1), "0.10000000000000000001", "0.10000000000000000001"),
        (Datum::Long(1), r#""1970-01-02""#, r#""1970-01-02""#),
        (Datum::Long(1), r#"{"int":1}"#, r#"{"int":1}"#),
    ] {
        assert_eq!(cells::overlay(cell, parse(rest.as_bytes()).unwrap()).to_string(), wanted);
    }
}

#[tokio::test(start_paused = true)]
async fn a_former_name_beside_the_new_one_gets_its_own_column() {
    let memory = Arc::default();
    write(&memory, APPEND, &[r#"{"a":1}"#]).await;
    let both = r#"{"a":"x","b":3}"#;
    let writer = write(&memory, ("table.column.renames", "a:b"), &[r#"{"a":2}"#, both]).await;

    assert_eq!(column(&writer, "b").await, ["1", "2", "3"]);
    assert_eq!(column(&writer, "a").await, [r#""x""#, "null", "null"]);
    assert_eq!(writer.table.keys.forms.value(&parse(both.as_bytes()).unwrap(), "a"), Some(&Datum::Long(3)));
}

#[tokio::test(start_paused = true)]
async fn only_an_empty_table_gets_columns_for_its_key() {
    let memory = Arc::default();
    assert!(write(&memory, APPEND, &[]).await.takes_key_field("b"));

    let writer = write(&memory, APPEND, &[r#"{"a":1}"#]).await;
    assert_eq!(["a", "b"].map(|field| writer.takes_key_field(field)), [true, false]);
}

#[tokio::test(start_paused = true)]
async fn a_foreign_commit_after_a_rollback_keeps_a_widened_column() {
    // The foreign snapshot has the files from before the new type, or such with it.
    for (has_new_files, wanted) in [(false, &["1.0"][..]), (true, &["1.0", "2.5"])] {
        let memory = Arc::default();
        write(&memory, APPEND, &[r#"{"a":1}"#]).await;
        write(&memory, APPEND, &[r#"{"a":2.5}"#]).await;

        edit_iceberg(&memory, |table| {
            let snapshots = table["snapshots"].as_array_mut().unwrap();
            snapshots.sort_by_key(|snapshot| snapshot["sequence-number"].as_i64());
            let mut foreign = snapshots[1].clone();
            foreign["snapshot-id"] = 7.into();
            foreign["sequence-number"] = 9.into();
            foreign["summary"] = json!({"operation": "overwrite"});
            foreign["manifest-list"] = snapshots[usize::from(has_new_files)]["manifest-list"].clone();
            snapshots.push(foreign);

            table["last-sequence-number"] = 9.into();
            table["current-snapshot-id"] = 7.into();
            table["refs"]["main"]["snapshot-id"] = 7.into();
            table["snapshot-log"] = json!([]);
        });
        assert_eq!(column(&write(&memory, APPEND, &[]).await, "a").await, wanted);
    }
}

/// Commits an event whose schema has the types of its values. The field `serial` declares the default 0.
async fn update(writer: &mut Writer, number: i64, key: &str, row: &str) -> Result<()> {
    let row = parse(row.as_bytes()).unwrap();
    let slots = row.members().iter().map(|(name, value)| {
        let slot = Slot::new(&**name, Shape::Plain(Primitive::of(value).unwrap()));
        slot.with_backfill(true, (name == "serial").then_some(Datum::Long(0)))
    });
    let shape = Shape::Struct([Slot::new("after", Shape::Struct(slots.collect()))].into());
    let value = Datum::Object(vec![("op".into(), Datum::Text("u".into())), ("after".into(), row)]);

    let event = Typed { shape, value };
    let change = Change::read(Content::Json(key.as_bytes()), Content::Typed(&event)).unwrap();
    apply_change(writer, 0, number, &change).await?;
    writer.commit().await
}

#[tokio::test(start_paused = true)]
async fn rows_from_before_a_serial_key_are_counted() {
    for key in [r#"{"serial":1}"#, r#"{"v":1,"serial":1}"#] {
        let mut writer = changes::open(&configured(&Arc::default(), ("table.mode", "changes"))).await;
        update(&mut writer, 1, r#"{"code":"a"}"#, r#"{"code":"a","v":1}"#).await.unwrap();
        update(&mut writer, 2, key, r#"{"code":"a","v":1,"serial":1}"#).await.unwrap();

        assert!(notices(&writer).contains("no value for the primary key"), "{key}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_replaced_key_column_stops_the_table_until_it_is_reviewed() {
    let mut config = configured(&Arc::default(), ("table.mode", "changes"));
    let mut writer = changes::open(&config).await;
    update(&mut writer, 1, r#"{"id":1}"#, r#"{"id":1,"v":1,"w":1}"#).await.unwrap();
    update(&mut writer, 2, r#"{"id":1}"#, r#"{"v":1,"id":1,"w":1}"#).await.unwrap();

    let key = r#"{"id":"1"}"#;
    let row = r#"{"v":1,"w":1,"id":"1"}"#;
    let Err(Failure::Fatal(cause)) = update(&mut writer, 3, key, row).await else {
        panic!("the table goes on")
    };
    assert!(update(&mut changes::open(&config).await, 3, key, row).await.is_err());
    assert_eq!(stored_offsets(&config, "t").await, [2]);

    let reviewed: String = cause.matches(char::is_numeric).collect();
    let rules = configured(&Arc::default(), ("schema.changes.reviewed", &reviewed)).evolution.rules.clone();
    Arc::make_mut(&mut config).evolution.rules = rules;
    update(&mut changes::open(&config).await, 3, key, row).await.unwrap();
    assert_eq!(stored_offsets(&config, "t").await, [3]);
}
