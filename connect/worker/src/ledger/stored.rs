//! Keeps the [`Damage`] of each task among the notes of the offset store, until a repair or an acceptance.
//!
//! 1. A new field or incident is stored before the task's offsets pass its record. Counts follow every few seconds.
//! 2. The first task takes over the notes of tasks that no longer exist.
//! 3. Each task follows each acceptance once, also if it did not run at that time. A restart dismisses nothing.
//! 4. The key has the value of `schema.changes.reviewed`, so a new value dismisses it too.

use crate::{job::Run, store::ConnectorOffsets, task::resync::notes, worker::Worker};
use klamm_connect_api::{Damage, Notes, Position, Remarks, Result};
use klamm_connect_core::evolution::REVIEWED;
use serde_json::json;
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, timeout};

const CONNECTOR: &str = "damage of";
const TASK: &str = "task";

const SAVE_INTERVAL: Duration = Duration::from_secs(5);
const LAST_SAVE_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns each key with its note.
async fn read_notes(worker: &Worker, connector: &str) -> Result<Vec<(Position, Position)>> {
    worker.offsets.table.catch_up().await?;

    let table = worker.offsets.table.read();
    let own =
        table.of(Notes::OWNER).filter(|(key, _)| key.get(CONNECTOR).is_some_and(|name| name == connector));
    Ok(own.map(|(key, note)| (key.clone(), note.clone())).collect())
}

async fn remove_notes(worker: &Worker, notes: Vec<(Position, Position)>) -> Result<()> {
    let removals: Vec<_> = notes.into_iter().map(|(key, _)| (Arc::new(key), None)).collect();
    worker.offsets.put(Notes::OWNER, &removals).await
}

pub async fn forget_damage(worker: &Worker, connector: &str) -> Result<()> {
    remove_notes(worker, read_notes(worker, connector).await?).await
}

/// Returns the stored damage of each task, without what is accepted.
pub async fn read_damage(worker: &Worker, connector: &str) -> Result<Vec<Damage>> {
    notes::catch_up(worker).await?;
    let all = read_notes(worker, connector).await?;
    Ok(all.iter().map(|(_, note)| without_accepted(worker, connector, Damage::of_note(note))).collect())
}

fn acceptances(worker: &Worker, connector: &str) -> Vec<(u64, String)> {
    notes::read(worker).acceptances.get(connector).cloned().unwrap_or_default()
}

fn without_accepted(worker: &Worker, connector: &str, mut damage: Damage) -> Damage {
    acceptances(worker, connector).iter().for_each(|(number, text)| _ = damage.follow(*number, text));
    damage
}

impl Run {
    pub fn remarks(&self) -> Remarks {
        self.ledger.lock().remarks.clone()
    }

    /// It can be repeated after any error, and for each task of the job.
    pub async fn recall_damage(&self) -> Result<()> {
        let Run { worker, job, spec, .. } = self;
        let own_key = Position::from_iter([
            (CONNECTOR.to_owned(), json!(job.connector)),
            (TASK.to_owned(), json!(job.task)),
            (REVIEWED.name.to_owned(), json!(spec.config.get(REVIEWED.name).map_or("0", String::as_str))),
        ]);

        let tasks = worker.configs.read().tasks(&job.connector).len() as u64;
        let is_orphan = |task: u64| job.task == Some(0) && tasks > 0 && task >= tasks;
        let mut notes = read_notes(worker, &job.connector).await?;
        notes.retain(|(key, _)| {
            key.get(TASK).is_some_and(|task| *task == own_key[TASK] || task.as_u64().is_some_and(is_orphan))
        });

        self.ledger.lock().connector.clone_from(&job.connector);
        notes::catch_up(worker).await?;
        let mut damage = without_accepted(worker, &job.connector, Damage::default());
        for (key, note) in &notes {
            if key.get(REVIEWED.name) == own_key.get(REVIEWED.name) {
                damage.merge(without_accepted(worker, &job.connector, Damage::of_note(note)));
            }
        }
        notes.retain(|(key, _)| *key != own_key);

        let offsets = ConnectorOffsets { store: worker.offsets.clone(), connector: Notes::OWNER.to_owned() };
        let remarks = self.remarks();
        remarks.attach(Arc::new(offsets), own_key, damage).await;
        remarks.save().await?;
        remove_notes(worker, notes).await
    }

    pub async fn keep_saving_counts(&self) {
        let mut offsets = self.worker.offsets.table.watch();
        offsets.mark_changed();
        let mut saved_at = Instant::now();

        loop {
            notes::await_change(&mut offsets, SAVE_INTERVAL.saturating_sub(saved_at.elapsed())).await;

            let accepted = acceptances(&self.worker, &self.job.connector);
            let is_changed =
                accepted.iter().filter(|(number, text)| self.ledger.lock().accept(*number, text)).count() > 0;
            if is_changed {
                self.publish_losses();
            }
            if is_changed || saved_at.elapsed() >= SAVE_INTERVAL {
                saved_at = Instant::now();
                let _ = self.remarks().save().await; // a later round tries again
            }
        }
    }

    pub async fn close_ledger(&self) {
        let _ = timeout(LAST_SAVE_TIMEOUT, self.remarks().save()).await; // the next task then shows the earlier note
    }
}
