//! Transactions as the replicas of a partition see them. `docs/internals/transaction-log.md` has the design. The
//! coordinators are in `transaction`.

mod aborted;
mod admission;
mod markers;
mod orphans;

pub use aborted::aborted_of;
pub use admission::admit;
pub use markers::{append_marker, marker_result, write_markers};

use crate::state::Broker;
use klamm_partition::LocalPartition;
use klamm_types::{Str, TopicIdPartition};

/// Ends orphans and rebuilds indexes. It has no timer and does nothing until a log has transactions.
pub async fn maintain(broker: &Broker) {
    futures::future::join(orphans::run(broker), aborted::rebuild_indexes(broker)).await;
}

/// `None` if the topic is deleted.
fn topic_of(broker: &Broker, id: TopicIdPartition) -> Option<Str> {
    broker.metadata.image().topic_by_id(id.topic).map(|topic| topic.name.clone())
}

fn local(broker: &Broker, id: TopicIdPartition) -> Result<LocalPartition, klamm_protocol::ErrorCode> {
    broker.partition_by_id(id.topic.0, id.partition, crate::state::RequiredRole::Leader)
}
