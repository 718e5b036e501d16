//! Records that would damage other rows, or need far more memory than their size.

use super::{add, config, memory::Memory, open, stored_offsets};
use crate::{
    files::Input,
    rows::{Content, Dialect, Envelope, Need, Rows, Unfit, first_schema},
};
use arrow_array::cast::AsArray;
use serde_json::{Value, json};
use std::sync::Arc;

#[tokio::test]
async fn a_fraction_rounds_no_large_number_of_other_rows() {
    for format in ["Iceberg", "Delta", "Hudi"] {
        let config = config(&Arc::new(Memory::default()), format, "append");
        let mut writer = open(&config).await.unwrap();
        add(&mut writer, r#"{"id":9007199254740993,"list":[{"at":[-9007199254740993],"id":1}]}"#).await;
        add(&mut writer, r#"{"id":0.5}"#).await;
        writer.commit().await.unwrap();
        // This file has only nulls in the columns above.
        add(&mut writer, r#"{"small":9007199254740992,"region":"west"}"#).await;
        writer.commit().await.unwrap();
        let mut writer = open(&config).await.unwrap();
        for value in [
            r#"{"id":0.5}"#,
            r#"{"list":[{"at":[0.5]}]}"#,
            r#"{"small":0.5,"list":[{"id":0.5}]}"#,
            r#"{"id":0.5}"#,
        ] {
            add(&mut writer, value).await;
            writer.commit().await.unwrap();
        }
        assert_eq!(stored_offsets(&config, "t").await, Vec::from_iter(0..7), "{format}");

        let schema = &writer.table.state().schema;
        let types = ["id", "list.element.at.element", "small", "list.element.id"]
            .map(|name| schema.field_by_name(name).unwrap().field_type.to_string());
        assert_eq!(types, ["string", "string", "double", "double"], "{format}");
    }
}

/// Returns the reason of the first value that is not taken, with its position.
fn first_unfit(values: &[Value]) -> Option<(usize, Unfit)> {
    let mut rows = Rows::new(&first_schema().unwrap(), 4, Dialect::Iceberg, true).unwrap();
    let mut push =
        |value: &Value| rows.push(&Envelope::default(), Content::Json(value.to_string().as_bytes()));
    values.iter().enumerate().find_map(|(position, value)| Some((position, push(value).err()?)))
}

#[test]
fn absent_fields_take_limited_memory() {
    let wide = || vec![Value::from_iter((0..500).map(|n| (format!("c{n}"), n)))];
    let (empty, list) = (|count| vec![json!({}); count], |items: Vec<Value>| json!({"l": items}));
    let commit = || Unfit::Needs(Need::Commit);
    assert_eq!(first_unfit(&[list([empty(8000), wide()].concat())]), None);
    assert_eq!(first_unfit(&[list(wide()), list(empty(8001))]), Some((1, commit())));
    assert_eq!(first_unfit(&[list(wide()), list(vec![Value::Null; 8001])]), Some((1, commit())));
    assert_eq!(first_unfit(&[empty(8001), wide()].concat()), Some((8001, commit())));
    assert_eq!(first_unfit(&[list(vec![json!({"a": 1}); 8001]), list(wide())]), Some((1, commit())));
    assert_eq!(first_unfit(&[wide(), empty(5000), empty(5000), empty(1)].map(list)), Some((2, commit())));

    let sparse = list([empty(8001), wide()].concat()).to_string();
    let mut rows = Rows::new(&first_schema().unwrap(), 4, Dialect::Iceberg, true).unwrap();
    rows.push(&Envelope::default(), Content::Json(sparse.as_bytes())).unwrap();
    assert!(rows.bytes() < 2 * sparse.len());
    assert_eq!(rows.seal().unwrap().batch["_kafka_rest"].as_string::<i32>().value(0), sparse);
}

#[tokio::test]
async fn large_rows_are_read_in_small_batches() {
    let mut writer = open(&config(&Arc::new(Memory::default()), "Iceberg", "append")).await.unwrap();
    for _ in 0..100 {
        add(&mut writer, &format!(r#"{{"text":"{}"}}"#, "x".repeat(100_000))).await;
    }
    writer.commit().await.unwrap();
    let file = &writer.table.state().files[0];
    let mut input = Input::open(writer.table.format.store(), &file.key, file.bytes, |_| true).await.unwrap();
    assert_eq!(input.next().await.unwrap().unwrap().num_rows(), 41);
}
