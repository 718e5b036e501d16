//! The controller of this node. It runs a replica of the metadata log, makes decisions while the node is the active controller, and
//! publishes the committed metadata to the broker.
//!
//! The decisions are pure functions of `klamm-metadata`, and the Raft state machine is in `klamm-quorum`. The code here only executes
//! them: records are appended, synced, committed and applied, and only then is a request answered.

mod activity;
mod admin;
mod broker_requests;
mod channel;
mod checkpoint;
mod driver;
mod effects;
mod fencing;
mod format;
mod hand_over;
pub mod hand_over_orders;
mod image_history;
mod initial_voters;
mod kafka_folders;
pub mod leader_balancing;
mod leadership;
mod metadata_log;
pub mod mutants;
mod operator_requests;
mod outage;
mod peer;
mod quorum_client;
mod quorum_lane;
mod quorum_state;
mod replacement;
mod restored_hosts;
mod snapshots;
pub mod wire;

pub use activity::{QuorumActivity, QuorumTraffic};
pub use admin::random_id;
pub use channel::{AttemptError, ChannelError, ControllerChannel, ControllerRequest};
pub use driver::Driver;
pub use fencing::{BrokerSessions, HeartbeatConnection};
pub use format::{directories, format, format_with_users, metadata_directory};
pub use image_history::Publish;
pub use initial_voters::{BadVoters, InitialVoters};
pub use kafka_folders::{Obstacle, inspect_folders, last_ran_kafka};
pub use leadership::Leadership;
pub use peer::Peers;

use format::METADATA_TOPIC_ID;
use klamm_log::MetaProperties;
use klamm_metadata::{ApplyError, Image, Record, UnsupportedFeature, decide::Refused};
use klamm_protocol::ErrorCode;
use klamm_quorum::{Failure, InvalidEvent, Quorum, RequestId};
use klamm_storage::{OpenError, StorageError};
use klamm_types::{BrokerId, Bytes, Mono, Offset};
use parking_lot::Mutex;
use std::{
    path::PathBuf,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use thiserror::Error;
use tokio::sync::{mpsc, oneshot};

/// An error after which the controller cannot continue. The process ends, because a controller that cannot write must not lead.
#[derive(Clone, Debug, Error)]
pub enum ControllerError {
    /// The metadata log has no snapshot to start from.
    #[error("the log directory is not formatted: run klamm-broker format first")]
    NotFormatted,
    /// `format` was called without a cluster id.
    #[error("a cluster id is missing: format all nodes of a cluster with the same one")]
    NoClusterId,
    /// The directory has the `meta.properties` of another node or cluster.
    #[error("{} belongs to another: its {what} is {has}, not {wanted}", directory.display())]
    Belongs {
        directory: PathBuf,
        /// `cluster.id`, `node.id` or `directory.id`.
        what: &'static str,
        /// The value in `meta.properties`.
        has: String,
        /// The expected value.
        wanted: String,
    },
    /// The list of initial controllers does not contain this node.
    #[error("node {0} is not among the initial controllers: format each of them with the whole list")]
    NotInitial(BrokerId),
    /// A node that is only a broker is formatted as a voter.
    #[error(
        "process.roles is broker, so this node cannot be a voter: format it without --standalone and --initial-controllers"
    )]
    NoVoter,
    /// The log names no voters, and neither do the settings.
    #[error("the quorum is static (kraft.version 0), so a controller needs controller.quorum.voters")]
    NoStaticVoters,
    /// A file has invalid contents.
    #[error("{file} is damaged: {reason}")]
    Damaged { file: String, reason: String },
    /// An operation on a file has failed.
    #[error("{what}: {error}")]
    Io {
        /// The path or name of the file.
        what: String,
        /// The error of the operating system.
        error: String,
    },
    /// The metadata log cannot be written or read.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The log directory cannot be opened.
    #[error(transparent)]
    Directory(#[from] OpenError),
    /// The state machine of the quorum has rejected an event.
    #[error(transparent)]
    Quorum(#[from] InvalidEvent),
    /// A record cannot be applied to the metadata before it.
    #[error(transparent)]
    Apply(#[from] ApplyError),
    /// The cluster's features are newer than this program.
    #[error(transparent)]
    UnsupportedFeature(#[from] UnsupportedFeature),
    /// A record cannot be encoded. This is a bug in this program.
    #[error("a metadata record cannot be encoded: {0}")]
    Unwritable(String),
}

/// The result of a decision.
#[derive(Debug)]
pub struct Decision<T> {
    /// The records to append. They are committed together. Empty if nothing changes.
    pub records: Vec<Record>,
    /// The answer, sent when the records are committed.
    pub answer: T,
}

/// A refusal is a decision without records.
impl<T> From<Result<Decision<T>, Refused>> for Decision<Result<T, Refused>> {
    fn from(decided: Result<Decision<T>, Refused>) -> Self {
        match decided {
            Ok(Decision { records, answer }) => Self { records, answer: Ok(answer) },
            Err(refused) => Self { records: Vec::new(), answer: Err(refused) },
        }
    }
}

/// The request was not decided: this node is not the active controller, or it is stopping.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
#[error("this node is not the active controller")]
pub struct NotController;

impl From<NotController> for Refused {
    fn from(error: NotController) -> Self {
        Refused::new(ErrorCode::NotController, error.to_string())
    }
}

type BoxedDecision = Box<dyn FnOnce(&Image) -> (Vec<Record>, Answer) + Send>;
type Answer = Box<dyn FnOnce() + Send>;

/// Sees each decision that has records, with the image before it and its principal. It must not block. Its result is
/// called when the records are committed, and dropped if this node loses the leadership before.
pub type DecisionObserver = Box<dyn Fn(&Image, &[Record], Option<&str>) -> Answer + Send + Sync>;

/// The answer of the quorum to a request of another node or a tool.
#[derive(Debug)]
pub struct Reply {
    /// The answer without its batches.
    pub answer: klamm_quorum::Answer,
    /// The batches as they are in the log. The last one may be incomplete.
    pub records: Bytes,
    /// The start offset of the log.
    pub log_start: Offset,
}

/// A message to the driver.
enum Command {
    /// Make a decision, and answer when it is committed.
    Decide(BoxedDecision),
    /// A request of another node or a tool to the quorum.
    QuorumRequest {
        request: klamm_quorum::Request,
        /// The maximum size of the records or of the snapshot chunk in the answer.
        bytes_max: u32,
        reply: oneshot::Sender<Reply>,
        /// The time at which it entered the mailbox.
        arrived: Mono,
    },
    /// Another node has accepted a connection or answered a request.
    PeerResponded {
        address: quorum_lane::Address,
        took: Duration,
    },
    /// A connection or a request to another node has failed.
    PeerFailed {
        address: quorum_lane::Address,
        error: String,
    },
    /// The result of a request that this node has sent.
    QuorumResponse(RequestId, Result<klamm_quorum::Answer, Failure>),
    /// Hand the leadership of the quorum over, if this node has it and there is another voter.
    Resign,
    BecomeOnlyVoter,
    /// True if the snapshot was written.
    SnapshotResult(klamm_quorum::SnapshotId, bool),
    /// Flush the log, then answer and stop.
    Stop(Answer),
}

/// Adds the time of a commit to a limit: a running and a new sync on the leader, a round trip, and a follower's sync.
fn stretch(limit: Duration, delay: Duration) -> Duration {
    limit + delay * 4
}

/// A handle to the controller of this node. Cheap to clone.
#[derive(Clone)]
pub struct Controller {
    mailbox: mpsc::UnboundedSender<Command>,
    view: Arc<Mutex<Quorum>>,
    activity: Arc<Mutex<activity::ActivityMeter>>,
    leadership: Arc<leadership::LeadershipView>,
    meta: Arc<MetaProperties>,
    context: Arc<admin::Context>,
    waits_for_space: Arc<AtomicBool>,
    observer: Arc<OnceLock<DecisionObserver>>,
    principal: Option<Arc<str>>,
}

impl Controller {
    /// Sets the only observer of this node's decisions.
    pub fn observe_decisions(&self, observer: DecisionObserver) {
        let is_first = self.observer.set(observer).is_ok();
        debug_assert!(is_first, "the decisions have an observer already");
    }

    /// Returns a handle whose decisions the observer attributes to `principal`.
    #[must_use]
    pub fn on_behalf_of(&self, principal: &str) -> Self {
        Self { principal: Some(principal.into()), ..self.clone() }
    }

    /// Makes a decision on the newest image. Returns when its records are committed and the broker has applied them.
    ///
    /// # Errors
    /// [`NotController`].
    pub async fn decide<T: Send + 'static>(
        &self,
        decision: impl FnOnce(&Image) -> Decision<T> + Send + 'static,
    ) -> Result<T, NotController> {
        let (send, receive) = oneshot::channel();
        let observer = Arc::clone(&self.observer);
        let principal = self.principal.clone();

        let deciding: BoxedDecision = Box::new(move |image| {
            let Decision { records, answer } = decision(image);
            let observer = observer.get().filter(|_| !records.is_empty());
            let confirm = observer.map(|observe| observe(image, &records, principal.as_deref()));

            let committed = move || {
                if let Some(confirm) = confirm {
                    confirm();
                }
                let _ = send.send(answer); // the receiver may be gone
            };
            (records, Box::new(committed))
        });
        self.mailbox.send(Command::Decide(deciding)).map_err(|_| NotController)?;
        receive.await.map_err(|_| NotController)
    }

    /// Like [`Controller::decide`], for a decision that may refuse the request.
    ///
    /// # Errors
    /// The error of the decision, or `NOT_CONTROLLER`.
    pub async fn try_decide<T: Send + 'static>(
        &self,
        decision: impl FnOnce(&Image) -> Result<Decision<T>, Refused> + Send + 'static,
    ) -> Result<T, Refused> {
        self.decide(|image| decision(image).into()).await?
    }

    /// Returns true if this node learns no more metadata, because the disk of its metadata log is full.
    #[must_use]
    pub fn waits_for_space(&self) -> bool {
        self.waits_for_space.load(Ordering::Relaxed)
    }

    /// A copy of the quorum's state.
    #[must_use]
    pub fn quorum(&self) -> Quorum {
        self.view.lock().clone()
    }

    #[must_use]
    pub fn activity(&self) -> QuorumActivity {
        self.activity.lock().read(self.context.broker_sessions.now())
    }

    /// See [`Quorum::is_static`].
    #[must_use]
    pub fn has_static_quorum(&self) -> bool {
        self.view.lock().is_static()
    }

    /// Returns true if this node is the leader and a majority has fetched recently ([`Quorum::is_followed`]).
    pub fn is_followed(&self) -> bool {
        let now = self.context.broker_sessions.now();
        self.view.lock().is_followed(now)
    }

    /// Lengthens the limit of a wait for other nodes by the measured delays of the network and the disks. On a fast
    /// cluster it adds some milliseconds.
    #[must_use]
    pub fn stretch(&self, limit: Duration) -> Duration {
        let now = self.context.broker_sessions.now();
        stretch(limit, self.view.lock().expected_delay(now))
    }

    /// Like [`Self::stretch`], but a single stall adds nothing. It suits a wait that detects a fault.
    #[must_use]
    pub fn stretch_by_lasting_delay(&self, limit: Duration) -> Duration {
        let now = self.context.broker_sessions.now();
        stretch(limit, self.view.lock().lasting_delay(now))
    }

    /// The leader of the quorum that this node knows.
    #[must_use]
    pub fn leadership(&self) -> Leadership {
        self.leadership.get()
    }

    /// Waits until the leadership differs from `seen`. Returns at once if it already does.
    pub async fn leadership_changed(&self, seen: &Leadership) -> Leadership {
        self.leadership.changed_from(seen).await
    }

    /// The sessions of the brokers. They are in use while this node is the active controller.
    #[must_use]
    pub fn broker_sessions(&self) -> &Arc<BrokerSessions> {
        &self.context.broker_sessions
    }

    /// Passes a request of another node or a tool to the quorum. A fetch waits there for new records.
    ///
    /// # Errors
    /// [`NotController`] if this node is stopping.
    pub async fn ask_quorum(
        &self,
        request: klamm_quorum::Request,
        bytes_max: u32,
    ) -> Result<Reply, NotController> {
        let (reply, receive) = oneshot::channel();
        let arrived = self.context.broker_sessions.now();
        let command = Command::QuorumRequest { request, bytes_max, reply, arrived };
        self.mailbox.send(command).map_err(|_| NotController)?;

        // A command that is sent while the driver ends may stay in the mailbox, and its reply channel with it.
        tokio::select! {
            biased;
            reply = receive => reply.map_err(|_| NotController),
            () = self.mailbox.closed() => Err(NotController),
        }
    }

    /// Hands the leadership of the quorum over if this node has it and there is another voter. Returns when another node leads, or after
    /// a second and the measured delays.
    pub async fn resign(&self) {
        let (me, world) = (self.context.me, &self.context.hand_over_client.world);
        let deadline = self.context.broker_sessions.now().plus(self.stretch(Duration::from_secs(1)));
        let mut seen = self.leadership();
        if seen.leader != Some(me) || self.mailbox.send(Command::Resign).is_err() {
            return;
        }
        let is_only_voter = self.quorum().voters().len() < 2;
        while !is_only_voter && seen.leader.is_none_or(|leader| leader == me) {
            match world.deadline(deadline, self.leadership_changed(&seen)).await {
                Ok(now) => seen = now,
                Err(_) => return,
            }
        }
    }

    /// The `meta.properties` of the directory with the metadata log.
    #[must_use]
    pub fn meta(&self) -> &MetaProperties {
        &self.meta
    }

    /// Flushes the metadata log and stops the driver. Must be called before the log directory is marked as cleanly shut down.
    pub async fn stop(&self) {
        let (send, receive) = oneshot::channel::<()>();
        let answer: Answer = Box::new(move || {
            let _ = send.send(());
        });
        if self.mailbox.send(Command::Stop(answer)).is_ok() {
            let _ = receive.await; // an error means that the driver has stopped already
        }
    }
}
