//! The decoders that a person can choose for keys and values: numbers as Kafka's serializers write them, Protobuf,
//! Thrift, XML, and the records of Kafka's internal topics. Without a choice, the id in a record selects a schema of
//! the registry.

mod generated;
mod internal;
mod protobuf;
mod thrift;
mod xml;

use crate::filter::Reading;
pub use internal::record_type;
use klamm_protocol::DecodeError;
use klamm_records::Record;
pub use klamm_registry_formats::framing::Part;
use klamm_registry_formats::json::exact_float;
use klamm_types::Bytes;
pub use protobuf::{BadMessageType, MessageType};
use thrift::Protocol;

/// The limits of Protobuf, Thrift and XML.
const MEBIBYTES_MAX: usize = 4;
const DEPTH_MAX: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Codec {
    /// Leaves the bytes as they are, also if they begin like a schema id.
    Bytes,
    Hex,
    Short,
    Int,
    Long,
    Float,
    Double,
    Protobuf,
    ThriftBinary,
    ThriftCompact,
    Xml,
    ConsumerOffsets,
    TransactionState,
    ShareGroupState,
}

/// A decoded key or value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shown {
    pub text: String,
    /// False for hexadecimal digits and XML, and for NaN and infinity, which JSON lacks.
    pub is_json: bool,
}

impl<'a> From<&'a Shown> for Reading<'a> {
    fn from(shown: &'a Shown) -> Self {
        if shown.is_json { Self::Json(&shown.text) } else { Self::Text(&shown.text) }
    }
}

/// Continues "the value …".
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "of {} cannot be decoded as {}{}{}", crate::units::counted(*.bytes, "byte"), .codec.name(), .cause, .hint
)]
pub struct Misfit {
    pub codec: Codec,
    pub bytes: usize,
    cause: Cause,
    hint: &'static str,
}

/// Continues the text of a [`Misfit`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Cause {
    #[error("")]
    Size,
    #[error(", because the key has no type")]
    NoType,
    #[error(", because the type {0} is unknown")]
    UnknownType(i16),
    #[error(" ({0})")]
    Damaged(#[from] DecodeError),
    #[error(", because {0}")]
    Malformed(&'static str),
    #[error(" ({0})")]
    Schema(String),
    #[error(", because it exceeds the limit of {MEBIBYTES_MAX} MiB")]
    TooLarge,
    #[error(", because it exceeds the limit of {DEPTH_MAX} levels")]
    TooDeep,
}

pub fn bytes_of(part: Part, record: &Record) -> Option<&Bytes> {
    if part == Part::Key { record.key.as_ref() } else { record.value.as_ref() }
}

impl Codec {
    pub const ALL: [Self; 14] = [
        Self::Bytes,
        Self::Hex,
        Self::Short,
        Self::Int,
        Self::Long,
        Self::Float,
        Self::Double,
        Self::Protobuf,
        Self::ThriftBinary,
        Self::ThriftCompact,
        Self::Xml,
        Self::ConsumerOffsets,
        Self::TransactionState,
        Self::ShareGroupState,
    ];

    /// The word in options, addresses and exports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Bytes => "bytes",
            Self::Hex => "hex",
            Self::Short => "short",
            Self::Int => "int",
            Self::Long => "long",
            Self::Float => "float",
            Self::Double => "double",
            Self::Protobuf => "protobuf",
            Self::ThriftBinary => "thrift-binary",
            Self::ThriftCompact => "thrift-compact",
            Self::Xml => "xml",
            Self::ConsumerOffsets => "consumer-offsets",
            Self::TransactionState => "transaction-state",
            Self::ShareGroupState => "share-group-state",
        }
    }

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|codec| codec.name().eq_ignore_ascii_case(name))
    }

    pub fn of_internal_topic(topic: &str) -> Option<Self> {
        match topic {
            "__consumer_offsets" => Some(Self::ConsumerOffsets),
            "__transaction_state" => Some(Self::TransactionState),
            "__share_group_state" => Some(Self::ShareGroupState),
            _ => None,
        }
    }

    pub fn is_number(self) -> bool {
        matches!(self, Self::Short | Self::Int | Self::Long | Self::Float | Self::Double)
    }

    /// Returns `None` for null and for [`Codec::Bytes`].
    pub fn show(self, part: Part, record: &Record) -> Result<Option<Shown>, Misfit> {
        let Some(data) = bytes_of(part, record) else { return Ok(None) };
        let internal = |readers| internal::show(readers, part, record_type(record), data);

        let text = match self {
            Self::Bytes => return Ok(None),
            Self::Hex => Ok(hex(data)),
            Self::Short => sized(data).map(|bytes| i16::from_be_bytes(bytes).to_string()),
            Self::Int => sized(data).map(|bytes| i32::from_be_bytes(bytes).to_string()),
            Self::Long => sized(data).map(|bytes| i64::from_be_bytes(bytes).to_string()),
            Self::Float => sized(data).map(|bytes| format!("{:?}", f32::from_be_bytes(bytes))),
            Self::Double => sized(data).map(|bytes| format!("{:?}", f64::from_be_bytes(bytes))),
            Self::Protobuf => protobuf::to_json(data),
            Self::ThriftBinary => thrift::to_json(Protocol::Binary, data),
            Self::ThriftCompact => thrift::to_json(Protocol::Compact, data),
            Self::Xml => xml::indent(data),
            Self::ConsumerOffsets => internal(internal::of_consumer_offsets),
            Self::TransactionState => internal(generated::of_transaction_state),
            Self::ShareGroupState => internal(generated::of_share_group_state),
        };

        let text =
            text.map_err(|cause| Misfit { codec: self, bytes: data.len(), cause, hint: self.hint(data) })?;
        let is_json = self != Self::Hex && text.ends_with(|last: char| last == '}' || last.is_ascii_digit());
        Ok(Some(Shown { text, is_json }))
    }

    /// Suggests another way to decode the bytes.
    fn hint(self, data: &[u8]) -> &'static str {
        match self {
            Self::ThriftBinary if thrift::to_json(Protocol::Compact, data).is_ok() => "; try thrift-compact",
            Self::ThriftCompact if thrift::to_json(Protocol::Binary, data).is_ok() => "; try thrift-binary",
            Self::Protobuf => protobuf::hint(data),
            _ => "",
        }
    }

    /// Returns the bytes of a number or of hexadecimal digits. Refuses a number that the type would round.
    pub fn encode(self, text: &str) -> Option<Vec<u8>> {
        let text = text.trim();
        Some(match self {
            Self::Hex => parse_hex(text)?,
            Self::Short => text.parse::<i16>().ok()?.to_be_bytes().into(),
            Self::Int => text.parse::<i32>().ok()?.to_be_bytes().into(),
            Self::Long => text.parse::<i64>().ok()?.to_be_bytes().into(),
            Self::Float => exact_float::<f32>(text)?.to_be_bytes().into(),
            Self::Double => exact_float::<f64>(text)?.to_be_bytes().into(),
            _ => return None,
        })
    }
}

fn within_limit(data: &[u8]) -> Result<&[u8], Cause> {
    if data.len() > MEBIBYTES_MAX << 20 { Err(Cause::TooLarge) } else { Ok(data) }
}

fn sized<const N: usize>(data: &[u8]) -> Result<[u8; N], Cause> {
    data.try_into().map_err(|_| Cause::Size)
}

pub(crate) fn hex(data: &[u8]) -> String {
    let digit = |half: u8| char::from(b"0123456789abcdef"[usize::from(half)]);
    data.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]).collect()
}

fn parse_hex(text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    for word in text.split_whitespace() {
        for pair in word.as_bytes().chunks(2) {
            let half = |at: usize| char::from(*pair.get(at)?).to_digit(16);
            bytes.push((half(0)? << 4 | half(1)?) as u8);
        }
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_types::{Offset, Wall};

    fn show(codec: Codec, key: &[u8], value: &[u8]) -> [String; 2] {
        let record = Record {
            offset: Offset(0),
            timestamp: Wall(0),
            key: Some(key.to_vec().into()),
            value: Some(value.to_vec().into()),
            headers: Vec::new(),
        };
        [Part::Key, Part::Value].map(|part| match codec.show(part, &record).map(Option::unwrap) {
            Ok(Shown { text, is_json: true }) => text,
            Ok(Shown { text, is_json: false }) => format!("'{text}'"),
            Err(misfit) => misfit.to_string(),
        })
    }

    #[test]
    fn numbers_are_shown() {
        let check = |codec, data: &[u8], expected: &str| assert_eq!(show(codec, data, data)[1], expected);
        check(Codec::Long, &i64::MIN.to_be_bytes(), "-9223372036854775808");
        check(Codec::Long, &[0; 4], "of 4 bytes cannot be decoded as long");
        check(Codec::Short, &[1, 0], "256");
        check(Codec::Float, &0.1f32.to_be_bytes(), "0.1");
        check(Codec::Double, &1e300f64.to_be_bytes(), "1e300");
        check(Codec::Double, &f64::NAN.to_be_bytes(), "'NaN'");
        check(Codec::Hex, &[0, 0x12], "'0012'");
    }

    #[test]
    fn the_other_thrift_protocol_is_suggested_only_if_it_fits() {
        let [compact, neither] = show(Codec::ThriftBinary, b"\x16\x0e\0", b"\x16");
        assert!(compact.ends_with("; try thrift-compact"), "{compact}");
        assert!(
            neither.contains("cannot be decoded as thrift-binary") && !neither.contains("try"),
            "{neither}"
        );

        let [binary, _] = show(Codec::ThriftCompact, b"\x08\0\x01\0\0\0\x07\0", b"\0");
        assert!(binary.ends_with("; try thrift-binary"), "{binary}");
    }

    #[test]
    fn numbers_are_encoded_exactly_or_refused() {
        assert_eq!(Codec::Long.encode(" 9007199254740993\n").unwrap(), 9007199254740993_i64.to_be_bytes());
        assert_eq!(Codec::Hex.encode("00 fF\n0a0b").unwrap(), [0, 255, 10, 11]);
        for (codec, text) in
            [(Codec::Double, "9007199254740993"), (Codec::Short, "40000"), (Codec::Hex, "0 1")]
        {
            assert_eq!(codec.encode(text), None, "{text}");
        }
    }

    #[test]
    fn offsets_have_the_fields_of_their_version() {
        let key = b"\0\x01\0\x01g\0\x01t\0\0\0\x02";
        let value = b"\0\0\0\x20\0\0\0\0\0\x01\0\x01\"\0\0\0\0\0\0\0\x07";
        let expected = [
            r#"{"type":1,"data":{"group":"g","topic":"t","partition":2}}"#,
            r#"{"version":0,"data":{"offset":9007199254740993,"metadata":"\"","commitTimestamp":7}}"#,
        ];
        assert_eq!(show(Codec::ConsumerOffsets, key, value), expected);

        let longer = [&value[..], b"\0"].concat();
        for damaged in (0..value.len()).map(|end| &value[..end]).chain([&longer[..]]) {
            assert!(show(Codec::ConsumerOffsets, key, damaged)[1].contains("decoded as consumer-offsets"));
        }
        assert!(show(Codec::TransactionState, key, value)[1].ends_with("the type 1 is unknown"));
    }
}
