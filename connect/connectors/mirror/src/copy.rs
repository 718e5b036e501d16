//! The task that copies records.

use crate::{
    clusters::{self, Clusters, failed},
    formats::{Pair, data, position},
    keys,
    syncs::Writer,
};
use klamm_connect_api::{
    Context, Error, MemoryShare, Position, Remarks, Result, SourceRecord, SourceTask, TopicPartition,
    async_trait,
};
use klamm_connect_core::{Header, Properties, Record, Settings};
use klamm_protocol::ErrorCode;
use klamm_sdk::Position as Start;
use klamm_sdk::{Cluster, Fetched, PartitionKey, Reader, ReaderSettings};
use klamm_types::{Offset, PartitionIndex, TopicId};
use serde_json::json;
use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
    sync::Arc,
    time::Duration,
};
use tokio::time::Instant;

/// A poll ends with the record that reaches one of these. A fetch can unpack to hundreds of times its size.
const POLL_RECORDS: usize = 8192;
const POLL_BYTES: usize = 4 << 20;

/// The entry of an offset with the id of its topic. MirrorMaker ignores it, and writes its own offsets without it.
const TOPIC_ID: &str = "klamm_topic_id";
/// The time between two comparisons of the ids, while a partition cannot be read.
const ID_INTERVAL: Duration = Duration::from_secs(1);

/// As `topic-0,topic-1`.
const ASSIGNED: &str = "task.assigned.partitions";

pub fn divide(partitions: &[PartitionKey], most: usize) -> Vec<Properties> {
    let count = partitions.len().min(most).max(1);
    let task = |index: usize| {
        let own =
            partitions.iter().skip(index).step_by(count).map(|(topic, index)| format!("{topic}-{index}"));
        Properties::from([(ASSIGNED.to_owned(), own.collect::<Vec<_>>().join(","))])
    };
    (0..count).map(task).collect()
}

fn assigned(settings: &Settings) -> Vec<PartitionKey> {
    let parse = |text: &str| {
        let (topic, index) = text.rsplit_once('-')?;
        Some((topic.into(), PartitionIndex(index.parse().ok()?)))
    };
    settings.0.get(ASSIGNED).into_iter().flat_map(|list| list.split(',')).filter_map(parse).collect()
}

struct Route {
    remote: Arc<str>,
    position: Arc<Position>,
    /// The topic to which the reader's offset belongs. Zero if that is unknown.
    id: TopicId,
}

/// The part of a fetch that no poll has returned yet. It is unpacked one batch at a time.
struct Rest {
    partition: PartitionKey,
    records: Box<dyn Iterator<Item = klamm_sdk::Result<klamm_records::Record>> + Send>,
}

pub struct Task {
    source: Cluster,
    reader: Reader,
    /// One half is for fetches, and the other for a poll and its copy in the producer.
    memory: MemoryShare,
    /// `None` before the first poll.
    compared_at: Option<Instant>,
    rest: Option<Rest>,
    routes: BTreeMap<PartitionKey, Route>,
    syncs: Option<Writer>,
    /// The source's offsets of each poll that is not yet written.
    unwritten: VecDeque<(PartitionKey, Vec<i64>)>,
    /// The last error of the reader, until it can read all partitions again.
    obstacle: Option<String>,
    expired: Option<(TopicPartition, Range<i64>)>,
    remarks: Remarks,
}

impl Task {
    pub async fn start(settings: &Settings, context: &Context) -> Result<Self> {
        let Clusters { source, syncs, names, .. } = Clusters::open(settings, context).await?;
        let client = clusters::source_client(settings);
        let has = |name: &str, value: &str| {
            client.get(name).is_some_and(|own| own.trim().eq_ignore_ascii_case(value))
        };
        let reading = ReaderSettings {
            read_committed: !has("isolation.level", "read_uncommitted"),
            partition_bytes: 1 << 20,
            rewind_past_end: true,
            rack: client.get("client.rack").map_or("", |rack| rack.trim()).into(),
            ..ReaderSettings::default()
        };
        let (mut reader, mut routes, mut new) = (Reader::new(&source, reading), BTreeMap::new(), Vec::new());
        for key in assigned(settings) {
            let position = position(json!({"cluster": names.source, "partition": key.1.0, "topic": &*key.0}));
            let stored = context.offsets.get(&position).await?;
            let id = stored.as_ref().and_then(|stored| stored.get(TOPIC_ID)?.as_str());
            let id = TopicId(id.unwrap_or_default().parse().unwrap_or_default());
            if !id.0.is_zero() {
                reader.pin(key.0.clone(), id);
            }

            // The stored offset is that of the last record that was copied.
            match stored.and_then(|stored| stored.get("offset")?.as_i64()) {
                Some(last @ 0..) => reader.assign(key.clone(), Offset(last.saturating_add(1)), None),
                _ if has("auto.offset.reset", "latest") => new.push(key.clone()),
                _ => reader.assign(key.clone(), Offset(0), None),
            }
            routes.insert(
                key.clone(),
                Route { remote: (*names.remote(&key.0)).into(), position: Arc::new(position), id },
            );
        }
        if !new.is_empty() {
            for (key, end) in source.offsets(&new, Start::End).await.map_err(failed)? {
                reader.assign(key, end, None);
            }
        }
        let syncs = settings
            .flag(&keys::SYNCS)
            .then(|| Writer::new(syncs, names.syncs(), settings.number(&keys::LAG)));

        Ok(Self {
            source,
            reader,
            memory: context.memory.fetches.join(),
            compared_at: None,
            rest: None,
            routes,
            syncs,
            unwritten: VecDeque::new(),
            obstacle: None,
            expired: None,
            remarks: context.remarks.clone(),
        })
    }

    /// Binds the reader to the present topics, and reads each that was created again from its beginning.
    async fn compare_ids(&mut self) -> Result<()> {
        let mut names: Vec<_> = self.routes.keys().map(|key| key.0.clone()).collect();
        names.dedup();
        let metadata = self.source.metadata(Some(names.as_slice())).await.map_err(failed)?;
        let ids: BTreeMap<_, _> =
            metadata.topics.iter().map(|topic| (topic.name.clone(), topic.id)).collect();

        for (key, route) in &mut self.routes {
            let Some(&id) = ids.get(&key.0) else { continue };
            if id != route.id && !id.0.is_zero() && !route.id.0.is_zero() {
                let (topic, index) = key;
                tracing::warn!(%topic, partition = index.0, "the topic was created again");
                self.remarks.record_incident(
                    &format!("id of {topic}"),
                    format!("{topic} was recreated or restored, so {} has the records of both topics", route.remote),
                    "The last records of the former topic may be missing. If its records are obsolete, delete them \
                     from the copy.",
                );
                self.reader.assign(key.clone(), Offset(0), None);
            }
            route.id = id;
            self.reader.pin(key.0.clone(), id);
        }
        self.compared_at = Some(Instant::now());
        Ok(())
    }

    fn accept(&mut self, fetched: Fetched) -> Result<Vec<SourceRecord>> {
        let (topic, index) = &fetched.partition;
        if let Some(lost) = fetched.lost.as_ref().filter(|lost| lost.start.0 > 0) {
            let wanted = lost.start.0;
            let next = lost.end.0;
            tracing::warn!(%topic, partition = index.0, wanted, next, "the source no longer has the next offset");

            // A stored offset does not pass the marker that ends a transaction, so a gap of one proves no loss.
            self.expired = (next - wanted > 1).then(|| ((Arc::from(&**topic), index.0), wanted..next));

            if next < wanted {
                self.remarks.record_incident(
                    &format!("truncation of {topic}"),
                    format!("the source has truncated {topic}-{index} below offset {wanted}"),
                    format!(
                        "The mirror continues at offset {next}, so check the copy for duplicates and for records \
                         that the source has lost."
                    ),
                );
            }
        }

        self.records(Rest { partition: fetched.partition.clone(), records: Box::new(fetched.into_records()) })
    }

    fn records(&mut self, mut rest: Rest) -> Result<Vec<SourceRecord>> {
        let partition = rest.partition.clone();
        let Some(route) = self.routes.get(&partition) else { return Ok(Vec::new()) };
        let id = route.id.to_string();

        let mut records = Vec::new();
        let mut offsets = Vec::new();
        let mut bytes = 0;
        while let Some(record) = rest.records.next() {
            // The reader has moved on, so a repeated poll would skip these records.
            let record = record.map_err(|error| Error::Fatal(error.to_string()))?;
            bytes += size(&record);

            let headers = record.headers.into_iter().map(|header| Header {
                name: String::from_utf8_lossy(&header.key).into_owned(),
                data: data(header.value),
            });
            let copy = Record {
                topic: route.remote.clone(),
                partition: Some(partition.1.0),
                timestamp: Some(record.timestamp.0).filter(|millis| *millis >= 0),
                key: data(record.key),
                value: data(record.value),
                headers: headers.collect(),
            };
            let offset = Some(position(json!({"offset": record.offset.0, TOPIC_ID: id})));
            records.push(SourceRecord { record: copy, partition: route.position.clone(), offset });
            offsets.push(record.offset.0);

            if records.len() >= POLL_RECORDS || bytes >= POLL_BYTES.min(self.memory.guaranteed() / 4) {
                self.rest = Some(rest);
                break;
            }
        }

        if !offsets.is_empty() {
            self.unwritten.push_back((partition, offsets));
        }
        Ok(records)
    }
}

/// The bytes of its copy. An empty header takes memory too.
fn size(record: &klamm_records::Record) -> usize {
    let names: usize = record.headers.iter().map(|header| size_of::<Header>() + header.key.len()).sum();
    let values = record.headers.iter().map(|header| &header.value).chain([&record.key, &record.value]);
    names + values.flatten().map(|bytes| bytes.len()).sum::<usize>()
}

#[async_trait]
impl SourceTask for Task {
    async fn poll(&mut self) -> Result<Vec<SourceRecord>> {
        if let Some(syncs) = &mut self.syncs {
            syncs.write_if_due(&self.remarks).await;
        }
        if let Some(rest) = self.rest.take() {
            return self.records(rest);
        }
        if self.routes.is_empty() {
            tokio::time::sleep(ReaderSettings::default().wait).await;
        }

        // The fetches name the ids, so those for a topic that was created again fail.
        if self.compared_at.is_none_or(|at| at.elapsed() >= ID_INTERVAL && self.reader.is_failing()) {
            self.compare_ids().await?;
        }

        self.reader.limit_memory(self.memory.guaranteed() / 2);
        let fetched = self.reader.next().await;
        let error = fetched.as_ref().err().map(ToString::to_string);
        self.obstacle = error.or(self.obstacle.take()).filter(|_| self.reader.is_failing());
        match fetched {
            Ok(Some(fetched)) => self.accept(fetched),
            Ok(None) => Ok(Vec::new()),
            // A deleted topic must not hold up the others until the next search for topics.
            Err(error)
                if matches!(
                    error.code(),
                    Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId)
                ) =>
            {
                Ok(Vec::new())
            }
            Err(error) => Err(failed(error)),
        }
    }

    fn obstacle(&self) -> Option<String> {
        self.obstacle.clone()
    }

    fn take_expired(&mut self) -> Option<(TopicPartition, Range<i64>)> {
        self.expired.take()
    }

    async fn written(&mut self, offsets: &[Option<i64>]) -> Result<()> {
        if offsets.is_empty() {
            return Ok(());
        }
        let poll = self.unwritten.pop_front().filter(|(_, upstream)| upstream.len() == offsets.len());
        let (partition, upstream) =
            poll.ok_or(Error::Restart("the written records match no poll".to_owned()))?;
        if let Some(syncs) = &mut self.syncs {
            let pair = |(upstream, downstream): (i64, &Option<i64>)| {
                Some(Pair { upstream, downstream: (*downstream)? })
            };
            syncs.add(partition, upstream.into_iter().zip(offsets).filter_map(pair));
        }
        Ok(())
    }
}
