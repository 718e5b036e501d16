//! Aborts orphans: open transactions that no coordinator knows, so that no marker would ever come. They stop
//! read-committed consumers and compaction.
//!
//! A leader asks the coordinators about each transaction that it has seen open in two rounds in a row. A coordinator
//! forgets a partition only after its marker is committed. So a transaction that none of them has, and that is still
//! open afterwards, is an orphan. The log refuses the marker if the producer has written again meanwhile.

use super::{append_marker, local, topic_of};
use crate::{
    mutants,
    state::Broker,
    transaction::{Standing, find_standing},
};
use futures::StreamExt;
use klamm_log::{Marker, MarkerCheck, OpenTransaction};
use klamm_protocol::ErrorCode;
use klamm_settings::keys;
use klamm_types::TopicIdPartition;
use std::{collections::BTreeSet, time::Duration};

/// The number of transactions about which the coordinators are asked at a time.
const CHECKS_MAX: usize = 4;

/// The longest wait for the followers. The marker stays in the log, and may still be committed.
const COMMIT_MAX: Duration = Duration::from_secs(30);

pub(super) async fn run(broker: &Broker) {
    let interval = broker.node.settings.read(keys::KLAMM_ORPHAN_TRANSACTION_CHECK_INTERVAL_MS);
    let mut seen = BTreeSet::new();
    loop {
        if seen.is_empty() {
            broker.shards.outbox().transaction_opened().await;
        }
        broker.node.world.sleep(interval).await;
        let open = broker.shards.ask_all(|shard| shard.open_transactions()).await.concat();
        let key = |(id, open): &(TopicIdPartition, OpenTransaction)| (*id, open.producer, open.first);
        let old: Vec<_> = open.iter().filter(|one| seen.contains(&key(one))).copied().collect();
        seen = open.iter().map(key).collect();
        let check = |(id, open)| async move {
            if let Err(error) = abort_if_orphan(broker, id, open).await {
                tracing::debug!(producer = %open.producer, ?error, "an open transaction cannot be checked now");
            }
        };
        futures::stream::iter(old).for_each_concurrent(CHECKS_MAX, check).await;
    }
}

async fn abort_if_orphan(
    broker: &Broker,
    id: TopicIdPartition,
    open: OpenTransaction,
) -> Result<(), ErrorCode> {
    let topic = topic_of(broker, id).ok_or(ErrorCode::UnknownTopicId)?;
    // without a session, the metadata may name coordinators that have been replaced
    if broker.session.has_expired(broker.node.now()) || mutants::KeepOrphans.active() {
        return Err(ErrorCode::BrokerNotAvailable);
    }

    let partition = id.partition;
    let OpenTransaction { producer, first: offset, .. } = open;
    match find_standing(broker, producer, &topic, partition).await? {
        _ if mutants::AbortLiveTransactions.active() => {}
        Standing::Orphan => {}
        Standing::Live => return Ok(()),
        Standing::Unproven(coordinator) => {
            broker.node.metrics.open_transactions.unproven.inc();
            tracing::warn!(
                %topic, %partition, %producer, %offset, %coordinator,
                "no coordinator shows an open transaction, but ACLs may hide it: it stays open"
            );
            return Ok(());
        }
    }

    let marker = Marker { aborts: true, coordinator_epoch: open.coordinator_epoch };
    let rule = MarkerCheck::Orphan { last: open.last };
    let appended = append_marker(broker, local(broker, id)?, (open.producer, open.epoch), marker, rule);
    let committed = broker.node.world.deadline(broker.node.now().plus(COMMIT_MAX), appended).await;
    committed.unwrap_or(Err(ErrorCode::RequestTimedOut))?;
    broker.node.metrics.open_transactions.orphans.inc();
    tracing::warn!(%topic, %partition, %producer, %offset, "aborted a transaction that no coordinator knows");
    Ok(())
}
