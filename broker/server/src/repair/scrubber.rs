//! Reads all segments slowly, so that damage is found while other replicas still have the records.

use super::ask;
use crate::state::Broker;
use klamm_settings::{FromSetting, Key, keys};
use klamm_storage::Scrub;
use klamm_types::{Offset, TopicIdPartition};
use std::{sync::Arc, time::Duration};

/// The bytes of one read. A request that needs the same device waits for at most one of them.
const STEP_BYTES: u64 = 256 << 10;

/// The first round begins after the work of a start. Changed settings apply within the same time.
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// While a log thread has work, the scrubber waits for up to this many times the duration of a step.
const YIELDS_MAX: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    Background,
    /// Clients wait for the result.
    Urgent,
}

pub(super) async fn run(broker: Arc<Broker>) {
    let mut last_round = None;
    loop {
        let interval = setting(&broker, keys::KLAMM_SCRUB_INTERVAL_MS);
        broker.node.world.sleep(interval.min(PAUSE_MAX)).await;
        let now = broker.node.now();
        if rate(&broker) > 0 && last_round.is_none_or(|then| now.since(then) >= interval) {
            last_round = Some(now);
            scrub_all(&broker).await;
        }
    }
}

fn setting<T: FromSetting>(broker: &Broker, key: Key<T>) -> T {
    broker.metadata.image().layers(broker.node.id, broker.node.settings.values()).read(key)
}

fn rate(broker: &Broker) -> u64 {
    setting(broker, keys::KLAMM_SCRUB_BYTES_PER_SECOND)
}

/// A round begins at a random partition, so that a broker which restarts often still reaches all of them.
async fn scrub_all(broker: &Broker) {
    let mut ids = broker.shards.ask_all(|shard| shard.partition_ids()).await.concat();
    let first = broker.node.world.random_u64() as usize % ids.len().max(1);
    ids.rotate_left(first);
    for id in ids {
        scrub_log(broker, id, Pace::Background).await;
    }
    if rate(broker) > 0 {
        broker.node.metrics.damage.finish_round(broker.node.world.clock.now().wall);
    }
}

async fn scrub_log(broker: &Broker, id: TopicIdPartition, pace: Pace) {
    // without a fixed end, a log that grows faster than the scrubber reads would take the whole round
    let end = ask(broker, id, move |shard| shard.with_log(id, |log, _| log.end())).await.flatten();
    let mut offset = Offset(0);
    while end.is_some_and(|end| offset < end)
        && let Some(next) = scrub_segment(broker, id, offset, pace).await
    {
        offset = next.max(offset.plus(1));
    }
}

/// Checks a whole log at once. Returns true if it needs a repair, which has then begun.
pub async fn find_damage(broker: &Broker, id: TopicIdPartition) -> bool {
    let repairs = || broker.node.metrics.damage.repairs.get();
    let before = repairs();
    scrub_log(broker, id, Pace::Urgent).await;
    ask(broker, id, move |shard| shard.has_damage(id)).await == Some(true) || repairs() > before
}

/// Checks the segment that contains `offset`. Returns the start of the next one, or `None` if there is nothing to check.
pub(super) async fn scrub_segment(
    broker: &Broker,
    id: TopicIdPartition,
    offset: Offset,
    pace: Pace,
) -> Option<Offset> {
    loop {
        let begun = ask(broker, id, move |shard| shard.with_log(id, |log, _| log.begin_scrub(offset)));
        let mut scrub = begun.await??.ok()??;
        let end = scrub.end();
        loop {
            let Some((stepped, bytes)) = step(broker, scrub, STEP_BYTES).await else { return Some(end) };
            scrub = stepped;
            if bytes == 0 {
                break;
            }
            if pace == Pace::Background {
                pause(broker, id, bytes).await?;
            }
        }
        // a segment that looked whole needs no second check after a compaction or truncation
        let is_whole = !scrub.has_found_damage();
        if ask(broker, id, move |shard| shard.finish_scrub(id, scrub)).await? || is_whole {
            return Some(end);
        }
    }
}

/// Returns `None` if the segment cannot be read now, for example because it was deleted.
pub(super) async fn step(broker: &Broker, mut scrub: Scrub, bytes: u64) -> Option<(Scrub, u64)> {
    let stepped = broker.node.world.blocking(move || scrub.step(bytes).map(|bytes| (scrub, bytes))).await;
    let (scrub, bytes) =
        stepped.inspect_err(|error| tracing::debug!(%error, "a segment cannot be checked")).ok()?;
    broker.node.metrics.damage.scrubbed_bytes.inc_by(bytes);
    Some((scrub, bytes))
}

/// Returns `None` if the scrubber was switched off.
async fn pause(broker: &Broker, id: TopicIdPartition, bytes: u64) -> Option<()> {
    let rate = Some(rate(broker)).filter(|rate| *rate > 0)?;
    let duration = Duration::from_secs_f64(bytes as f64 / rate as f64);
    for _ in 0..=YIELDS_MAX {
        broker.node.world.sleep(duration).await;
        if broker.shards.get(broker.shards.index_of(id)).queued() == 0 {
            break;
        }
    }
    Some(())
}
