//! Checks the objects of all led partitions, also idle ones, and has the leaders upload lost ones again.
//!
//! Each partition has its turn at a random time of the interval, and soon after a reader has failed. One with lost
//! objects has a turn in each archive interval, until its head no longer names them. The scrub only reads. It runs
//! beside the archivers, so no upload and no restore point waits for it.

mod objects;
mod targets;

pub(crate) use targets::Targets;

use crate::{
    Host,
    error::{BucketError, Result, if_readable},
    local_log::on_leader,
    repairs::{self, Repair},
    status::Task,
    store::Store,
};
use klamm_archive::{Extent, LogView, names};
use klamm_settings::keys;
use klamm_types::{Mono, TopicIdPartition};
use objects::ObjectCheck;
use std::{collections::BTreeMap, time::Duration};
use targets::Target;

/// A day, with the default archive interval.
const DEFAULT_INTERVALS: u32 = 144;

pub(crate) fn interval(broker: &dyn Host) -> Duration {
    let default = DEFAULT_INTERVALS * broker.bucket().limits.interval;
    broker.settings().read(keys::KLAMM_BUCKET_SCRUB_INTERVAL_MS).unwrap_or(default)
}

#[derive(Default)]
struct PartitionScrub {
    routine_at: Mono,
    /// An additional turn, which reads only suspicious objects.
    extra_at: Option<Mono>,
    objects: ObjectCheck,
    /// Describes the records that neither the bucket nor the disk has.
    loss: Option<String>,
    error: Option<BucketError>,
}

pub(crate) async fn run(broker: &dyn Host, store: &Store) {
    let bucket = broker.bucket();
    let mut scrubs: BTreeMap<TopicIdPartition, PartitionScrub> = BTreeMap::new();
    loop {
        broker.world().sleep(bucket.tick).await;

        let targets = bucket.scrub.take_suspicions();
        scrubs.retain(|id, _| targets.contains_key(id));

        // Half of the budget is shared equally, so that small partitions are read whole, and half by size.
        let half = broker.settings().read(keys::KLAMM_BUCKET_SCRUB_BYTES) as f64 / 2.0;
        let total_bytes = targets.values().map(|target| target.bytes).sum::<u64>().max(1);
        for (id, target) in &targets {
            let share = 1.0 / targets.len() as f64 + target.bytes as f64 / total_bytes as f64;
            let scrub = scrubs.entry(*id).or_insert_with(|| PartitionScrub::new(broker));
            scrub.take_turn(broker, store, target, (half * share) as u64).await;
        }

        bucket
            .repairs
            .retain(Repair::LostObject, |id| scrubs.get(id).is_some_and(|scrub| scrub.loss.is_some()));
        let loss = scrubs.values().find_map(|scrub| scrub.loss.clone()).map(BucketError::Refused);
        let error = loss.or_else(|| scrubs.values().find_map(|scrub| scrub.error.clone()));
        bucket.status.report(Task::Scrub, error.map_or(Ok(()), Err));
    }
}

impl PartitionScrub {
    fn new(broker: &dyn Host) -> Self {
        let delay = broker.world().random_u64() % interval(broker).as_millis() as u64;

        Self { routine_at: broker.now().plus(Duration::from_millis(delay)), ..Self::default() }
    }

    async fn take_turn(&mut self, broker: &dyn Host, store: &Store, target: &Target, budget: u64) {
        let now = broker.now();
        let has_news = self.objects.add_suspects(&target.suspects) || target.is_suspected;
        if self.routine_at <= now {
            self.routine_at = now.plus(interval(broker));
            self.objects.budget = budget;
        } else if !has_news && self.extra_at.is_none_or(|at| now < at) {
            return;
        }

        let result = self.check(broker, store, target).await;
        self.extra_at = match result {
            Ok(true) => None,
            Ok(false) => Some(broker.now().plus(broker.bucket().limits.interval)),
            Err(_) => Some(now),
        };
        self.error = result.err().filter(|error| !error.is_usual());
    }

    /// Returns true if it has found nothing wrong.
    async fn check(&mut self, broker: &dyn Host, store: &Store, target: &Target) -> Result<bool> {
        let id = target.log.id;
        let head = if_readable(store.head(id).await)?.flatten();
        let Some((head, _)) = head.filter(|(head, _)| head.revision >= target.revision) else {
            on_leader(broker, &target.log, |_| ()).await?; // the topic may have been deleted

            let url = store.url(&names::head(id)).await;
            repairs::note(
                broker,
                Repair::ReplacedObject,
                id,
                &format!("{url} is missing, damaged or outdated"),
            );
            broker.bucket().requests.doubt(id);
            return Ok(false);
        };

        let lost = self.objects.find_lost(store, id, &head).await?;
        let log = on_leader(broker, &target.log, |leader| leader.view()).await?;
        self.act_on(broker, &log, &lost);
        Ok(lost.is_empty())
    }

    fn act_on(&mut self, broker: &dyn Host, log: &LogView, lost: &[(Extent, String)]) {
        let mut on_disk = lost.iter().filter(|(extent, _)| extent.end > log.local_start);
        if let Some((first, cause)) = on_disk.next() {
            let end = on_disk.next_back().map_or(first.end, |(last, _)| last.end);
            broker.bucket().scrub.request_repair(log.id, first.start..end);
            repairs::note(broker, Repair::ReplacedObject, log.id, cause);
        }

        self.loss = lost.iter().rev().find_map(|(extent, cause)| {
            let start = extent.start.max(log.start);
            let end = extent.end.min(log.local_start);

            (start < end).then(|| {
                let text = format!(
                    "{cause}, and its records from offset {start} have left the disk. Put the object back, or delete \
                     the records before offset {end}"
                );
                repairs::note(broker, Repair::LostObject, log.id, &text)
            })
        });
    }
}
