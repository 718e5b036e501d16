//! The task that owns the metadata log and the Raft state machine. Commands that arrive during a sync are processed together after it.
//!
//! The task must never wait for another node or for the broker. Requests go through [`QuorumClients`], and images through
//! [`publish_steps`].

use super::{
    Answer, BrokerSessions, Command, Controller, ControllerError, Leadership, Reply,
    activity::ActivityMeter,
    admin::Context,
    checkpoint,
    format::first_records,
    image_history::{ImageHistory, Publish, PublishStep, publish_steps},
    initial_voters::static_voters,
    leadership::LeadershipView,
    metadata_log::MetadataLog,
    outage::OutageWatch,
    quorum_client::QuorumClients,
};
use crate::Peers;
use klamm_metadata::{
    Position, Record,
    decide::{agree_on_minimum, keep_periodic_flush, mark_trial},
};
use klamm_protocol::AbortTransactionRecord;
use klamm_quorum::{
    CallId, Delay, Effect, Endpoint, Event, Quorum, ReplicaKey, Request, SnapshotId, SnapshotPolicy, Start,
    Timeouts,
};
use klamm_settings::{Settings, keys};
use klamm_storage::LogDir;
use klamm_types::{Bytes, LeaderEpoch, Mono, Now, Str};
use klamm_world::World;
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, VecDeque},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};
use tokio::sync::{mpsc, oneshot};

/// The maximum number of commands that are received at once.
const DRAIN_MAX: usize = 1024;

/// Effects that take less time have not waited for a slow disk.
const DISK_DELAY_MIN: Duration = Duration::from_millis(10);

/// The sender of a request to the quorum.
pub(super) struct Caller {
    pub reply: oneshot::Sender<Reply>,
    /// The maximum size of the records or of the snapshot chunk in the answer.
    pub bytes_max: u32,
    /// The requested snapshot of a FetchSnapshot request.
    pub snapshot: Option<SnapshotId>,
}

pub struct Driver {
    pub(super) world: World,
    mailbox: mpsc::UnboundedReceiver<Command>,
    pub(super) mailbox_sender: mpsc::WeakUnboundedSender<Command>,
    view: Arc<Mutex<Quorum>>,
    pub(super) activity: Arc<Mutex<ActivityMeter>>,
    leadership: Arc<LeadershipView>,
    pub(super) log: MetadataLog,
    pub(super) quorum: Quorum,
    pub(super) quorum_clients: QuorumClients,
    pub(super) images: ImageHistory,
    steps: Option<mpsc::UnboundedReceiver<PublishStep>>,
    /// The epoch in the `quorum-state` file.
    pub(super) durable_epoch: LeaderEpoch,
    log_dir: PathBuf,
    pub(super) calls: BTreeMap<CallId, Caller>,
    next_call: u64,
    pub(super) leading: Option<LeaderEpoch>,
    broker_sessions: Arc<BrokerSessions>,
    /// The settings in this node's file.
    settings: Settings,
    /// The last epoch in which this node, as the leader, has made `min.insync.replicas` the same for all brokers.
    minimum_checked: Option<LeaderEpoch>,
    outage: OutageWatch,
}

impl Controller {
    /// Opens and reads the metadata log in `dir`. The caller must run the driver. `endpoints` are the addresses of this node's controller
    /// listeners. They may be empty if the node is the only controller.
    ///
    /// # Errors
    /// [`ControllerError`].
    pub async fn open(
        world: World,
        dir: &LogDir,
        settings: &Settings,
        peers: Peers,
        endpoints: Vec<Endpoint>,
    ) -> Result<(Controller, Driver), ControllerError> {
        let (log, recovered) = crate::replacement::open_or_replace(&world, dir, settings, &peers).await?;
        let state = recovered.state;
        let log_dir = dir.device().path().to_owned();
        let me = ReplicaKey { id: settings.node_id(), directory: dir.meta().directory_id };
        let (sender, mailbox) = mpsc::unbounded_channel();
        let cluster_id = &dir.meta().cluster_id;
        let activity = Arc::default();
        let quorum_clients = QuorumClients::new(
            world.clone(),
            peers.clone(),
            settings,
            cluster_id,
            sender.downgrade(),
            Arc::clone(&activity),
        );
        let known = recovered.voters.latest().get(me.id).map(|voter| voter.endpoints.clone());
        let start = Start {
            me,
            timeouts: timeouts(settings, recovered.has_kafka_controllers()),
            static_voters: static_voters(settings),
            endpoints: if endpoints.is_empty() { known.unwrap_or_default() } else { endpoints },
            voters: recovered.voters,
            state,
            log: recovered.shape,
            snapshot: recovered.snapshot,
            bytes_since_snapshot: recovered.bytes_since_snapshot,
            policy: policy(settings),
            bootstrap: quorum_clients.bootstrap_count(),
            trusts_empty_log: settings.read(keys::KLAMM_QUORUM_TRUST_EMPTY_LOG),
            seed: world.random_u64(),
        };
        let quorum = Quorum::new(world.clock.now(), start);
        if quorum.is_static() && quorum.voters().is_empty() && settings.is_controller() {
            return Err(ControllerError::NoStaticVoters);
        }
        let view = Arc::new(Mutex::new(quorum.clone()));
        let leadership = Arc::new(LeadershipView::default());
        let (publish, steps) = mpsc::unbounded_channel();
        let cluster_id = Str::from(cluster_id.as_str());
        let context = Arc::new(Context::new(world.clone(), settings, peers, cluster_id));
        let waits_for_space = Arc::clone(&log.waits_for_space);
        let driver = Driver {
            mailbox_sender: sender.downgrade(),
            view: Arc::clone(&view),
            activity: Arc::clone(&activity),
            leadership: Arc::clone(&leadership),
            durable_epoch: quorum.epoch(),
            images: ImageHistory::new(recovered.replay, recovered.batches, settings.release, publish),
            steps: Some(steps),
            calls: BTreeMap::new(),
            next_call: 0,
            leading: None,
            broker_sessions: Arc::clone(&context.broker_sessions),
            settings: settings.clone(),
            minimum_checked: None,
            outage: OutageWatch::default(),
            world,
            mailbox,
            log,
            quorum,
            quorum_clients,
            log_dir,
        };
        let meta = Arc::new(dir.meta().clone());
        let controller = Controller {
            mailbox: sender,
            view,
            activity,
            leadership,
            meta,
            context,
            waits_for_space,
            observer: Arc::default(),
            principal: None,
        };
        Ok((controller, driver))
    }
}

/// Kafka's voters fetch only every 500 ms, and its leader may pause for longer than Klamm's defaults allow.
fn timeouts(settings: &Settings, has_kafka_controllers: bool) -> Timeouts {
    let read = if has_kafka_controllers { Settings::read_as_kafka } else { Settings::read };
    Timeouts::new(
        read(settings, keys::CONTROLLER_QUORUM_ELECTION_TIMEOUT_MS),
        read(settings, keys::CONTROLLER_QUORUM_FETCH_TIMEOUT_MS),
        read(settings, keys::CONTROLLER_QUORUM_ELECTION_BACKOFF_MAX_MS),
        settings.read(keys::CONTROLLER_QUORUM_RETRY_BACKOFF_MS),
    )
}

fn policy(settings: &Settings) -> SnapshotPolicy {
    let interval = settings.read(keys::METADATA_LOG_MAX_SNAPSHOT_INTERVAL_MS);
    SnapshotPolicy {
        bytes: settings.read(keys::METADATA_LOG_MAX_RECORD_BYTES_BETWEEN_SNAPSHOTS),
        interval: Some(interval).filter(|interval| !interval.is_zero()),
    }
}

impl Driver {
    /// Runs until [`Controller::stop`], or until all handles are dropped.
    ///
    /// # Errors
    /// [`ControllerError`]. The process must end then. Requests without an answer were not committed.
    pub async fn run(mut self, broker: Arc<dyn Publish>) -> Result<(), ControllerError> {
        let Some(steps) = self.steps.take() else { return Ok(()) };
        let (result, ()) = futures::join!(self.drive(), publish_steps(steps, broker));
        result
    }

    async fn drive(mut self) -> Result<(), ControllerError> {
        self.apply_event(Event::Tick).await?;
        self.commit().await?;
        let mut commands = Vec::with_capacity(DRAIN_MAX);
        loop {
            if self.receive(&mut commands).await == 0 {
                self.apply_event(Event::Tick).await?;
                if self.mailbox.is_closed() {
                    return Ok(());
                }
            }
            let mut stopping = Vec::new();
            for command in commands.drain(..) {
                self.run_command(command, &mut stopping).await?;
            }
            self.commit().await?;
            if !stopping.is_empty() {
                self.log.close().await?;
                self.images.answer(stopping);
                return Ok(());
            }
        }
    }

    /// Waits for commands. Returns 0 at the deadline of the state machine, or if all handles are dropped.
    async fn receive(&mut self, commands: &mut Vec<Command>) -> usize {
        match self.quorum.deadline() {
            None => self.mailbox.recv_many(commands, DRAIN_MAX).await,
            Some(deadline) => {
                let received = self.mailbox.recv_many(commands, DRAIN_MAX);
                self.world.deadline(deadline, received).await.unwrap_or(0)
            }
        }
    }

    async fn run_command(
        &mut self,
        command: Command,
        stopping: &mut Vec<Answer>,
    ) -> Result<(), ControllerError> {
        match command {
            // the dropped reply channel answers NotController
            Command::Decide(_) if self.leading.is_none() => Ok(()),
            Command::Decide(decide) => {
                self.begin_cluster().await?;
                let (records, answer) = decide(self.images.newest(self.quorum.end()));
                self.propose(records, Some(answer)).await
            }
            Command::QuorumRequest { request, bytes_max, reply, arrived } => {
                self.handle_request(request, bytes_max, reply, arrived).await
            }
            Command::PeerResponded { address, took } => {
                self.outage.record_response(&address);
                self.apply_event(Event::Delay(Delay::Response(took))).await
            }
            Command::PeerFailed { address, error } => {
                self.outage.record_error(address, error);
                Ok(())
            }
            Command::QuorumResponse(request, answer) => {
                self.apply_event(Event::Response { request, answer }).await
            }
            Command::SnapshotResult(id, true) => self.apply_event(Event::SnapshotWritten(id)).await,
            Command::SnapshotResult(id, false) => self.apply_event(Event::SnapshotFailed(id)).await,
            Command::Resign => self.apply_event(Event::Resign).await,
            Command::BecomeOnlyVoter => self.apply_event(Event::BecomeOnlyVoter).await,
            Command::Stop(answer) => {
                stopping.push(answer);
                Ok(())
            }
        }
    }

    async fn handle_request(
        &mut self,
        request: Request,
        bytes_max: u32,
        reply: oneshot::Sender<Reply>,
        arrived: Mono,
    ) -> Result<(), ControllerError> {
        let call = CallId(self.next_call);
        self.next_call += 1;
        let snapshot = match &request {
            Request::FetchSnapshot { snapshot, .. } => Some(*snapshot),
            _ => None,
        };
        self.calls.insert(call, Caller { reply, bytes_max, snapshot });
        let mut now = self.world.clock.now();
        if matches!(request, Request::Fetch { .. } | Request::FetchSnapshot { .. }) {
            now.mono = arrived; // a fetch that has waited for a stalled disk does not show that its sender still follows
        }
        self.apply_events(now, VecDeque::from([Event::Request { call, request }])).await
    }

    /// Appends records. The answer is sent when they are committed. Without records it is sent when all earlier ones are committed.
    async fn propose(&mut self, records: Vec<Record>, answer: Option<Answer>) -> Result<(), ControllerError> {
        let (begin, epoch) = (self.quorum.end(), self.quorum.epoch());
        if records.is_empty() {
            self.images.propose(begin, records, answer, None);
            return Ok(());
        }
        let end = begin.plus(i64::try_from(records.len()).unwrap_or(i64::MAX));
        // a decision that does not apply to its image is a bug and must not reach the log
        let (newest, _) = self.images.newest(begin).apply(&records, Position { end, epoch })?;
        let encoded: Result<Vec<Bytes>, _> =
            records.iter().map(|record| checkpoint::to_bytes(&newest.features, record)).collect();
        let encoded = encoded?;
        self.activity.lock().record_append(self.world.clock.now().mono, begin, records.len());
        self.activity.lock().count_elections(&records);
        // before the event, because the event may end the leadership, which drops all pending answers
        self.images.propose(end, records, answer, Some(newest));
        self.apply_event(Event::Propose { epoch, records: encoded }).await
    }

    /// Prepares a new leader for its first decision:
    ///
    /// - aborts a metadata transaction that the previous leader has left open (KIP-868)
    /// - writes the first records of a new cluster
    /// - marks a cluster that comes from Apache Kafka, and keeps its flushes periodic
    /// - makes `min.insync.replicas` the same for all brokers
    async fn begin_cluster(&mut self) -> Result<(), ControllerError> {
        if self.leading.is_some() && self.images.in_transaction() {
            let reason = Some(Str::from_static("the controller that began it does not lead any more"));
            self.propose(vec![AbortTransactionRecord { reason }.into()], None).await?;
        }
        if self.leading.is_some() && !self.images.has_begun() {
            let first = first_records(self.world.disk.as_ref(), &self.log_dir, self.log.release)?;
            self.propose(first, None).await?;
        }
        if self.leading.is_some() {
            let image = self.images.newest(self.quorum.end());
            let mut markers = mark_trial(image);
            markers.extend(keep_periodic_flush(image, &self.settings, None));
            if !markers.is_empty() {
                self.propose(markers, None).await?;
            }
        }
        if self.leading.is_none() || self.minimum_checked == self.leading {
            return Ok(());
        }
        self.minimum_checked = self.leading;
        let records = agree_on_minimum(self.images.newest(self.quorum.end()), self.settings.values());
        if records.is_empty() {
            return Ok(());
        }
        tracing::info!(
            records = records.len(),
            "min.insync.replicas is set to the same value for all brokers"
        );
        self.propose(records, None).await
    }

    /// Syncs the appended records, and publishes those that are committed.
    async fn commit(&mut self) -> Result<(), ControllerError> {
        loop {
            self.begin_cluster().await?;
            if self.quorum.durable() >= self.quorum.end() {
                break;
            }
            let began = self.world.clock.now().mono;
            let end = self.log.sync().await?;
            let now = self.world.clock.now();
            let delay = Event::Delay(Delay::Disk(now.mono.since(began)));
            self.apply_events(now, VecDeque::from([delay, Event::Durable { end }])).await?;
        }
        self.publish_committed()?;
        if let Some(image) = self.images.committed() {
            self.broker_sessions.set_image(image);
            self.quorum.set_timeouts(timeouts(&self.settings, image.has_kafka_controllers()));
        }
        self.publish_leadership();
        self.outage.log(self.world.clock.now().mono, &self.quorum);
        Ok(())
    }

    async fn apply_event(&mut self, event: Event) -> Result<(), ControllerError> {
        self.apply_events(self.world.clock.now(), VecDeque::from([event])).await
    }

    /// Passes events to the state machine, the first at `now`, and executes their effects in order. Effects may cause
    /// further events.
    async fn apply_events(
        &mut self,
        mut now: Now,
        mut events: VecDeque<Event>,
    ) -> Result<(), ControllerError> {
        while let Some(event) = events.pop_front() {
            let mut effects = Vec::new();
            self.quorum.on_event(now, event, &mut effects)?;
            let began = self.world.clock.now().mono;
            let mut effects = effects.into_iter().peekable();
            while let Some(effect) = effects.next() {
                // a state that is replaced before anything depends on it would only cost two syncs
                if !matches!((&effect, effects.peek()), (Effect::Persist(_), Some(Effect::Persist(_)))) {
                    events.extend(self.execute(effect).await?);
                }
            }
            now = self.world.clock.now();
            let took = now.mono.since(began);
            if took >= DISK_DELAY_MIN {
                events.push_front(Event::Delay(Delay::Disk(took)));
            }
        }
        Ok(())
    }

    /// Answers the committed requests. The view is first: a broker that has an answer asks for the high watermark, and
    /// waits until it has applied that much.
    pub(super) fn publish_committed(&mut self) -> Result<(), ControllerError> {
        self.view.lock().clone_from(&self.quorum);
        self.images.publish_committed(&self.quorum)
    }

    /// Makes the state of the quorum visible to the rest of this node.
    pub(super) fn publish_progress(&self) {
        self.view.lock().clone_from(&self.quorum);
        self.publish_leadership();
    }

    pub(super) fn publish_leadership(&self) {
        let leader = self.quorum.leader();
        self.leadership.set(Leadership {
            epoch: self.quorum.epoch(),
            leader,
            endpoints: leader.map(|leader| self.quorum.endpoints_of(leader).to_vec()).unwrap_or_default(),
            active: self.leading.is_some(),
        });
    }
}
