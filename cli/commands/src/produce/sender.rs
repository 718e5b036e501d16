//! Turns lines into records, and hands them to the producer.

use super::{
    Arguments,
    csv::Row,
    encoder::{Encoders, Part},
    json::JsonRecord,
    lines::take_line,
    separator,
    subjects::Subjects,
    text::{Encoding, UTF8_MARK},
};
use crate::output;
use anyhow::{Context, anyhow};
use klamm_client::ClientError;
use klamm_protocol::ErrorCode;
use klamm_registry_formats::Schema;
use klamm_sdk::{Acks, NewRecord, Producer, ProducerSettings, TopicHandle};
use klamm_types::{PartitionIndex, Str, Wall};
use serde::de::IgnoredAny;
use std::collections::BTreeMap;

#[derive(Clone, Copy)]
struct Target {
    handle: TopicHandle,
    subjects: Subjects,
}

pub struct Sender<'a> {
    arguments: &'a Arguments,
    producer: Producer,
    encoders: Encoders<'a>,
    topic: Option<Str>,
    /// The same topic, once it is looked up.
    target: Option<Target>,
    subjects: BTreeMap<Str, Subjects>,
    headers: Vec<(&'a str, Option<&'a [u8]>)>,
    /// Number of the last line; the first is 1.
    pub lines: u64,
    /// Lines of an export that name a record without its content.
    undecided: u64,
    /// Records of an export that were not known to be committed.
    uncommitted: u64,
}

impl<'a> Sender<'a> {
    pub async fn new(arguments: &'a Arguments) -> anyhow::Result<Self> {
        let settings = ProducerSettings {
            compression: arguments.compression,
            acks: if arguments.acks == "1" { Acks::Leader } else { Acks::All },
            create_topics: true,
            ..ProducerSettings::default()
        };
        let producer = Producer::new(&arguments.connection.cluster()?, settings);
        let (topic, mut encoders) = (
            arguments.topic.as_deref().map(Str::from),
            Encoders::new(&arguments.encoding, &arguments.connection),
        );
        // A wrong schema fails before the user types a line.
        if let Some(topic) = &topic {
            encoders.get(topic, Part::Key, None).await?;
            encoders.get(topic, Part::Value, None).await?;
        }
        let header = |text: &'a String| match text.split_once('=') {
            Some((name, value)) => (name, Some(value.as_bytes())),
            None => (text.as_str(), None),
        };
        let headers = arguments.header.iter().map(header).collect();
        let mut sender = Self {
            arguments,
            producer,
            encoders,
            topic,
            target: None,
            subjects: BTreeMap::new(),
            headers,
            lines: 0,
            undecided: 0,
            uncommitted: 0,
        };

        // So does a missing one, unless the input may have only tombstones, or values with their schema ids.
        let may_need_none = arguments.json || arguments.whole || arguments.tombstones;
        if let Some(topic) =
            sender.topic.clone().filter(|_| !may_need_none && !arguments.encoding.has_schema(Part::Value))
        {
            sender.subjects(&topic).await.check_plain(&topic, Part::Value)?;
        }
        Ok(sender)
    }

    /// Returns the schema of `--schema`.
    pub async fn schema(&mut self) -> anyhow::Result<Option<Schema>> {
        let topic = self.topic.as_ref().context("no topic is named")?;
        Ok(self.encoders.get(topic, Part::Value, None).await?.map(|encoder| encoder.schema.clone()))
    }

    /// Fails if the topic of the command line neither exists nor is created.
    pub async fn look_up_topic(&mut self) -> anyhow::Result<()> {
        if let Some(topic) = self.topic.clone() {
            self.target = Some(self.target_of(&topic).await?);
        }
        Ok(())
    }

    pub async fn push_rows(&mut self, rows: &[Row]) -> anyhow::Result<()> {
        for Row { line, key, json } in rows {
            self.lines = *line;
            let key = key.as_deref().or(self.arguments.key.as_deref()).map(str::as_bytes);
            self.push_pair(key, json.as_bytes()).await.with_context(|| format!("line {line}"))?;
        }
        Ok(())
    }

    pub fn summary(&self) -> String {
        let count = self.producer.topics().len();
        let only = self.topic.as_ref().or(self.producer.topics().next().filter(|_| count == 1));
        let topics = only.map_or_else(|| output::counted(count, "topic"), Str::to_string);
        let mut summary =
            format!("{} produced to {topics}", output::counted(self.producer.acknowledged(), "record"));

        if self.uncommitted > 0 {
            let lines = output::counted(self.uncommitted, "line");
            summary += &format!(", with {lines} of transactions that were not committed in the source");
        }
        if self.undecided > 0 {
            let lines = output::counted(self.undecided, "line");
            summary += &format!(", without {lines} on which the filter of the export could not decide");
        }
        summary
    }

    pub async fn push_chunk(&mut self, mut chunk: &[u8]) -> anyhow::Result<()> {
        let mut whole = self.arguments.whole.then(|| std::mem::take(&mut chunk));
        let is_text = self.arguments.input_encoding() != Encoding::Bytes;
        if is_text && self.lines == 0 && !chunk.contains(&b'\n') && chunk.trim_ascii_end().contains(&b'\r') {
            output::progress("klamm: the input is one record, because CR alone ends no line");
        }

        while let Some(line) = whole.take().or_else(|| take_line(&mut chunk)) {
            self.lines += 1;
            // `cat` leaves the mark of each file.
            let line = line.strip_prefix(UTF8_MARK).filter(|_| is_text).unwrap_or(line);
            // Files of JSON lines often have blank lines, which are no values.
            let is_json = self.arguments.json || self.arguments.encoding.has_schema(Part::Value);
            let lacks_key = |text: &str| separator::split(line, text).is_err();
            if line.trim_ascii().is_empty()
                && (is_json || self.arguments.key_separator.as_deref().is_some_and(lacks_key))
            {
                continue;
            }
            let pushed = match self.arguments.json {
                true => self.push_json(line).await,
                false => self.push_line(line).await,
            };
            pushed.with_context(|| format!("line {}", self.lines))?;
        }
        Ok(())
    }

    async fn push_line(&mut self, line: &[u8]) -> anyhow::Result<()> {
        let arguments = self.arguments;
        let (key, value) = match &arguments.key_separator {
            None => (arguments.key.as_deref().map(str::as_bytes), line),
            Some(text) => separator::split(line, text).map(|(key, value)| (Some(key), value))?,
        };

        self.push_pair(key, value).await.map_err(|error| {
            let is_cut = serde_json::from_slice::<IgnoredAny>(value).is_err_and(|error| error.is_eof());
            match is_cut && arguments.encoding.has_schema(Part::Value) && !arguments.whole {
                true => {
                    anyhow!("{error:#}; each value must be on one line, and --whole reads one indented value")
                }
                false => error,
            }
        })
    }

    async fn push_pair(&mut self, key: Option<&[u8]>, value: &[u8]) -> anyhow::Result<()> {
        let arguments = self.arguments;
        // With a schema, an empty value after a key is a tombstone, as `klamm consume` prints one.
        let has_tombstones =
            arguments.tombstones || (key.is_some() && arguments.encoding.has_schema(Part::Value));
        let value = Some(value).filter(|value| !(value.is_empty() && has_tombstones));
        if self.target.is_none() {
            self.look_up_topic().await?;
        }
        let (topic, target) = self.topic.as_ref().zip(self.target).context("no topic is named")?;

        let mut encoded = [None, None];
        for (part, json) in [(Part::Key, key), (Part::Value, value)] {
            if let Some(json) = json.filter(|_| arguments.encoding.has_schema(part)) {
                encoded[part as usize] = self.encoders.encode(topic, part, None, json).await?;
            }
        }
        let record = NewRecord {
            partition: arguments.partition.map(PartitionIndex),
            timestamp: None,
            key: encoded[0].as_deref().or(key),
            value: encoded[1].as_deref().or(value),
            headers: &self.headers,
        };
        target.subjects.check(topic, &record)?;
        push(&mut self.producer, target.handle, topic, &record, self.lines)
    }

    async fn push_json(&mut self, line: &[u8]) -> anyhow::Result<()> {
        let mut json = JsonRecord::parse(line)?;
        self.uncommitted += u64::from(json.is_uncommitted);
        if json.is_undecided {
            self.undecided += 1;
            return Ok(());
        }

        let topic = self.topic.clone().or_else(|| json.topic.as_deref().map(Str::from));
        let topic = topic.context("the record has no topic; name one on the command line")?;
        let Target { handle, subjects } = self.target_of(&topic).await?;
        let encoders = &mut self.encoders;
        let key =
            encoders.field_bytes(&topic, Part::Key, &json.key, json.is_exported, &mut json.headers).await?;
        let value = encoders
            .field_bytes(&topic, Part::Value, &json.value, json.is_exported, &mut json.headers)
            .await?;
        let own = json.headers.iter().map(|(name, value)| (name.as_str(), value.as_deref()));
        let headers: Vec<_> = own.chain(self.headers.iter().copied()).collect();
        let partition = self.arguments.partition.or(json.partition.filter(|_| !self.arguments.repartition));
        let record = NewRecord {
            partition: partition.map(PartitionIndex),
            timestamp: json.timestamp.map(Wall),
            key: key.as_deref(),
            value: value.as_deref().filter(|value| !(value.is_empty() && self.arguments.tombstones)),
            headers: &headers,
        };
        subjects.check(&topic, &record)?;
        let pushed = push(&mut self.producer, handle, &topic, &record, self.lines);
        let is_own_partition = self.arguments.partition.is_none();
        pushed.map_err(
            |error| if is_own_partition { anyhow!("{error}; --repartition ignores it") } else { error },
        )
    }

    /// A topic is looked up for its first record, so that an empty input creates none.
    async fn target_of(&mut self, topic: &Str) -> anyhow::Result<Target> {
        let handle = self.producer.topic(topic).await.map_err(|error| match error.code() {
            Some(ErrorCode::UnknownTopicOrPartition) => {
                anyhow!("topic {topic} does not exist; `klamm topics create {topic}` creates it")
            }
            _ => error.into(),
        })?;
        Ok(Target { handle, subjects: self.subjects(topic).await })
    }

    async fn subjects(&mut self, topic: &Str) -> Subjects {
        let Arguments { raw, encoding, connection, .. } = self.arguments;
        if !raw && !self.subjects.contains_key(topic) {
            self.subjects.insert(topic.clone(), Subjects::of(topic, &encoding.address, connection).await);
        }
        self.subjects.get(topic).copied().unwrap_or_default()
    }

    /// Sends the full batches, or all.
    pub async fn send(&mut self, sends_all: bool) -> anyhow::Result<()> {
        if sends_all {
            self.producer.seal();
        }
        self.producer.send().await.map_err(|error| self.locate(error))
    }

    pub async fn flush(&mut self) -> anyhow::Result<()> {
        self.producer.flush().await.map_err(|error| self.locate(error))
    }

    fn locate(&self, error: ClientError) -> anyhow::Error {
        let error = match error.code() {
            Some(ErrorCode::MessageTooLarge) => anyhow!("{error}; raise the topic's max.message.bytes"),
            _ => error.into(),
        };
        match self.producer.failed_records().map(|lines| lines.into_inner()) {
            Some((first, last)) if first == last => error.context(format!("line {first}")),
            Some((first, last)) => error.context(format!("lines {first} to {last}")),
            None => error,
        }
    }
}

fn push(
    producer: &mut Producer,
    handle: TopicHandle,
    topic: &Str,
    record: &NewRecord<'_>,
    line: u64,
) -> anyhow::Result<()> {
    producer.push_numbered(handle, record, line).map(drop).map_err(|_| {
        let (last, other) =
            (producer.partition_count(handle) - 1, record.partition.unwrap_or(PartitionIndex(-1)));
        anyhow!("topic {topic} has the partitions 0 to {last}, but not {other}")
    })
}
