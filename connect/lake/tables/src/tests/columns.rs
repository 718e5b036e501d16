use crate::{
    partitions,
    rows::{Content, Dialect, Envelope, Rows, first_schema},
};
use serde_json::{Value, json};

/// Returns the rows without the columns of Kafka, and the reasons of the bad records.
fn convert(dialect: Dialect, values: &[&str]) -> (Value, Vec<String>) {
    let mut rows = Rows::new(&first_schema().unwrap(), 4, dialect, true).unwrap();
    let push = |value: &&str| rows.push(&Envelope::default(), Content::Json(value.as_bytes())).err();
    let reasons = values.iter().filter_map(push).map(|unfit| format!("{unfit:?}")).collect();
    let batch = rows.seal().unwrap().batch;
    let mut writer = arrow_json::ArrayWriter::new(Vec::new());
    writer.write(&batch.project(&Vec::from_iter(0..batch.num_columns() - 4)).unwrap()).unwrap();
    writer.finish().unwrap();
    (serde_json::from_slice(&writer.into_inner()).unwrap(), reasons)
}

#[test]
fn columns_follow_the_records() {
    let check = |values: &[&str], rows: Value| assert_eq!(convert(Dialect::Iceberg, values), (rows, vec![]));
    check(&[r#"{"a":1}"#, r#"{"b":"x","a":2.5}"#], json!([{"a": 1.0}, {"a": 2.5, "b": "x"}]));
    check(&["\u{feff}{\"Id\":1}\r\n", r#"{"id":2}"#], json!([{"Id": 1}, {"Id": 2}]));
    check(&[r#"{"a":"x"}"#, r#"{"a":7}"#, r#"{"a":true}"#], json!([{"a": "x"}, {"a": "7"}, {"a": "true"}]));
    check(
        &[r#"{"a":[],"b":null,"c":{}}"#, r#"{"a":[{"n":1},null]}"#],
        json!([{"a": []}, {"a": [{"n": 1}, null]}]),
    );
    check(&[r#"{"a.b":1,"a":{"b":2}}"#], json!([{"a_b": 1, "a": {"b": 2}}]));
    assert_eq!(convert(Dialect::Hudi, &[r#"{"1 a":1,"":2}"#]).0, json!([{"_1_a": 1, "_": 2}]));
}

#[test]
fn a_bad_record_leaves_nothing() {
    let check = |bad: &str, reason: &str| {
        let (rows, reasons) =
            convert(Dialect::Iceberg, &[r#"{"a":1,"l":["x"]}"#, bad, r#"{"a":3,"l":["z"]}"#]);
        assert_eq!(rows, json!([{"a": 1, "l": ["x"]}, {"a": 3, "l": ["z"]}]), "{bad}");
        assert!(reasons.concat().contains(reason), "{reasons:?}");
    };
    check(
        r#"{"new":1,"l":["y"],"a":"two"}"#,
        "the column `a` has the type long, and cannot hold this string",
    );
    check(r#"{"a":2.5,"l":["y",{}]}"#, "cannot hold this object");
    check(r#"{"a":18446744073709551615}"#, "cannot hold");
    check(r#"{"l":["y"],"a":2"#, "not a JSON object");
    check(r#"{"a":2} x"#, "trailing");
    check("[1]", "not a JSON object");
    check("", "not a JSON object");
    check(r#"{"a":2,"A":2}"#, "two values");
    check(r#"{"_kafka_offset":2}"#, "two values");
    check(&format!("{}1{}", r#"{"x":"#.repeat(30), "}".repeat(30)), "nested more than 20");
    check(&Value::from_iter((0..5000).map(|n| (format!("c{n}"), n))).to_string(), "too many fields");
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
    for bad in ["week(time)", "day(time", "bucket(0, id)", "bucket(id)", "day()"] {
        assert_eq!(names(bad), None, "{bad}");
    }
}
