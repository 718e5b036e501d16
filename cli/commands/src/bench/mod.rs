//! `klamm bench`: measures a cluster with the user's records. It starts from one set of settings, changes one of them
//! in each run, and ends with the best of each together.

mod measure;
mod records;
mod results;
mod topic;

use crate::{
    connection::Connection,
    output::{self, Format},
};
use anyhow::anyhow;
use clap::{Args, builder::TypedValueParser, value_parser};
use klamm_advice::BENCH_CLIENT_ID;
use klamm_client::Settings;
use klamm_records::Compression;
use klamm_sdk::Cluster;
use measure::Limits;
use records::Records;
use results::{Change, Results, Run};
use std::{path::PathBuf, time::Duration};
use topic::Topics;

/// Records that a run writes at most.
const RUN_BYTES_MAX: u64 = 256 << 20;

/// A broker may keep the files of a deleted topic for a minute. All runs together take a third of its free space.
const RUNS_PER_DISK: u64 = 40;

#[derive(Args)]
pub struct Arguments {
    /// Size of the generated records
    #[arg(long, default_value_t = 1024, value_name = "BYTES", conflicts_with = "sample")]
    #[arg(value_parser = value_parser!(u32).range(1..=16 << 20))]
    record_size: u32,
    /// File with your own records, one in each line
    #[arg(long, value_name = "FILE")]
    sample: Option<PathBuf>,
    /// The batch.size of your producers, with which the others are compared
    #[arg(long, default_value_t = 16384, value_name = "BYTES", value_parser = value_parser!(u32).range(1..=16 << 20))]
    batch_size: u32,
    /// The compression.type of your producers
    #[arg(long, default_value = "none", value_parser = compression_parser())]
    compression: Compression,
    /// Partitions of your topic
    #[arg(long, default_value_t = 3, value_name = "COUNT", value_parser = value_parser!(i32).range(1..=1000))]
    partitions: i32,
    /// Replicas of each partition [default: that of the cluster]
    #[arg(long, alias = "replication-factor", value_name = "COUNT", value_parser = value_parser!(i16).range(1..))]
    replicas: Option<i16>,
    /// Longest time for which a run writes
    #[arg(long, default_value_t = 2, value_parser = crate::duration::seconds_in(1..=600))]
    seconds: u64,
    /// Most records that a run writes, in MiB [default: 256, or less if the disks are small]
    #[arg(long, value_name = "MIB", value_parser = value_parser!(u64).range(1..=1 << 20))]
    mib: Option<u64>,
    /// Start of the names of the temporary topics
    #[arg(long, default_value = "klamm-bench-", value_name = "TEXT")]
    topic_prefix: String,
    #[command(flatten)]
    connection: Connection,
    /// Output format
    #[arg(long, short = 'o', value_enum, default_value_t = Format::Table)]
    output: Format,
}

fn compression_parser() -> impl TypedValueParser<Value = Compression> {
    let find = |name: String| Compression::ALL.into_iter().find(|one| one.name() == name).unwrap_or_default();
    clap::builder::PossibleValuesParser::new(Compression::ALL.map(Compression::name)).map(find)
}

/// The settings of one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Setup {
    batch_bytes: usize,
    compression: Compression,
    partitions: i32,
}

impl Setup {
    /// Returns the setups that differ in one setting.
    fn variations(self, record_bytes: usize) -> Vec<(Change, Setup)> {
        // Sizes that hold one record are all the same.
        let records = |batch_bytes: usize| (batch_bytes / record_bytes).max(1);
        let mut sizes = vec![1, 16 << 10, 128 << 10, 512 << 10];
        sizes.dedup_by_key(|size| records(*size));
        sizes.retain(|size| records(*size) != records(self.batch_bytes));
        let sizes = sizes.into_iter().map(|batch_bytes| (Change::BatchSize, Setup { batch_bytes, ..self }));
        let codecs = Compression::ALL.map(|compression| (Change::Compression, Setup { compression, ..self }));
        let counts =
            [1, self.partitions * 4].map(|partitions| (Change::Partitions, Setup { partitions, ..self }));
        sizes.chain(codecs).chain(counts).filter(|(_, setup)| *setup != self).collect()
    }
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let records = match &arguments.sample {
        Some(file) => Records::read(file).map_err(|error| anyhow!("{}: {error:#}", file.display()))?,
        None => Records::generate(arguments.record_size as usize),
    };
    let settings = Settings { client_id: BENCH_CLIENT_ID.into(), ..arguments.connection.settings()? };
    let cluster = Cluster::new(klamm_world::real::world(), settings);
    cluster.metadata(Some(&[])).await?;
    let bytes = match arguments.mib {
        Some(mib) => mib << 20,
        None => default_run_bytes(&cluster).await,
    };
    let limits = Limits { time: Duration::from_secs(arguments.seconds), bytes };
    let mut topics = Topics::new(&cluster, arguments.topic_prefix, arguments.replicas)?;
    let Arguments { batch_size, compression, partitions, .. } = arguments;
    let base = Setup { batch_bytes: batch_size as usize, compression, partitions };

    crate::optimisation::note_if_missing();
    let variations = base.variations(records.mean_bytes());
    let (count, size) = (variations.len() + 3, output::bytes(bytes));
    output::progress(format_args!("Up to {count} runs; each writes for {} s or {size}.", arguments.seconds));
    let latency =
        topics.with_topic(partitions, async |name| measure::latency(&cluster, name, &records, limits).await);
    let mut results = Results::new(&records, latency.await?);
    let mut measure = async |change: Change, setup: Setup| {
        let work = async |name: &_| measure::throughput(&cluster, name, setup, &records, limits).await;
        anyhow::Ok(Run { change, setup, figures: topics.with_topic(setup.partitions, work).await? })
    };
    let bar = output::Bar::new("runs");
    for (change, setup) in [(Change::Nothing, base)].into_iter().chain(variations) {
        bar.show(results.runs.len() as u64, count as u64);
        results.runs.push(measure(change, setup).await?);
    }
    results.repeat_first(measure(Change::Nothing, base).await?);
    if let Some(setup) = results.combination() {
        results.runs.push(measure(Change::Combination, setup).await?);
    }
    drop(bar);
    results.print(arguments.output)
}

/// A user who may not see the disks gets the maximum.
async fn default_run_bytes(cluster: &Cluster) -> u64 {
    let directories = cluster.log_dirs().await.unwrap_or_default();
    let free = directories.iter().filter_map(|directory| directory.free_bytes).min();
    free.map_or(RUN_BYTES_MAX, |free| (free / RUNS_PER_DISK).clamp(1 << 20, RUN_BYTES_MAX))
}
