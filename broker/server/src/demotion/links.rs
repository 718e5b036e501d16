//! Finds out whether followers that do not fetch can reach this broker.

use super::{Job, questions};
use crate::state::Broker;
use klamm_metadata::Image;
use klamm_replication::demotion::{LinkCheck, LinkState};
use klamm_settings::keys;
use klamm_types::BrokerId;
use std::{collections::BTreeSet, time::Duration};

const CHECK_PAUSE: Duration = Duration::from_millis(500);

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

    // Without a session, this broker would not learn that a silent follower is dead.
    if broker.session.has_expired(now) {
        broker.demotions.links.lock().values_mut().for_each(|link| link.discard_checks(now));
        return Vec::new();
    }

    broker.demotions.doubtful_links(now).into_keys().map(Job::CheckLink).collect()
}

pub(super) async fn check(broker: &Broker, peer: BrokerId) {
    let is_cut = || broker.demotions.doubtful_links(broker.node.now()).get(&peer) == Some(&LinkState::Cut);
    let was_cut = is_cut();
    let began = broker.node.now();

    let result = match questions::ask_to_connect(broker, peer).await {
        Some(true) => LinkCheck::Connected,
        Some(false) => LinkCheck::Failed,
        None => {
            let session = broker.node.settings.read(keys::BROKER_SESSION_TIMEOUT_MS);
            LinkCheck::Unanswered { fenced_within: questions::time_limit(broker, session) }
        }
    };

    let now = broker.node.now();
    if let Some(link) = broker.demotions.links.lock().get_mut(&peer)
        && !broker.session.has_expired(now)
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
