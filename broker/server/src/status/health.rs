//! Health and metrics of the broker for the HTTP listener.

use crate::{
    lag::LagCache,
    metrics::{Snapshot, kafka_names, topic_traffic},
    state::Broker,
    status::{
        http::Health,
        process_status::{ProcessStatus, Stage},
    },
};
use klamm_metadata::Image;
use klamm_types::{BrokerId, TopicIdPartition};
use klamm_world::BoxFuture;
use std::{collections::BTreeSet, sync::Arc, time::Duration};

/// The health of a broker's process.
pub struct BrokerHealth(Arc<ProcessStatus>, LagCache);

impl BrokerHealth {
    /// The health of the process with this status.
    #[must_use]
    pub fn new(status: Arc<ProcessStatus>) -> Self {
        Self(status, LagCache::default())
    }

    pub(crate) async fn snapshot(&self, broker: &Arc<Broker>) -> Snapshot {
        let (image, me) = (broker.metadata.image(), broker.node.id);
        let dirs = broker.shards.dirs();
        let mut snapshot = Snapshot {
            offline_log_directories: broker.shards.dirs().devices().filter(|one| one.check().is_err()).count()
                as u64,
            cordoned_log_directories: dirs.devices().filter(|one| dirs.is_cordoned(one)).count() as u64,
            budget_bytes: (broker.budget.free_bytes() as u64, broker.budget.total_bytes() as u64),
            traffic: topic_traffic(broker.shards.outbox()),
            usage: broker.node.world.usage().await.unwrap_or_default(),
            ..Snapshot::default()
        };
        for topic in image.topics() {
            let min_isr = broker.node.topic_settings(&image, topic).min_insync_replicas;
            snapshot.offline_partitions +=
                topic.partitions.iter().filter(|one| !one.has_leader()).count() as u64;
            let local = topic.partitions.iter().filter(|one| one.replicas.contains(&me));
            local.for_each(|one| count(&mut snapshot, one, one.leader == me, min_isr));
        }
        let mut oldest_transaction = Duration::ZERO;
        snapshot.queued = broker.shards.all().map(|shard| shard.queued()).sum();
        let answers = broker
            .ask_for_report(|shard| (shard.lag_max(), shard.log_sizes(), shard.oldest_transaction_age()));
        for (lag, sizes, age) in answers.await {
            oldest_transaction = oldest_transaction.max(age);
            snapshot.replica_lag_max = snapshot.replica_lag_max.max(lag);
            for size in sizes {
                *snapshot.log_bytes.entry(size.name.topic.to_string()).or_default() += size.bytes;
            }
        }
        broker.node.metrics.open_transactions().oldest_seconds.set(oldest_transaction.as_secs_f64());
        let counters = |listener: &Arc<klamm_net::ListenerContext>| {
            (listener.name.clone(), Arc::clone(&listener.counters))
        };
        snapshot.listeners =
            broker.listeners.iter().chain(&*broker.added_listeners.borrow()).map(counters).collect();
        broker.node.metrics.damage().update(broker.shards.outbox());
        if broker.shards.dirs().ignore_case() {
            let clashes: usize = broker.shards.ask_all(|shard| shard.name_clashes()).await.into_iter().sum();
            broker.node.metrics.damage().name_clashes.set(clashes as i64);
        }
        broker.update_bucket_metrics();
        broker.node.metrics.health.set_leadership(&broker.controller.leadership());
        let skewed_controllers = broker.node.clock.skewed_controllers(&broker.metadata.image());
        broker.node.metrics.machine.set_clock(broker.node.clock.skew(), skewed_controllers.len());
        snapshot.groups = broker.groups.group_stats().await;
        snapshot.transactions.coordinators = broker.transactions.stats().await;
        snapshot.transactions.now = broker.node.world.clock.now().wall;
        snapshot.shares = broker.shares.sizes();
        snapshot.lags = broker.unless_disk_hangs(self.1.get(broker)).await.unwrap_or_default();
        broker.node.metrics.demotion.update(&broker.demotion_report());
        snapshot
    }
}

/// Counts a partition with a replica on this broker. `min_isr` is `min.insync.replicas` of its topic.
fn count(snapshot: &mut Snapshot, partition: &klamm_metadata::Partition, is_leader: bool, min_isr: i32) {
    snapshot.partitions += 1;
    if !is_leader {
        return;
    }
    let (isr, replicas) = (partition.isr.len(), partition.replicas.len());
    let needed = usize::try_from(min_isr).unwrap_or(0).min(replicas);
    snapshot.led_partitions += 1;
    // as in Kafka, replicas that a reassignment adds are not missing
    snapshot.under_replicated_partitions += u64::from(partition.is_under_replicated());
    snapshot.min_isr_partitions.0 += u64::from(isr < needed);
    snapshot.min_isr_partitions.1 += u64::from(isr == needed);
    let is_moving = !(partition.adding.is_empty() && partition.removing.is_empty());
    snapshot.reassigning_partitions += u64::from(is_moving);
}

/// The reason why this broker is not ready. While it is not, Kubernetes evicts no other broker.
fn not_ready_reason(image: &Image, me: BrokerId, damaged: &BTreeSet<TopicIdPartition>) -> Option<String> {
    if image.broker(me).is_none_or(|broker| broker.fenced) {
        return Some("the broker is fenced".to_owned());
    }
    // A damaged replica may stay out of the ISR until a person acts. Clients must reach the other partitions meanwhile.
    let whole = image.topics().flat_map(|topic| {
        let is_whole = |partition| !damaged.contains(&TopicIdPartition { topic: topic.id, partition });
        topic.indexed().filter(move |(index, _)| is_whole(*index)).map(|(_, one)| one)
    });
    let stays = whole.filter(|one| {
        // a replica that is being added or removed does not count for the safety of its partition
        let is_moving = one.adding.contains(&me) || one.removing.contains(&me);
        one.replicas.contains(&me) && !is_moving
    });
    match stays.filter(|one| !one.isr.contains(&me)).count() {
        0 => None,
        count => Some(format!("not in the ISR of {count} partitions")),
    }
}

/// The cause, if this node is demoted.
fn demotion_reason(broker: &Broker) -> Option<String> {
    let report = broker.demotion_report();
    if let Some(disk) = report.disks.iter().find(|disk| disk.is_demoted) {
        return Some(format!("the disk {} is demoted", disk.path));
    }

    report
        .was_unreachable
        .then(|| "the broker is demoted, because other brokers could not reach it".to_owned())
}

impl Health for BrokerHealth {
    fn live(&self) -> Result<String, String> {
        Ok(format!("alive: {}", self.0.text()))
    }

    fn ready(&self) -> Result<String, String> {
        let reason = match (self.0.stage(), self.0.broker()) {
            (Stage::Serving, Some(broker)) if !broker.node.settings.is_broker() => {
                let has_leader = broker.controller.leadership().leader.is_some();
                demotion_reason(broker)
                    .or_else(|| (!has_leader).then(|| "the metadata quorum has no leader".to_owned()))
            }
            (Stage::Serving, Some(broker)) => {
                let cause = broker.isolation_reason().map(str::to_owned).or_else(|| demotion_reason(broker));
                let damaged = broker.shards.outbox().damaged();

                cause.or_else(|| not_ready_reason(&broker.metadata.image(), broker.node.id, &damaged))
            }
            (Stage::Serving, None) => None,
            _ => Some(self.0.text()),
        };
        match reason {
            None => Ok("ready".to_owned()),
            Some(reason) => Err(format!("not ready: {reason}")),
        }
    }

    fn bucket(&self) -> Result<Option<String>, String> {
        let Some(broker) = self.0.broker() else { return Ok(None) };
        let Some(report) = broker.bucket_report() else { return Ok(Some("there is no bucket".to_owned())) };
        let text = match report.backup_age {
            _ if report.is_restoring => {
                report.restore.uncopied.unwrap_or_else(|| "the restore goes on".to_owned())
            }
            Some(age) => format!("the backup is {:.1} s old", age.as_secs_f64()),
            None => "the bucket works".to_owned(),
        };
        let copy = report.restore.copy;
        let text = if copy.remaining_bytes > 0 { format!("{text}; this broker has {copy}") } else { text };
        let restored =
            report.restored_time.map(|time| format!("; restored to {} UTC", klamm_units::time(time.0)));
        let accepted = report.accepted_loss.map(|loss| format!(", with an accepted loss: {loss}"));
        let text = text + &restored.unwrap_or_default() + &accepted.unwrap_or_default();
        report.error.or(report.restore.loss).map_or(Ok(report.is_tried.then_some(text)), Err)
    }

    fn metrics(&self) -> BoxFuture<'_, String> {
        Box::pin(async move {
            match self.0.broker() {
                Some(broker) => {
                    let snapshot = self.snapshot(broker).await;
                    let page = broker.node.metrics.render(&snapshot);
                    kafka_names::extend_page(broker, snapshot, page).await
                }
                None => String::new(), // there are no metrics before the broker exists
            }
        })
    }

    fn version(&self) -> String {
        let version = serde_json::json!({
            "version": env!("CARGO_PKG_VERSION"),
            "nodeId": self.0.id.0,
            "clusterId": self.0.broker().map(|broker| broker.node.cluster_id.as_str()),
        });
        version.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::samples::{self, ME};
    use klamm_metadata::Record;
    use klamm_protocol::{PartitionRecord, TopicRecord};
    use klamm_types::{PartitionIndex, TopicId, Uuid};

    #[test]
    fn a_damaged_replica_does_not_count_for_readiness() {
        let topic_id = Uuid([5; 16]);
        let mut records = vec![Record::Topic(TopicRecord { name: "__consumer_offsets".into(), topic_id })];
        for partition_id in 0..2 {
            let replicas = vec![ME.0, 9];
            records.push(Record::Partition(PartitionRecord {
                partition_id,
                topic_id,
                replicas,
                isr: vec![9],
                leader: 9,
                ..Default::default()
            }));
        }
        let (image, _) = samples::image().apply(&records, Default::default()).unwrap();

        for (count, expected) in [(1, Some("not in the ISR of 1 partitions")), (2, None)] {
            let damaged = (0..count)
                .map(|index| TopicIdPartition { topic: TopicId(topic_id), partition: PartitionIndex(index) });
            assert_eq!(not_ready_reason(&image, ME, &damaged.collect()).as_deref(), expected);
        }
    }
}
