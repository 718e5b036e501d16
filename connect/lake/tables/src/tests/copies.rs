//! Listing, comparing and deleting rows, as resync and verify do.

use super::{
    stated::{Source, complaints, lake, new_column, read},
    *,
};
use crate::{
    comparison::{Comparison, Expected},
    keys::digest,
    rows::Typed,
    scan::Scan,
    table::random,
};
use klamm_connect_columns::{Shape, json::parse};
use serde_json::json;

/// Adds a row as another engine does, beside the index.
async fn insert(writer: &mut Writer, key: Option<&str>, row: &str) {
    let envelope = Envelope { key: key.map(str::as_bytes), ..Envelope::default() };
    let mut rows = writer.table.rows().unwrap();
    rows.push(&envelope, Content::Json(row.as_bytes())).unwrap();

    writer.progress = writer.progress.successor(random());
    writer.table.commit(rows.seal().unwrap(), &[], writer.progress.clone()).await.unwrap();
    writer.follow_keys().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_scan_finds_the_rows_of_a_former_key_and_of_other_engines() {
    for format in ["Iceberg", "Delta"] {
        let mut writer = changes::open(&config(&Arc::default(), format, "changes")).await;
        let mut source = Source::new(&["id", "region"]);
        for id in 1..3 {
            source.event("c", &[json!(id), json!("north")]).apply(&mut writer, 0).await;
        }

        source.alter(|columns| columns[0] = new_column(9, "uid"));
        source.event("r", &[json!("a"), json!("north")]).apply(&mut writer, 0).await;
        writer.commit().await.unwrap();
        insert(&mut writer, None, r#"{"uid":"x","region":"north"}"#).await;
        assert!(complaints(&writer).contains("2 rows of t have no value"));

        let mut scan = Scan::begin(&mut writer.table).await.unwrap();
        let mut listed = scan.next(&mut writer.table).await.unwrap().unwrap();

        // Meanwhile the files are merged, and would be swept.
        for id in 0..8 {
            source.event("c", &[json!(id.to_string()), json!("north")]).apply(&mut writer, 0).await;
            writer.commit().await.unwrap();
        }
        while let Some(rows) = scan.next(&mut writer.table).await.unwrap() {
            listed.extend(rows);
        }

        listed.sort_by_key(|row| row.key.clone());
        let keys = listed.iter().map(|row| str::from_utf8(&row.key).unwrap());
        let wanted = [r#"{"id":1}"#, r#"{"id":2}"#, r#"{"uid":"a"}"#, r#"{"uid":"x"}"#];
        assert_eq!(Vec::from_iter(keys), wanted);

        writer.commit_without(&[0, 1, 3].map(|at| listed[at].id)).await.unwrap();
        assert_eq!(read(&writer, &["uid"]).await[8..], [r#"["a"]"#]);
        assert_eq!(complaints(&writer), "");
    }
}

#[tokio::test(start_paused = true)]
async fn a_comparison_names_the_fields_that_differ() {
    let mut writer = open(&lake("Delta")).await.unwrap();
    insert(&mut writer, Some("1"), r#"{"n":1,"the list":[1.5],"gone":1}"#).await;
    insert(&mut writer, Some("2"), r#"{"n":"misfit"}"#).await;
    insert(&mut writer, Some("3"), "{}").await;
    insert(&mut writer, Some("3"), "{}").await;
    let damage = writer.table.evolution.remarks.read().damage;

    let mut comparison = Comparison::new(&writer.table.memory);
    for (key, row, wanted) in [
        ("1", r#"{"n":1,"the list":[1.50],"new":null}"#, &[][..]),
        ("1", r#"{"n":null,"the list":[2],"new":1}"#, &["n", "new", "the list"]),
        ("2", r#"{"n":"misfit"}"#, &[]),
        ("2", r#"{"n":"other"}"#, &["n"]),
        ("2", r#"{"n":1}"#, &["n"]),
        ("3", "{}", &["_kafka_key"]),
    ] {
        let typed = Typed { shape: Shape::Any, value: parse(row.as_bytes()).unwrap() };
        let expected = Expected { id: digest(&[key.as_bytes()]), row: typed, unchanged: Vec::new() };
        assert_eq!(
            comparison.compare(&mut writer.table, &[expected], false).await.unwrap(),
            [wanted],
            "{row}"
        );
    }
    assert_eq!(writer.table.evolution.remarks.read().damage, damage);
}
