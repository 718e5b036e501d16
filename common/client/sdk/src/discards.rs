//! The records that a share group has discarded.

use crate::{Cluster, Result};
use klamm_client::{if_supported, required};
use klamm_private::{ChangeDiscards, DiscardAction, DiscardedRecords, Failure, ListDiscards};
use klamm_protocol::ErrorCode;
use klamm_types::{PartitionIndex, Str};
use klamm_world::BoxFuture;

impl Cluster {
    /// Returns each range of one partition, or else one entry for each partition and cause. Apache Kafka records none.
    pub fn discards<'a>(
        &'a self,
        group: &'a Str,
        partition: Option<(String, i32)>,
    ) -> BoxFuture<'a, Result<Vec<DiscardedRecords>>> {
        Box::pin(async move {
            let request = &ListDiscards { group: group.to_string(), partition };
            let attempt = || async move {
                match self.call(Some(self.coordinator(group).await?), request).await? {
                    // A broker that does not know the request takes it for one about its own settings.
                    Err(Failure::Refused(ErrorCode::ClusterAuthorizationFailed, _)) => Ok(None),
                    outcome => if_supported(outcome, &format!("the discarded records of group {group}")),
                }
            };
            Ok(self.retry(attempt).await?.unwrap_or_default())
        })
    }

    /// Applies an action to an entry of [`Cluster::discards`]. Returns the number of records, which lacks those of an
    /// attempt whose response was lost.
    pub fn change_discards<'a>(
        &'a self,
        group: &'a Str,
        selection: DiscardedRecords,
        action: DiscardAction,
    ) -> BoxFuture<'a, Result<i64>> {
        Box::pin(async move {
            let topic = &Str::from(selection.topic.as_str());
            let partition = PartitionIndex(selection.partition);
            let request = &ChangeDiscards { group: group.to_string(), selection, action };
            let attempt = || async move {
                let outcome = self.call(Some(self.leader(topic, partition).await?), request).await?;
                required(outcome, &format!("the discarded records of group {group} in {topic}-{partition}"))
            };
            self.retry(attempt).await
        })
    }
}
