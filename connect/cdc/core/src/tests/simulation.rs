//! Random changes, lost connections and kills during snapshots. These invariants must hold:
//!
//! 1. A snapshot row has the state of its row at that point of the stream, and no schema follows a newer one.
//! 2. A session resumes with the state of its offset.
//! 3. In the end, a copy that has applied all records equals the database.

use super::{
    Pipeline,
    server::{Content, PLACEHOLDER, Statement, position_of},
    text_at,
};
use crate::bugs::{self, Bug};
use fastrand::Rng;
use klamm_connect_api::{Error, SourceOffsets, SourceTask};
use klamm_connect_core::{Record, Value};
use std::collections::BTreeMap;

const KEYS: i64 = 24;
const TABLES: [&str; 4] = ["a", "b", "c", "d"];
const BUSY_STEPS: usize = 60;

#[derive(Clone, Default)]
struct Replica {
    tables: BTreeMap<String, Content>,
    deleted: Option<[i64; 2]>,
}

fn numbers(row: &Value) -> Vec<i64> {
    let Value::Struct(row) = row else { return Vec::new() };
    row.values.iter().map(|value| if let Value::Int64(number) = value { *number } else { 0 }).collect()
}

impl Replica {
    /// `truth` is the table at the end of the poll.
    fn apply(&mut self, table: &str, record: &Record, truth: &Content) -> Result<(), String> {
        let copy = self.tables.entry(table.to_owned()).or_default();
        let op = text_at(record, "op");

        match record.value.value.field("after") {
            _ if op == "t" => copy.rows.clear(),
            _ if op == "d" => self.deleted = copy.rows.remove(&numbers(&record.key.value)[0]),
            Some(after @ Value::Struct(row)) => {
                let [key, small, toast] = numbers(after).try_into().unwrap();
                if op == "r" && truth.rows.get(&key) != Some(&[small, toast]) {
                    return Err(format!("snapshot row {key} of {table} differs from the stream"));
                }

                let version = row.schema.fields()[1].name[1..].parse().unwrap();
                if version < std::mem::replace(&mut copy.version, version) {
                    return Err(format!("an older schema of {table} has returned"));
                }

                let old = if op == "c" { self.deleted } else { copy.rows.get(&key).copied() };
                copy.rows
                    .insert(key, [small, old.filter(|_| toast == PLACEHOLDER).map_or(toast, |old| old[1])]);
            }
            _ => {}
        }
        Ok(())
    }
}

fn disturb(pipeline: &Pipeline, tables: &[&'static str], random: &mut Rng) {
    let visible = {
        let state = pipeline.server.0.lock();
        state.log.len() - state.invisible
    };

    for _ in 0..random.usize(0..9) {
        let from = random.i64(0..KEYS);
        let statement = match random.u32(0..300) {
            0 => Statement::Truncate,
            1..10 => Statement::Alter,
            10..40 => Statement::Insert(from),
            40..55 => Statement::Delete(from),
            55..170 => Statement::Update { from, to: random.i64(0..KEYS), keeps_toast: random.u8(0..8) > 0 },
            _ => Statement::Update { from, to: from, keeps_toast: random.u8(0..8) > 0 },
        };
        pipeline.server.run(tables[random.usize(..tables.len())], statement);
    }

    let mut state = pipeline.server.0.lock();
    state.invisible = random.usize(0..=state.log.len() - visible);
    state.failure = (random.u8(0..10) == 0).then(|| random.usize(0..3));
}

async fn simulate(seed: u64) -> Result<(), String> {
    let mut random = Rng::with_seed(seed);
    let pipeline = Pipeline::default();
    pipeline.server.0.lock().more_tables = TABLES[2..].into();

    // The tables take many chunks, or several threads, or are small enough to share a poll.
    let (tables, reading) = match seed % 3 {
        0 => (&TABLES[..2], "snapshot.max.threads=1"),
        1 => (&TABLES[..2], "snapshot.max.threads=3 incremental.snapshot.chunk.size=2"),
        _ => (&TABLES[..], "incremental.snapshot.chunk.size=60"),
    };
    for table in tables {
        pipeline.server.fill(table, (0..KEYS).filter(|_| random.u8(0..3) > 0));
    }

    let adds_table_at = random.usize(0..BUSY_STEPS / 2);
    let mut running = None;
    // A kill takes the copy back to the stored offset, as for a sink that skips repeated records.
    let mut copy = Replica::default();
    let mut durable = Replica::default();
    let mut stored_position = None;
    let mut storing = None;

    for step in 0..BUSY_STEPS * 3 {
        if step < BUSY_STEPS {
            disturb(&pipeline, tables, &mut random);
        } else {
            pipeline.server.0.lock().invisible = 0;
        }

        let Some(task) = &mut running else {
            let included = tables.iter().skip(usize::from(step < adds_table_at));
            let included = Vec::from_iter(included.map(|table| format!("s.{table}"))).join(",");
            running = pipeline
                .start(&format!(
                    "skipped.operations=none max.batch.size=3 table.include.list={included} {reading}"
                ))
                .await
                .ok();
            if running.is_some() && pipeline.server.0.lock().resumed_state != stored_position {
                return Err("the state does not belong to the offset".into());
            }
            continue;
        };

        // As in the worker, a poll runs while the offset of the one before is being stored.
        let polled = task.poll().await;
        if step == adds_table_at || (step < BUSY_STEPS && random.u8(0..15) == 0) {
            running = None;
            storing = None;
            copy = durable.clone();
            continue;
        }
        if let Some((partition, offset)) = storing.take() {
            pipeline.offsets.put(Clone::clone(&partition), Clone::clone(&offset)).await.unwrap();
            task.stored(&partition, &offset);
            stored_position = Some(position_of(&offset).to_string());
            durable = copy.clone();
        }
        if let Err(Error::Retriable(_)) = polled {
            continue;
        }

        storing = task.take_offset();
        for one in polled.unwrap() {
            let table = one.record.topic.strip_prefix("db.s.").unwrap();
            let truth = pipeline.server.0.lock().content(table, position_of(&storing.as_ref().unwrap().1));
            copy.apply(table, &one.record, &truth)?;
        }
    }

    let state = pipeline.server.0.lock();
    for &table in tables {
        if copy.tables.remove(table).unwrap_or_default().rows != state.content(table, state.log.len()).rows {
            return Err(format!("the copy of {table} differs"));
        }
    }
    Ok(())
}

async fn first_violation() -> Option<String> {
    for seed in 0..std::env::var("KLAMM_SEEDS").map_or(300, |count| count.parse().unwrap()) {
        if let Err(violation) = simulate(seed).await {
            return Some(format!("seed {seed}: {violation}"));
        }
    }
    None
}

#[tokio::test(start_paused = true)]
async fn a_copy_equals_the_database_after_faults_in_snapshots() {
    assert_eq!(first_violation().await, None);
}

#[tokio::test(start_paused = true)]
async fn each_seeded_bug_is_found() {
    for (bug, violation) in [
        (Bug::SendStaleChunk, ""),
        (Bug::TrustPlaceholder, "differs from the stream"),
        (Bug::ForgetMovedRow, "the copy of"),
        (Bug::OverwriteState, "the state does not belong"),
        (Bug::SendStaleSmallTable, ""),
        (Bug::JoinAcrossGap, ""),
    ] {
        bugs::ACTIVE.set(Some(bug));
        assert!(first_violation().await.is_some_and(|found| found.contains(violation)), "{bug:?}");
    }
}
