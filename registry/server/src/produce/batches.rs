//! Turns the body of a request into batches. A mistake in any record refuses the request before anything is written.

use super::{
    answer::{PARTITION_NOT_FOUND, Refusal},
    host::{Round, Target},
};
use base64::{Engine, engine::general_purpose::STANDARD_PAD_INDIFFERENT};
use klamm_records::{BatchBuilder, Compression};
use klamm_registry_formats::json::{Json, Order, parse_record};
use klamm_sdk::partition_of;
use klamm_types::{Offset, PartitionIndex, Wall};
use std::collections::BTreeMap;

/// Bounds the response, which has an entry for each record.
const RECORDS_MAX: usize = 10_000;

/// Upper limit of what a record takes beside its key, value and headers; also that of a header.
const OVERHEAD_BYTES: usize = 32;

/// The REST Proxy also ignores the schemas in requests with JSON or binary records.
const REQUEST_FIELDS: &[&str] =
    &["records", "key_schema", "key_schema_id", "value_schema", "value_schema_id"];
const RECORD_FIELDS: &[&str] = &["key", "value", "partition", "timestamp", "headers"];
const HEADER_FIELDS: &[&str] = &["key", "value"];

/// The form of keys and values in the request.
#[derive(Clone, Copy)]
pub(super) enum Format {
    Json,
    /// Strings in Base64.
    Binary,
}

/// The parts of the request outside of its body.
#[derive(Clone, Copy)]
pub(super) struct Context {
    pub format: Format,
    pub target: Target,
    /// The partition in the path.
    pub partition: Option<i32>,
    pub now: Wall,
}

#[derive(Default)]
pub(super) struct Batches {
    /// The batches of a partition are in successive rounds, which keeps its records in order.
    pub rounds: Vec<Round>,
    /// In the order of the request.
    pub places: Vec<Place>,
    /// The round of each partition's last batch, and its index in that.
    open: BTreeMap<PartitionIndex, (usize, usize)>,
}

pub(super) struct Place {
    pub partition: PartitionIndex,
    pub round: usize,
    pub batch: usize,
    pub index: i32,
}

struct Record<'a> {
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    headers: Vec<(&'a str, Option<Vec<u8>>)>,
    partition: Option<i32>,
    timestamp: Wall,
}

impl Batches {
    pub fn parse(body: &[u8], context: &Context) -> Result<Self, Refusal> {
        let unreadable = |error: String| Refusal::new(400, format!("The body cannot be read: {error}."));
        let text = str::from_utf8(body).map_err(|error| unreadable(error.to_string()))?;
        let request = parse_record(text.trim_start_matches('\u{feff}'));
        let request = request.map_err(|error| unreadable(error.to_string()))?;

        let records = request.get("records").map(Json::items).unwrap_or_default();
        if records.is_empty() {
            return Err(Refusal::new(
                422,
                r#"The body must have records, as in {"records": [{"value": ...}]}."#,
            ));
        }
        if records.len() > RECORDS_MAX {
            return Err(Refusal::new(413, format!("A request may have at most {RECORDS_MAX} records.")));
        }
        check_fields(&request, REQUEST_FIELDS)
            .map_err(|mistake| Refusal::new(422, format!("The body {mistake}.")))?;

        let mut batches = Self::default();
        for (index, record) in records.iter().enumerate() {
            let record = Record::read(record, context)
                .map_err(|mistake| Refusal::new(422, format!("records[{index}] {mistake}.")))?;
            batches.push(record.choose_partition(&context.target)?, &record, context.target.batch_bytes_max);
        }
        Ok(batches)
    }

    /// A record that is too large for the topic gets a batch of its own, so the leader refuses no other one with it.
    fn push(&mut self, partition: PartitionIndex, record: &Record<'_>, batch_bytes_max: usize) {
        let last = self.open.get(&partition).copied();
        let has_room = |&(round, batch): &(usize, usize)| {
            self.rounds[round][batch].1.size_bytes() + record.size_bytes() <= batch_bytes_max
        };
        let (round, batch) = match last.filter(has_room) {
            Some(open) => open,
            None => self.begin_batch(partition, last.map_or(0, |(round, _)| round + 1)),
        };

        let builder = &mut self.rounds[round][batch].1;
        self.places.push(Place { partition, round, batch, index: builder.record_count() });
        let headers = Vec::from_iter(record.headers.iter().map(|(key, value)| (*key, value.as_deref())));
        builder.push(record.timestamp, record.key.as_deref(), record.value.as_deref(), &headers);
    }

    fn begin_batch(&mut self, partition: PartitionIndex, round: usize) -> (usize, usize) {
        if round == self.rounds.len() {
            self.rounds.push(Round::new());
        }

        let place = (round, self.rounds[round].len());
        self.rounds[round].push((partition, BatchBuilder::new(Offset(0), Compression::None)));
        self.open.insert(partition, place);
        place
    }
}

impl<'a> Record<'a> {
    /// The error continues a sentence about the record. It contains no key and no value.
    fn read(record: &'a Json, context: &Context) -> Result<Self, String> {
        check_fields(record, RECORD_FIELDS)?;

        let partition = read_number(record, "partition")?;
        if partition.zip(context.partition).is_some_and(|(own, of_path)| own != of_path) {
            return Err("has another partition than the path".to_owned());
        }

        let headers = match field(record, "headers") {
            None => &[][..],
            Some(headers) => headers.as_array().ok_or("has headers that are no array")?,
        };
        Ok(Self {
            key: read_bytes(record, "key", context.format)?,
            value: read_bytes(record, "value", context.format)?,
            headers: headers.iter().map(read_header).collect::<Result<_, _>>()?,
            partition: partition.or(context.partition),
            timestamp: read_number(record, "timestamp")?.map_or(context.now, Wall),
        })
    }

    fn choose_partition(&self, target: &Target) -> Result<PartitionIndex, Refusal> {
        let count = target.partition_count;
        match (self.partition, &self.key) {
            (Some(index), _) if usize::try_from(index).is_ok_and(|index| index < count) => {
                Ok(PartitionIndex(index))
            }
            (Some(index), _) => {
                let text = format!(
                    "Partition not found. The topic has the partitions 0 to {}, not {index}.",
                    count - 1
                );
                Err(Refusal::new(PARTITION_NOT_FOUND, text))
            }
            (None, Some(key)) => Ok(PartitionIndex(partition_of(key, count) as i32)),
            (None, None) => Ok(target.keyless),
        }
    }

    fn size_bytes(&self) -> usize {
        let length = |bytes: &Option<Vec<u8>>| bytes.as_ref().map_or(0, Vec::len);
        let headers = self.headers.iter().map(|(key, value)| OVERHEAD_BYTES + key.len() + length(value));
        OVERHEAD_BYTES + length(&self.key) + length(&self.value) + headers.sum::<usize>()
    }
}

/// A misspelt `value` would otherwise make a tombstone.
fn check_fields(object: &Json, known: &[&str]) -> Result<(), String> {
    if object.as_object().is_none() {
        return Err(format!("is {}, but must be an object", object.kind()));
    }

    match object.members().iter().find(|(name, _)| !known.contains(&name.as_str())) {
        Some((name, _)) => {
            Err(format!("has the unknown field {name:.100}; the fields are {}", known.join(", ")))
        }
        None => Ok(()),
    }
}

/// `null` counts as absent.
fn field<'a>(object: &'a Json, name: &str) -> Option<&'a Json> {
    object.get(name).filter(|value| !matches!(value, Json::Null))
}

fn read_number<T: TryFrom<u64>>(object: &Json, name: &str) -> Result<Option<T>, String> {
    let Some(value) = field(object, name) else { return Ok(None) };
    let number = value.as_integer::<u64>().and_then(|number| T::try_from(number).ok());
    number.map(Some).ok_or_else(|| format!("has a {name} that is no whole number, or is out of range"))
}

/// JSON is written without spaces and needless escapes, so a key has the same partition from each client.
fn read_bytes(object: &Json, name: &str, format: Format) -> Result<Option<Vec<u8>>, String> {
    let Some(value) = field(object, name) else { return Ok(None) };
    match format {
        Format::Json => Ok(Some(value.print(Order::AsWritten).into_bytes())),
        Format::Binary => {
            let bytes = value.as_str().and_then(|text| STANDARD_PAD_INDIFFERENT.decode(text).ok());
            bytes.map(Some).ok_or_else(|| format!("has a {name} that is no string in Base64"))
        }
    }
}

fn read_header(header: &Json) -> Result<(&str, Option<Vec<u8>>), String> {
    let of_header = |mistake| format!("has a header that {mistake}");
    check_fields(header, HEADER_FIELDS).map_err(of_header)?;

    let key = header.text("key").ok_or("has a header whose key is no string")?;
    Ok((key, read_bytes(header, "value", Format::Binary).map_err(of_header)?))
}
