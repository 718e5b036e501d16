use crate::{
    partitions,
    rows::{Content, Dialect, Envelope, Need, Rows, Unfit, first_schema},
};
use serde_json::{Value, json};

/// Returns the rows without the columns of Kafka, and the reasons of the bad records.
fn convert(dialect: Dialect, values: &[&str]) -> (Value, Vec<String>) {
    let mut rows = Rows::new(&first_schema().unwrap(), 4, dialect, true).unwrap();
    let push = |value: &&str| rows.push(&Envelope::default(), Content::Json(value.as_bytes())).err();
    let reasons = values.iter().filter_map(push).map(|unfit| format!("{unfit:?}")).collect();
    let batch = rows.seal().unwrap().batch;
    let schema = batch.schema();
    let shown = (0..batch.num_columns())
        .filter(|at| first_schema().unwrap().field_by_name(schema.field(*at).name()).is_none());
    let mut writer = arrow_json::ArrayWriter::new(Vec::new());
    writer.write(&batch.project(&Vec::from_iter(shown)).unwrap()).unwrap();
    writer.finish().unwrap();
    (serde_json::from_slice(&writer.into_inner()).unwrap(), reasons)
}

/// Compares the row of `value`, which follows the record `first`.
#[track_caller]
fn check(first: &str, value: &str, mut cells: Value, rest: &str) {
    if !rest.is_empty() {
        cells["_kafka_rest"] = rest.into();
    }
    assert_eq!(convert(Dialect::Iceberg, &[first, value]).0[1], cells);
}

#[test]
fn columns_follow_the_records() {
    let (rows, _) = convert(Dialect::Iceberg, &[r#"{"a":1}"#, "\u{feff}{\"b\":\"x\",\"a\":2.5}\r\n"]);
    assert_eq!(rows, json!([{"a": 1.0}, {"a": 2.5, "b": "x"}]));
    check(r#"{"a":[],"b":null,"c":{}}"#, r#"{"a":[{"n":1},null]}"#, json!({"a": [{"n": 1}, null]}), "");
    check(r#"{"a":1}"#, r#"{"a":18446744073709551615}"#, json!({"a": u64::MAX}), "");
}

#[test]
fn the_rest_has_what_fits_no_column() {
    check(r#"{"a":"x"}"#, r#"{"a":[1]}"#, json!({"a": "[1]"}), r#"{"a":[1]}"#);
    check(r#"{"a":"x"}"#, r#"{"a":1.10}"#, json!({"a": "1.10"}), r#"{"a":1.10}"#);
    check(
        r#"{"a":0.5}"#,
        r#"{"a":0.10000000000000000001}"#,
        json!({"a": 0.1}),
        r#"{"a":0.10000000000000000001}"#,
    );
    check(r#"{"l":["x"]}"#, r#"{"l":["y",{}]}"#, json!({"l": ["y", "{}"]}), r#"{"l":[null,{}]}"#);
    check("{}", r#"{"a":[],"$c":{}}"#, json!({}), r#"{"a":[],"$$c":{}}"#);
    check("{}", "[1]", json!({}), r#"{"$value":[1]}"#);
}

#[test]
fn the_rest_has_the_names_that_no_column_can_have() {
    check(r#"{"b":1}"#, r#"{"B":3,"b":2}"#, json!({"b": 2}), r#"{"B":3}"#);
    check(r#"{"Id":1}"#, r#"{"id":2}"#, json!({"Id": 2}), r#"{"$names":{"Id":"id"}}"#);
    check("{}", r#"{"a.b":1,"a":{"b":2}}"#, json!({"a_b": 1, "a": {"b": 2}}), r#"{"$names":{"a_b":"a.b"}}"#);
    let renamed = r#"{"$names":{"_kafka_headers_":"_kafka_headers"}}"#;
    check("{}", r#"{"_kafka_headers":2}"#, json!({"_kafka_headers_": 2}), renamed);

    let (rows, _) = convert(Dialect::Hudi, &[r#"{"+1":1,"-1":2,"1 a":3}"#]);
    assert_eq!(
        rows[0],
        json!({"_1": 1, "_1_a": 3, "_kafka_rest": r#"{"-1":2,"$names":{"_1":"+1","_1_a":"1 a"}}"#})
    );
}

#[test]
fn an_object_of_ids_leaves_room_for_other_fields() {
    let wide = json!({"items": Value::from_iter((0..5000).map(|n| (format!("c{n}"), n)))}).to_string();
    check(
        &wide,
        r#"{"coupon":"x","items":{"z":1}}"#,
        json!({"coupon": "x", "items": {}}),
        r#"{"items":{"z":1}}"#,
    );
}

#[test]
fn a_column_of_uuids_takes_their_text() {
    use iceberg::spec::{NestedField, PrimitiveType, Schema};
    let field = NestedField::optional(1, "id", PrimitiveType::Uuid.into());
    let schema = Schema::builder().with_fields([field.into()]).build().unwrap();

    let mut rows = Rows::new(&schema, 1, Dialect::Iceberg, true).unwrap();
    let mut push = |value: &str| rows.push(&Envelope::default(), Content::Json(value.as_bytes()));
    assert_eq!(push(r#"{"id":"00000000-0000-0000-0000-000000000107"}"#), Ok(()));
    assert_eq!(push(r#"{"id":"none"}"#), Err(Unfit::Needs(Need::Commit)));

    let batch = rows.seal().unwrap().batch;
    let ids = arrow_array::cast::AsArray::as_fixed_size_binary(&batch["id"]);
    assert_eq!(ids.iter().collect::<Vec<_>>(), [Some(&263_u128.to_be_bytes()[..])]);
}

#[test]
fn a_bad_record_leaves_nothing() {
    for bad in [r#"{"new":["y"],"a":2"#, r#"{"a":2.5} x"#, "", &"[".repeat(100_000)] {
        let (rows, reasons) = convert(Dialect::Iceberg, &[r#"{"a":1}"#, bad, r#"{"a":3}"#]);
        assert_eq!(rows, json!([{"a": 1}, {"a": 3}]));
        assert!(reasons.concat().contains("not a JSON object"), "{reasons:?}");
    }
}

#[test]
fn partitions_are_parsed() {
    let names = |text| {
        Some(partitions::parse(text, Dialect::Delta).ok()?.iter().map(|term| term.name()).collect::<Vec<_>>())
    };
    assert_eq!(
        names(" Days( time ), bucket(16, id),region,").unwrap(),
        ["time_day", "id_bucket_16", "region"]
    );
    for bad in [
        "week(time)",
        "day(time",
        "bucket(0, id)",
        "bucket(id)",
        "day()",
        "year(t),day(T)",
        "a,a",
        "truncate(2,_kafka_key)",
        "day(_kafka_offset)",
        "_kafka_headers",
    ] {
        assert_eq!(names(bad), None, "{bad}");
    }
}
