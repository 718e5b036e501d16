//! The words of `--key-as`, `--value-as` and `--formatter`, with the names of Kafka's classes.

use clap::{ValueEnum, builder::PossibleValue};
use klamm_console_core::decoders::{self, Codec};
use klamm_records::Record;
use std::{ops::RangeInclusive, sync::LazyLock};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Type(pub Codec);

impl ValueEnum for Type {
    fn value_variants<'a>() -> &'a [Self] {
        static ALL: LazyLock<[Type; Codec::ALL.len()]> = LazyLock::new(|| Codec::ALL.map(Type));
        &ALL[..]
    }

    fn to_possible_value(&self) -> Option<PossibleValue> {
        let classes: &[&'static str] = match self.0 {
            Codec::Bytes => &[
                "org.apache.kafka.common.serialization.StringDeserializer",
                "org.apache.kafka.common.serialization.UUIDDeserializer",
                "org.apache.kafka.common.serialization.ByteArrayDeserializer",
            ],
            Codec::Short => &["org.apache.kafka.common.serialization.ShortDeserializer"],
            Codec::Int => &["org.apache.kafka.common.serialization.IntegerDeserializer"],
            Codec::Long => &["org.apache.kafka.common.serialization.LongDeserializer"],
            Codec::Float => &["org.apache.kafka.common.serialization.FloatDeserializer"],
            Codec::Double => &["org.apache.kafka.common.serialization.DoubleDeserializer"],
            _ => &[],
        };
        Some(PossibleValue::new(self.0.name()).aliases(classes.iter().copied()))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Formatter {
    /// All records of __consumer_offsets
    ConsumerOffsets,
    /// Only its commits
    #[value(alias = "org.apache.kafka.tools.consumer.OffsetsMessageFormatter")]
    Offsets,
    /// Only its classic groups
    #[value(alias = "org.apache.kafka.tools.consumer.GroupMetadataMessageFormatter")]
    GroupMetadata,
    /// Only its share groups
    #[value(alias = "org.apache.kafka.tools.consumer.ShareGroupMessageFormatter")]
    ShareGroups,
    /// The records of __transaction_state
    #[value(alias = "org.apache.kafka.tools.consumer.TransactionLogMessageFormatter")]
    TransactionState,
    /// The records of __share_group_state
    #[value(alias = "org.apache.kafka.tools.consumer.group.share.ShareGroupStateMessageFormatter")]
    ShareGroupState,
    #[value(name = "org.apache.kafka.tools.consumer.DefaultMessageFormatter", hide = true)]
    Default,
}

impl Formatter {
    pub fn codec(self) -> Option<Codec> {
        match self {
            Self::TransactionState => Some(Codec::TransactionState),
            Self::ShareGroupState => Some(Codec::ShareGroupState),
            Self::Default => None,
            _ => Some(Codec::ConsumerOffsets),
        }
    }

    /// Returns true for a record whose key is of another type than this formatter prints.
    pub fn leaves_out(self, record: &Record) -> bool {
        let printed: RangeInclusive<i16> = match self {
            Self::Offsets => 0..=1,
            Self::GroupMetadata => 2..=2,
            Self::ShareGroups => 10..=15,
            _ => return false,
        };
        decoders::record_type(record).is_some_and(|kind| !printed.contains(&kind))
    }
}
