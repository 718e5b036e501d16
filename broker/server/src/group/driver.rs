//! The task of one coordinator. It passes events to the state machine of `core/group` and executes its effects.
//!
//! The task keeps the reply channels of open requests and the pending appends. The state machine makes all decisions.

use super::load::{GroupLog, LoadError, LoadedRecords, Loader, Loading};
use crate::metrics::GroupCounters;
use klamm_group::{
    AppendId, Caller, Context, Effect, Event, GroupConfig, GroupCoordinator, GroupStats, LogRecord, Request,
    Response, TopicOffsets,
};
use klamm_partition::{PendingProduce, ProduceItem, ProduceWork};
use klamm_protocol::ErrorCode;
use klamm_records::{BatchBuilder, Compression, ValidatedBatch};
use klamm_storage::Origin;
use klamm_types::{Mono, Offset, Str};
use klamm_world::World;
use std::collections::{BTreeMap, VecDeque};
use tokio::sync::{mpsc, oneshot};

/// The maximum number of messages that are received at once.
const DRAIN_MAX: usize = 64;

/// A message to a coordinator.
pub(super) enum Mail {
    Ask {
        context: Context,
        request: Box<Request>,
        reply: oneshot::Sender<Response>,
    },
    TopicsDeleted(Vec<Str>),
    /// Loads the log again, because a transaction with offsets has ended.
    Reload,
    GroupStats(oneshot::Sender<GroupStats>),
    TopicOffsets(oneshot::Sender<Vec<TopicOffsets>>),
}

pub(super) struct Driver {
    world: World,
    /// The start of the leader epoch.
    began: Mono,
    log: GroupLog,
    loader: Loader,
    counters: GroupCounters,
    coordinator: GroupCoordinator,
    effects: Vec<Effect>,
    waiting: BTreeMap<Caller, oneshot::Sender<Response>>,
    next_caller: u64,
    /// The pending appends in log order, which is also the order in which they are committed.
    appends: VecDeque<(AppendId, PendingProduce)>,
}

impl Driver {
    pub(super) fn new(config: GroupConfig, loader: Loader, counters: GroupCounters) -> Self {
        let world = loader.world.clone();
        Self {
            began: world.clock.now().mono,
            world,
            log: loader.log.clone(),
            loader,
            counters,
            coordinator: GroupCoordinator::new(config),
            effects: Vec::new(),
            waiting: BTreeMap::new(),
            next_caller: 0,
            appends: VecDeque::new(),
        }
    }

    /// Serves requests until the mailbox is closed, which happens at the end of the leader epoch.
    pub(super) async fn run(mut self, mut incoming: mpsc::UnboundedReceiver<Mail>) {
        let mut loading = Some(self.loader.start());
        let mut mail = Vec::with_capacity(DRAIN_MAX);
        self.apply_event(Event::Load);
        loop {
            let timer = self.coordinator.next_deadline();
            tokio::select! {
                biased;
                () = first_append(&self.appends) => self.finish_append(),
                records = next_records(&mut loading) => self.handle_loaded(records, &mut loading),
                count = incoming.recv_many(&mut mail, DRAIN_MAX) => {
                    if count == 0 {
                        return self.apply_event(Event::Unload);
                    }
                    mail.drain(..).for_each(|mail| self.handle_mail(mail, &mut loading));
                }
                () = sleep_until(&self.world, timer) => self.apply_event(Event::Tick),
            }
        }
    }

    fn handle_mail(&mut self, mail: Mail, loading: &mut Option<Loading>) {
        match mail {
            Mail::Ask { context, request, reply } => {
                let caller = Caller(self.next_caller);
                self.next_caller += 1;
                self.waiting.insert(caller, reply);
                self.apply_event(Event::Request { caller, context, request });
            }
            Mail::Reload => {
                // the log thread has all earlier appends of this coordinator, so the load contains them
                self.apply_event(Event::Load);
                *loading = Some(self.loader.start());
            }
            Mail::TopicsDeleted(topics) => self.apply_event(Event::TopicsDeleted(topics)),
            // the receiver may be gone
            Mail::GroupStats(reply) => drop(reply.send(self.coordinator.stats())),
            Mail::TopicOffsets(reply) => drop(reply.send(self.coordinator.topic_offsets())),
        }
    }

    fn handle_loaded(
        &mut self,
        records: Option<Result<LoadedRecords, LoadError>>,
        loading: &mut Option<Loading>,
    ) {
        match records {
            Some(Ok(LoadedRecords::Committed(records))) => self.apply_event(Event::Replay(records)),
            Some(Ok(LoadedRecords::Open(records))) => self.apply_event(Event::ReplayOpen(records)),
            None => {
                *loading = None;
                self.apply_event(Event::Loaded);
                self.counters.record_load(self.world.clock.now().mono.since(self.began));
                let unreadable = self.coordinator.unreadable_records();
                if unreadable > 0 {
                    tracing::warn!(partition = %self.log.id.partition, unreadable, "unreadable records of __consumer_offsets are ignored");
                }
            }
            Some(Err(LoadError::NotLed(code))) => {
                *loading = None; // the next leader loads the log again
                tracing::debug!(partition = %self.log.id.partition, ?code, "the leader epoch has ended before the groups were loaded");
                self.apply_event(Event::Unload);
            }
            Some(Err(error)) => {
                *loading = None;
                tracing::error!(partition = %self.log.id.partition, %error, "groups cannot be loaded and are unavailable");
                self.counters.count_load_failure();
                self.apply_event(Event::Unload);
            }
        }
    }

    fn finish_append(&mut self) {
        let Some((id, pending)) = self.appends.pop_front() else { return };
        let outcome = pending.outcomes_or(ErrorCode::UnknownServerError).pop();
        match outcome {
            Some(Ok(_)) => self.apply_event(Event::Committed(id)),
            Some(Err(error)) => self.apply_event(Event::Failed(id, error.code)),
            None => self.apply_event(Event::Failed(id, ErrorCode::UnknownServerError)),
        }
    }

    fn apply_event(&mut self, event: Event) {
        let mut effects = std::mem::take(&mut self.effects);
        self.coordinator.on_event(self.world.clock.now(), event, &mut effects);
        for effect in effects.drain(..) {
            match effect {
                Effect::Append { id, records } => self.append(id, &records),
                Effect::Answer { caller, response } => {
                    if let Some(reply) = self.waiting.remove(&caller) {
                        let _ = reply.send(response); // the client may be gone
                    }
                }
            }
        }
        self.effects = effects;
        self.counters.add(self.coordinator.take_tally());
    }

    /// Appends the records as one batch. They are committed when all in-sync replicas have them.
    fn append(&mut self, id: AppendId, records: &[LogRecord]) {
        let now = self.world.clock.now().wall;
        let mut batch = BatchBuilder::new(Offset(0), Compression::None);
        for record in records {
            batch.push(now, Some(&record.key), record.value.as_deref(), &[]);
        }
        let pending = PendingProduce::new(1);
        let batch = ValidatedBatch::own(batch.build());
        self.log.shard.append(ProduceWork {
            // The batch must not be appended in a later leader epoch: the coordinator of that epoch has already read the log.
            items: vec![ProduceItem { slot: 0, partition: self.log.id, epoch: self.log.epoch, batch }],
            origin: Origin::Broker,
            wait_for_all: true,
            cut_off: false,
            pending: pending.clone(),
            reservation: None,
        });
        self.appends.push_back((id, pending));
    }
}

async fn first_append(appends: &VecDeque<(AppendId, PendingProduce)>) {
    match appends.front() {
        Some((_, pending)) => pending.clone().await,
        None => std::future::pending().await,
    }
}

async fn next_records(loading: &mut Option<Loading>) -> Option<Result<LoadedRecords, LoadError>> {
    match loading {
        Some(loading) => loading.recv().await,
        None => std::future::pending().await,
    }
}

async fn sleep_until(world: &World, deadline: Option<Mono>) {
    match deadline {
        Some(deadline) => world.clock.sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}
