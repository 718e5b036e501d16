//! The names that fields get as columns.

use super::{
    evolution::{column, write},
    keys::apply_change,
    *,
};
use crate::{
    changes::Change,
    rows::{OWN, REST},
};
use serde_json::{Value, json};

/// The second event has another key and lacks its values, so the table reads the first row back for both reasons.
async fn write_twice(config: &Arc<Config>, names: &[&str], value: &Value) -> Writer {
    let row = |value: &Value| {
        let mut row = json!({"id": 1, "region": "north"});
        names.iter().for_each(|name| row[*name] = value.clone());
        row
    };

    if !config.has_changes {
        let mut writer = open(config).await.unwrap();
        let envelope = Envelope { key: Some(b"1"), ..Envelope::default() };
        push(&mut writer, &envelope, Some(row(value).to_string().as_bytes())).await.unwrap();
        writer.commit().await.unwrap();
        return open(config).await.unwrap();
    }

    let unchanged = json!("__debezium_unavailable_value");
    for (number, key, value) in [(1, r#"{"id":1}"#, value), (2, r#"{"id":1,"region":"north"}"#, &unchanged)] {
        let event = json!({"op": "u", "after": row(value)}).to_string();
        let change = Change::read(Content::Json(key.as_bytes()), Content::Json(event.as_bytes())).unwrap();

        let mut writer = changes::open(config).await;
        apply_change(&mut writer, 0, number, &change).await.unwrap();
        writer.commit().await.unwrap();
    }
    changes::open(config).await
}

#[tokio::test(start_paused = true)]
async fn a_field_may_have_any_name_that_tables_use_themselves() {
    let names = [&["value", "reason", "key", "element", "file_path", "pos", REST][..], &OWN].concat();

    for (format, mode) in
        [("Hudi", "append"), ("Iceberg", "upsert"), ("Iceberg", "changes"), ("Delta", "changes")]
    {
        for value in [json!(7), json!(1.5), json!(true), json!("a"), json!([1]), json!({"a": 1})] {
            let writer = write_twice(&config(&Arc::default(), format, mode), &names, &value).await;

            for name in &names {
                let suffix = if name.starts_with("_kafka_") { "_" } else { "" };
                let cells = column(&writer, &format!("{name}{suffix}")).await;
                assert_eq!(cells, [value.to_string()], "{format} {mode} {name}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn old_and_new_columns_get_lowercase_names() {
    let memory = Arc::default();
    write(&memory, ("table.mode", "append"), &[r#"{"orderId":1}"#]).await;
    let writer =
        write(&memory, ("table.column.lowercase", "true"), &[r#"{"orderId":2,"shipTo":{"ZIP":3}}"#]).await;

    assert_eq!(column(&writer, "orderid").await, ["1", "2"]);
    assert_eq!(column(&writer, "shipto").await, ["null", r#"{"zip":3}"#]);
}
