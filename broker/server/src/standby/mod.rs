//! The tasks of a standby cluster. `broker/core/standby` has the rules, and `docs/internals/standby.md` the protocol.
//!
//! Each broker copies the partitions that it leads (`copier`, `fetcher`), reports them to the active controller
//! (`poll`), and commits the offsets that it gets in return (`groups`). In a rejoin it saves the records that are cut
//! (`saver`). The active controller reads the source (`survey`, `access`, `sample`, `source_groups`), and decides
//! (`supervise`, `commands`).

mod access;
mod commands;
mod copier;
mod fetcher;
mod groups;
pub(crate) mod members;
mod poll;
mod sample;
mod saver;
pub(crate) mod site;
mod source;
mod source_groups;
mod supervise;
mod survey;

pub(crate) use access::export_credentials;
pub(crate) use commands::{await_promotion, change};
pub(crate) use poll::{begin, describe, preview_rejoin, summary};
pub(crate) use supervise::serve_poll;

use crate::state::Broker;
use klamm_metadata::{
    Image,
    decide::standby::{Role, TopicPattern},
};
use klamm_net::ShutdownSignal;
use klamm_protocol::{ErrorCode, Refused};
use klamm_settings::{Settings, keys};
use klamm_standby::{Selection, Supervisor};
use klamm_types::{CutTopic, Mono};
use parking_lot::Mutex;
use std::sync::{Arc, atomic::AtomicBool};
use tokio::sync::Notify;

/// A source tells a standby from its other consumers by this beginning of the client id.
pub(crate) const CLIENT_ID_PREFIX: &str = "klamm-standby-";

/// The state that these tasks share.
pub(crate) struct Standby {
    selection: Selection,
    source: source::Source,
    copies: Mutex<copier::Copies>,
    /// The controller's last summary, and the time at which it was asked.
    summary: Mutex<Option<(Mono, klamm_evidence::Standby)>>,
    supervisor: Mutex<Supervisor>,
    /// A command waits for the controller's next round.
    round_is_due: Notify,
    /// Only the first consumer that has to wait is logged.
    has_refused_member: AtomicBool,
}

impl Standby {
    pub(crate) fn new(settings: &Settings, now: Mono) -> Self {
        let selection = Selection::of(settings).unwrap_or_default(); // the start has checked it
        Self {
            supervisor: Mutex::new(Supervisor::new(klamm_types::LeaderEpoch::NONE, selection.clone())),
            selection,
            source: source::Source::default(),
            copies: Mutex::new(copier::Copies::new(now)),
            summary: Mutex::default(),
            round_is_due: Notify::new(),
            has_refused_member: AtomicBool::new(false),
        }
    }

    /// Returns true if a standby does not take this topic from its source.
    fn is_own(&self, image: &Image, name: &str) -> bool {
        self.selection.excludes(name) || TopicPattern::is_promoted(image, name)
    }

    /// Checks a topic that is not created by the standby itself.
    ///
    /// # Errors
    /// `POLICY_VIOLATION` if it could take the name of a topic of the source.
    pub(crate) fn check_new_topic(&self, image: &Image, name: &str) -> Result<(), Refused> {
        let text = match CutTopic::parse(name) {
            _ if image.topic(name).is_some() => return Ok(()),
            Some(_) => format!("only a rejoin creates topics whose names begin with {}", CutTopic::PREFIX),
            None if !Role::is_standby(image) || self.is_own(image, name) => return Ok(()),
            None => format!(
                "this cluster is a standby: create {name} in its source, promote a pattern that matches it, or add it \
                 to {}",
                keys::KLAMM_STANDBY_EXCLUDE_TOPICS.name
            ),
        };
        Err(Refused::new(ErrorCode::PolicyViolation, text))
    }
}

/// The file with the credentials is not checked, because a promoted cluster must start without it.
///
/// # Errors
/// The reason why the settings cannot work.
pub(crate) fn check_settings(settings: &Settings) -> Result<(), source::SettingsError> {
    Selection::of(settings)?;

    let Some(addresses) = source::configured(settings) else { return Ok(()) };
    source::parse_addresses(&addresses).map(drop)
}

/// In a cluster that has never been a standby, the only task waits for `klamm standby demote` or `rejoin`.
pub(crate) fn start(broker: &Arc<Broker>, shutdown: &ShutdownSignal) {
    let signal = shutdown.clone();
    broker.spawn_until("standby", shutdown, |broker| async move {
        wait_for(&broker, |image| Role::of(image).is_some()).await;

        broker.spawn_until("standby supervisor", &signal, supervise::run);
        if broker.node.settings.is_broker() {
            broker.spawn_until("standby poll", &signal, poll::run);
            broker.spawn_until("standby saver", &signal, saver::run);
            broker.spawn_until("standby copier", &signal, |broker| copier::run(broker, signal.clone()));
        }
    });
}

async fn wait_for(broker: &Broker, condition: fn(&Image) -> bool) {
    loop {
        let changed = broker.metadata.changed();
        if condition(&broker.metadata.image()) {
            return;
        }
        changed.await;
    }
}
