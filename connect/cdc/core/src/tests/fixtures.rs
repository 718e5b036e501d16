//! Offsets and notes that released workers have stored: 1 is b3454a48. `definitions` is the unpacked note.
//!
//! After the snapshot, `items` got the columns `price` and `old`. Then `old` was dropped, `price` became `cost`, and
//! the table `drafts` became `orders`. The crate of each database opens its own offset and definitions.

use super::*;
use crate::checkpoint::Checkpoints;

#[derive(serde::Deserialize)]
struct Fixture {
    offset: Position,
    notes: Vec<(Position, Position)>,
    definitions: String,
}

#[tokio::test]
async fn stored_checkpoints_are_restored() {
    for text in
        [include_str!("../../fixtures/postgres-1.json"), include_str!("../../fixtures/mariadb-1.json")]
    {
        let fixture: Fixture = serde_json::from_str(text).unwrap();
        let store = Store(Mutex::new(fixture.notes.into_iter().collect()), Mutex::default());
        let partition = Position::from_iter([("server".to_owned(), "db".into())]);
        let mut checkpoints = Checkpoints::new(Notes::new(Arc::new(store)), "source", &partition);
        assert!(checkpoints.has_had_offset().await.unwrap());

        let restored = checkpoints.restore(&fixture.offset).await.unwrap();
        assert_eq!(restored.database.as_deref(), Some(fixture.definitions.as_str()));

        let snapshots = restored.snapshots.unwrap();
        assert_eq!((snapshots.tables().len(), snapshots.remaining()), (2, 0));
    }
}
