//! The active controller's part: its rounds through the source, the reports of the brokers, and the commands.

use super::{
    source::{self, SourceError},
    survey::{self, Survey},
};
use crate::{group::Groups, state::Broker};
use klamm_broker_controller::{Controller, Decision, NotController, random_id};
use klamm_metadata::{
    Image,
    decide::{
        CONSUMER_OFFSETS, Extent, Protection,
        standby::{Mirror, Role, Stage},
    },
};
use klamm_private::{ChangeStandby, Failure, Outcome, StandbyAction};
use klamm_protocol::{ErrorCode, Refused};
use klamm_sdk::Cluster;
use klamm_settings::keys;
use klamm_standby::{Change, FORCED, Listing, Orders, Report, Supervisor};
use klamm_types::{BrokerId, Now, Str, TopicId};
use parking_lot::MutexGuard;
use std::{sync::Arc, time::Duration};

/// The longest pause after a failed round, and during a planned promotion.
const SHORT_PAUSE: Duration = Duration::from_secs(1);

const PROMOTION_WAIT: Duration = Duration::from_secs(3);

/// A failover waits this long for a sign of life from the source.
const PROBE_MAX: Duration = Duration::from_secs(3);

/// Forgets what an earlier leadership of this node has known.
fn supervisor(broker: &Broker) -> MutexGuard<'_, Supervisor> {
    let epoch = broker.controller.leadership().epoch;
    let mut supervisor = broker.standby.supervisor.lock();
    if supervisor.epoch != epoch {
        *supervisor = Supervisor::new(epoch, broker.standby.selection.clone());
    }
    supervisor
}

fn now(broker: &Broker) -> Now {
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
    let mut failures = 0;

    loop {
        if source::addresses(&node.settings).is_none() {
            super::wait_for(broker, Role::is_standby).await;
        }

        match round(broker, &mut survey).await {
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

async fn round(broker: &Arc<Broker>, survey: &mut Survey) -> Result<(), SourceError> {
    let client = broker.standby.source.client(&broker.node).await?;
    if source::is_unknown(&broker.metadata.image())
        && !broker.node.settings.read(keys::KLAMM_STANDBY_ACCEPT_OPEN)
    {
        inherit_protection(broker, &client).await?;
    }
    let is_strict = supervisor(broker).is_promoting(broker.node.now());

    let began = broker.node.now();
    let (metadata, listing) = survey.list(broker, &client, is_strict).await?;
    let listing = Arc::new(listing);
    while copy_topics(broker, Arc::clone(&listing)).await == Ok(true) {}

    let groups = supervisor(broker).known_groups();
    let sample = super::sample::read(broker, &client, &metadata, &listing, began, is_strict, groups).await?;
    supervisor(broker).take_sample(&broker.metadata.image(), &listing, sample);

    if let Some(principals) = survey.compare_principals(broker, &client).await {
        supervisor(broker).principals = principals;
    }
    Ok(())
}

/// Runs before the first topic is copied. Only a source without an authorizer answers `SECURITY_DISABLED`.
async fn inherit_protection(broker: &Arc<Broker>, client: &Cluster) -> Result<(), SourceError> {
    let has_authorizer = match client.acls().await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => false,
        Err(error) if error.code() != Some(ErrorCode::ClusterAuthorizationFailed) => return Err(error.into()),
        _ => true,
    };
    let authorization = Extent::at_least_partial(has_authorizer);
    let protection = Protection { authorization, ..source::protection(&broker.node).await };
    source::check_protection(&broker.node, protection).map_err(SourceError::Unprotected)?;

    if let Some(record) = protection.record() {
        // After a lost leadership the round copies nothing, and the next controller asks again.
        let _ =
            broker.controller.decide(move |_: &Image| Decision { records: vec![record], answer: () }).await;
    }
    Ok(())
}

/// Returns true if there is more to do.
async fn copy_topics(broker: &Arc<Broker>, listing: Arc<Listing>) -> Result<bool, NotController> {
    let shared = Arc::clone(broker);
    let decide = move |image: &Image| {
        let node = &shared.node;
        let layers = image.layers(node.id, node.settings.values());
        let new_id = || TopicId(random_id(&node.world));

        let (records, answer) =
            supervisor(&shared).copy_topics(image, &listing, layers, new_id, now(&shared).wall);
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
        Decision { records: supervisor(&shared).advance_stages(image, layers, now(&shared)), answer: () }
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

fn promote(broker: &Broker, image: &Image, topics: &[Str], is_planned: bool) -> Result<Change, Refused> {
    let now = now(broker);
    let mut supervisor = supervisor(broker);
    let was_promoting = supervisor.is_promoting(now.mono);

    let change = supervisor.promote_topics(image, topics, is_planned, now)?;
    if supervisor.is_promoting(now.mono) && !was_promoting {
        broker.standby.round_is_due.notify_one();
    }
    Ok(change)
}

/// Runs on the active controller. Returns nothing once the promotion can begin.
pub(crate) fn await_promotion(broker: &Broker, topics: &[Str]) -> Outcome<Vec<String>> {
    let change = promote(broker, &broker.metadata.image(), topics, true)?;
    Ok(if change.records.is_empty() { change.waits_for } else { Vec::new() })
}

/// Refuses to begin a failover after which both clusters would take records.
async fn check_source_is_lost(broker: &Broker, topics: &[Str]) -> Result<(), Refused> {
    if promote(broker, &broker.metadata.image(), topics, false)?.records.is_empty() {
        return Ok(());
    }

    let node = &broker.node;
    let probe = node.world.deadline(node.now().plus(PROBE_MAX), survey::is_primary(broker, topics));
    if !matches!(probe.await, Ok(Ok(true))) {
        return Ok(());
    }
    Err(Refused::new(
        ErrorCode::PolicyViolation,
        "the source is alive, so both clusters would take records. `klamm standby promote` switches over without a \
         loss; --force fails over anyway",
    ))
}

/// Runs on the active controller. Returns what the command still waits for.
pub(crate) async fn change(
    broker: &Arc<Broker>,
    controller: &Controller,
    request: ChangeStandby,
) -> Outcome<Vec<String>> {
    let ChangeStandby { action, mut topics } = request;
    if action == StandbyAction::Failover && topics.pop_if(|last| *last == FORCED).is_none() {
        check_source_is_lost(broker, &topics).await?;
    }

    let shared = Arc::clone(broker);
    let names = topics.clone();

    let decide = move |image: &Image| {
        let change = match action {
            StandbyAction::Promote => promote(&shared, image, &names, true),
            StandbyAction::Failover => promote(&shared, image, &names, false),
            StandbyAction::Demote if names.is_empty() => {
                supervisor(&shared).demote(image, shared.node.world.random_u64())
            }
            StandbyAction::Demote => {
                Err(Refused::new(ErrorCode::InvalidRequest, "only a whole cluster is demoted"))
            }
        };
        change.map(|Change { records, waits_for }| Decision {
            answer: (!records.is_empty(), waits_for),
            records,
        })
    };
    let (has_begun, waits_for) = controller.try_decide(decide).await?;
    if !has_begun || action == StandbyAction::Demote {
        return Ok(waits_for);
    }

    // The leaders usually report at once, and each repeated request would be another audit event.
    let is_done = |image: &Image| {
        let mut chosen =
            Mirror::all(image).filter(|(topic, _)| topics.is_empty() || topics.contains(&topic.name));
        chosen.all(|(_, mirror)| mirror.stage == Stage::Promoted)
    };
    let is_done = broker.metadata.wait_until(broker.node.now().plus(PROMOTION_WAIT), is_done).await;
    Ok(if is_done { Vec::new() } else { waits_for })
}
