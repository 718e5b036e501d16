//! Checks the places that readers have found suspicious, and repairs damaged segments from other replicas or the
//! bucket.

use super::{
    ask,
    peer_logs::{PeerLogs, PeerRead},
    scrubber::{self, Pace},
};
use crate::{background::flush_log, state::Broker};
use klamm_metadata::Resource;
use klamm_settings::{SKIP_DAMAGED, skipped_offsets};
use klamm_storage::{Offer, Repair, RepairStep, StorageError};
use klamm_types::{Backoff, LeaderEpoch, Mono, Offset, TopicIdPartition, TopicPartition};
use std::{collections::BTreeMap, ops::Range, sync::Arc, time::Duration};

/// The bytes after a suspicious offset that are checked. A follower gets as far as the batch before the damage.
const PROBE_BYTES: u64 = 4 << 20;

const COPY_BYTES: u64 = 1 << 20;

/// The most that one offer takes from the bucket. A compacted log needs all of a damaged range in one.
const BUCKET_BYTES_MAX: u64 = 64 << 20;

/// The pauses between attempts for one partition.
const RETRY: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(15));

/// A partition with damage.
struct Attempts {
    due: Mono,
    backoff: Backoff,
    /// The offsets of which the log has said that no replica provides them.
    reported: Vec<Range<Offset>>,
}

/// The reason why a segment is not repaired.
enum Failure {
    /// Neither another replica nor the bucket has provided these offsets.
    Unavailable(Range<Offset>),
    Storage(StorageError),
}

pub(super) async fn run(broker: Arc<Broker>) {
    let requests = &broker.shards.outbox().repairs;
    let mut damaged: BTreeMap<TopicIdPartition, Attempts> = BTreeMap::new();
    loop {
        match damaged.values().map(|attempts| attempts.due).min() {
            Some(due) => drop(broker.node.world.deadline(due, requests.wait()).await),
            None => requests.wait().await,
        }
        for id in requests.take() {
            check_suspect(&broker, id).await;
            let (due, backoff) = (broker.node.now(), Backoff::new(RETRY.0, RETRY.1));
            damaged.entry(id).or_insert(Attempts { due, backoff, reported: Vec::new() });
        }
        for (id, mut attempts) in std::mem::take(&mut damaged) {
            if attempts.due <= broker.node.now() {
                repair_log(&broker, id, &mut attempts.reported).await;
                attempts.due = broker.node.now().plus(attempts.backoff.next_pause());
            }
            if ask(&broker, id, move |shard| shard.has_damage(id)).await == Some(true) {
                damaged.insert(id, attempts);
            }
        }
        *broker.node.metrics.damage.unavailable.lock() =
            damaged.iter().map(|(id, attempts)| (*id, attempts.reported.clone())).collect();
    }
}

async fn check_suspect(broker: &Broker, id: TopicIdPartition) -> Option<()> {
    let begun = ask(broker, id, move |shard| {
        shard.with_log(id, |log, _| {
            let offset = log.take_suspect()?;
            Some((offset, log.begin_probe(offset).ok()??))
        })
    });
    let (offset, probe) = begun.await???;
    let (probe, bytes) = scrubber::step(broker, probe, PROBE_BYTES).await?;
    if probe.has_found_damage() || bytes == 0 {
        scrubber::scrub_segment(broker, id, offset, Pace::Urgent).await;
    }
    Some(())
}

/// Tries each damaged segment once.
async fn repair_log(
    broker: &Arc<Broker>,
    id: TopicIdPartition,
    reported: &mut Vec<Range<Offset>>,
) -> Option<()> {
    let prepared = ask(broker, id, move |shard| {
        shard.with_log(id, |log, now| {
            log.damage().next()?;
            log.prepare_repair(now).ok().map(|()| log.name().clone())
        })
    });
    let name = prepared.await???;
    flush_log(broker, broker.shards.index_of(id), id).await;
    let mut job = LogRepair { broker, id, name, peers: PeerLogs::new(broker) };
    let mut from = Offset(0);
    loop {
        let begun = ask(broker, id, move |shard| shard.with_log(id, |log, now| log.begin_repair(from, now)));
        let repair = begun.await??.ok()??;
        let segment = repair.base();
        from = segment.plus(1);
        let result = job.repair_segment(repair).await;
        let partition = &job.name;
        match result {
            Ok(()) => {
                broker.node.metrics.damage.repairs.inc();
                tracing::warn!(%partition, %segment, "a damaged segment is repaired; check the disk");
            }
            Err(Failure::Unavailable(offsets)) if reported.contains(&offsets) => {}
            Err(Failure::Unavailable(offsets)) => {
                let (first, last) = (offsets.start, offsets.end.plus(-1));
                let skip = format!("{SKIP_DAMAGED}={}:{first}", id.partition);
                tracing::error!(%partition, %first, %last, skip, "no other replica provides the damaged records now; the broker keeps trying, and the topic setting in `skip` gives them up");
                reported.push(offsets);
            }
            Err(Failure::Storage(error)) => {
                tracing::warn!(%partition, %segment, %error, "a repair has failed, and is tried again");
                if matches!(error, StorageError::Damaged { .. }) {
                    scrubber::scrub_segment(broker, id, segment, Pace::Urgent).await;
                }
            }
        }
    }
}

struct LogRepair<'a> {
    broker: &'a Broker,
    id: TopicIdPartition,
    name: TopicPartition,
    peers: PeerLogs<'a>,
}

impl LogRepair<'_> {
    async fn repair_segment(&mut self, mut repair: Repair) -> Result<(), Failure> {
        // first, so that an attempt without a chance copies nothing
        for offsets in repair.needs().collect::<Vec<_>>() {
            if !self.may_skip(&offsets) && self.best_offer(&repair, &offsets).await.is_none() {
                return Err(Failure::Unavailable(offsets));
            }
        }
        let (broker, id) = (self.broker, self.id);
        let failure = loop {
            let step;
            (step, repair) = broker.node.world.blocking(move || (repair.step(COPY_BYTES), repair)).await;
            let offsets = match step {
                Ok(RepairStep::Copied) => continue,
                Ok(RepairStep::Needs(offsets)) => offsets,
                Ok(RepairStep::Complete(segment)) => {
                    let finished = ask(broker, id, move |shard| shard.finish_repair(id, segment)).await;
                    return finished.unwrap_or(Ok(())).map_err(Failure::Storage);
                }
                Err(error) => break Failure::Storage(error),
            };
            let end = match self.best_offer(&repair, &offsets).await {
                Some(offer) if offer.first == offsets.start || repair.is_compacted() => {
                    repair.fill(&offer);
                    continue;
                }
                Some(offer) => offer.first, // all other replicas have left these offsets out
                None if self.may_skip(&offsets) => offsets.end,
                None => break Failure::Unavailable(offsets),
            };
            let kept;
            (kept, repair) = broker.node.world.blocking(move || (repair.skip(end), repair)).await;
            let (first, last) = (offsets.start, end.plus(-1));
            match kept {
                Ok(file) => {
                    tracing::warn!(partition = %self.name, %first, %last, file = %file.display(), "damaged records are skipped")
                }
                Err(error) => break Failure::Storage(error),
            }
        };
        broker.node.world.blocking(move || repair.discard()).await;
        Err(failure)
    }

    /// The first offer without a gap, from a replica or else from the bucket. A gap counts in a compacted log, or if
    /// all other replicas have one.
    async fn best_offer(&mut self, repair: &Repair, offsets: &Range<Offset>) -> Option<Offer> {
        let replicas = self.peers.replicas(self.id);
        let mut with_gaps = Vec::new();
        for peer in &replicas {
            let read = self.peers.read(*peer, self.id, offsets.start, LeaderEpoch::NONE).await;
            let PeerRead::Records(records) = read else { continue };
            match repair.check_offer(offsets, &records) {
                Some(offer) if offer.first == offsets.start => return Some(offer),
                offer => with_gaps.extend(offer),
            }
        }

        let bytes = repair.damaged_bytes(offsets).clamp(COPY_BYTES, BUCKET_BYTES_MAX);
        let copy = klamm_tiering::read_copy(self.broker, self.id, offsets.clone(), bytes as usize).await;
        if let Some(offer) = repair.check_copy(offsets, &copy) {
            return Some(offer);
        }

        let counts = repair.is_compacted() || with_gaps.len() == replicas.len();
        with_gaps.into_iter().min_by_key(|offer| offer.first).filter(|_| counts)
    }

    fn may_skip(&self, offsets: &Range<Offset>) -> bool {
        let image = self.broker.metadata.image();
        let value = image.config(&Resource::topic(self.name.topic.clone())).get(SKIP_DAMAGED);
        let skipped = value.and_then(|value| skipped_offsets(value)).unwrap_or_default();
        skipped.iter().any(|(partition, offset)| *partition == self.id.partition && offsets.contains(offset))
    }
}
