//! The column ids that f4136dd8 has stored. `connect/cdc/core/src/tests/stored_resync.rs` describes the fixture.

use super::State;
use crate::offset::Offset;
use klamm_cdc_mysql_schema::{Table, TableName};
use klamm_connect_core::evolution::{COLUMNS_HEADER, ColumnChange, Stamp, header_text};
use serde_json::Value;

#[test]
fn the_column_ids_of_f4136dd8_open_whole_and_none_is_used_again() {
    let fixture: Value = include_str!("../../../core/fixtures/mariadb-2.json").parse().unwrap();
    let mut stored = fixture["offset"].as_object().unwrap().clone();
    let offset = Offset::parse(&stored).unwrap();
    stored.retain(|name, _| name != "klamm" && !name.starts_with("snapshot"));
    assert_eq!(offset.fields(), stored);

    let definitions = fixture["definitions"].as_str().unwrap();
    let mut state = State::decode(definitions).unwrap();
    assert_eq!(
        state.encode(),
        definitions.replace(r#","has_cascade":false"#, "").replace(r#","has_cascade":null"#, "")
    );

    let items = TableName { database: "test".into(), table: "items".into() };
    let old = state.catalog.table(&items).unwrap();
    let history = &mut state.captures.get_mut(&items).unwrap().columns;
    let mut sent = Stamp::parse(fixture["header"].as_str().unwrap()).unwrap();
    sent.writer.clear();
    assert_eq!(history.stamp(old), Some(sent));

    // A new column takes the name of the dropped one.
    let mut new = Table::clone(old);
    new.columns.push(old.columns[2].clone());
    new.columns[3].name = "note".into();
    assert_eq!(history.follow_names(Some(old), &new, 0), [("note".to_owned(), ColumnChange::Replaced)]);
    let headers = [history.stamp(&new).unwrap().header()];
    let next = "v1;;1a2e6c6435b2f41a;107f;cost=price;note+u5;weight+n4";
    assert_eq!(header_text(&headers, COLUMNS_HEADER), Some(next));
}
