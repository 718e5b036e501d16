//! The active controller's part: its rounds through the source, and the reports of the brokers.

use super::{
    access::AccessReader,
    commands,
    source::{self, SourceError},
    survey::Survey,
};
use crate::{group::Groups, state::Broker};
use klamm_broker_controller::{Decision, NotController, random_id};
use klamm_metadata::{
    Image,
    decide::{CONSUMER_OFFSETS, Extent, Protection, Redundancy, standby::Role},
};
use klamm_private::{Failure, Outcome};
use klamm_protocol::{ErrorCode, Refused};
use klamm_sdk::Cluster;
use klamm_settings::keys;
use klamm_standby::{Listing, Orders, Report, SourceAccess, Supervisor};
use klamm_types::{BrokerId, Now, TopicId};
use parking_lot::MutexGuard;
use std::{sync::Arc, time::Duration};

/// The longest pause after a failed round, and during a planned promotion.
const SHORT_PAUSE: Duration = Duration::from_secs(1);

/// Forgets what an earlier leadership of this node has known.
pub(super) fn supervisor(broker: &Broker) -> MutexGuard<'_, Supervisor> {
    let epoch = broker.controller.leadership().epoch;
    let mut supervisor = broker.standby.supervisor.lock();
    if supervisor.epoch != epoch {
        *supervisor = Supervisor::new(epoch, broker.standby.selection.clone());
    }
    supervisor
}

pub(super) fn now(broker: &Broker) -> Now {
    Now { mono: broker.node.now(), wall: broker.node.world.clock.majority_time() }
}

pub(super) async fn run(broker: Arc<Broker>) {
    loop {
        let seen = broker.controller.leadership();
        tokio::select! {
            biased;
            _ = broker.controller.leadership_changed(&seen) => {}
            () = run_rounds(&broker), if seen.active => {}
        }
    }
}

async fn run_rounds(broker: &Arc<Broker>) {
    let node = &broker.node;
    let interval = node.settings.read(keys::KLAMM_STANDBY_INTERVAL_MS);
    let mut survey = Survey::default();
    let mut access = AccessReader::default();
    let mut failures = 0;

    loop {
        if source::addresses(broker).is_none() {
            super::wait_for(broker, Role::is_standby).await;
        }

        match round(broker, &mut survey, &mut access).await {
            Ok(()) => {
                failures = 0;
                supervisor(broker).note_error(None);
            }
            // One failure is usual: a leader has changed, or a topic is new.
            Err(_) if failures == 0 => failures = 1,
            Err(error) => {
                if failures == 1 && Role::is_standby(&broker.metadata.image()) {
                    tracing::warn!(%error, "the standby copies no group offsets");
                }
                failures = 2;
                broker.standby.source.note_failure(node.now());
                supervisor(broker).note_error(Some(error.to_string()));
            }
        }

        let is_urgent = failures > 0 || supervisor(broker).is_promoting(node.now());
        let is_standby = Role::is_standby(&broker.metadata.image());
        let pause = if is_urgent && is_standby { interval.min(SHORT_PAUSE) } else { interval };
        let _ = node.world.deadline(node.now().plus(pause), broker.standby.round_is_due.notified()).await;
    }
}

async fn round(
    broker: &Arc<Broker>,
    survey: &mut Survey,
    access: &mut AccessReader,
) -> Result<(), SourceError> {
    let client = broker.standby.source.client(broker).await?;
    if source::is_unknown(&broker.metadata.image()) {
        inherit_protection(broker, &client).await?;
    }
    let is_strict = supervisor(broker).is_promoting(broker.node.now());

    let began = broker.node.now();
    let (metadata, listing) = survey.list(broker, &client, is_strict).await?;
    let listing = Arc::new(listing);
    while copy_topics(broker, Arc::clone(&listing)).await == Ok(true) {}

    // A revocation does not wait for a sample, nor the offsets for the access.
    let groups = supervisor(broker).known_groups();
    let mut read = Ok(());
    if Role::is_standby(&broker.metadata.image()) {
        match access.read(broker, &client, &metadata, groups.clone(), is_strict).await {
            Ok(access) => copy_access(broker, access).await,
            Err(error) => read = Err(error.into()),
        }
    }

    let sample = super::sample::read(broker, &client, &metadata, &listing, began, is_strict, groups).await?;
    supervisor(broker).take_sample(&broker.metadata.image(), &listing, sample);
    read
}

async fn copy_access(broker: &Arc<Broker>, access: SourceAccess) {
    let access = Arc::new(access);
    loop {
        let (shared, access) = (Arc::clone(broker), Arc::clone(&access));
        let decide = move |image: &Image| {
            let node = &shared.node;
            let layers = image.layers(node.id, node.settings.values());
            let (records, answer) =
                supervisor(&shared).copy_access(image, &access, layers, || random_id(&node.world));
            Decision { records, answer }
        };
        if broker.controller.decide(decide).await != Ok(true) {
            return;
        }
    }
}

/// Runs before the first topic is copied. Only a source without an authorizer answers `SECURITY_DISABLED`.
pub(super) async fn inherit_protection(broker: &Arc<Broker>, client: &Cluster) -> Result<(), SourceError> {
    if broker.node.settings.read(keys::KLAMM_STANDBY_ACCEPT_OPEN) {
        return Ok(());
    }

    let has_authorizer = match client.acls().await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => false,
        Err(error) if error.code() != Some(ErrorCode::ClusterAuthorizationFailed) => return Err(error.into()),
        _ => true,
    };
    let authorization = Extent::at_least_partial(has_authorizer);
    let protection = Protection { authorization, ..source::protection(&broker.node).await };
    source::check_protection(&broker.node, protection).map_err(SourceError::Unprotected)?;

    if let Some(record) =
        protection.record().filter(|_| Protection::inherited(&broker.metadata.image()) != protection)
    {
        // After a lost leadership the round copies nothing, and the next controller asks again.
        let _ =
            broker.controller.decide(move |_: &Image| Decision { records: vec![record], answer: () }).await;
    }
    Ok(())
}

/// Returns true if there is more to do.
async fn copy_topics(broker: &Arc<Broker>, listing: Arc<Listing>) -> Result<bool, NotController> {
    let shared = Arc::clone(broker);
    let voters: Vec<_> = broker.controller.quorum().voters().iter().map(|voter| voter.key.id).collect();
    let decide = move |image: &Image| {
        let node = &shared.node;
        let layers = image.layers(node.id, node.settings.values());
        let new_id = || TopicId(random_id(&node.world));
        let redundancy = Redundancy::of(image, &node.settings, &voters);

        let (records, answer) =
            supervisor(&shared).copy_topics(image, &listing, layers, redundancy, new_id, now(&shared).wall);
        Decision { records, answer }
    };
    broker.controller.decide(decide).await
}

pub(crate) async fn serve_poll(broker: &Arc<Broker>, report: &str) -> Outcome<String> {
    let report = serde_json::from_str(report).map_err(|_| Failure::Malformed)?;
    let orders = serve_report(broker, report).await.map_err(Refused::from)?;
    serde_json::to_string(&orders).map_err(|_| Failure::Malformed)
}

pub(super) async fn serve_report(broker: &Arc<Broker>, report: Report) -> Result<Orders, NotController> {
    if !broker.controller.leadership().active {
        return Err(NotController);
    }
    if report.describes {
        let status = supervisor(broker).status(&broker.metadata.image(), broker.node.now());
        return Ok(Orders { status, ..Orders::default() });
    }
    if let Some(to) = &report.previews {
        let preview = commands::preview_rejoin(broker, (!to.is_empty()).then(|| to.as_str().into())).await;
        return Ok(Orders { preview: Some(preview.map_err(|refused| refused.message)), ..Orders::default() });
    }
    if report.begins {
        let random = broker.node.world.random_u64();
        let begin = move |image: &Image| {
            let records = if Role::may_begin(image) { Role::begin(image, random) } else { Vec::new() };
            Decision { records, answer: Orders::default() }
        };
        return broker.controller.decide(begin).await;
    }

    let sender = BrokerId(report.broker);
    supervisor(broker).take_report(&broker.metadata.image(), report, broker.node.now());

    // Most reports change nothing, and those do not wait in the controller's queue.
    let shared = Arc::clone(broker);
    let advance = move |image: &Image| {
        let layers = image.layers(shared.node.id, shared.node.settings.values());
        let new_id = || TopicId(random_id(&shared.node.world));
        Decision {
            records: supervisor(&shared).advance_stages(image, layers, new_id, now(&shared)),
            answer: (),
        }
    };
    let is_due = !advance(&broker.metadata.image()).records.is_empty();
    if is_due {
        broker.controller.decide(advance).await?;
    }

    let image = broker.metadata.image();
    let coordinator_of =
        |group: &str| Some(image.partition(CONSUMER_OFFSETS, Groups::partition_of(&image, group)?)?.leader);
    Ok(supervisor(broker).orders(&image, sender, coordinator_of, broker.node.now()))
}
