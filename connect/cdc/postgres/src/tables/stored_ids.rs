//! The column ids that f4136dd8 has stored. `connect/cdc/core/src/tests/stored_resync.rs` describes the fixture.

use super::Tables;
use crate::{catalog::Attribute, offset::Offset, pgoutput::RelationColumn};
use klamm_connect_core::evolution::{COLUMNS_HEADER, Stamp, header_text};
use serde_json::Value;

const INT4: u32 = 23;

#[test]
fn the_column_ids_of_f4136dd8_open_whole_and_follow_a_rename() {
    let fixture: Value = include_str!("../../../core/fixtures/postgres-2.json").parse().unwrap();
    let mut stored = fixture["offset"].as_object().unwrap().clone();
    let offset = Offset::parse(&stored).unwrap();
    stored.retain(|name, _| name != "klamm" && !name.starts_with("snapshot"));
    assert_eq!(offset.to_position(), stored);

    let definitions = fixture["definitions"].as_str().unwrap();
    let mut tables = Tables::new(Some(definitions)).unwrap();
    assert_eq!(tables.state().parse::<Value>().unwrap(), definitions.parse::<Value>().unwrap());

    let items = tables.remembered.values_mut().find(|table| table.name == "public.items").unwrap();
    let mut sent = Stamp::parse(fixture["header"].as_str().unwrap()).unwrap();
    sent.writer.clear();
    assert_eq!(items.columns.stamp(), Some(sent));

    // `cost` has become `amount`, and the second column is the dropped one.
    let cell =
        |name: &str| RelationColumn { name: name.into(), is_identity: false, type_oid: INT4, modifier: -1 };
    let attribute = |name: &str| Attribute {
        name: name.into(),
        type_oid: INT4,
        is_published: !name.is_empty(),
        ..Attribute::default()
    };
    let cells = ["id", "amount", "weight"].map(cell);
    let attributes = ["id", "", "amount", "weight"].map(attribute);
    let (stamp, changes) = items.columns.announce(&cells, &attributes).unwrap();

    assert_eq!(changes, []);
    let next = "v1;;1a2e6c6631191a89;1941;amount=price;weight+n4";
    assert_eq!(header_text(&[stamp.header()], COLUMNS_HEADER), Some(next));
}
