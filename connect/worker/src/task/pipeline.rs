//! The converters and transformations of one task.

use super::{
    carried::Carrier,
    consumer::Received,
    errors::{Fault, Stage},
};
use crate::{
    job::Run,
    retry::{Policy, retry},
};
use bytes::Bytes;
use klamm_connect_api::{
    Converter, Error, Misfit, Origin, Plugin, Remarks, Rest, Result, SinkRecord, Surroundings, TopicSchemas,
    Trace, async_trait,
};
use klamm_connect_converters::{Expectation, HeaderConverter, converter, json::lacks_schemas};
use klamm_connect_core::{
    Data, DataError, Distortion, Distortions, Header, Problem, Record, SchemaRef, Settings, Value,
    carried::{Carried, Cause, VALUES_HEADER},
    changed,
    evolution::LogPosition,
};
use klamm_connect_transforms::{Chain, Dropped};
use klamm_registry_formats::framing::Part;
use std::{collections::BTreeSet, sync::Arc};

const BYTES: &str = "org.apache.kafka.connect.converters.ByteArrayConverter";
const STRINGS: &str = "org.apache.kafka.connect.storage.StringConverter";
const SIMPLE_HEADERS: &str = "org.apache.kafka.connect.storage.SimpleHeaderConverter";

const TOO_LARGE: Misfit = Misfit {
    cause: "too-large",
    remedy: "Records lack the text of a value that no field holds, because they would be too large with it. Add the \
             column to column.exclude.list. Or raise max.message.bytes of the topic, then \
             producer.override.max.request.size, and resync the table.",
};

/// A record for the producer.
pub struct Encoded {
    pub topic: Arc<str>,
    pub partition: Option<i32>,
    pub timestamp: Option<i64>,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Vec<(String, Option<Bytes>)>,
}

impl Encoded {
    pub fn size(&self) -> usize {
        let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
        length(&self.key)
            + length(&self.value)
            + self.headers.iter().map(|(name, value)| name.len() + length(value)).sum::<usize>()
    }

    /// The position of the header with the values that no field holds.
    pub fn values_header(&self) -> Option<usize> {
        self.headers.iter().rposition(|(name, _)| name == VALUES_HEADER)
    }
}

pub enum Outcome<T> {
    Passed(T),
    Filtered,
    Bad(Fault),
}

/// A converter with the name of its class.
struct Named<T>(T, String);

pub struct Pipeline {
    key: Named<Box<dyn Converter>>,
    value: Named<Box<dyn Converter>>,
    headers: Named<HeaderConverter>,
    expected: [Expectation; 2],
    chain: Chain,
    carrier: Carrier,
    retries: Policy,
    remarks: Remarks,
    accepted: Vec<Distortion>,
    /// Those that the source of the last decoded record has named.
    inherited: Distortions,
}

/// The changes that the user has not accepted, each with the path of its field.
type Changes = BTreeSet<(Distortion, String)>;

/// As in Kafka, a connector that names a converter gets none of the worker's settings for it.
fn build<T>(
    setting: &str,
    [worker, connector]: [&Settings; 2],
    takes_bytes: bool,
    new: impl Fn(&str, &Settings) -> Result<T, Vec<Problem>>,
) -> Result<Named<T>, Vec<Problem>> {
    let named = |settings: &Settings| {
        let class = settings.0.get(setting).map(|class| class.trim()).filter(|class| !class.is_empty())?;
        Some((class.to_owned(), settings.below(&format!("{setting}."))))
    };
    let plain = |class: &str| (class.to_owned(), Settings::default());
    let found = named(connector).or_else(|| takes_bytes.then(|| plain(BYTES))).or_else(|| named(worker));
    let found = found.or_else(|| (setting == "header.converter").then(|| plain(SIMPLE_HEADERS)));
    let (class, settings) = found.ok_or_else(|| vec![Problem::error(setting, "is missing")])?;
    let place = |one: Problem| Problem {
        key: format!("{setting}.{}", one.key).trim_end_matches('.').to_owned(),
        ..one
    };
    Ok(Named(
        new(&class, &settings).map_err(|problems| problems.into_iter().map(place).collect::<Vec<_>>())?,
        class,
    ))
}

/// Returns the formats that a sink's converters of keys and of values read.
pub fn expectations(worker: &Settings, connector: &Settings, takes_bytes: bool) -> [Expectation; 2] {
    ["key.converter", "value.converter"].map(|setting| {
        build(setting, [worker, connector], takes_bytes, |class, own| Ok(Expectation::of(class, own)))
            .map_or(Expectation::Unknown, |found| found.0)
    })
}

/// Asks a converter of its own, because that of the pipeline belongs to the task's loop.
pub struct ConverterSchemas {
    worker: Settings,
    connector: Settings,
}

impl ConverterSchemas {
    pub fn new(worker: &Settings, connector: &Settings) -> Self {
        Self { worker: worker.clone(), connector: connector.clone() }
    }
}

#[async_trait]
impl TopicSchemas for ConverterSchemas {
    async fn of(&self, topic: &str) -> Result<Vec<SchemaRef>> {
        let both = [&self.worker, &self.connector];
        let mut values = build("value.converter", both, false, |class, own| converter(class, own, false))?;

        values.0.registered(topic).await
    }
}

/// Returns from the function if the converter finds the record bad.
macro_rules! converted {
    ($outcome:expr, $stage:ident, $converter:expr) => {
        converted!($outcome, $stage, $converter, Trace::Count)
    };
    ($outcome:expr, $stage:ident, $converter:expr, $needs:expr) => {
        match $outcome.map_err(Error::from) {
            Err(Error::Data(error)) => {
                let class = $converter.1.clone();
                return Ok(Outcome::Bad(Fault { stage: Stage::$stage, class, error, needs: $needs }));
            }
            other => other?,
        }
    };
}

impl Pipeline {
    pub fn new(worker: &Settings, connector: &Settings, takes_bytes: bool) -> Result<Self, Vec<Problem>> {
        let both = [worker, connector];
        let key =
            build("key.converter", both, takes_bytes, |class, settings| converter(class, settings, true));
        let value =
            build("value.converter", both, takes_bytes, |class, settings| converter(class, settings, false));
        let lacks_schemas = ["key.converter", "value.converter"].map(|setting| {
            build(setting, both, takes_bytes, |class, own| Ok(lacks_schemas(class, own)))
                .is_ok_and(|found| found.0)
        });
        match (
            key,
            value,
            build("header.converter", both, takes_bytes, HeaderConverter::new),
            Chain::new(connector),
        ) {
            (Ok(key), Ok(value), Ok(headers), Ok(chain)) => Ok(Self {
                key,
                value,
                headers,
                expected: expectations(worker, connector, takes_bytes),
                chain,
                carrier: Carrier::new(connector, lacks_schemas),
                retries: Policy::of_converters(connector),
                remarks: Remarks::default(),
                accepted: Distortion::accepted(connector),
                inherited: Distortions::default(),
            }),
            (key, value, headers, chain) => Err([key.err(), value.err(), headers.err(), chain.err()]
                .into_iter()
                .flatten()
                .flatten()
                .collect()),
        }
    }

    pub fn report_to(&mut self, remarks: &Remarks) {
        self.remarks = remarks.clone();
    }

    /// Follows a record that has passed. Returns those of its key, and of its value.
    fn take_changes(&mut self) -> [Changes; 2] {
        let [of_key, mut of_value] = self.chain.take_distortions();
        of_value.0.append(&mut self.inherited.0);

        [(of_key, self.key.0.take_distortions()), (of_value, self.value.0.take_distortions())].map(
            |(chain, own)| {
                own.0.into_iter().chain(chain.0).filter(|(one, _)| !self.accepted.contains(one)).collect()
            },
        )
    }

    /// Follows [`Pipeline::decode`]. Returns the faults of the key and of the value, if they are not exact.
    pub(super) fn find_changes(&mut self, record: &Record, restores_rests: bool) -> [Option<Fault>; 2] {
        let [of_key, mut of_value] = self.take_changes();
        if !restores_rests && !self.accepted.contains(&Distortion::Overflow) {
            of_value.extend(Rest::overflows(record).map(|field| (Distortion::Overflow, field.to_owned())));
        }

        [(of_key, Stage::KeyConverter, &self.key.1), (of_value, Stage::ValueConverter, &self.value.1)].map(
            |(changes, stage, class)| {
                let (distortion, path) = changes.first()?;
                let part = if matches!(stage, Stage::KeyConverter) { "key" } else { "value" };
                let error = DataError(format!("the {part}: {}", distortion.refusal(path)));
                Some(Fault { stage, class: class.clone(), error, needs: Trace::DeadLetter })
            },
        )
    }

    /// For a sink.
    pub fn serving(mut self, plugin: &dyn Plugin) -> Self {
        self.carrier.serve(plugin);
        if self.chain.compares_headers() && self.headers.1.contains("SimpleHeader") {
            let exact = HeaderConverter::new(STRINGS, &Settings::default()).expect("it needs no settings");
            self.headers = Named(exact, STRINGS.to_owned());
        }
        self
    }

    pub fn keep_plain_values(&mut self) {
        self.carrier.keep_plain_values();
    }

    pub fn has_dropped_truncate(&self) -> bool {
        self.chain.dropped() == Some(Dropped::Truncate)
    }

    fn transform(&mut self, record: Record, offset: Option<i64>) -> Outcome<Record> {
        match self.chain.apply(record, offset) {
            Ok(None) if self.chain.dropped() == Some(Dropped::OutboxUpdate) => {
                self.remarks.record_incident(
                    "outbox update",
                    "EventRouter has skipped an UPDATE of the outbox table",
                    "Insert a row for each event. If updates are expected, set table.op.invalid.behavior=warn.",
                );
                Outcome::Filtered
            }
            Ok(record) => record.map_or(Outcome::Filtered, Outcome::Passed),
            Err(failure) => Outcome::Bad(Fault {
                stage: Stage::Transformation,
                class: failure.class.to_owned(),
                error: failure.error,
                needs: Trace::Count,
            }),
        }
    }

    pub(super) async fn encode(&mut self, run: &Run, record: Record) -> Result<Outcome<Encoded>> {
        let mut record = match self.transform(record, None) {
            Outcome::Passed(record) => record,
            Outcome::Filtered => return Ok(Outcome::Filtered),
            Outcome::Bad(fault) => return Ok(Outcome::Bad(fault)),
        };
        self.carrier.remove_accepted(&mut record);

        let topic = &record.topic;
        let key = converted!(
            retry!(run, self.retries, self.key.0.encode(topic, &record.key)),
            KeyConverter,
            self.key
        );
        let value = converted!(
            retry!(run, self.retries, self.value.0.encode(topic, &record.value)),
            ValueConverter,
            self.value
        );

        let types = [
            self.carrier.describe(0, &record, key.as_ref()),
            self.carrier.describe(1, &record, value.as_ref()),
        ];
        let Record { topic, partition, timestamp, headers: plain, .. } = record;
        let mut headers = Vec::with_capacity(plain.len() + types.len());
        for Header { name, data } in plain.into_iter().chain(types.into_iter().flatten()) {
            headers.push((name, converted!(self.headers.0.encode(&data), HeaderConverter, self.headers)));
        }

        // A changed key can be that of another row, and the right one would go to another partition.
        let [of_key, of_value] = self.take_changes();
        if let Some((distortion, path)) = of_key.first() {
            return Err(Error::Fatal(format!(
                "a key for {topic}: {} Only the last choice keeps the bytes of keys; the others need a new topic.",
                distortion.refusal(path)
            )));
        }
        for (distortion, path) in of_value {
            let misfit = Misfit { cause: distortion.cause(), remedy: distortion.remedy() };
            let field = if path.is_empty() { topic.to_string() } else { format!("{topic}.{path}") };
            self.remarks.count_misfits(misfit, &field, 1);
            headers.push((changed::HEADER.to_owned(), Some(changed::print(distortion, &path).into())));
        }
        Ok(Outcome::Passed(Encoded { topic, partition, timestamp, key, value, headers }))
    }

    /// Takes a source's record to a `sink` without a converter for its value, which could hide a change. The key must
    /// have the same bytes as in the topic. `place` gives it an origin.
    pub(super) async fn hand_over(
        &mut self,
        sink: &mut Self,
        run: &Run,
        record: Record,
        place: impl FnOnce(Arc<str>, Option<&Bytes>) -> Origin,
    ) -> Result<Outcome<SinkRecord>> {
        let mut record = match self.transform(record, None) {
            Outcome::Passed(record) => record,
            Outcome::Filtered => return Ok(Outcome::Filtered),
            Outcome::Bad(fault) => return Ok(Outcome::Bad(fault)),
        };

        let topic = record.topic.clone();
        let key = converted!(
            retry!(run, self.retries, self.key.0.encode(&topic, &record.key)),
            KeyConverter,
            self.key
        );
        let types = self.carrier.describe(0, &record, key.as_ref());
        let text = types.as_ref().map(|types| self.headers.0.encode(&types.data)).transpose()?.flatten();
        let header =
            |name: &str| text.clone().filter(|_| types.as_ref().is_some_and(|types| types.name == name));

        record.key =
            converted!(sink.decode_key(run, &topic, key.as_ref(), &header).await, KeyConverter, sink.key);
        record.headers.extend(types.clone());
        let origin =
            Origin { logged: LogPosition::of_event(&record.value.value), ..place(topic, key.as_ref()) };
        record.partition = Some(origin.partition.1);

        let outcome = sink.receive(record, origin);
        self.take_changes();
        sink.take_changes();
        outcome
    }

    /// Leaves out texts of the header until the record fits, because a source does not stop for a value.
    pub(super) fn shorten(&mut self, record: &mut Encoded, bytes_max: usize) -> Result<()> {
        let Some(at) = record.values_header().filter(|_| record.size() > bytes_max) else { return Ok(()) };
        let Value::String(text) = self.headers.0.decode(record.headers[at].1.as_ref())?.value else {
            return Ok(());
        };

        let mut all = Carried::parse(&text);
        while record.size() > bytes_max && self.carrier.omit_text(&mut all) {
            let Some(header) = Carried::header(&all) else {
                record.headers.remove(at);
                break;
            };
            record.headers[at].1 = self.headers.0.encode(&header.data)?;
        }

        for omitted in all.iter().filter(|one| one.cause == Cause::TooLarge) {
            let field = format!("{}.{}", record.topic, omitted.fields().join("."));
            self.remarks.count_misfits(TOO_LARGE, &field, 1);
        }
        Ok(())
    }

    pub(super) async fn decode(&mut self, run: &Run, received: &Received) -> Result<Outcome<SinkRecord>> {
        let (topic, partition) = &received.origin.partition;
        let raw = &received.record;
        let header = |name: &str| raw.headers.iter().rfind(|one| *one.key == *name.as_bytes())?.value.clone();
        let surroundings = Surroundings { header: &header };

        let expected = self.expected;
        let advise = |part: Part, decoded: Result<Data>| match decoded {
            Err(Error::Data(error)) => Err(Error::Data(match expected[part as usize].mismatch(part, raw) {
                Some(mismatch) => mismatch.explain(&error),
                None => error,
            })),
            other => other,
        };

        let key = self.decode_key(run, topic, raw.key.as_ref(), &header).await;
        let key = converted!(advise(Part::Key, key), KeyConverter, self.key);
        let mut value = converted!(
            match self.carrier.read(1, raw.value.as_ref(), &header) {
                Some(typed) => typed.map_err(Error::from),
                None => advise(
                    Part::Value,
                    retry!(
                        run,
                        self.retries,
                        self.value.0.decode_fetched(topic, raw.value.as_ref(), surroundings)
                    )
                ),
            },
            ValueConverter,
            self.value
        );
        let changes = raw.headers.iter().filter_map(|one| changed::parse(&one.key, one.value.as_ref()?));
        self.inherited = changed::undo(changes, &mut value.value);

        let mut headers = Vec::with_capacity(raw.headers.len());
        for header in &raw.headers {
            let data =
                converted!(self.headers.0.decode(header.value.as_ref()), HeaderConverter, self.headers);
            headers.push(Header { name: String::from_utf8_lossy(&header.key).into_owned(), data });
        }
        let (partition, timestamp) = (Some(*partition), Some(raw.timestamp.0).filter(|time| *time >= 0));
        let origin = Origin { logged: LogPosition::of_event(&value.value), ..received.origin.clone() };
        let record = Record { topic: topic.clone(), partition, timestamp, key, value, headers };
        self.receive(record, origin)
    }

    /// Returns the key before the SMTs, unless it cannot be read.
    pub(super) async fn peek_key(
        &mut self,
        run: &Run,
        Received { origin, record }: &Received,
    ) -> Option<Data> {
        let header =
            |name: &str| record.headers.iter().rfind(|one| *one.key == *name.as_bytes())?.value.clone();
        self.decode_key(run, &origin.partition.0, record.key.as_ref(), &header).await.ok()
    }

    async fn decode_key(
        &mut self,
        run: &Run,
        topic: &str,
        key: Option<&Bytes>,
        header: &(dyn Fn(&str) -> Option<Bytes> + Sync),
    ) -> Result<Data> {
        match self.carrier.read(0, key, header) {
            Some(typed) => Ok(typed?),
            None => retry!(run, self.retries, self.key.0.decode_fetched(topic, key, Surroundings { header })),
        }
    }

    fn receive(&mut self, record: Record, origin: Origin) -> Result<Outcome<SinkRecord>> {
        Ok(match self.transform(record, Some(origin.offset)) {
            Outcome::Passed(mut record) => {
                converted!(self.carrier.receive(&mut record), ValueConverter, self.value, Trace::DeadLetter);
                Outcome::Passed(SinkRecord { record, origin })
            }
            Outcome::Filtered => Outcome::Filtered,
            Outcome::Bad(fault) => Outcome::Bad(fault),
        })
    }
}
