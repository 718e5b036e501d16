//! DescribeLogDirs (KIP-113, KIP-827): the log directories of this broker, with the sizes of their logs.

use crate::{api::call::Call, state::log_moves::LogMove};
use klamm_monitor::report::{ask_for_report, unless_disk_hangs};
use klamm_partition::LogSize;
use klamm_protocol::{
    DescribeLogDirsRequest, DescribeLogDirsResponse, ErrorCode,
    describe_log_dirs_response::{DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic},
};
use klamm_storage::Device;
use klamm_types::Str;
use klamm_world::Space;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Kafka's value for an unknown size.
const UNKNOWN: i64 = -1;

pub async fn handle(call: Arc<Call>, request: DescribeLogDirsRequest) -> DescribeLogDirsResponse {
    let mut sizes = ask_for_report(&*call.broker, |shard| shard.log_sizes()).await.concat();
    // a missing list of topics requests all logs, an empty one none
    if let Some(topics) = &request.topics {
        let named =
            topics.iter().flat_map(|one| one.partitions.iter().map(|index| (one.topic.as_str(), *index)));
        let requested: BTreeSet<_> = named.collect();
        sizes.retain(|size| requested.contains(&(size.name.topic.as_str(), size.name.partition.0)));
    }
    let (mut results, moves) = (Vec::new(), call.broker.log_moves.all());
    for (dir, device) in call.broker.shards.dirs().devices().enumerate() {
        // each request would leave another thread waiting for a disk that hangs
        if !call.broker.demotions.disks.lock()[dir].is_hanging(call.arrived) {
            let checked = Arc::clone(device);
            let measuring = call.broker.node.world.blocking(move || checked.measure_space());
            let _ = unless_disk_hangs(&*call.broker, measuring).await;
        }

        let is_cordoned = call.broker.shards.dirs().is_cordoned(device);
        results.push(DescribeLogDirsResult {
            is_cordoned,
            ..directory(device, &sizes, &moves, device.last_space())
        });
    }
    DescribeLogDirsResponse { results, ..Default::default() }
}

fn directory(
    device: &Device,
    sizes: &[LogSize],
    moves: &[LogMove],
    space: Option<Space>,
) -> DescribeLogDirsResult {
    let error = if device.failure().is_some() { ErrorCode::KafkaStorageError } else { ErrorCode::None };
    let mut topics: BTreeMap<Str, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    let logs = sizes.iter().filter(|size| size.directory == device.path());
    for size in logs {
        topics.entry(size.name.topic.clone()).or_default().push(DescribeLogDirsPartition {
            partition_index: size.name.partition.0,
            partition_size: size.bytes as i64,
            ..Default::default()
        });
    }
    let arriving: BTreeMap<_, _> = moves
        .iter()
        .filter(|one| one.target == device.path())
        .map(|one| (&one.name, one.copied_bytes))
        .collect();
    for size in sizes.iter().filter(|size| size.directory != device.path()) {
        let Some(copied) = arriving.get(&size.name).map(|copied| size.bytes.min(*copied)) else { continue };
        // The copy is not a log, so its lag is an estimate from the bytes.
        let lag = u128::from(size.offsets) * u128::from(size.bytes - copied) / u128::from(size.bytes.max(1));
        topics.entry(size.name.topic.clone()).or_default().push(DescribeLogDirsPartition {
            partition_index: size.name.partition.0,
            partition_size: copied as i64,
            offset_lag: lag as i64,
            is_future_key: true,
        });
    }
    let bytes = |known: Option<u64>| known.map_or(UNKNOWN, |bytes| i64::try_from(bytes).unwrap_or(i64::MAX));
    let topic = |(name, partitions)| DescribeLogDirsTopic { name, partitions };
    DescribeLogDirsResult {
        error_code: error.code(),
        log_dir: Str::from(device.path().display().to_string()),
        topics: topics.into_iter().map(topic).collect(),
        total_bytes: bytes(space.map(|space| space.total)),
        usable_bytes: bytes(space.map(|space| space.free)),
        ..Default::default()
    }
}
