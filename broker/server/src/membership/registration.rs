//! The registration of this broker with the active controller, and its heartbeats, from start to shutdown.
//!
//! `klamm_metadata::Membership` decides what to send next. The task here sends it, over a connection of its own, so that no other request
//! delays a heartbeat.

use crate::mutants;
use crate::state::Broker;
use klamm_broker_controller::{AttemptError, ChannelError, ControllerChannel, metadata_directory};
use klamm_metadata::{
    Endpoint, Image, Membership, NextRequest,
    decide::{HeartbeatAnswer, Refused, Registration, migration_stage},
    lease::lease_length,
    sessions::RoundTrips,
};
use klamm_net::ShutdownSignal;
use klamm_protocol::{
    BrokerHeartbeatRequest, BrokerRegistrationRequest, ControllerRegistrationRequest, ErrorCode,
    broker_registration_request, controller_registration_request,
};
use klamm_settings::{Settings, keys, migration::Stage};
use klamm_types::{BrokerEpoch, BrokerId, Mono, Str};
use std::{
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::sync::{Notify, mpsc, watch};

/// The longest wait for a response that needs a commit, on a fast cluster. Then the broker asks again.
const COMMIT_MAX: Duration = Duration::from_secs(5);

/// The longest wait for another active controller of a broker that shuts down after its lease has ended.
const ELECTED_WITHIN: Duration = Duration::from_secs(1);

/// A broker that shuts down sends heartbeats this many times as often, so that it learns soon when it may end.
const SHUTDOWN_HEARTBEATS: u32 = 5;

/// The state of the registration.
#[derive(Clone, Debug)]
enum RegistrationState {
    Member(Membership),
    /// The node is only a controller, and is registered as such.
    Controller,
    Refused(Refused),
    /// The broker shuts down, and no active controller has answered for longer than an election takes. The next one
    /// fences this broker.
    Abandoned,
}

/// A handle to the task that registers this broker and sends its heartbeats.
pub struct RegistrationHandle {
    state: watch::Receiver<RegistrationState>,
    leave: Arc<Notify>,
}

/// The registrations of this node.
pub struct NodeRegistrations {
    /// As a broker. It contains the epoch of the last clean shutdown.
    pub broker: Registration,
    /// As a controller. It has no endpoints if this node is only a broker.
    pub controller: Registration,
}

/// Starts the task. It ends with the shutdown signal, when the active controller releases the broker, or when the broker cannot go on:
/// then `fail` gets the reason.
pub fn start(
    broker: &Arc<Broker>,
    channel: ControllerChannel,
    registrations: NodeRegistrations,
    shutdown: &ShutdownSignal,
    fail: mpsc::Sender<String>,
) -> RegistrationHandle {
    let membership = Membership::new(registrations.broker.previous_epoch);
    let (state_sender, state) = watch::channel(RegistrationState::Member(membership));
    let leave = Arc::new(Notify::new());
    let settings = &broker.node.settings;
    let millis = |key| Duration::max(settings.read(key), Duration::from_millis(1));
    let task = RegistrationTask {
        broker: Arc::clone(broker),
        channel,
        registrations,
        membership,
        state: state_sender,
        leave: Arc::clone(&leave),
        fail,
        metadata: metadata_directory(settings),
        round_trips: RoundTrips::default(),
        leaving_since: None,
        interval: millis(keys::BROKER_HEARTBEAT_INTERVAL_MS),
        register_within: millis(keys::INITIAL_BROKER_REGISTRATION_TIMEOUT_MS),
    };
    let shutdown = shutdown.clone();
    let running = async move {
        tokio::select! {
            biased;
            () = shutdown.wait() => {}
            () = task.run() => {}
        }
    };
    broker.node.world.spawn.spawn("registration", Box::pin(running));
    RegistrationHandle { state, leave }
}

impl RegistrationHandle {
    /// Waits until the active controller has unfenced the broker.
    ///
    /// # Errors
    /// The controller's error if it does not accept this broker.
    pub async fn unfenced(&mut self) -> Result<(), Refused> {
        let is_final = |state: &RegistrationState| match state {
            RegistrationState::Member(membership) => membership.is_active(),
            RegistrationState::Controller | RegistrationState::Refused(_) | RegistrationState::Abandoned => {
                true
            }
        };
        match self.state.wait_for(is_final).await.as_deref() {
            Ok(RegistrationState::Refused(refused)) => Err(refused.clone()),
            Ok(RegistrationState::Member(_) | RegistrationState::Controller) => Ok(()),
            Ok(RegistrationState::Abandoned) | Err(_) => {
                Err(Refused::new(ErrorCode::NotController, "the broker stops before it is unfenced"))
            }
        }
    }

    /// Starts the controlled shutdown, and waits until the active controller has moved all leaderships away from this broker. Returns
    /// false if that takes longer than `deadline`. If all other brokers are gone too, no broker can take over: then it does not wait.
    pub async fn leave(&mut self, broker: &Broker, deadline: Mono) -> bool {
        self.leave.notify_one();
        let is_released = |state: &RegistrationState| matches!(state, RegistrationState::Member(member) if member.is_released());
        let is_over =
            |state: &RegistrationState| is_released(state) || matches!(state, RegistrationState::Abandoned);
        let is_alone = |image: &Image| !others_are_active(image, broker.node.id);
        tokio::select! {
            biased;
            state = self.state.wait_for(is_over) => state.is_ok_and(|state| is_released(&state)),
            alone = broker.metadata.wait_until(deadline, is_alone) => alone,
        }
    }
}

/// Returns true if another broker could take over the leaderships of this one.
pub(crate) fn others_are_active(image: &Image, me: BrokerId) -> bool {
    image.brokers().any(|other| other.id != me && other.is_active())
}

struct RegistrationTask {
    broker: Arc<Broker>,
    channel: ControllerChannel,
    registrations: NodeRegistrations,
    membership: Membership,
    state: watch::Sender<RegistrationState>,
    leave: Arc<Notify>,
    fail: mpsc::Sender<String>,
    /// The directory of the metadata log.
    metadata: PathBuf,
    /// The interval between heartbeats.
    interval: Duration,
    round_trips: RoundTrips,
    /// The start of the controlled shutdown.
    leaving_since: Option<Mono>,
    /// A refusal that may be temporary becomes final after this time.
    register_within: Duration,
}

impl RegistrationTask {
    async fn run(self) {
        if self.broker.node.settings.is_broker() {
            self.run_broker().await
        } else {
            self.run_controller().await
        }
    }

    /// A controller registers once, and sends no heartbeats.
    async fn run_controller(self) {
        let mut is_registered = false;
        loop {
            if let Some(reason) = self.broker.shards.dirs().metadata_failure(&self.metadata) {
                let _ = self.fail.try_send(reason); // another reason may have come first
                return;
            }
            let state = match is_registered {
                true => None,
                false => match self.register_controller().await {
                    Ok(()) => Some(RegistrationState::Controller),
                    Err(refused) => refused.filter(is_final).map(RegistrationState::Refused),
                },
            };
            if let Some(state) = state {
                is_registered = true;
                let _ = self.state.send(state); // the receiver may be gone
            }
            self.broker.node.world.sleep(self.interval).await;
        }
    }

    async fn run_broker(mut self) {
        let mut give_up = self.now().plus(self.register_within);
        loop {
            let started = self.now();
            self.adapt_interval();
            if let Some(reason) = self.broker.shards.dirs().metadata_failure(&self.metadata) {
                let _ = self.fail.try_send(reason); // another reason may have come first
                return;
            }
            match self.membership.next_request() {
                NextRequest::Nothing => return,
                NextRequest::Register { previous_epoch } => match self.register(previous_epoch).await {
                    Ok(epoch) => {
                        tracing::info!(%epoch, "the broker is registered");
                        self.membership.handle_registration(epoch);
                        self.publish_state();
                        self.wait_for_metadata(epoch).await;
                        continue;
                    }
                    // no controller has answered, so none has refused the broker
                    Err(None) => give_up = self.now().plus(self.register_within),
                    Err(Some(refused)) if is_final(&refused) || self.now() >= give_up => {
                        tracing::error!(%refused, "the active controller does not accept the broker");
                        let _ = self.state.send(RegistrationState::Refused(refused)); // the receiver may be gone
                        return;
                    }
                    Err(Some(refused)) => tracing::info!(%refused, "the broker is not registered yet"),
                },
                NextRequest::Heartbeat { epoch, want_shut_down } => {
                    let answer = self.send_heartbeat(epoch, want_shut_down).await;
                    self.apply_heartbeat_answer(epoch, answer);
                    self.publish_state();
                }
            }
            if self.is_abandoned() {
                let _ = self.state.send(RegistrationState::Abandoned); // the receiver may be gone
                return;
            }
            self.wait_for_next(started).await;
        }
    }

    /// A broker without space for metadata learns of no election, so it asks to be fenced. An active controller misses
    /// nothing, and its heartbeats do not reach a successor.
    fn misses_metadata(&self) -> bool {
        let controller = &self.broker.controller;
        controller.waits_for_space()
            && !controller.leadership().active
            && !mutants::BeatWithoutMetadata.active()
    }

    /// A file from Kafka may set an interval that suits only Kafka's sessions. The controllers have other files,
    /// which may set short ones.
    fn adapt_interval(&mut self) {
        if migration_stage(&self.broker.metadata.image()) != Stage::None {
            self.interval = self.interval.min(Settings::default().read(keys::BROKER_HEARTBEAT_INTERVAL_MS));
        }
    }

    /// Asked only between two requests, because a controller that holds a heartbeat may be waiting for a slow disk.
    fn is_abandoned(&self) -> bool {
        let Some(since) = self.leaving_since.filter(|_| !self.membership.is_released()) else { return false };
        // an election has about twice the syncs and round trips of a commit
        let elected_within = self.broker.controller.stretch(self.broker.controller.stretch(ELECTED_WITHIN));
        // Kafka's controllers take seconds to notice that their leader is gone.
        let session = &self.broker.session;
        let is_beside_kafka = self.broker.metadata.image().has_kafka_nodes();
        let noticed = if is_beside_kafka { session.end() } else { session.lease_end() };

        self.now() >= noticed.max(since).plus(elected_within)
    }

    /// Waits until the next heartbeat is due, or until the controlled shutdown starts.
    async fn wait_for_next(&mut self, started: Mono) {
        let interval = match self.membership.next_request() {
            NextRequest::Nothing => return,
            NextRequest::Heartbeat { want_shut_down: true, .. } => self.interval / SHUTDOWN_HEARTBEATS,
            _ => self.interval,
        };
        let due = started.plus(interval);
        let leaving = async {
            loop {
                tokio::select! {
                    biased;
                    () = self.leave.notified() => return,
                    () = self.channel.idle_connection_closed() => self.broker.session.revoke(),
                }
            }
        };
        if self.broker.node.world.deadline(due, leaving).await.is_ok() {
            self.leaving_since.get_or_insert(self.broker.node.now());
            self.membership.leave();
            self.publish_state();
        }
    }

    /// Waits at most one interval until the metadata contains the broker's registration. The broker is not unfenced before.
    async fn wait_for_metadata(&self, epoch: BrokerEpoch) {
        let until = self.now().plus(self.interval);
        self.broker.metadata.wait_until(until, |image| image.offset().0 >= epoch.0).await;
    }

    fn apply_heartbeat_answer(&mut self, epoch: BrokerEpoch, answer: Result<HeartbeatAnswer, ErrorCode>) {
        if !answer.is_ok_and(|answer| !answer.is_fenced) {
            self.broker.session.revoke();
        }

        let was_active = self.membership.is_active();
        self.membership.handle_heartbeat_answer(epoch, answer);
        match answer {
            Ok(_) if !was_active && self.membership.is_active() => {
                tracing::info!(%epoch, "the broker is unfenced");
            }
            Ok(_) if was_active && !self.membership.is_active() && !self.membership.is_released() => {
                tracing::warn!(%epoch, "the broker was fenced: the active controller had received no heartbeat");
            }
            Err(code) if self.membership.epoch().is_none() => {
                tracing::warn!(%epoch, %code, "the active controller does not know this registration: the broker registers again");
            }
            _ => {}
        }
    }

    fn now(&self) -> Mono {
        self.broker.node.now()
    }

    fn publish_state(&self) {
        self.broker.session.set_epoch(self.membership.epoch());
        let _ = self.state.send(RegistrationState::Member(self.membership)); // the receiver may be gone
    }

    /// Registers the node's controller if it has one, then the broker. Fails with `None` if no controller answers.
    async fn register(&self, previous_epoch: BrokerEpoch) -> Result<BrokerEpoch, Option<Refused>> {
        let NodeRegistrations { broker, controller } = &self.registrations;
        if !controller.endpoints.is_empty() {
            self.register_controller().await?;
        }
        let request = broker_registration(broker, self.broker.node.cluster_id.clone(), previous_epoch);
        let response = self.channel.request(&request, self.commit_deadline()).await.map_err(channel_error)?;
        check_response(response.error_code, None)?;

        // The controller now knows that the directory is empty, and the broker stays fenced until its heartbeat.
        let empty = broker.empty_directory().filter(|_| previous_epoch == broker.previous_epoch);
        if let Some(device) = empty.and_then(|index| self.broker.shards.dirs().devices().nth(index).cloned())
        {
            self.broker.node.world.blocking(move || device.mark_registered()).await.map_err(|_| None)?;
        }
        Ok(BrokerEpoch(response.broker_epoch))
    }

    async fn register_controller(&self) -> Result<(), Option<Refused>> {
        let request = controller_registration(&self.registrations.controller);
        let response = self.channel.request(&request, self.commit_deadline()).await.map_err(channel_error)?;
        check_response(response.error_code, response.error_message.as_deref())
    }

    fn commit_deadline(&self) -> Mono {
        self.now().plus(self.broker.controller.stretch(COMMIT_MAX))
    }

    /// Sends a heartbeat. An answer extends the session unless the broker is fenced.
    async fn send_heartbeat(
        &mut self,
        epoch: BrokerEpoch,
        want_shut_down: bool,
    ) -> Result<HeartbeatAnswer, ErrorCode> {
        let leadership = self.broker.controller.leadership();
        self.channel.connect(&leadership).await.map_err(heartbeat_error)?;
        let image = self.broker.metadata.image();
        let session = self.broker.node.settings.read(keys::BROKER_SESSION_TIMEOUT_MS);
        let lease = lease_length(self.interval, session);

        let is_demoted = self.broker.demotions.wants_fence.load(Ordering::Relaxed);
        let want_fence = is_demoted || !want_shut_down && self.misses_metadata();
        if want_fence {
            self.broker.session.revoke();
        }

        let request = BrokerHeartbeatRequest {
            broker_id: self.broker.node.id.0,
            broker_epoch: epoch.0,
            current_metadata_offset: image.offset().0,
            want_shut_down,
            want_fence,
            offline_log_dirs: self.broker.shards.dirs().offline().into_iter().map(|id| id.0).collect(),
            ..Default::default()
        };
        // The controller commits before it unfences a broker or lets it stop. Other heartbeats are answered at once, and
        // a silent connection is replaced long before the session ends.
        let may_commit = want_shut_down || !self.membership.is_active();
        let limit = if may_commit { COMMIT_MAX.max(session) } else { lease.max(session / 3) };
        let sent = self.now();
        let deadline = sent.plus(self.broker.controller.stretch(limit));
        let response =
            self.channel.attempt(&leadership, &request, deadline).await.map_err(heartbeat_error)?;
        match ErrorCode::from_code(response.error_code).unwrap_or(ErrorCode::UnknownServerError) {
            ErrorCode::None => {}
            code => return Err(code),
        }
        self.round_trips.record(self.now().since(sent));
        if response.is_fenced {
            self.broker.session.note_fencing();
        } else {
            let end_of = |length| sent.plus(self.round_trips.session_of_broker(self.interval, length));
            self.broker.session.extend(end_of(session), response.is_caught_up.then(|| end_of(lease)));

            if !response.is_caught_up && !leadership.active {
                self.broker.serve_hand_over_order(None);
            }
        }

        // The broker has closed its partitions for the fencing, so it must be fenced even if its disk works again.
        if is_demoted && response.is_fenced && !self.broker.demotions.metadata_disk_hangs(self.now()) {
            self.broker.demotions.wants_fence.store(false, Ordering::Relaxed);
        }
        Ok(HeartbeatAnswer {
            is_caught_up: response.is_caught_up,
            is_fenced: response.is_fenced,
            should_shut_down: response.should_shut_down,
        })
    }
}

fn heartbeat_error(error: AttemptError) -> ErrorCode {
    if let AttemptError::Failed(error) = &error {
        tracing::error!(%error, "the active controller accepts no heartbeats");
    }
    ErrorCode::NotController
}

fn channel_error(error: ChannelError) -> Option<Refused> {
    match error {
        ChannelError::TimedOut(_) => None,
        ChannelError::Failed(error) => Some(Refused::new(ErrorCode::UnsupportedVersion, error.to_string())),
    }
}

/// Kafka's response to a broker registration has an error code and no message. The message is in the log of the active controller.
fn check_response(code: i16, message: Option<&str>) -> Result<(), Option<Refused>> {
    match ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        code => {
            let text = message.map_or_else(
                || format!("{}; the log of the active controller has the reason", code.name()),
                |message| format!("{}: {message}", code.name()),
            );
            Err(Some(Refused::new(code, text)))
        }
    }
}

/// Returns true if another attempt cannot succeed.
fn is_final(refused: &Refused) -> bool {
    matches!(
        refused.code,
        ErrorCode::UnsupportedVersion | ErrorCode::InvalidRegistration | ErrorCode::InconsistentClusterId
    )
}

fn broker_registration(
    me: &Registration,
    cluster_id: Str,
    previous: BrokerEpoch,
) -> BrokerRegistrationRequest {
    let listener = |one: &Endpoint| broker_registration_request::Listener {
        name: one.listener.clone(),
        host: one.host.clone(),
        port: one.port,
        security_protocol: one.security_protocol,
    };
    let feature = |one: &klamm_metadata::FeatureRange| broker_registration_request::Feature {
        name: one.name.clone(),
        min_supported_version: one.min,
        max_supported_version: one.max,
    };
    BrokerRegistrationRequest {
        broker_id: me.id.0,
        cluster_id,
        incarnation_id: me.incarnation,
        listeners: me.endpoints.iter().map(listener).collect(),
        features: me.features.iter().map(feature).collect(),
        rack: me.rack.clone(),
        is_migrating_zk_broker: false,
        log_dirs: me.directories.iter().map(|id| id.0).collect(),
        previous_broker_epoch: previous.0,
    }
}

fn controller_registration(me: &Registration) -> ControllerRegistrationRequest {
    let listener = |one: &Endpoint| controller_registration_request::Listener {
        name: one.listener.clone(),
        host: one.host.clone(),
        port: one.port,
        security_protocol: one.security_protocol,
    };
    let feature = |one: &klamm_metadata::FeatureRange| controller_registration_request::Feature {
        name: one.name.clone(),
        min_supported_version: one.min,
        max_supported_version: one.max,
    };
    ControllerRegistrationRequest {
        controller_id: me.id.0,
        incarnation_id: me.incarnation,
        zk_migration_ready: false,
        listeners: me.endpoints.iter().map(listener).collect(),
        features: me.features.iter().map(feature).collect(),
    }
}
