//! Fencing of dead brokers by the active controller. The state machine [`Sessions`] tracks the heartbeats, and the code here executes its
//! effects: it probes the address of a broker whose heartbeats have stopped, and fences dead brokers.
//!
//! A broker is fenced by normal decisions on the newest image. They are refused if the broker has registered again
//! meanwhile.

use super::{Controller, Decision, Leadership, mutants};
use klamm_metadata::{
    Image,
    decide::{FencingStep, Heartbeat, Refused, Registration, fence_and_follow_up, fence_in_steps},
    sessions::{SessionEffect, SessionEvent, SessionSettings, Sessions},
};
use klamm_net::ShutdownSignal;
use klamm_settings::{Settings, keys};
use klamm_types::{BrokerEpoch, BrokerId, LeaderEpoch, Mono, Offset};
use klamm_world::World;
use parking_lot::{Mutex, MutexGuard};
use std::{collections::BTreeMap, io, net::IpAddr, sync::Arc, time::Duration};
use tokio::sync::{Notify, mpsc};

/// The timeout of a probe. A host that has not answered by then is not known to be dead.
const PROBE_MAX: Duration = Duration::from_secs(1);

/// The pauses between the probes of a broker, in milliseconds. A dying process closes its sockets one after the other, and the listening
/// socket may be the last. [`Sessions`] requests further probes at every missing heartbeat.
const PROBE_PAUSES_MS: [u64; 3] = [10, 20, 40];

/// A broker needs up to this many round trips for a new connection with TLS and a login, and its first heartbeat.
const RECONNECT_ROUND_TRIPS: u32 = 8;

/// A new leader announces itself only to the voters. An observer can spend one fetch timeout on the silent
/// former leader because a voter still named it, a second one on its address in the search, and a part of a
/// third on connecting.
const SEARCH_FETCH_TIMEOUTS: u32 = 3;

/// The sessions of the brokers. They are empty while this node is not the active controller.
pub struct BrokerSessions {
    world: World,
    /// The value of `inter.broker.listener.name`. A broker without this listener is probed at its first one.
    listener: klamm_types::Str,
    /// The time in which an observer of the quorum finds a new leader.
    search_time: Duration,
    state: Mutex<State>,
    effects: mpsc::UnboundedSender<SessionEffect>,
    pending_effects: Mutex<Option<mpsc::UnboundedReceiver<SessionEffect>>>,
    changed: Notify,
}

struct State {
    sessions: Sessions,
    /// The committed metadata.
    image: Arc<Image>,
    /// The epoch of this node as the active controller.
    leads: Option<LeaderEpoch>,
    /// The hosts from which brokers send their heartbeats.
    hosts: BTreeMap<BrokerId, IpAddr>,
}

/// The connection of a client, which may be a broker that sends heartbeats. If it closes, the broker is probed at once.
#[derive(Default)]
pub struct HeartbeatConnection {
    broker: Mutex<Option<(Arc<BrokerSessions>, BrokerId, BrokerEpoch)>>,
}

impl HeartbeatConnection {
    fn set_broker(&self, sessions: &Arc<BrokerSessions>, id: BrokerId, epoch: BrokerEpoch) {
        let mut broker = self.broker.lock();
        if broker.as_ref().is_none_or(|(_, known, at)| (*known, *at) != (id, epoch)) {
            *broker = Some((Arc::clone(sessions), id, epoch));
        }
    }
}

impl Drop for HeartbeatConnection {
    fn drop(&mut self) {
        let broker = self.broker.get_mut().take();
        if let Some((sessions, id, epoch)) = broker {
            sessions.apply_event(SessionEvent::Closed { id, epoch });
        }
    }
}

/// A heartbeat whose answer waits for a commit. Its broker sends no other one meanwhile.
pub(super) struct HeldHeartbeat<'a> {
    sessions: &'a BrokerSessions,
    id: BrokerId,
}

impl Drop for HeldHeartbeat<'_> {
    fn drop(&mut self) {
        self.sessions.apply_event(SessionEvent::Released { id: self.id });
    }
}

/// The state on which the answer to a heartbeat depends.
pub(super) struct HeartbeatState {
    /// The committed metadata.
    pub image: Arc<Image>,
    /// True if all other brokers know that this broker does not lead any partition.
    pub handed_over: bool,
    pub request: Heartbeat,
}

impl BrokerSessions {
    pub(super) fn new(world: World, settings: &Settings) -> Self {
        let (effects, pending_effects) = mpsc::unbounded_channel();
        let sessions = Sessions::new(SessionSettings {
            me: settings.node_id(),
            interval: settings.read(keys::BROKER_HEARTBEAT_INTERVAL_MS),
            timeout: settings.read(keys::BROKER_SESSION_TIMEOUT_MS),
        });
        let state = State { sessions, image: Arc::default(), leads: None, hosts: BTreeMap::new() };
        Self {
            world,
            listener: settings.inter_broker_listener(),
            search_time: settings.read(keys::CONTROLLER_QUORUM_FETCH_TIMEOUT_MS) * SEARCH_FETCH_TIMEOUTS,
            state: Mutex::new(state),
            effects,
            pending_effects: Mutex::new(Some(pending_effects)),
            changed: Notify::new(),
        }
    }

    /// Sets the committed metadata. The driver calls this, because this node may be the active controller before its broker has started.
    pub(super) fn set_image(&self, image: &Arc<Image>) {
        let mut state = self.state();
        if Arc::ptr_eq(&state.image, image) {
            return;
        }
        state.image = Arc::clone(image);
        if state.leads.is_some() {
            self.apply_image(&mut state);
        }
    }

    /// The committed metadata.
    pub(super) fn image(&self) -> Arc<Image> {
        Arc::clone(&self.state().image)
    }

    pub(super) fn state_of(&self, request: &Heartbeat) -> HeartbeatState {
        let now = self.now();
        let state = self.state();
        HeartbeatState {
            image: Arc::clone(&state.image),
            handed_over: state.sessions.is_handed_over(now, request.id),
            request: state.sessions.effective_heartbeat(request),
        }
    }

    /// Returns true if the process that has registered with this id before may still run.
    ///
    /// A process locks its log directories, so one that has the same is its successor. They could also be copies, so
    /// the former process must have fallen silent too.
    pub(super) fn has_session(&self, new: &Registration) -> bool {
        let now = self.now();
        let state = self.state();
        let former = state.image.broker(new.id);

        if former.is_some_and(|former| former.directories.iter().any(|id| new.directories.contains(id))) {
            state.sessions.may_have_lease(now, new.id)
        } else {
            state.sessions.has_session(now, new.id)
        }
    }

    /// Returns true if a broker is not fenced yet, but its heartbeats are overdue.
    pub(super) fn is_silent(&self, id: BrokerId) -> bool {
        let now = self.now();
        let state = self.state();
        state.image.broker(id).is_some_and(|one| !one.fenced) && !state.sessions.may_have_lease(now, id)
    }

    pub(super) fn knows_its_moves(&self, heartbeat: &Heartbeat) -> bool {
        self.state().sessions.knows_its_moves(heartbeat.id, heartbeat.applied)
    }

    pub(super) fn heartbeat_gap(&self, id: BrokerId) -> Duration {
        self.state().sessions.heartbeat_gap(id)
    }

    /// Records the heartbeat of a broker. `from` is its host and connection, and `None` for this node's own broker.
    pub(super) fn record_heartbeat(
        self: &Arc<Self>,
        (id, epoch): (BrokerId, BrokerEpoch),
        applied: Offset,
        from: Option<(IpAddr, &HeartbeatConnection)>,
    ) {
        if let Some((host, connection)) = from {
            connection.set_broker(self, id, epoch);
            self.state().hosts.insert(id, host);
        }
        self.apply_event(SessionEvent::Heartbeat { id, epoch, applied });
    }

    /// Keeps the session of a broker until the result is dropped.
    pub(super) fn hold_heartbeat(&self, id: BrokerId) -> HeldHeartbeat<'_> {
        self.apply_event(SessionEvent::Held { id });
        HeldHeartbeat { sessions: self, id }
    }

    /// Notes a controlled shutdown. `at` is the offset of the record after which the broker does not lead any partition.
    pub(super) fn start_hand_over(&self, id: BrokerId, at: Offset) {
        self.apply_event(SessionEvent::Leaving { id, at });
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(super) fn now(&self) -> Mono {
        self.world.clock.now().mono
    }

    pub(super) fn apply_event(&self, event: SessionEvent<'_>) {
        self.apply_event_to(&mut self.state(), event);
    }

    fn apply_event_to(&self, state: &mut State, event: SessionEvent<'_>) {
        let mut effects = Vec::new();
        state.sessions.on_event(self.now(), event, &mut effects);
        for effect in effects {
            let _ = self.effects.send(effect); // the receiver is gone if the node is stopping
        }
    }

    fn apply_image(&self, state: &mut State) {
        let before = state.sessions.deadline();
        let image = Arc::clone(&state.image);
        state.hosts.retain(|id, _| image.broker(*id).is_some());
        self.apply_event_to(state, SessionEvent::Image(&image));
        if state.sessions.deadline() != before {
            self.changed.notify_one();
        }
    }

    /// Discards the sessions if this node has become the active controller, or is not any more. Each epoch starts with new sessions.
    /// Returns true if they are new.
    fn set_leadership(&self, seen: &Leadership) -> bool {
        let mut state = self.state();
        let leads = seen.active.then_some(seen.epoch);
        let is_new = state.leads != leads;
        if is_new {
            self.apply_event_to(&mut state, SessionEvent::Resigned);
            state.leads = leads;
        }
        if leads.is_some() {
            self.apply_image(&mut state);
        }
        is_new
    }

    /// Gives the brokers time to find this node. One whose port refuses connections is still fenced at once.
    fn wait_for_reconnects(&self, controller: &Controller) {
        self.apply_event(SessionEvent::Reconnects { id: None, within: controller.stretch(Duration::ZERO) });
        if mutants::FenceSearchingObservers.active() {
            return;
        }

        let quorum = controller.quorum();
        let within = controller.stretch(self.search_time);
        for observer in self.image().brokers().filter(|broker| quorum.voters().get(broker.id).is_none()) {
            self.apply_event(SessionEvent::Reconnects { id: Some(observer.id), within });
        }
    }

    /// Runs until `shutdown`.
    pub async fn run(self: Arc<Self>, controller: Controller, shutdown: ShutdownSignal) {
        let Some(mut pending_effects) = self.pending_effects.lock().take() else {
            return; // it is running already
        };
        loop {
            let seen = controller.leadership();
            if self.set_leadership(&seen) {
                self.wait_for_reconnects(&controller);
            }
            let deadline = self.state().sessions.deadline();
            let tick = async {
                match deadline {
                    Some(deadline) => self.world.clock.sleep_until(deadline).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                biased;
                () = shutdown.wait() => return,
                Some(effect) = pending_effects.recv() => self.execute(&controller, effect),
                _ = controller.leadership_changed(&seen) => {}
                () = self.changed.notified() => {}
                () = tick => self.apply_event(SessionEvent::Tick),
            }
        }
    }

    fn execute(self: &Arc<Self>, controller: &Controller, effect: SessionEffect) {
        let this = Arc::clone(self);
        let spawn = &self.world.spawn;
        match effect {
            SessionEffect::Fence { id, epoch } => {
                let controller = controller.clone();
                spawn.spawn("fence", Box::pin(async move { controller.fence(id, epoch).await }));
            }
            SessionEffect::Probe { id, epoch, closed } => {
                let probe = async move {
                    let is_dead = this.is_dead(id).await;
                    tracing::info!(broker = %id, %epoch, dead = is_dead, "a broker's heartbeats have stopped");
                    if is_dead {
                        this.apply_event(SessionEvent::Dead { id, epoch, closed });
                    }
                };
                spawn.spawn("probe", Box::pin(probe));
            }
        }
    }

    /// Returns true if the process of a broker is dead.
    async fn is_dead(&self, id: BrokerId) -> bool {
        for millis in PROBE_PAUSES_MS {
            if self.refuses_connections(id).await {
                return true;
            }
            self.world.sleep(Duration::from_millis(millis)).await;
        }
        self.refuses_connections(id).await
    }

    /// Returns true if the port of a broker refuses connections. The host is the one that its heartbeats came from. The registered host is
    /// used only before the first heartbeat: it may be the address of a Service, where something else could refuse the connection.
    async fn refuses_connections(&self, id: BrokerId) -> bool {
        let address = {
            let state = self.state();
            let endpoints =
                state.image.broker(id).map(|broker| broker.endpoints.as_slice()).unwrap_or_default();
            let endpoint = endpoints.iter().find(|one| one.listener == self.listener).or(endpoints.first());
            let host = state.hosts.get(&id).map(ToString::to_string);
            endpoint.map(|one| (host.unwrap_or_else(|| one.host.to_string()), one.port))
        };
        let Some((host, port)) = address else { return false };
        let began = self.now();
        let connecting = self.world.network.connect(&host, port);
        let connected = self.world.deadline(began.plus(PROBE_MAX), connecting).await;
        if matches!(connected, Ok(Ok(_))) {
            let within = self.now().since(began) * RECONNECT_ROUND_TRIPS;
            self.apply_event(SessionEvent::Reconnects { id: Some(id), within });
        }
        matches!(connected, Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused)
    }
}

impl Controller {
    /// Fences a broker whose session has expired or whose process is dead.
    async fn fence(&self, id: BrokerId, epoch: BrokerEpoch) {
        match self.take_fencing_steps(id, epoch).await {
            Ok(()) => {
                tracing::warn!(broker = %id, %epoch, "a broker was fenced because its heartbeats have stopped")
            }
            // another node is the active controller by now, or the broker has registered again
            Err(refused) => {
                tracing::info!(broker = %id, %epoch, %refused, "a broker without heartbeats was not fenced")
            }
        }
    }

    /// Each step waits for the commit of the one before, so that no node gets several at once.
    ///
    /// A broker that is back accepts records for the partitions that it still leads, and each step would lose those
    /// with `acks=1`. So it loses all that have a successor at once.
    async fn take_fencing_steps(&self, id: BrokerId, epoch: BrokerEpoch) -> Result<(), Refused> {
        for taken in 0.. {
            let context = self.context.clone();
            let is_fenced = self.try_decide(move |image| {
                let rules = context.rules(image);
                let is_silent = context.broker_sessions.state().sessions.is_silent_since_fence(id);

                let FencingStep { records, is_last } = if is_silent {
                    fence_in_steps(rules, id, epoch, taken)?
                } else {
                    FencingStep { records: fence_and_follow_up(rules, id, epoch)?, is_last: true }
                };
                Ok(Decision { records, answer: is_last })
            });

            if is_fenced.await? {
                break;
            }
        }
        Ok(())
    }
}
