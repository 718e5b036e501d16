//! Reads the tables of one task.
//!
//! A poll reads the new rows of a table in one statement, whose result is taken from the socket only as fast as the
//! worker takes batches. So a table of any size needs the memory of three batches, and the database sorts it once.

use super::{
    keys,
    poll::{Batch, Batches, OPEN_STATEMENT, Polled},
    table::Table,
    tables::{Input, invisible},
};
use crate::database::{Cause, Database};
use klamm_connect_api::{
    Context, Error, Position, Result, SnapshotEvent, SourceRecord, SourceTable, SourceTask, async_trait,
    panics,
};
use klamm_connect_core::Settings;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::{
    sync::{mpsc, watch},
    task::JoinHandle,
    time::Instant,
};

const FIRST_PAUSE: Duration = Duration::from_millis(250);
/// The longest pause after a poll that a writer has held.
const HOLD_PAUSE: Duration = Duration::from_secs(1);
const PATIENCE: Duration = Duration::from_secs(30);

/// The id of the latest snapshot that the worker has asked for, by table.
type Requests = BTreeMap<String, String>;

pub struct Task {
    batches: mpsc::Receiver<Result<Batch>>,
    requests: watch::Sender<Requests>,
    tables: Vec<SourceTable>,
    events: Vec<SnapshotEvent>,
    offset: Option<(Arc<Position>, Position)>,
    reader: JoinHandle<()>,
    /// It lasts until the reader reports a success.
    error: Option<Error>,
    /// The reader sends something at least once in each interval, unless it waits for the database.
    heard_at: Instant,
    interval: Duration,
}

#[async_trait]
impl SourceTask for Task {
    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        let batch = match tokio::time::timeout(Duration::from_secs(1), self.batches.recv()).await {
            Ok(batch) => {
                self.heard_at = Instant::now();
                batch.unwrap_or_else(|| Err(Error::Fatal("the reader of the tables has ended".to_owned())))
            }
            Err(_) => self.error.clone().map_or(Ok(Batch::Records(Vec::new())), Err),
        };
        self.error = batch.as_ref().err().cloned();

        match batch? {
            Batch::Records(records) => Ok(records),
            Batch::Offset(partition, offset) => {
                self.offset = Some((partition, offset));
                Ok(Vec::new())
            }
            Batch::Event(event) => {
                self.events.push(event);
                Ok(Vec::new())
            }
        }
    }

    fn take_offset(&mut self) -> Option<(Arc<Position>, Position)> {
        self.offset.take()
    }

    fn resync(&mut self, table: &str, id: &str) {
        self.requests
            .send_if_modified(|all| all.insert(table.to_owned(), id.to_owned()).as_deref() != Some(id));
    }

    fn tables(&self) -> &[SourceTable] {
        &self.tables
    }

    fn take_snapshot_events(&mut self) -> Vec<SnapshotEvent> {
        std::mem::take(&mut self.events)
    }

    fn obstacle(&self) -> Option<String> {
        let is_late = self.heard_at.elapsed() > self.interval + PATIENCE;
        is_late.then(|| format!("it has waited more than {} s for the database", PATIENCE.as_secs()))
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

pub async fn start(
    settings: &Settings,
    database: Database,
    inputs: Vec<Input>,
    context: &Context,
) -> Result<Task> {
    // Notices outlast a restart by the worker.
    context.remarks.withdraw(OPEN_STATEMENT);

    let memory = Arc::new(context.memory.fetches.join());
    let described = inputs.iter().map(|input| input.describe(settings, &context.connector)).collect();
    let mut tables = Vec::new();
    for input in inputs {
        tables.push(Table::open(settings, &database.address, input, context, memory.clone()).await?);
    }
    let (sender, batches) = mpsc::channel(1);
    let (requests, requested) = watch::channel(Requests::new());
    let reading = read(settings.clone(), database, tables, sender.clone(), requested);
    let reader = tokio::spawn(async move {
        if let Err(panicked) = panics::catch(reading).await {
            let _ = sender.send(Err(panicked.into())).await; // fails only if the task has ended
        }
    });

    Ok(Task {
        batches,
        requests,
        tables: described,
        events: Vec::new(),
        offset: None,
        reader,
        error: None,
        heard_at: Instant::now(),
        interval: settings.millis(&keys::POLL),
    })
}

async fn read(
    settings: Settings,
    mut database: Database,
    mut tables: Vec<Table>,
    batches: Batches,
    mut requests: watch::Receiver<Requests>,
) {
    let address = database.address.clone();
    let mut next_round = Instant::now();
    loop {
        // Between two rounds, a request must not make `bulk` repeat the other tables.
        let is_due = next_round <= Instant::now();
        if is_due {
            next_round = Instant::now() + settings.millis(&keys::POLL);
        }

        for table in &mut tables {
            table.snapshots.request(requests.borrow().get(&table.input.name()));
            if !is_due && !table.snapshots.is_requested() {
                continue;
            }

            let mut pause = FIRST_PAUSE;
            let mut changes = 0;
            loop {
                let polled =
                    async { table.poll(&settings, &address, database.connection().await?, &batches).await };
                let failure = match polled.await {
                    Ok(Polled::Complete) => break,
                    Ok(Polled::Altered) => continue,
                    Ok(Polled::Held { is_open }) => {
                        if is_open {
                            database.disconnect();
                        }
                        next_round = next_round.min(Instant::now() + HOLD_PAUSE);
                        break;
                    }
                    Ok(Polled::Stalled) => {
                        database.disconnect();
                        drop(batches.reserve().await);
                        continue;
                    }
                    Err(failure) => failure,
                };
                database.disconnect();
                let failure = failure.counted(&mut changes, settings.number(&keys::RETRIES));
                // Servers close idle connections, which the first repetition mends.
                let is_quiet = failure.cause == Cause::Outage && pause == FIRST_PAUSE;
                let error = Error::from(failure.during(format_args!("cannot read {}", table.input)));
                let is_fatal = matches!(error, Error::Fatal(_));
                if (!is_quiet && batches.send(Err(error)).await.is_err()) || is_fatal {
                    return;
                }
                tokio::time::sleep(pause.min(settings.millis(&keys::BACKOFF))).await;
                pause = pause.saturating_mul(2);
            }
        }

        // A missing table must not stop the others, so the status has it between the rounds.
        let missing = tables.iter().find(|table| table.is_missing);
        let outcome = missing.map_or(Ok(Vec::new()), |table| Err(Error::Retriable(invisible(&table.input))));
        if batches.send(outcome.map(Batch::Records)).await.is_err() {
            return;
        }
        let _ = tokio::time::timeout_at(next_round, requests.changed()).await;
    }
}
