//! Brokers and their disks.

use crate::{Broker, Cluster, PartitionKey, Result};
use futures::future::try_join_all;
use klamm_client::{ClientError, check_error_code};
use klamm_protocol::{
    DescribeClusterRequest, DescribeLogDirsRequest, DescribeLogDirsResponse, ErrorCode, Request,
    UnregisterBrokerRequest, UnregisterControllerRequest, describe_log_dirs_response::DescribeLogDirsResult,
};
use klamm_types::{BrokerId, PartitionIndex, Str};
use klamm_world::BoxFuture;
use std::collections::BTreeMap;

const ALL_LOG_DIRS: DescribeLogDirsRequest = DescribeLogDirsRequest { topics: None };

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogDir {
    pub broker: BrokerId,
    pub path: Str,
    pub error: Option<ErrorCode>,
    pub total_bytes: Option<u64>,
    pub free_bytes: Option<u64>,
    /// The size of each replica.
    pub replicas: BTreeMap<PartitionKey, u64>,
    /// The copied bytes of each replica that is moving here from another log directory.
    pub future_replicas: BTreeMap<PartitionKey, u64>,
    pub is_cordoned: bool,
}

impl LogDir {
    #[must_use]
    pub fn accepts_replicas(&self) -> bool {
        self.error.is_none() && !self.is_cordoned
    }
}

#[derive(Debug, Default)]
pub struct ReplicaSizes {
    /// Total and free bytes of the log directory with the most room, for each live broker.
    pub volumes: BTreeMap<BrokerId, (u64, u64)>,
    /// The replicas of each partition with a leader, and the bytes of the largest one.
    pub partitions: BTreeMap<PartitionKey, (Vec<BrokerId>, u64)>,
    pub directories: Vec<LogDir>,
}

impl Cluster {
    /// Returns the registered brokers, ordered by id. Kafka before 4.0 leaves out the fenced ones.
    pub fn brokers(&self) -> BoxFuture<'_, Result<Vec<Broker>>> {
        Box::pin(async move {
            let request = DescribeClusterRequest { include_fenced_brokers: true, ..Default::default() };
            let response = match self.ask(&request).await {
                Err(ClientError::Encode { .. } | ClientError::NotServed { .. }) => {
                    return Ok(self.metadata(Some(&[])).await?.brokers);
                }
                response => response?,
            };
            check_error_code(response.error_code, response.error_message.as_ref(), || {
                "list brokers".to_owned()
            })?;
            let brokers = response.brokers.into_iter().map(|one| Broker {
                id: BrokerId(one.broker_id),
                host: one.host,
                port: one.port as u16,
                rack: one.rack,
                fenced: one.is_fenced,
            });
            let mut brokers: Vec<Broker> = brokers.collect();
            brokers.sort_by_key(|broker| broker.id);
            Ok(brokers)
        })
    }

    /// Returns `BROKER_ID_NOT_REGISTERED` if there is no such broker. One that still runs registers again.
    pub fn unregister_broker(&self, id: BrokerId) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let response = self.ask(&UnregisterBrokerRequest { broker_id: id.0 }).await?;
            check_error_code(response.error_code, response.error_message.as_ref(), || {
                format!("unregister broker {id}")
            })
        })
    }

    /// Returns `CONTROLLER_ID_NOT_REGISTERED` if there is no such controller, and `INVALID_REQUEST` for a voter.
    pub fn unregister_controller(&self, id: BrokerId) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let response = self.ask(&UnregisterControllerRequest { controller_id: id.0 }).await?;
            check_error_code(response.error_code, response.error_message.as_ref(), || {
                format!("unregister controller {id}")
            })
        })
    }

    /// Sends a request once to the address of a broker, which may be fenced.
    pub async fn ask_at<R: Request>(&self, broker: &Broker, request: &R) -> Result<R::Response> {
        self.pool.connect_at(broker.host.to_string(), broker.port).await?.call(request).await
    }

    /// Returns the brokers when all that the cluster lists answer, for a question that needs each of them. So it waits
    /// until a broker that has just failed is fenced. Retries until the timeout.
    pub fn answering_brokers(&self) -> BoxFuture<'_, Result<Vec<BrokerId>>> {
        Box::pin(async move {
            let deadline = self.deadline();
            loop {
                let brokers: Vec<_> =
                    self.metadata(Some(&[])).await?.brokers.iter().map(|one| one.id).collect();
                let probes: Vec<_> = brokers.iter().map(|broker| self.pool.probe(*broker)).collect();
                match try_join_all(probes).await {
                    Err(error) if self.wait_for_retry(deadline, &error).await => {}
                    outcome => return outcome.map(|_| brokers),
                }
            }
        })
    }

    /// Leaves out the brokers that do not answer.
    pub fn log_dirs(&self) -> BoxFuture<'_, Result<Vec<LogDir>>> {
        Box::pin(async move {
            let mut directories = Vec::new();
            for (broker, response) in self.ask_all(&ALL_LOG_DIRS).await? {
                match response {
                    Err(error) if error.is_retriable() => {}
                    response => directories.extend(log_dirs(broker, response?)?),
                }
            }
            Ok(directories)
        })
    }

    /// Fails if a listed broker does not answer: a plan must not take its disk as empty.
    pub fn replica_sizes(&self) -> BoxFuture<'_, Result<ReplicaSizes>> {
        Box::pin(async move {
            let metadata = self.metadata(None).await?;
            let mut sizes = ReplicaSizes::default();
            for (topic, partition) in metadata.partitions().filter(|(_, one)| one.leader.is_some()) {
                sizes
                    .partitions
                    .insert((topic.name.clone(), partition.index), (partition.replicas.clone(), 0));
            }

            for broker in metadata.brokers {
                let response = self.ask_broker(broker.id, &ALL_LOG_DIRS).await?;
                let directories = log_dirs(broker.id, response)?;

                // A sum would promise too much: directories can share a disk, and a replica must fit into one.
                let roomiest = directories.iter().max_by_key(|one| (one.accepts_replicas(), one.free_bytes));
                let Some(roomiest) = roomiest else { continue };
                let volume = (roomiest.total_bytes.unwrap_or(0), roomiest.free_bytes.unwrap_or(0));
                sizes.volumes.insert(broker.id, volume);

                for (key, bytes) in directories.iter().flat_map(|one| &one.replicas) {
                    if let Some((_, largest)) = sizes.partitions.get_mut(key) {
                        *largest = (*largest).max(*bytes);
                    }
                }
                sizes.directories.extend(directories);
            }

            Ok(sizes)
        })
    }
}

fn log_dirs(broker: BrokerId, response: DescribeLogDirsResponse) -> Result<Vec<LogDir>> {
    check_error_code(response.error_code, None, || format!("log directories of broker {broker}"))?;
    Ok(response.results.into_iter().map(|found| log_dir(broker, found)).collect())
}

fn log_dir(broker: BrokerId, found: DescribeLogDirsResult) -> LogDir {
    let bytes = |value: i64| u64::try_from(value).ok(); // -1 is unknown
    let mut replicas = BTreeMap::new();
    let mut future_replicas = BTreeMap::new();
    for topic in found.topics {
        for one in &topic.partitions {
            let key = (topic.name.clone(), PartitionIndex(one.partition_index));
            let sizes = if one.is_future_key { &mut future_replicas } else { &mut replicas };
            sizes.insert(key, bytes(one.partition_size).unwrap_or(0));
        }
    }

    LogDir {
        broker,
        path: found.log_dir,
        error: check_error_code(found.error_code, None, String::new).err().and_then(|error| error.code()),
        total_bytes: bytes(found.total_bytes),
        free_bytes: bytes(found.usable_bytes),
        replicas,
        future_replicas,
        is_cordoned: found.is_cordoned,
    }
}
