//! Serves the commands of `klamm standby` on the active controller.

use super::{
    access::AccessReader,
    site,
    source::{self, SourceError},
    supervise::{inherit_protection, now, supervisor},
    survey::{self, Survey},
};
use crate::state::Broker;
use klamm_broker_controller::{Controller, Decision};
use klamm_evidence::RejoinPreview;
use klamm_metadata::{
    Image,
    decide::standby::{Mirror, Stage, site::set_note},
};
use klamm_private::{ChangeStandby, Outcome, StandbyAction};
use klamm_protocol::{ErrorCode, Refused};
use klamm_sdk::{Cluster, Metadata};
use klamm_standby::{Change, Listing, Promotion, RejoinRequest};
use klamm_types::Str;
use std::{sync::Arc, time::Duration};

const PROMOTION_WAIT: Duration = Duration::from_secs(3);

/// A failover waits this long for a sign of life from the source.
const PROBE_MAX: Duration = Duration::from_secs(3);

/// A rejoin waits this long for the topics of the source. The command itself waits longer.
pub(super) const SURVEY_MAX: Duration = Duration::from_secs(8);

fn refused(text: impl ToString) -> Refused {
    Refused::new(ErrorCode::PolicyViolation, text.to_string())
}

fn promotion_of(request: &ChangeStandby) -> Result<Promotion, Refused> {
    let is_planned = request.action == StandbyAction::Promote;
    let mut promotion = Promotion::new(&request.topics, is_planned, request.is_forced)?;
    promotion.is_agreed = request.condition.is_some();
    Ok(promotion)
}

fn promote(broker: &Broker, image: &Image, promotion: &Promotion) -> Result<Change, Refused> {
    let now = now(broker);
    let mut supervisor = supervisor(broker);
    let was_promoting = supervisor.is_promoting(now.mono);

    let change = supervisor.promote_topics(image, promotion, now)?;
    if supervisor.is_promoting(now.mono) && !was_promoting {
        broker.standby.round_is_due.notify_one();
    }
    Ok(change)
}

/// Returns nothing once the promotion can begin.
pub(crate) fn await_promotion(broker: &Broker, request: &ChangeStandby) -> Outcome<Vec<String>> {
    let change = promote(broker, &broker.metadata.image(), &promotion_of(request)?)?;
    Ok(if change.records.is_empty() { change.waits_for } else { Vec::new() })
}

/// Refuses to begin a failover after which both clusters would take records.
async fn check_source_is_lost(broker: &Broker, promotion: &Promotion) -> Result<(), Refused> {
    if promote(broker, &broker.metadata.image(), promotion)?.records.is_empty() {
        return Ok(());
    }

    let node = &broker.node;
    let probe = node.world.deadline(node.now().plus(PROBE_MAX), survey::is_primary(broker, promotion));
    if !matches!(probe.await, Ok(Ok(true))) {
        return Ok(());
    }
    Err(refused(
        "the source is alive, so both clusters would take records. `klamm standby promote` switches over without a \
         loss; --force fails over anyway",
    ))
}

/// Returns what the command still waits for.
pub(crate) async fn change(
    broker: &Arc<Broker>,
    controller: &Controller,
    request: ChangeStandby,
) -> Outcome<Vec<String>> {
    let shared = Arc::clone(broker);
    match request.action {
        StandbyAction::Promote | StandbyAction::Failover => {
            begin_promotion(broker, controller, &request).await
        }
        _ if !request.topics.is_empty() => {
            Err(Refused::new(ErrorCode::InvalidRequest, "only a whole cluster is demoted, or rejoins").into())
        }
        StandbyAction::Note => {
            let decide = move |image: &Image| {
                let checked = site::check(&shared, image, request.condition.as_ref());
                checked
                    .map(|()| Decision { records: vec![set_note(request.to.as_ref())], answer: Vec::new() })
            };
            Ok(controller.try_decide(decide).await?)
        }
        StandbyAction::Demote => {
            let decide = move |image: &Image| {
                site::check(&shared, image, request.condition.as_ref())?;
                let node = &shared.node;
                let layers = image.layers(node.id, node.settings.values());
                let change = supervisor(&shared).demote(image, layers, node.world.random_u64());
                change.map(|Change { records, waits_for }| Decision { records, answer: waits_for })
            };
            Ok(controller.try_decide(decide).await?)
        }
        StandbyAction::Rejoin => {
            let source = Source::read(broker, request.to).await?;
            inherit_protection(broker, &source.client).await.map_err(refused)?;

            let decide = move |image: &Image| {
                let random = shared.node.world.random_u64();
                let records =
                    supervisor(&shared).begin_rejoin(image, &source.request(&shared, image), random);
                records.map(|records| Decision { records, answer: () })
            };
            controller.try_decide(decide).await?;
            broker.standby.round_is_due.notify_one();
            Ok(Vec::new())
        }
    }
}

async fn begin_promotion(
    broker: &Arc<Broker>,
    controller: &Controller,
    request: &ChangeStandby,
) -> Outcome<Vec<String>> {
    let promotion = Arc::new(promotion_of(request)?);
    if request.action == StandbyAction::Failover && !request.is_forced && !promotion.is_agreed {
        check_source_is_lost(broker, &promotion).await?;
    }

    let (shared, decided) = (Arc::clone(broker), Arc::clone(&promotion));
    let condition = request.condition.clone();
    let decide = move |image: &Image| {
        site::check(&shared, image, condition.as_ref())?;
        let change = promote(&shared, image, &decided);
        change.map(|Change { records, waits_for }| Decision {
            answer: (!records.is_empty(), waits_for),
            records,
        })
    };
    let (has_begun, waits_for) = controller.try_decide(decide).await?;
    if !has_begun {
        return Ok(waits_for);
    }

    // The leaders usually report at once, and each repeated request would be another audit event.
    let is_done = |image: &Image| {
        let mut chosen = Mirror::all(image).filter(|(topic, _)| promotion.includes(&topic.name));
        chosen.all(|(_, mirror)| mirror.stage == Stage::Promoted)
    };
    let is_done = broker.metadata.wait_until(broker.node.now().plus(PROMOTION_WAIT), is_done).await;
    Ok(if is_done { Vec::new() } else { waits_for })
}

pub(super) async fn preview_rejoin(broker: &Broker, to: Option<Str>) -> Result<RejoinPreview, Refused> {
    let source = Source::read(broker, to).await?;
    let access =
        AccessReader::default().read(broker, &source.client, &source.metadata, [].into(), true).await;
    let access = access.map_err(|error| refused(SourceError::from(error)))?;

    let image = broker.metadata.image();
    supervisor(broker).preview_rejoin(&image, &source.request(broker, &image), &access)
}

/// The cluster that a rejoin is to follow.
struct Source {
    address: Str,
    client: Cluster,
    metadata: Metadata,
    listing: Listing,
}

impl Source {
    async fn read(broker: &Broker, to: Option<Str>) -> Result<Self, Refused> {
        let address = to.or_else(|| source::addresses(broker)).ok_or_else(|| refused(SourceError::NotSet))?;
        let reading = async {
            let client = source::connect(&broker.node, &address).await?;
            let metadata = client.metadata(None).await?;
            let listing = Survey::default().describe(broker, &client, &metadata, false).await?;

            // A topic that is hidden there must not pass for one that only this cluster has.
            let own = Vec::from_iter(broker.metadata.image().topics().map(|topic| topic.name.clone()));
            let is_absent =
                |name: &Str| !listing.topics.contains_key(name) && !broker.standby.selection.excludes(name);
            survey::hides_topics(&client, own.into_iter().filter(is_absent).collect()).await?;
            Ok::<_, SourceError>(Self { address: address.clone(), client, metadata, listing })
        };

        let read = broker.node.world.deadline(broker.node.now().plus(SURVEY_MAX), reading).await;
        read.map_err(|_| refused(format!("the source does not answer at {address}")))?.map_err(refused)
    }

    fn request<'a>(&'a self, broker: &'a Broker, image: &'a Image) -> RejoinRequest<'a> {
        let layers = image.layers(broker.node.id, broker.node.settings.values());
        RejoinRequest { address: self.address.clone(), listing: &self.listing, layers, now: now(broker).wall }
    }
}
