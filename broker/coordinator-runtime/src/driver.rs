//! The task of one coordinator. It passes events to the machine and executes its effects.

use crate::{
    CoordinatorLog, Service,
    load::{Chunk, LoadError, Loader, Loading},
    log::outcome_of,
};
use futures::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use klamm_coordinator::{
    AppendId, Caller, Effect, Event, Load, LogRecord, Machine, Marker, Transaction, mutants,
};
use klamm_partition::{MarkerCheck, PendingProduce};
use klamm_protocol::ErrorCode;
use klamm_records::{Batch, BatchBuilder, Compression, Producer};
use klamm_types::{Mono, Offset, Sequence};
use klamm_world::World;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};
use tokio::sync::{mpsc, oneshot};

/// The maximum number of messages that are received at once.
const DRAIN_MAX: usize = 64;

/// A message to a coordinator.
pub(crate) enum Mail<M: Machine> {
    Ask(M::Request, oneshot::Sender<M::Response>),
    Notice(M::Notice),
    Marker(Marker, Batch, MarkerCheck, oneshot::Sender<Result<(), ErrorCode>>),
    Inspect(Box<dyn FnOnce(&M) + Send>),
}

/// The writer of a batch that is not committed yet.
enum Writer {
    Machine(AppendId),
    Marker(Marker, oneshot::Sender<Result<(), ErrorCode>>),
}

pub(crate) struct Driver<S: Service> {
    world: World,
    service: Arc<S>,
    /// The start of the load.
    began: Mono,
    log: CoordinatorLog,
    machine: S::Machine,
    effects: Vec<Effect<S::Machine>>,
    waiting: BTreeMap<Caller, oneshot::Sender<<S::Machine as Machine>::Response>>,
    next_caller: u64,
    /// The pending appends in log order, which is also the order in which they are committed.
    appends: VecDeque<(Writer, PendingProduce)>,
    sends: FuturesUnordered<BoxFuture<'static, Event<S::Machine>>>,
    /// The load has failed, and the machine has had its [`Event::Unload`].
    is_unloaded: bool,
}

impl<S: Service> Driver<S> {
    pub(crate) fn new(world: World, service: Arc<S>, log: CoordinatorLog) -> Self {
        Self {
            began: world.clock.now().mono,
            world,
            machine: service.create_machine(&log),
            service,
            log,
            effects: Vec::new(),
            waiting: BTreeMap::new(),
            next_caller: 0,
            appends: VecDeque::new(),
            sends: FuturesUnordered::new(),
            is_unloaded: false,
        }
    }

    /// Serves requests until the mailbox is closed, which happens at the end of the leader epoch.
    pub(crate) async fn run(
        mut self,
        loader: Loader,
        mut incoming: mpsc::UnboundedReceiver<Mail<S::Machine>>,
    ) {
        let mut loading = Some(self.begin_load(&loader));
        let mut late_log = None;
        let mut mail = Vec::with_capacity(DRAIN_MAX);
        loop {
            let (timer, append) = (self.machine.deadline(), self.next_append(loading.is_some()));
            tokio::select! {
                biased;
                () = or_never(append) => self.finish_append(),
                chunk = or_never(loading.as_mut().map(Loading::recv)) => match chunk {
                    Some(Ok(entries)) => self.apply_load(Load::Entries(entries)),
                    end => {
                        // A partition that had no disk space for its log gets it without a new leader epoch, and so
                        // without a new coordinator.
                        if matches!(end, Some(Err(LoadError::NotLed(_)))) && !mutants::GiveUpOnLateLog.active() {
                            late_log = Some(Box::pin(loader.wait_until_led(self.log.clone())));
                        }

                        loading = None;
                        self.finish_load(end);
                    }
                },
                () = or_never(late_log.as_mut()) => {
                    late_log = None;
                    loading = Some(self.begin_load(&loader));
                }
                Some(replied) = self.sends.next() => self.apply_event(replied),
                count = incoming.recv_many(&mut mail, DRAIN_MAX) => {
                    if count == 0 {
                        return self.apply_event(Event::Unload);
                    }
                    mail.drain(..).for_each(|mail| self.handle_mail(mail));
                }
                () = sleep_until(&self.world, timer) => self.apply_event(Event::Tick),
            }
        }
    }

    /// The oldest append. A marker waits for the load, which may not have reached the records of its transaction.
    fn next_append(&self, is_loading: bool) -> Option<PendingProduce> {
        let (writer, pending) = self.appends.front()?;
        (!is_loading || matches!(writer, Writer::Machine(_))).then(|| pending.clone())
    }

    fn handle_mail(&mut self, mail: Mail<S::Machine>) {
        match mail {
            Mail::Ask(request, reply) => {
                let caller = Caller(self.next_caller);
                self.next_caller += 1;
                self.waiting.insert(caller, reply);
                self.apply_event(Event::Request { caller, request });
            }
            Mail::Notice(notice) => self.apply_event(Event::Notice(notice)),
            Mail::Marker(marker, batch, rule, reply) => {
                self.appends.push_back((Writer::Marker(marker, reply), self.log.append_marker(batch, rule)));
            }
            Mail::Inspect(inspect) => inspect(&self.machine),
        }
    }

    fn begin_load(&mut self, loader: &Loader) -> Loading {
        let loading = loader.start(self.log.clone());
        self.began = self.world.clock.now().mono;
        self.is_unloaded = false;
        self.apply_load(Load::Begin);

        loading
    }

    fn finish_load(&mut self, last: Option<Chunk>) {
        let (topic, partition) = (S::TOPIC, self.log.id.partition);
        let Some(Err(error)) = last else {
            self.apply_load(Load::Done);
            let took = self.world.clock.now().mono.since(self.began);
            return self.service.observe_load(&self.log, &self.machine, took);
        };
        if let LoadError::NotLed(code) = error {
            tracing::debug!(topic, %partition, ?code, "the coordinator is not loaded, because its partition does not lead");
        } else {
            tracing::error!(topic, %partition, %error, "the coordinator cannot load its log and is unavailable");
            self.service.observe_failed_load();
        }
        self.is_unloaded = true;
        self.apply_event(Event::Unload);
    }

    fn finish_append(&mut self) {
        let Some((writer, pending)) = self.appends.pop_front() else { return };
        match (writer, outcome_of(&pending)) {
            (Writer::Machine(id), Ok(())) => self.apply_event(Event::Committed(id)),
            (Writer::Machine(id), Err(error)) => self.apply_event(Event::Failed(id, error)),
            (Writer::Marker(marker, reply), outcome) => {
                if outcome.is_ok() && !self.is_unloaded {
                    self.apply_event(Event::Marker(marker));
                }
                let _ = reply.send(outcome); // the request may have timed out
            }
        }
    }

    fn apply_load(&mut self, step: Load) {
        self.machine.set_expiry_time(self.world.clock.now_for_expiry().wall);
        self.machine.load(self.world.clock.now(), step, &mut self.effects);
        self.execute_effects();
    }

    fn apply_event(&mut self, event: Event<S::Machine>) {
        if matches!(event, Event::Tick) {
            self.machine.set_expiry_time(self.world.clock.now_for_expiry().wall);
        }
        self.machine.on_event(self.world.clock.now(), event, &mut self.effects);
        self.execute_effects();
    }

    fn execute_effects(&mut self) {
        let mut effects = std::mem::take(&mut self.effects);
        for effect in effects.drain(..) {
            match effect {
                Effect::Append { id, records } => self.append(id, &records, None),
                Effect::AppendInTransaction { id, records, transaction } => {
                    self.append(id, &records, Some(transaction))
                }
                Effect::Answer { caller, response } => {
                    if let Some(reply) = self.waiting.remove(&caller) {
                        let _ = reply.send(response); // the client may be gone
                    }
                }
                Effect::Send { id, message } => {
                    let reply = self.service.send(message);
                    self.sends.push(Box::pin(async move { Event::Replied(id, reply.await) }));
                }
            }
        }
        self.effects = effects;
        self.service.observe_event(&mut self.machine);
    }

    fn append(&mut self, id: AppendId, records: &[LogRecord], transaction: Option<Transaction>) {
        let now = self.world.clock.now().wall;
        let mut batch = BatchBuilder::new(Offset(0), Compression::None);
        if let Some(Transaction { producer: id, epoch, .. }) = transaction {
            batch = batch.producer(Producer { id, epoch, base_sequence: Sequence(0), transactional: true });
        }
        for record in records {
            batch.push(now, Some(&record.key), record.value.as_deref(), &[]);
        }
        let pending = match transaction {
            Some(transaction) => self.log.append_in_transaction(batch.build(), transaction.guard),
            None => self.log.append(batch.build()),
        };
        self.appends.push_back((Writer::Machine(id), pending));
    }
}

async fn or_never<T>(future: Option<impl Future<Output = T>>) -> T {
    match future {
        Some(future) => future.await,
        None => std::future::pending().await,
    }
}

async fn sleep_until(world: &World, deadline: Option<Mono>) {
    or_never(deadline.map(|deadline| world.clock.sleep_until(deadline))).await;
}
