//! The Kafka client of the operator, the command line, the console and Connect, on the connections of `klamm-client`.
//!
//! A [`Cluster`] pools connections, caches the leaders and has the calls for administration. A [`Producer`] batches
//! and pipelines, a [`Reader`] keeps one fetch in flight for each broker, and a [`GroupMember`] gets partitions from a
//! consumer group. The number of requests depends on the number of brokers, not on that of partitions.
//!
//! Public calls return boxed futures, as in `klamm-client`. Those that a caller may make for each record are a small
//! `async fn` that allocates only when it must wait.

mod acls;
mod assigned_topics;
mod audit;
mod batches;
mod brokers;
mod cluster;
mod configs;
mod consumer_protocol;
mod discards;
mod epochs;
mod group_members;
mod groups;
mod lag;
mod leaders;
mod member;
mod metadata;
pub mod mutants;
mod offsets;
mod producer;
mod progress;
mod quorum;
mod quotas;
mod reader;
mod replicas;
mod reset;
mod reset_plan;
mod restore;
mod topics;
mod users;

pub use batches::{FetchResult, Record};
pub use brokers::{LogDir, ReplicaSizes};
pub use cluster::Cluster;
pub use configs::{ConfigEntry, ConfigResource, ConfigSource};
pub use group_members::{GroupDescription, MemberInfo};
pub use groups::GroupInfo;
pub use klamm_private::{DiscardAction, DiscardCause, DiscardedRecords, RestoreOutcome};
pub use lag::{GroupLag, Lag};
pub use member::{Commit, Commits, GroupMember, GroupProtocol};
pub use metadata::{Broker, Metadata, Partition, Topic};
pub use offsets::{Offsets, Position, Watermarks};
pub use producer::{Acks, NewRecord, Producer, ProducerSettings, TopicHandle, partitioner::partition_of};
pub use progress::GroupProgress;
pub use quorum::{Quorum, QuorumReplica};
pub use quotas::{Quota, QuotaEntity};
pub use reader::{Fetched, Reader, ReaderSettings};
pub use replicas::{Election, Reassignment};
pub use reset::{OffsetChange, ResetTo};
pub use reset_plan::ResetPlan;
pub use restore::RestoreRequest;
pub use topics::NewTopic;
pub use users::UserInfo;

use klamm_client::ClientError;
use klamm_protocol::ErrorCode;
use klamm_types::{PartitionIndex, Str};

/// A topic and the index of one of its partitions.
pub type PartitionKey = (Str, PartitionIndex);

pub type Result<T, E = ClientError> = std::result::Result<T, E>;

fn refused(what: String, code: ErrorCode, message: Option<&str>) -> ClientError {
    ClientError::Refused { what, code, message: message.map(ToOwned::to_owned) }
}

/// Groups the elements of a request by topic, and keeps their order.
fn by_topic<'a, P, T>(
    partitions: impl IntoIterator<Item = (&'a Str, P)>,
    topic: impl Fn(Str, Vec<P>) -> T,
) -> Vec<T> {
    let mut topics: Vec<(&Str, Vec<P>)> = Vec::new();
    for (name, partition) in partitions {
        match topics.last_mut() {
            Some((last, partitions)) if *last == name => partitions.push(partition),
            _ => topics.push((name, vec![partition])),
        }
    }
    topics.into_iter().map(|(name, partitions)| topic(name.clone(), partitions)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The handlers of a web server can use only such futures. The compiler makes this check.
    #[expect(dead_code)]
    fn futures_are_send(cluster: Cluster, mut reader: Reader, mut member: GroupMember) -> impl Future + Send {
        async move {
            let name = Str::default();
            let _ = (cluster.brokers().await, cluster.quorum().await, cluster.log_dirs().await);
            let _ = (cluster.offsets(&[], Position::End).await, cluster.watermarks(&[]).await);
            let _ = (cluster.delete_records(&Offsets::new()).await, cluster.topic_configs(&[], None).await);
            let _ = (cluster.groups().await, cluster.lags(&[]).await, cluster.delete_group(&name).await);
            let _ = cluster.preview_reset(&name, None, ResetTo::End).await;
            let _ = (cluster.reset_offsets(&name, &[]).await, cluster.delete_offsets(&name, &name).await);
            let _ = (cluster.elect_leaders(Election::Preferred, &[]).await, cluster.quotas().await);
            let _ = (cluster.produce(&name, &NewRecord::default()).await, member.join().await);
            if let Ok(Some(fetched)) = reader.next().await {
                for _ in fetched.records() {
                    let _ = cluster.acls().await;
                }
            }
        }
    }
}
