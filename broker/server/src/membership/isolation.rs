//! Probes the other nodes while this broker has no lease, and records its [`Contact`].
//!
//! The waits before the first decision are counted in ticks. A pause of this process costs one tick however long it is,
//! so it never looks like the silence of others.

use crate::{
    mutants,
    state::{Broker, Peer},
};
use futures::future::{join, join_all};
use klamm_client::ClientError;
use klamm_metadata::isolation::{Contact, ProbeResult, Probes};
use klamm_net::ShutdownSignal;
use klamm_protocol::{
    ApiVersionsRequest, MetadataRequest, MetadataResponse, metadata_request::MetadataRequestTopic,
};
use klamm_quorum::Voter;
use klamm_settings::keys;
use klamm_types::{BrokerId, Mono, PartitionIndex, Str};
use parking_lot::Mutex;
use std::{future::pending, io::ErrorKind, sync::Arc, time::Duration};

const TICK: Duration = Duration::from_millis(100);

/// Most elections of a controller end within this time, and cause no probes.
const PROBE_AFTER: Duration = Duration::from_millis(200);

/// The time for the first responses, on a fast network.
const DECIDE_AFTER: Duration = Duration::from_millis(1200);

/// The same on a slow one. The measured delay also grows with slow disks and past outages, which delay no probe.
const DECIDE_AFTER_MAX: Duration = Duration::from_secs(3);

const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// A node that was heard becomes silent when a probe takes this long, on a fast network.
const PROBE_MAX: Duration = Duration::from_secs(5);

/// Starts the tasks, which end with the shutdown signal. The broker must have had a session.
pub(crate) fn start(broker: &Arc<Broker>, shutdown: &ShutdownSignal) {
    if !broker.node.settings.is_broker() {
        return;
    }

    broker.spawn_until("ack permit", shutdown, super::ack_permit::keep_current);
    broker.spawn_until("isolation", shutdown, |broker| async move { watch_session(&broker).await });
}

async fn watch_session(broker: &Broker) {
    loop {
        let end = broker.session.lease_end();
        broker.node.world.clock.sleep_until(end).await;

        let brokers = other_brokers(broker);
        let until_outdated = async {
            while broker.session.lease_end() == end && other_brokers(broker) == brokers {
                broker.node.world.sleep(TICK).await;
            }
        };
        tokio::select! {
            biased;
            () = until_outdated => {}
            () = probe_and_decide(broker, &brokers, end) => {}
        }

        if broker.session.lease_end() != end {
            record_contact(broker, Contact::Connected);
        }
    }
}

/// A broker that is fenced in this broker's metadata leads nothing, and may have even older metadata.
fn other_brokers(broker: &Broker) -> Vec<BrokerId> {
    let image = broker.metadata.image();
    image
        .brokers()
        .filter(|other| other.id != broker.node.id && !other.fenced)
        .map(|other| other.id)
        .collect()
}

/// Runs while the lease still ends at `end`.
async fn probe_and_decide(broker: &Broker, brokers: &[BrokerId], end: Mono) {
    wait_in_ticks(broker, PROBE_AFTER).await;

    let (own, voters): (Vec<Voter>, Vec<Voter>) =
        broker.controller.quorum().voters().iter().cloned().partition(|voter| voter.key.id == broker.node.id);
    let of_brokers = Mutex::new(vec![ProbeResult::Silent; brokers.len()]);
    let of_voters = Mutex::new(vec![ProbeResult::Silent; voters.len()]);

    let mut broker_probes = Vec::new();
    for (index, id) in brokers.iter().copied().enumerate() {
        broker_probes.push(keep_probing(broker, Peer::Broker(id), &of_brokers, index));
    }
    let mut voter_probes = Vec::new();
    for (index, voter) in voters.into_iter().enumerate() {
        voter_probes.push(keep_probing(broker, Peer::Voter(voter), &of_voters, index));
    }
    let probing = async {
        join(join_all(broker_probes), join_all(voter_probes)).await;
        pending().await // there is no other node
    };

    let deciding = async {
        // Only silence needs more time on a slow network.
        tokio::select! {
            biased;
            () = wait_in_ticks(broker, DECIDE_AFTER) => {}
            () = until_metadata_hangs(broker, &of_brokers) => {}
        }
        let mut patience =
            broker.controller.stretch(DECIDE_AFTER).min(DECIDE_AFTER_MAX).saturating_sub(DECIDE_AFTER);

        // Nobody is fenced for silence before the session is over, so until then only a report counts.
        let mut session_left = broker.session.end().since(end).saturating_sub(PROBE_AFTER + DECIDE_AFTER);

        while broker.session.lease_end() == end {
            let brokers = of_brokers.lock().clone();
            let voters = of_voters.lock().clone();
            let probes = Probes { brokers: &brokers, voters: &voters, is_voter: !own.is_empty() };
            let is_due = session_left < TICK && broker.session.has_expired(broker.node.now())
                || brokers.contains(&ProbeResult::ReportsFencing)
                || broker.session.contact() != Contact::Connected;
            if is_due && (patience < TICK || probes.has_response()) {
                record_contact(broker, decide(broker, probes));
            }

            broker.node.world.sleep(TICK).await;
            patience = patience.saturating_sub(TICK);
            session_left = session_left.saturating_sub(TICK);
        }
    };

    tokio::select! {
        biased;
        () = probing => {}
        () = deciding => {}
    }
}

/// A fenced broker usually reads of its successors within moments. One whose metadata disk hangs need not wait
/// for that.
async fn until_metadata_hangs(broker: &Broker, of_brokers: &Mutex<Vec<ProbeResult>>) {
    let is_fenced = || of_brokers.lock().contains(&ProbeResult::ReportsFencing);
    while !(is_fenced() && broker.demotions.metadata_disk_hangs(broker.node.now())) {
        broker.node.world.sleep(TICK).await;
    }
}

async fn wait_in_ticks(broker: &Broker, time: Duration) {
    if mutants::CountPauseAsSilence.active() {
        return broker.node.world.sleep(time).await;
    }

    for _ in 0..time.as_millis() / TICK.as_millis() {
        broker.node.world.sleep(TICK).await;
    }
}

fn decide(broker: &Broker, probes: Probes<'_>) -> Contact {
    if mutants::ServeWithoutMetadata.active() {
        return Contact::Connected;
    }
    if mutants::TakeExpiryForFencing.active() {
        return Contact::Isolated;
    }

    let image = broker.metadata.image();
    let is_enabled =
        image.layers(broker.node.id, broker.node.settings.values()).read(keys::KLAMM_LEADER_DEMOTION_ENABLE);

    if is_enabled { probes.contact() } else { Contact::Detached }
}

fn record_contact(broker: &Broker, contact: Contact) {
    if broker.linger.has_begun() {
        return;
    }

    let before = broker.session.replace_contact(contact);
    if before == contact {
        return;
    }

    broker.node.metrics.isolated.set(i64::from(contact == Contact::Isolated));
    if let Some(reason) = broker.isolation_reason() {
        tracing::warn!(reason, "this broker refuses writes and disconnects its clients");
    } else if before == Contact::Isolated {
        tracing::info!("this broker is no longer isolated, and serves clients again");
    }
}

async fn keep_probing(broker: &Broker, target: Peer, results: &Mutex<Vec<ProbeResult>>, index: usize) {
    loop {
        let limit = broker.controller.stretch(PROBE_MAX);
        let deadline = broker.node.now().plus(limit);
        let probe = async {
            match &target {
                Peer::Broker(id) => probe_broker(broker, *id, deadline).await,
                Peer::Voter(_) => target.connect(broker).await.map(|_| ProbeResult::Heard),
            }
        };
        let result = match broker.node.world.deadline(deadline, probe).await {
            Ok(outcome) => outcome.unwrap_or_else(|error| classify(&error)),
            Err(_) => ProbeResult::Silent,
        };

        if result == ProbeResult::ReportsFencing {
            broker.session.note_fencing();
        }

        // A deadline that passed long ago has passed during a pause of this process.
        if broker.node.now() < deadline.plus(PROBE_INTERVAL) {
            results.lock()[index] = result;
        }
        broker.node.world.sleep(PROBE_INTERVAL).await;
    }
}

async fn probe_broker(broker: &Broker, peer: BrokerId, deadline: Mono) -> Result<ProbeResult, ClientError> {
    let request = ApiVersionsRequest {
        client_software_name: Str::from_static(klamm_client::SOFTWARE_NAME),
        client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
        ..Default::default()
    };
    // As in Kafka, this is the offset of the peer's metadata.
    let offset = broker.links.request(broker, peer, &request, deadline).await?.finalized_features_epoch;

    // A broker that reads of its own fencing also reads of the new leaders, and names them to its clients.
    let image = broker.metadata.image();
    let is_stuck =
        broker.controller.waits_for_space() || broker.demotions.metadata_disk_hangs(broker.node.now());
    let is_informed = image.broker(broker.node.id).is_none_or(|own| own.fenced) && !is_stuck;
    if is_informed || offset <= image.offset().0 {
        return Ok(ProbeResult::Heard);
    }

    let led = image.topics().filter(|topic| topic.partitions.iter().any(|one| one.leader == broker.node.id));
    let topics =
        led.map(|topic| MetadataRequestTopic { name: Some(topic.name.clone()), ..Default::default() });
    let request = MetadataRequest {
        topics: Some(topics.collect()),
        allow_auto_topic_creation: false,
        ..Default::default()
    };
    let Ok(response) = broker.links.request(broker, peer, &request, deadline).await else {
        return Ok(ProbeResult::Heard);
    };

    if names_successor(broker, &response) && !mutants::IgnoreReportedSuccessors.active() {
        broker.session.note_fencing();
    }

    // A broker that starts lists nobody.
    let lists = |id: BrokerId| response.brokers.iter().any(|one| one.node_id == id.0);
    Ok(if lists(peer) && !lists(broker.node.id) { ProbeResult::ReportsFencing } else { ProbeResult::Heard })
}

/// A leader that has slept through its hand-over is replaced without being fenced.
fn names_successor(broker: &Broker, response: &MetadataResponse) -> bool {
    let image = broker.metadata.image();

    response.topics.iter().any(|topic| {
        topic.partitions.iter().any(|theirs| {
            let ours = image
                .partition(topic.name.as_deref().unwrap_or_default(), PartitionIndex(theirs.partition_index));
            ours.is_some_and(|ours| {
                ours.leader == broker.node.id && ours.leader_epoch.0 < theirs.leader_epoch
            })
        })
    })
}

/// Expired certificates or a wrong password can hit all nodes at once, and must not isolate them all.
fn classify(error: &ClientError) -> ProbeResult {
    match error {
        ClientError::Io { error, .. } => match error.kind() {
            ErrorKind::ConnectionRefused => ProbeResult::Down,
            ErrorKind::InvalidData | ErrorKind::InvalidInput => ProbeResult::Heard,
            _ => ProbeResult::Silent,
        },
        ClientError::TimedOut { .. } => ProbeResult::Silent,
        _ => ProbeResult::Heard,
    }
}
