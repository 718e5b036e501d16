//! This broker's copy of the state. It has only committed records, in the order of the log.

use crate::{Leader, LogChunk, Position, Registry, mutants, peers::Failure};
use klamm_net::ShutdownSignal;
use klamm_records::Batches;
use klamm_registry_core::Store;
use klamm_types::{Backoff, Bytes, LeaderEpoch, Mono, Offset, TopicId};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

/// The time between two reads without a request. Deletions reach look-ups by id and contracts within it.
const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);

/// The largest decompressed batch. Another registry may have compressed its records.
const DECOMPRESSED_BYTES_MAX: usize = 256 << 20;

pub(crate) const RETRIES: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(500));

#[derive(Clone)]
pub(crate) struct Snapshot {
    pub store: Arc<Store>,
    topic: Option<TopicId>,
    pub position: Position,
    /// The number of restores up to `position`.
    restores: usize,
    /// It has once been at the end of the log. Before, the latest version of a subject may be years old.
    pub is_loaded: bool,
}

impl Default for Snapshot {
    fn default() -> Self {
        let position = Position { next: Offset(0), epoch: LeaderEpoch::NONE };
        Self { store: Arc::default(), topic: None, position, restores: 0, is_loaded: false }
    }
}

impl Snapshot {
    /// Tells the store of the restores that have cut the log at `offset` or before.
    fn pass_restores(&mut self, restored_ends: &[Offset], offset: Offset) {
        while restored_ends.get(self.restores).is_some_and(|end| *end <= offset) {
            Arc::make_mut(&mut self.store).skip_lost_ids();
            self.restores += 1;
        }
    }

    /// Returns the number of unreadable records.
    pub fn apply(&mut self, start: Offset, bytes: Bytes, restored_ends: &[Offset]) -> Result<u64, String> {
        let mut unreadable = 0;
        self.position.next = self.position.next.max(start);
        for batch in Batches::new(bytes) {
            let batch = batch.map_err(|error| error.to_string())?;
            let header = batch.header();
            if header.next_offset() <= self.position.next {
                continue;
            }
            if !batch.crc_matches() {
                return Err(format!("the batch at offset {} has a wrong checksum", header.base_offset));
            }
            self.pass_restores(restored_ends, header.base_offset);

            let store = Arc::make_mut(&mut self.store);
            let records = batch.records(DECOMPRESSED_BYTES_MAX).map_err(|error| error.to_string())?;
            for record in records.filter(|_| !header.attributes.is_control()) {
                let record = record.map_err(|error| error.to_string())?;
                let key = record.key.unwrap_or_default();
                if let Err(error) = store.apply_encoded(&key, record.value.as_deref()) {
                    unreadable += 1;
                    if unreadable == 1 {
                        tracing::warn!(offset = %record.offset, %error, "the schema registry skips a record");
                    }
                }
            }
            self.position = Position { next: header.next_offset(), epoch: header.leader_epoch };
        }
        Ok(unreadable)
    }
}

impl Registry {
    pub(crate) fn snapshot(&self) -> Snapshot {
        self.state.snapshot.read().clone()
    }

    fn publish(&self, snapshot: Snapshot) {
        let metrics = &self.state.metrics;
        metrics.subjects.set(snapshot.store.subject_count() as i64);
        metrics.schemas.set(snapshot.store.schema_count() as i64);
        metrics.offset.set(snapshot.position.next.0);
        let _old = std::mem::replace(&mut *self.state.snapshot.write(), snapshot);
    }

    /// Keeps the copy close to the log until the shutdown, so that it can answer while the leader is away.
    pub async fn follow(self, shutdown: ShutdownSignal) {
        let following = async {
            loop {
                // without the topic there is nothing to read, and nobody is asked
                let is_idle = self.host.leader().is_none() && self.snapshot().topic.is_none();
                if !is_idle && let Err(Failure { reason, .. }) = self.follow_once().await {
                    tracing::debug!(reason, "the schema registry cannot read its log now");
                }
                self.state.world.sleep(FOLLOW_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            () = shutdown.wait() => {}
            () = following => {}
        }
    }

    /// Reads what is committed, also while the leader cannot commit the rest of its log.
    async fn follow_once(&self) -> Result<(), Failure> {
        if let Some(leader) = self.host.leader() {
            while self.read_chunk(leader).await? {}
        }
        if !self.snapshot().is_loaded || self.host.leader().is_none() {
            let deadline = self.now().plus(FOLLOW_INTERVAL * 10);
            self.catch_up(deadline).await?;
        }
        Ok(())
    }

    /// Returns a store with all writes that were acknowledged before this call, through any broker.
    pub(crate) async fn catch_up(&self, deadline: Mono) -> Result<Arc<Store>, Failure> {
        if mutants::DenySchemaWhileBehind.active() {
            return Ok(self.snapshot().store);
        }
        // Requests share a round if it begins after they have arrived.
        let earlier_rounds = self.state.rounds_begun.load(Ordering::SeqCst);
        let (mut last, mut backoff) =
            (Failure::not_done("the leader of _schemas-0 does not answer"), RETRIES);
        let trying = async {
            loop {
                let mut done = self.state.round_done.lock().await;
                if *done > earlier_rounds {
                    return;
                }
                let round = self.state.rounds_begun.fetch_add(1, Ordering::SeqCst) + 1;
                match self.run_round().await {
                    Ok(()) => return *done = round,
                    Err(failure) => last = failure,
                }
                drop(done);
                self.state.world.sleep(backoff.next_pause()).await;
            }
        };
        self.state.world.deadline(deadline, trying).await.map_err(|_| last)?;
        self.loaded_store()
    }

    /// Fails if the copy was begun anew since it reached the end.
    fn loaded_store(&self) -> Result<Arc<Store>, Failure> {
        let snapshot = self.snapshot();
        snapshot
            .is_loaded
            .then_some(snapshot.store)
            .ok_or_else(|| Failure::not_done("_schemas is being read anew"))
    }

    async fn run_round(&self) -> Result<(), Failure> {
        // another broker may have created the topic a moment ago
        if self.host.leader().is_none() && !Arc::clone(&self.host).learn_topic().await {
            return Err(Failure::not_done("the active controller does not answer"));
        }
        let Some(leader) = self.host.leader() else {
            let _reading = self.state.reading.lock().await;
            if self.host.leader().is_none() {
                self.publish(Snapshot { is_loaded: true, ..Snapshot::default() });
            }
            return Ok(());
        };
        let end = self.ask_end(leader).await?;
        self.read_to(leader, end).await.map(drop)
    }

    pub(crate) async fn read_to(&self, leader: Leader, end: Offset) -> Result<Arc<Store>, Failure> {
        let has_reached =
            |snapshot: &Snapshot| snapshot.topic == Some(leader.topic) && snapshot.position.next >= end;
        loop {
            {
                let mut snapshot = self.state.snapshot.write();
                if has_reached(&snapshot) {
                    snapshot.is_loaded = true;
                    return Ok(Arc::clone(&snapshot.store));
                }
            }
            if !self.read_chunk(leader).await? && !has_reached(&self.snapshot()) {
                return Err(Failure::not_done(format!("_schemas-0 cannot be read up to offset {end}")));
            }
        }
    }

    /// Reads and applies the next batches. Returns false if there are none.
    pub(crate) async fn read_chunk(&self, leader: Leader) -> Result<bool, Failure> {
        let reading = async {
            let _reading = self.state.reading.lock().await;
            let anew = || Snapshot { topic: Some(leader.topic), ..Snapshot::default() };
            let old = self.snapshot();
            // A rejoin removes the fork of a drill, and with it the ids that were skipped for it.
            let has_lost_fork = old.restores > self.host.restored_ends().len();
            let (was_other_topic, position) =
                (old.topic != Some(leader.topic) || has_lost_fork, old.position);
            let mut new = if was_other_topic { anew() } else { old };
            match self.ask_chunk(leader, new.position).await? {
                LogChunk::Diverged => {
                    tracing::warn!(
                        "_schemas-0 differs from what the schema registry has read: it reads it anew"
                    );
                    self.publish(anew());
                    return Ok(true);
                }
                LogChunk::Batches { start, bytes } if bytes.is_empty() => {
                    new.position.next = new.position.next.max(start)
                }
                LogChunk::Batches { start, bytes } => {
                    let ends = self.host.restored_ends();
                    let applying = move || new.apply(start, bytes, &ends).map(|unreadable| (new, unreadable));
                    let (applied, unreadable) =
                        self.state.world.blocking(applying).await.map_err(Failure::not_done)?;
                    self.state.metrics.unreadable_records.inc_by(unreadable);
                    new = applied;
                }
            }
            // The promotion of a standby adds a fork without a record.
            let restores = new.restores;
            new.pass_restores(&self.host.restored_ends(), new.position.next);

            let has_changed = was_other_topic || new.position != position || new.restores != restores;
            if has_changed {
                let old = self.snapshot();
                new.is_loaded =
                    old.is_loaded && !has_lost_fork && old.topic.is_none_or(|topic| topic == leader.topic);
                self.publish(new);
            }
            Ok(has_changed)
        };
        self.while_leading(leader, reading).await
    }
}
