//! The requests that go to each broker.

use crate::{check, now, reason};
use futures::join;
use klamm_advice::{Broker, BrokerTraffic, Counters, Disk, NO_EVIDENCE, Seen, Topic};
use klamm_client::ClientError;
use klamm_evidence::{Evidence, Query};
use klamm_protocol::{
    DescribeConfigsRequest, DescribeLogDirsRequest, ErrorCode, ListGroupsRequest,
    describe_configs_request::DescribeConfigsResource, describe_log_dirs_response::DescribeLogDirsResult,
    list_groups_response::ListedGroup,
};
use klamm_sdk::Cluster;
use klamm_types::{BrokerId, Str};
use std::collections::BTreeMap;

pub struct Answer {
    pub id: i32,
    pub broker: Broker,
    pub traffic: Option<BrokerTraffic>,
    /// The groups that it coordinates.
    pub groups: Seen<Vec<ListedGroup>>,
    directories: Vec<DescribeLogDirsResult>,
}

pub async fn ask(cluster: &Cluster, broker: &klamm_sdk::Broker) -> Answer {
    let id = broker.id;
    let (directories, evidence, traffic, groups) = join!(
        directories(cluster, id),
        evidence(cluster, id, Query::Broker),
        traffic(cluster, id),
        groups(cluster, id)
    );
    let unreachable = groups.as_ref().err().filter(|error| error.code().is_none() && traffic.is_err());
    let explain = |error: &ClientError| match unreachable {
        Some(_) => format!("broker {id} does not answer"),
        None => reason(error),
    };
    let disks = directories.as_ref().map(|all| all.iter().map(disk).collect()).map_err(explain);
    let evidence = evidence
        .map_err(|error| explain(&error))
        .and_then(|found| found.ok_or_else(|| NO_EVIDENCE.to_owned()));
    let address = format!("{}:{}", broker.host, broker.port);
    Answer {
        id: id.0,
        broker: Broker { address, unreachable: unreachable.map(ToString::to_string), disks, evidence },
        groups: groups.as_ref().cloned().map_err(explain),
        traffic: traffic.ok(),
        directories: directories.unwrap_or_default(),
    }
}

impl Answer {
    /// Sets the sizes of the partitions that this broker leads.
    pub fn set_sizes(&self, topics: &mut BTreeMap<String, Topic>) {
        for logs in self.directories.iter().flat_map(|directory| &directory.topics) {
            let Some(topic) = topics.get_mut(logs.name.as_str()) else { continue };
            for log in logs.partitions.iter().filter(|log| !log.is_future_key) {
                let partition = topic.partitions.get_mut(&log.partition_index);
                if let Some(partition) = partition.filter(|partition| partition.leader == Some(self.id)) {
                    partition.bytes = u64::try_from(log.partition_size).ok();
                }
            }
        }
    }
}

/// Returns `None` if the broker does not know the query.
async fn evidence(cluster: &Cluster, id: BrokerId, query: Query) -> Result<Option<Evidence>, ClientError> {
    let resource = DescribeConfigsResource {
        resource_type: Query::RESOURCE_TYPE,
        resource_name: Str::default(),
        configuration_keys: Some(vec![Str::from_static(query.key())]),
    };
    let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
    let Some(result) = cluster.ask_broker(id, &request).await?.results.pop() else { return Ok(None) };
    check(result.error_code, "the evidence of a broker")?;
    Ok(Evidence::decode(result.configs.iter().filter_map(|entry| entry.value.as_deref())))
}

/// A broker without counters gets an empty list of end offsets.
pub async fn traffic(cluster: &Cluster, id: BrokerId) -> Result<BrokerTraffic, ClientError> {
    let evidence = match evidence(cluster, id, Query::Traffic).await {
        // Only a broker that takes the query for a setting asks for a permission on the cluster.
        Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => None,
        answer => answer?,
    };
    let counters =
        evidence.map_or(Counters::EndOffsets(BTreeMap::new()), |found| Counters::Topics(found.topics));
    Ok(BrokerTraffic { at: now(), counters })
}

async fn directories(cluster: &Cluster, id: BrokerId) -> Result<Vec<DescribeLogDirsResult>, ClientError> {
    let response = cluster.ask_broker(id, &DescribeLogDirsRequest { topics: None }).await?;
    check(response.error_code, "the log directories").map(|()| response.results)
}

async fn groups(cluster: &Cluster, id: BrokerId) -> Result<Vec<ListedGroup>, ClientError> {
    let response = cluster.ask_broker(id, &ListGroupsRequest::default()).await?;
    check(response.error_code, "the list of groups").map(|()| response.groups)
}

fn disk(directory: &DescribeLogDirsResult) -> Disk {
    let logs = directory.topics.iter().flat_map(|topic| &topic.partitions);
    Disk {
        path: directory.log_dir.to_string(),
        is_offline: directory.error_code == ErrorCode::KafkaStorageError.code(),
        free_bytes: u64::try_from(directory.usable_bytes).ok(),
        total_bytes: u64::try_from(directory.total_bytes).ok(),
        log_bytes: logs.filter_map(|log| u64::try_from(log.partition_size).ok()).fold(0, u64::saturating_add),
    }
}
