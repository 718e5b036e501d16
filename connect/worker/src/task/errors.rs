//! The handling of a bad record: `errors.tolerance`, the log and the dead-letter topic.

use super::{clients::Output, pipeline::Encoded};
use crate::{
    job::Run,
    retry::{BROKERS, retry},
    worker::Resolved,
};
use bytes::Bytes;
use klamm_connect_api::{Error, Result, Tolerance, TopicPartition, Trace};
use klamm_connect_converters::names_converter;
use klamm_connect_core::{DataError, Settings, common};
use klamm_sdk::NewTopic;
use std::sync::Arc;

/// Programs that read dead letters expect a class of Java.
const EXCEPTION: &str = "org.apache.kafka.connect.errors.DataException";

#[derive(Clone, Copy, Debug)]
pub enum Stage {
    Transformation,
    KeyConverter,
    ValueConverter,
    HeaderConverter,
    Produce,
    Put,
}

impl Stage {
    pub fn name(self) -> &'static str {
        match self {
            Self::Transformation => "TRANSFORMATION",
            Self::KeyConverter => "KEY_CONVERTER",
            Self::ValueConverter => "VALUE_CONVERTER",
            Self::HeaderConverter => "HEADER_CONVERTER",
            Self::Produce => "KAFKA_PRODUCE",
            Self::Put => "TASK_PUT",
        }
    }
}

pub struct Fault {
    pub stage: Stage,
    pub class: String,
    pub error: DataError,
    pub needs: Trace,
}

pub struct BadRecords {
    pub tolerance: Tolerance,
    logs: bool,
}

impl BadRecords {
    pub fn of(settings: &Settings) -> Self {
        Self { tolerance: Tolerance::of(settings), logs: settings.read(&common::LOG_ENABLE) }
    }

    /// Fails unless the task may skip the record. `place` says which record it is.
    pub fn admit(&self, run: &Run, place: &str, Fault { stage, class, error, needs }: &Fault) -> Result<()> {
        let metrics = run.worker.metrics.of(&run.job);
        let mut metrics = metrics.lock();
        metrics.failures += 1;
        if !self.tolerance.skips(*needs) {
            // With the wrong converter, the tolerance would skip all records.
            let hint = if names_converter(error) { String::new() } else { format!("; {}", needs.hint()) };
            return Err(Error::Fatal(format!("{error} ({class} at {place}{hint})")));
        }
        run.ledger.lock().count_rejected(stage.name(), format!("{error}; {class} at {place}"));
        metrics.skipped += 1;
        let count = metrics.skipped;

        // Records must not vanish without any word, so the first, the tenth, the hundredth and so on are logged.
        if self.logs || count == 10_u64.pow(count.ilog10()) {
            tracing::warn!(place, stage = stage.name(), class, %error, count, "a rejected record is skipped");
        }
        Ok(())
    }
}

pub struct DeadLetters {
    topic: Arc<str>,
    has_context: bool,
    output: Box<dyn Output>,
}

impl DeadLetters {
    /// Creates the topic if it is missing.
    pub async fn open(run: &Run, resolved: &Resolved) -> Result<Option<Self>> {
        let settings = &resolved.settings;
        let Some(topic) = settings.read(&common::DEAD_LETTER_TOPIC) else { return Ok(None) };

        let mut output = run.worker.clients.output(run, resolved)?;
        let replicas = match settings.given(&common::DEAD_LETTER_REPLICAS) {
            Some(_) => settings.read(&common::DEAD_LETTER_REPLICAS),
            None => retry!(run, BROKERS, output.default_replicas())?,
        };
        let definition =
            NewTopic { name: topic.as_str().into(), partitions: 1, replicas, config: Default::default() };
        retry!(run, BROKERS, output.create_topic(&definition))?;

        Ok(Some(Self {
            topic: topic.into(),
            has_context: settings.read(&common::DEAD_LETTER_HEADERS),
            output,
        }))
    }

    pub async fn push(
        &mut self,
        run: &Run,
        origin: &TopicPartition,
        raw: &klamm_records::Record,
        fault: &Fault,
    ) -> Result<()> {
        let own = raw
            .headers
            .iter()
            .map(|header| (String::from_utf8_lossy(&header.key).into_owned(), header.value.clone()));
        let context = [
            ("topic", origin.0.to_string()),
            ("partition", origin.1.to_string()),
            ("offset", raw.offset.0.to_string()),
            ("connector.name", run.job.connector.clone()),
            ("task.id", run.job.task.unwrap_or_default().to_string()),
            ("stage", fault.stage.name().to_owned()),
            ("class.name", fault.class.clone()),
            ("exception.class.name", EXCEPTION.to_owned()),
            ("exception.message", fault.error.to_string()),
            ("exception.stacktrace", format!("{EXCEPTION}: {}\n", fault.error)),
        ];
        let context =
            context.map(|(name, value)| (format!("__connect.errors.{name}"), Some(Bytes::from(value))));
        let letter = Encoded {
            topic: self.topic.clone(),
            partition: None,
            timestamp: Some(raw.timestamp.0).filter(|time| *time >= 0),
            key: raw.key.clone(),
            value: raw.value.clone(),
            headers: own.chain(context.into_iter().filter(|_| self.has_context)).collect(),
        };
        run.worker.metrics.of(&run.job).lock().dead_letters += 1;
        self.output.push(run, &letter, 0).await
    }

    /// No offset may pass a record before this has returned.
    pub async fn flush(&mut self, run: &Run) -> Result<()> {
        self.output.flush(run).await.map(drop)
    }
}
