//! Which requests may be sent again when nobody knows whether the broker has handled them.

use klamm_private::{PrivateRequest, RegistryCall};
use klamm_protocol::{ApiKey, DescribeConfigsRequest};
use std::any::Any;

/// True if a second request has the effect and the answer of the first. CreateTopics, for example, does not: it would
/// report that the topic exists.
pub(super) fn is_harmless(key: ApiKey, request: &dyn Any) -> bool {
    use ApiKey::*;

    // Changes of the schema registry travel in DescribeConfigs too.
    if let Some(request) = request.downcast_ref::<DescribeConfigsRequest>() {
        return !matches!(RegistryCall::from_carrier(request), Some(Ok(call)) if call.method != "GET");
    }

    let only_reads = matches!(
        key,
        ApiVersions
            | ConsumerGroupDescribe
            | DescribeAcls
            | DescribeClientQuotas
            | DescribeCluster
            | DescribeGroups
            | DescribeLogDirs
            | DescribeProducers
            | DescribeQuorum
            | DescribeShareGroupOffsets
            | DescribeTransactions
            | DescribeUserScramCredentials
            | Fetch
            | FindCoordinator
            | ListGroups
            | ListOffsets
            | ListPartitionReassignments
            | ListTransactions
            | Metadata
            | OffsetFetch
            | ShareGroupDescribe
            | StreamsGroupDescribe
    );

    // The protocol of groups expects members to repeat these.
    only_reads || matches!(key, Heartbeat | JoinGroup | OffsetCommit | SyncGroup)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reads_of_the_registry_are_repeated() {
        for (method, expected) in [("GET", true), ("POST", false), ("PUT", false), ("DELETE", false)] {
            let call = RegistryCall {
                method: method.into(),
                target: "/subjects/a".into(),
                body: Default::default(),
            };
            assert_eq!(is_harmless(ApiKey::DescribeConfigs, &call.to_carrier()), expected, "{method}");
        }
    }
}
