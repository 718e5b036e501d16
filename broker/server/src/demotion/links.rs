//! Finds out whether followers that do not fetch can reach this broker.

use super::{Job, questions};
use crate::{mutants, state::Broker};
use klamm_metadata::Image;
use klamm_replication::demotion::{LinkCheck, LinkState};
use klamm_types::{BrokerId, Mono};
use std::{collections::BTreeSet, convert::Infallible, sync::atomic::Ordering, time::Duration};

const CHECK_PAUSE: Duration = Duration::from_millis(500);

/// The interval at which the active controller is asked about a peer that has not answered yet.
const WITNESS_INTERVAL: Duration = Duration::from_millis(400);

/// A firewall that rejects the question ends it before the controller has seen enough fetches.
const WITNESS_TIME_MIN: Duration = Duration::from_secs(2);

/// The first fetch may be from before a pause. After the second one the peer has had an interval to answer.
const WITNESSED_FETCHES_MIN: usize = 3;

pub(super) fn apply_metadata(broker: &Broker, image: &Image, is_enabled: bool) {
    let me = broker.node.id;
    let now = broker.node.now();
    let is_active = |id: BrokerId| image.broker(id).is_some_and(|one| one.is_active());
    let is_watched = |id: BrokerId| is_enabled && id != me && is_active(id) && is_active(me);

    let led = image.topics().flat_map(|topic| &topic.partitions).filter(|partition| partition.leader == me);
    let followers: BTreeSet<BrokerId> = led.flat_map(|partition| partition.isr.iter().copied()).collect();

    let mut links = broker.demotions.links.lock();
    links.retain(|id, _| is_watched(*id));
    for peer in image.brokers().filter(|peer| is_watched(peer.id)) {
        links.entry(peer.id).or_default().expect_fetches(now, followers.contains(&peer.id));
    }
}

/// Returns the jobs that are due.
pub(super) fn review(broker: &Broker) -> Vec<Job> {
    let now = broker.node.now();

    // It takes two links to blame this broker.
    let links = broker.demotions.doubtful_links(now);
    if links.values().filter(|state| state.is_suspect()).count() < 2 {
        broker.demotions.was_unreachable.store(false, Ordering::Relaxed);
    } else if !broker.demotions.withdrawn.lock().is_empty() {
        broker.demotions.was_unreachable.store(true, Ordering::Relaxed);
    }

    // Without a session, this broker would not learn that a silent follower is dead.
    if broker.session.has_expired(now) {
        broker.demotions.links.lock().values_mut().for_each(|link| link.discard_checks(now));
        return Vec::new();
    }

    links.into_keys().map(Job::CheckLink).collect()
}

pub(super) async fn check(broker: &Broker, peer: BrokerId) {
    let is_cut = || broker.demotions.doubtful_links(broker.node.now()).get(&peer) == Some(&LinkState::Cut);
    let was_cut = is_cut();
    let began = broker.node.now();
    let result = check_once(broker, peer).await;

    let now = broker.node.now();
    if let Some(link) = broker.demotions.links.lock().get_mut(&peer)
        && !broker.session.has_expired(now)
        && !broker.demotions.has_paused_since(began, now)
    {
        link.record_check(began, now, result);
    }

    match (was_cut, is_cut()) {
        (false, true) => {
            tracing::warn!(%peer, "a follower cannot reach the inter-broker listener of this broker")
        }
        (true, false) => tracing::info!(%peer, "a follower is no longer cut off from this broker"),
        _ => {}
    }
    broker.node.world.sleep(CHECK_PAUSE).await;
}

/// Silence alone proves nothing, because the peer may be paused. But one that goes on fetching the metadata log runs.
async fn check_once(broker: &Broker, peer: BrokerId) -> LinkCheck {
    let mut fetches = BTreeSet::new();
    let asking = async {
        let watched_until = broker.node.now().plus(questions::time_limit(broker, WITNESS_TIME_MIN));
        let answer = questions::ask_to_connect(broker, peer).await;
        if answer.is_none() {
            broker.node.world.clock.sleep_until(watched_until).await;
        }
        answer
    };
    let answer = tokio::select! {
        biased;
        answer = asking => answer,
        never = collect_metadata_fetches(broker, peer, &mut fetches) => match never {},
    };
    let is_running = fetches.len() >= WITNESSED_FETCHES_MIN || mutants::BlameLinkForPause.active();

    match answer {
        Some(true) => LinkCheck::Connected,
        None if !is_running => LinkCheck::Unanswered,
        Some(false) | None => LinkCheck::Failed,
    }
}

async fn collect_metadata_fetches(
    broker: &Broker,
    peer: BrokerId,
    fetches: &mut BTreeSet<Mono>,
) -> Infallible {
    loop {
        let next = broker.node.now().plus(WITNESS_INTERVAL);
        fetches.extend(questions::ask_last_fetch(broker, peer).await);
        broker.node.world.clock.sleep_until(next).await;
    }
}
