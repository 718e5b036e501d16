//! The offsets file of a worker of f4136dd8, which `e2e/connect/cdc_fixtures.py` wrote. It has each kind of note.
//!
//! `items` was verified and resynced. The copies `kept` and `waiting` had an extra row, and `strict` rejected a row of
//! the snapshot. `waiting` stopped before it got the consent to delete. Then the worker was killed during a resync of
//! `large`.

use super::{
    simulate, worker,
    world::{Shared, World},
};
use crate::{
    task::resync::{
        Consent,
        notes::{self, Note, Place, Repair},
    },
    worker::Worker,
};
use klamm_connect_api::Deletes;
use klamm_connect_client::{CopyResync, CopyState, DifferenceKind, VerifyState};
use klamm_connect_state::decode_offset_file;
use std::sync::Arc;

const ITEMS_ID: &str = "bcd3659e59241a0b";
const LARGE_ID: &str = "946d312a8b6f8c35";

async fn open() -> Arc<Worker> {
    let worker = worker(&Shared::new(World::default()));
    let entries = decode_offset_file(include_bytes!("../../fixtures/resync-2.offsets")).unwrap();
    worker.offsets.table.write(&entries).await.unwrap();
    worker
}

fn copy(sink: &str) -> Place {
    Place::new("source", "public.items").in_sink(sink)
}

/// A worker leaves out a note that it cannot read, so only this test would notice one.
#[test]
fn each_note_of_f4136dd8_is_read() {
    simulate(async {
        let board = notes::read(&*open().await);
        assert_eq!(board.annotations["source"], ["items at=1"]);
        assert_eq!(board.rejections, [(copy("strict"), ITEMS_ID.to_owned())].into());
        assert_eq!(board.requests.len(), 5);

        for (table, id, from, to) in [("items", ITEMS_ID, 3, Some(6)), ("large", LARGE_ID, 300, None)] {
            let place = Place::new("source", &format!("public.{table}"));
            let snapshot = &board.snapshots[&place];
            assert_eq!([&snapshot.id, &board.requests[&place].id], [id; 2]);
            assert_eq!(snapshot.topic, format!("db.public.{table}"));
            assert_eq!((snapshot.from.offset(0), snapshot.to.as_ref().map(|to| to.offset(0))), (from, to));
            assert!(snapshot.from.has_topic());
            assert_eq!(snapshot.table.deletes, Deletes::Sent);
            assert!(board.writers.contains(&Place::new("source", snapshot.table.writer.as_ref().unwrap())));
        }

        let kept = board.report(&copy("kept"), ITEMS_ID).unwrap();
        assert_eq!((kept.state, kept.unconfirmed, &*kept.sample[0]), (CopyState::Kept, 1, "id=8"));
        assert_eq!(board.repairs.values().filter(|repair| repair.has_kept_rows).count(), 3);

        assert_eq!(board.verification(&copy("strict")).unwrap().state, VerifyState::Equal);
        let different = board.verification(&copy("waiting")).unwrap();
        assert_eq!((different.state, different.rows, different.extra), (VerifyState::Different, 3, 1));
        let difference = &different.differences[0];
        assert_eq!((difference.kind, &*difference.key), (DifferenceKind::Extra, "id=9"));
    });
}

#[test]
fn the_resyncs_of_f4136dd8_go_on() {
    simulate(async {
        let worker = open().await;
        let board = notes::read(&worker);

        // The source continues this snapshot, and begins no other.
        let running = board.snapshots.values().filter(|snapshot| snapshot.is_running());
        assert_eq!(Vec::from_iter(running.map(|snapshot| &snapshot.id)), [LARGE_ID]);
        assert!(board.tables_of("source").into_iter().all(|table| board.open_request(table).is_none()));

        // The sink has yet to act on its consent. Its answer replaces the stored note.
        let waiting = copy("waiting");
        let consent = board.consent(&waiting, ITEMS_ID);
        assert_eq!((consent, board.report(&waiting, ITEMS_ID)), (Some(Consent::Delete), None));

        let report = CopyResync { state: CopyState::Done, deleted: 1, ..CopyResync::default() };
        let repair = Repair { consent, report: report.clone(), ..board.repairs[&waiting].clone() };
        let entries = worker.offsets.table.read().entries().len();
        notes::write(&worker, &[(waiting.clone(), Note::Repair(repair.into()))]).await.unwrap();
        assert_eq!(notes::read(&worker).report(&waiting, ITEMS_ID), Some(&report));
        assert_eq!(worker.offsets.table.read().entries().len(), entries);
    });
}
