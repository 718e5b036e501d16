//! Reads a log for its new coordinator, on a task of its own. [`LogCursor`] has the rules.

use crate::CoordinatorLog;
use klamm_coordinator::{BadLog, Entry, LogCursor};
use klamm_protocol::ErrorCode;
use klamm_storage::{Limit, ReadError, read_slice};
use klamm_types::{Bytes, Offset};
use klamm_world::World;
use std::{io, sync::Arc, time::Duration};
use tokio::sync::{Semaphore, SemaphorePermit, mpsc};

/// The maximum number of logs that are read at once. Each load has a buffer of its own.
const LOADS_MAX: usize = 2;

/// The number of chunks that are read ahead of the coordinator.
const CHUNKS_AHEAD: usize = 1;

const RETRY_AFTER: Duration = Duration::from_millis(250);

/// A read that fails is repeated this often, so that its segment can be checked. If that shows damage, the load waits for
/// the repair.
const FAILURES_MAX: u32 = 40;

#[derive(Debug, thiserror::Error)]
pub(crate) enum LoadError {
    /// The leader epoch has ended, or the partition is offline on this broker.
    #[error("this broker does not lead the partition: {0:?}")]
    NotLed(ErrorCode),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("the log's file cannot be read: {0}")]
    File(#[from] io::Error),
    #[error(transparent)]
    Content(#[from] BadLog),
}

pub(crate) type Chunk = Result<Vec<Entry>, LoadError>;

/// The entries in log order. The channel closes once all of them are committed, or after an error.
pub(crate) type Loading = mpsc::Receiver<Chunk>;

/// Loads the logs of one topic.
#[derive(Clone)]
pub(crate) struct Loader {
    world: World,
    /// The size of a read.
    bytes_max: u32,
    loads: Arc<Semaphore>,
}

impl Loader {
    pub(crate) fn new(world: World, bytes_max: u32) -> Self {
        Self { world, bytes_max, loads: Arc::new(Semaphore::new(LOADS_MAX)) }
    }

    pub(crate) fn start(&self, log: CoordinatorLog) -> Loading {
        let (chunks, loading) = mpsc::channel(CHUNKS_AHEAD);
        let loader = self.clone();
        let read = async move {
            if let Err(error) = loader.load(&log, &chunks).await {
                let _ = chunks.send(Err(error)).await;
            }
        };
        self.world.spawn.spawn("coordinator-load", Box::pin(read));
        loading
    }

    /// Completes when the partition leads in the epoch of `log`. That may never happen.
    pub(crate) async fn wait_until_led(&self, log: CoordinatorLog) {
        loop {
            self.world.sleep(RETRY_AFTER).await;
            if log.ask(|_| ()).await.is_ok() {
                return;
            }
        }
    }

    async fn load(&self, log: &CoordinatorLog, chunks: &mpsc::Sender<Chunk>) -> Result<(), LoadError> {
        while log.is_deferred().await && !chunks.is_closed() {
            self.world.sleep(RETRY_AFTER).await;
        }
        let mut permit = self.permit().await;
        let cursor = log.ask(|partition| LogCursor::new(partition.log().start(), partition.log().end()));
        let mut cursor = cursor.await.map_err(LoadError::NotLed)?;
        let mut failures = 0;
        while let Some(at) = cursor.next_read() {
            let mut advanced = cursor;
            match self.read(log, at, &mut advanced).await {
                Ok(entries) => {
                    (cursor, failures) = (advanced, 0);
                    if chunks.send(Ok(entries)).await.is_err() {
                        return Ok(()); // the coordinator has stopped
                    }
                }
                Err(error) => {
                    let bad = advanced.next_read().unwrap_or(at);
                    let is_damaged = log.ask(move |partition| {
                        partition.suspect(bad);
                        partition.log().is_damaged()
                    });
                    failures += u32::from(!is_damaged.await.map_err(LoadError::NotLed)?);
                    if failures > FAILURES_MAX {
                        return Err(error);
                    }
                    drop(permit);
                    self.world.sleep(RETRY_AFTER).await;
                    permit = self.permit().await;
                }
            }
        }
        drop(permit); // waiting for the commit needs no buffer
        let Some(end) = cursor.required_commit() else { return Ok(()) };
        log.wait_for_commit(self.world.clock.now(), end).await.map_err(LoadError::NotLed)
    }

    async fn permit(&self) -> SemaphorePermit<'_> {
        self.loads.acquire().await.expect("the semaphore is never closed")
    }

    /// After an error, `cursor` is at the batch that has caused it.
    async fn read(&self, log: &CoordinatorLog, at: Offset, cursor: &mut LogCursor) -> Chunk {
        let bytes_max = self.bytes_max;
        let read = log.ask(move |partition| partition.log_mut().read(at, Limit::End, bytes_max, true));
        let bytes = match read.await.map_err(LoadError::NotLed)??.records {
            Some(slice) => self.world.blocking(move || read_slice(&slice)).await?,
            None => Bytes::new(),
        };
        Ok(cursor.advance(bytes)?)
    }
}
