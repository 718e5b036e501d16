//! Sources that were killed in the middle of a resync of `large`, which has the keys 1 to 300. Fixture 2 is from
//! f4136dd8, and `e2e/connect/cdc_fixtures.py` wrote it.
//!
//! Before that, `items (id, note, price)` had `price` renamed to `cost`, `note` dropped and `weight` added. `header` is
//! `__klamm.columns` of the next record. The crate of each database opens its own offset and definitions.

use super::*;
use crate::{
    Chunk, ChunkRange, ListedTable, Table,
    checkpoint::Checkpoints,
    resync::Resyncs,
    snapshot::{KnownTable, Snapshots},
};

#[derive(serde::Deserialize)]
struct Fixture {
    offset: Position,
    notes: Vec<(Position, Position)>,
    definitions: String,
}

async fn restore(text: &str) -> Snapshots {
    let fixture: Fixture = serde_json::from_str(text).unwrap();
    let store = Store(Mutex::new(fixture.notes.into_iter().collect()), Mutex::default());
    let partition = Position::from_iter([("server".to_owned(), "db".into())]);
    let mut checkpoints = Checkpoints::new(Notes::new(Arc::new(store)), "source", &partition);

    let restored = checkpoints.restore(&fixture.offset).await.unwrap();
    assert_eq!(restored.database.as_deref(), Some(fixture.definitions.as_str()));
    restored.snapshots.unwrap()
}

fn listed(known: &KnownTable) -> ListedTable {
    ListedTable { identity: known.identity.clone(), ..ListedTable::new(known.name.clone(), true) }
}

#[tokio::test]
async fn a_resync_of_f4136dd8_goes_on_at_its_cursor_and_ends_with_its_id() {
    for (text, id, rows, cursor) in [
        (include_str!("../../fixtures/postgres-2.json"), "946d312a8b6f8c35", 4, r#"0:23:-1:0 ["4"]"#),
        (include_str!("../../fixtures/mariadb-2.json"), "b72a155b89e117ce", 5, r#"["c44595e9","5"]"#),
    ] {
        let mut snapshots = restore(text).await;
        assert!(snapshots.describe().starts_with(&format!("1 of 2 tables are complete, and {rows} rows")));

        // The worker repeats the request at each start.
        let large = snapshots.current().unwrap().name.clone();
        let mut resyncs = Resyncs::new(config(""), Remarks::default(), None);
        resyncs.requests.insert(large.to_string(), id.to_owned());
        let tables = snapshots.tables().iter().map(listed).collect();
        resyncs.list(&mut snapshots, tables, false).unwrap();
        assert!(resyncs.events.is_empty());

        let (name, range) = snapshots.next_read().unwrap();
        assert!(name.to_string().ends_with(".large"));
        assert_eq!(range, ChunkRange::After(Some(cursor.to_owned())));

        let table = Table {
            name,
            columns: Vec::new(),
            lengths: Vec::new(),
            key: vec![0],
            relaxed: Vec::new(),
            inputs: Vec::new(),
            is_partition: false,
            stamp: None,
        };
        let table = Arc::new(table);
        let last = Chunk {
            table,
            key: vec![0],
            rows: Vec::new(),
            bytes: 0,
            cursor: None,
            is_last: true,
            time_us: 0,
        };
        snapshots.hold(range, last);
        assert_eq!(snapshots.release().unwrap().ended_resync.as_deref(), Some(id));
        assert_eq!(snapshots.remaining(), 0);
    }
}
