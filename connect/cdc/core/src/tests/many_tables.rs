//! The cost of many small tables: calls to the database, and writes and bytes of the offset store.
//!
//! `e2e/connect/test_cdc_snapshots.py` counts the round trips of the real databases.

use super::{Pipeline, server::Statement};
use crate::{
    checkpoint::Checkpoints,
    journal::{self, MapEdit},
};
use klamm_connect_api::{Notes, Position};
use std::collections::BTreeMap;

const ROWS: usize = 3;
const SETTINGS: &str = "incremental.snapshot.chunk.size=4096 table.include.list=.*_.*";

/// Calls, writes and bytes.
type Cost = [usize; 3];

fn cost_so_far(pipeline: &Pipeline) -> Cost {
    let [offsets, notes] = [&pipeline.offsets, &pipeline.notes].map(|store| *store.1.lock());
    [pipeline.server.0.lock().calls, offsets.writes + notes.writes, offsets.bytes + notes.bytes]
}

/// Returns the cost of the snapshot, and that of the first change of each table, one in a poll.
async fn measure(stem: &str, count: usize) -> [Cost; 2] {
    let pipeline = Pipeline::default();
    let names = Vec::from_iter((0..count).map(|number| &*format!("{stem}_{number}").leak()));
    let mut random = fastrand::Rng::with_seed(1);

    for name in &names {
        pipeline.server.fill(name, 0..ROWS as i64);
        // It has 2 KB, of which a tenth is its own.
        let own = String::from_iter((0..200).map(|_| random.alphanumeric()));
        pipeline.server.0.lock().definitions.insert((*name).to_owned(), own + &"column ".repeat(260));
    }
    pipeline.server.0.lock().more_tables = names.clone();

    let mut task = pipeline.start(SETTINGS).await.unwrap();
    let mut rows = 0;
    while rows < count * ROWS {
        rows += pipeline.poll(&mut task, 1).await.len();
    }
    assert_eq!(rows, count * ROWS);
    let snapshot = cost_so_far(&pipeline);

    for name in names {
        pipeline.server.run(name, Statement::Insert(9));
        assert_eq!(pipeline.poll(&mut task, 1).await.len(), 1);
    }
    check_stored_state(&pipeline).await;

    let all = cost_so_far(&pipeline);
    [snapshot, std::array::from_fn(|part| all[part] - snapshot[part])]
}

async fn check_stored_state(pipeline: &Pipeline) {
    let partition = Position::from_iter([("server".to_owned(), "db".into())]);
    let offset = pipeline.offsets.0.lock()[&partition].clone();
    let mut checkpoints = Checkpoints::new(Notes::new(pipeline.notes.clone()), "shop", &partition);
    let text = checkpoints.restore(&offset).await.unwrap().database.unwrap();

    let (mut stored, edits): (BTreeMap<String, String>, Vec<MapEdit<_, _>>) = journal::read(&text).unwrap();
    edits.into_iter().for_each(|edit| edit.apply(&mut stored));
    assert!(stored == pipeline.server.0.lock().definitions);
}

/// `known` has the costs of 400 tables when this was last tuned.
async fn check(stem: &str, known: [Cost; 2]) {
    let few = measure(stem, 40).await;
    let many = measure(stem, 400).await;
    let costs = format!("40 tables: {few:?}; 400 tables: {many:?}");

    for ((few, many), known) in few.as_flattened().iter().zip(many.as_flattened()).zip(known.as_flattened()) {
        assert!(*many <= 12 * few, "a cost grows faster than the tables. {costs}");
        assert!(5 * many < 6 * known, "a cost has grown by a fifth. {costs}");
    }
}

#[tokio::test(start_paused = true)]
async fn tables_with_a_key_cost_in_proportion_to_their_number() {
    check("table", [[16, 19, 170_000], [419, 800, 728_000]]).await;
}

#[tokio::test(start_paused = true)]
async fn tables_without_a_key_cost_in_proportion_to_their_number() {
    check("log", [[402, 19, 170_000], [419, 800, 728_000]]).await;
}
