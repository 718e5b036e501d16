//! A pipeline of two stages, without transactions. Each commits its offset after its output is acknowledged.
//!
//! The first reads the workload's topic, and writes the range that it has read to [`REPARTITION`]. The second copies
//! these ranges to [`OUTPUT`], and deletes what it has committed, as Kafka Streams does.

use super::{Site, logs};
use crate::{Violation, broker::workload::TOPIC};
use klamm_client::ClientError;
use klamm_records::Compression;
use klamm_sdk::{Cluster, PartitionKey, Record};
use klamm_types::{Offset, PartitionIndex, Wall};
use std::{sync::Arc, time::Duration};

pub(super) const REPARTITION: &str = "repartition";
pub(super) const OUTPUT: &str = "output";
const PARTITION: PartitionIndex = PartitionIndex(0);

#[derive(Clone, Copy)]
pub(super) struct Stage {
    group: &'static str,
    input: &'static str,
    pause: Duration,
}

/// The second is slow, so that the standby gets offsets of the first whose ranges are not in the output yet.
pub(super) const FIRST: Stage = Stage { group: "first", input: TOPIC, pause: Duration::from_millis(200) };
pub(super) const SECOND: Stage = Stage { group: "second", input: REPARTITION, pause: Duration::from_secs(2) };

/// Each running stage has a clone.
#[derive(Clone, Default)]
pub(super) struct Pipeline(Arc<()>);

impl Pipeline {
    pub(super) fn start(source: &Site) -> Self {
        let pipeline = Self::default();
        for stage in [FIRST, SECOND] {
            let (client, workload, running) = (source.client(), source.workload.clone(), pipeline.clone());
            let task = async move {
                let mut position = Offset(0);
                while !workload.shared().stopping() {
                    let now = workload.world().clock.now().wall;
                    position = stage.step(&client, position, now).await.unwrap_or(position);
                    workload.world().sleep(stage.pause).await;
                }
                drop(running);
            };
            source.workload.world().spawn.spawn("pipeline", Box::pin(task));
        }
        pipeline
    }

    pub(super) fn has_ended(&self) -> bool {
        Arc::strong_count(&self.0) == 1
    }
}

impl Stage {
    fn key(self) -> PartitionKey {
        (self.input.into(), PARTITION)
    }

    async fn step(self, client: &Cluster, position: Offset, now: Wall) -> Result<Offset, ClientError> {
        let fetched = client.fetch(&self.input.into(), PARTITION, position, Duration::ZERO).await?;
        if fetched.next <= position {
            return Ok(position);
        }

        if self.input == TOPIC {
            write(client, REPARTITION, format!("{}-{} ", position.0, fetched.next.0), now).await?;
        } else {
            let ranges = fetched.records.iter().map(|record| text(record.value.as_deref()));
            write(client, OUTPUT, ranges.collect(), now).await?;
        }

        let offsets = [(self.key(), fetched.next)].into();
        client.set_group_offsets(&self.group.into(), &offsets).await?;
        if self.input == REPARTITION {
            let _ = client.delete_records(&offsets).await; // the next step deletes them otherwise
        }
        Ok(fetched.next)
    }

    /// Processes its input up to the end, like a consumer with `auto.offset.reset=earliest`.
    pub(super) async fn catch_up(self, site: &Site) -> Result<i64, Violation> {
        let (client, bounds) = (site.client(), site.bounds(self.input).await?);
        let mut position = Offset(self.committed(site).await?).max(bounds.start);

        while position < bounds.end {
            let now = site.workload.world().clock.now().wall;
            let step =
                || async { self.step(&client, position, now).await.ok().filter(|next| *next > position) };
            position = site.eventually("a stage does not advance", step).await?;
        }
        Ok(position.0)
    }

    pub(super) async fn committed(self, site: &Site) -> Result<i64, Violation> {
        let (client, group) = (site.client(), self.group.into());
        let offsets =
            site.eventually("there are no offsets", || async { client.committed_offsets(&group).await.ok() });

        Ok(offsets.await?.get(&self.key()).map_or(0, |offset| offset.0))
    }
}

fn text(value: Option<&[u8]>) -> String {
    String::from_utf8_lossy(value.unwrap_or_default()).into_owned()
}

pub(super) async fn write(
    client: &Cluster,
    topic: &str,
    value: String,
    now: Wall,
) -> Result<Offset, ClientError> {
    let record = Record { value: Some(value.into_bytes()), ..Record::default() };
    client.produce_batch(&topic.into(), PARTITION, &Record::batch(&[record], now, Compression::None)).await
}

/// No input is skipped: all that the first stage has committed on the promoted cluster is in the output, or still ahead
/// of the second stage. After a planned promotion nothing is repeated either.
pub(super) async fn check(source: &Site, standby: &Site, is_planned: bool) -> Result<(), Violation> {
    let (first, second) = (FIRST.committed(standby).await?, SECOND.committed(standby).await?);
    let originals = (FIRST.committed(source).await?, SECOND.committed(source).await?);
    if is_planned && (first, second) != originals {
        return Err(Violation(format!("the stages are at {first} and {second}, not at {originals:?}")));
    }

    let bounds = standby.bounds(REPARTITION).await?;
    let input_end = standby.read(TOPIC, 0).await?.end;
    if first > input_end || second > bounds.end.0 {
        let ends = (input_end, bounds.end.0);
        return Err(Violation(format!("the stages are at {first} and {second}, beyond the ends {ends:?}")));
    }
    if bounds.start > Offset(0) {
        standby.simulation.trace().count_reached("standby: input purged");
    }

    let next = second.max(bounds.start.0);
    let unread = || logs::read(&standby.workload, REPARTITION, 0, next);
    let unread = standby.eventually("the repartition topic cannot be read", unread).await?;
    let output = standby.read(OUTPUT, 0).await?;

    let texts: String = output
        .entries
        .values()
        .chain(unread.entries.values())
        .map(|one| text(one.value.as_deref()))
        .collect();
    let number = |text: &str| text.parse::<i64>().expect("`step` wrote it");
    let ranges = texts.split(' ').filter_map(|range| range.split_once('-'));
    let mut ranges = Vec::from_iter(ranges.map(|(from, to)| (number(from), number(to))));
    ranges.sort_unstable();

    let covered = ranges.iter().fold(0, |end, &(from, to)| if from <= end { end.max(to) } else { end });
    if covered < first {
        return Err(Violation(format!(
            "the input {covered} is skipped: the stages are at {first} and {second}, and {REPARTITION} begins at {}",
            bounds.start
        )));
    }
    Ok(())
}
