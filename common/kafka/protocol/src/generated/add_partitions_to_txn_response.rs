//! `AddPartitionsToTxnResponse`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Response, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `AddPartitionsToTxnResponse`, versions 0–5.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AddPartitionsToTxnResponse {
    pub throttle_time_ms: i32,

    /// In versions 4–5.
    pub error_code: i16,

    /// In versions 4–5.
    pub results_by_transaction: Vec<AddPartitionsToTxnResult>,

    /// In versions 0–3.
    pub results_by_topic_v3_and_below: Vec<AddPartitionsToTxnTopicResult>,
}

impl Structure for AddPartitionsToTxnResponse {
    const LEAST: usize = 6;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let throttle_time_ms = reader.i32()?;
        let error_code = if version >= 4 { reader.i16()? } else { 0 };
        let results_by_transaction = if version >= 4 {
            reader.array(true, AddPartitionsToTxnResult::LEAST, |reader| {
                AddPartitionsToTxnResult::read(reader, version)
            })?
        } else {
            Vec::new()
        };
        let results_by_topic_v3_and_below = if version <= 3 {
            reader.array(flexible, AddPartitionsToTxnTopicResult::LEAST, |reader| {
                AddPartitionsToTxnTopicResult::read(reader, version)
            })?
        } else {
            Vec::new()
        };
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self { throttle_time_ms, error_code, results_by_transaction, results_by_topic_v3_and_below })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        out.i32(self.throttle_time_ms)?;
        if version >= 4 {
            out.i16(self.error_code)?;
        }
        if version >= 4 {
            out.array(&self.results_by_transaction, true, |out, element| element.write(out, version))?;
        }
        if version <= 3 {
            out.array(&self.results_by_topic_v3_and_below, flexible, |out, element| {
                element.write(out, version)
            })?;
        }
        if version < 4 && !self.results_by_transaction.is_empty() {
            return Err(EncodeError::FieldAbsent {
                structure: "AddPartitionsToTxnResponse",
                field: "ResultsByTransaction",
                version,
            });
        }
        if version > 3 && !self.results_by_topic_v3_and_below.is_empty() {
            return Err(EncodeError::FieldAbsent {
                structure: "AddPartitionsToTxnResponse",
                field: "ResultsByTopicV3AndBelow",
                version,
            });
        }
        if flexible {
            out.uvarint(0);
        }
        Ok(())
    }
}
/// A part of `AddPartitionsToTxnResponse`, versions 4–5.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AddPartitionsToTxnResult {
    pub transactional_id: Str,
    pub topic_results: Vec<AddPartitionsToTxnTopicResult>,
}

impl Structure for AddPartitionsToTxnResult {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let transactional_id = reader.str(true)?;
        let topic_results = reader.array(true, AddPartitionsToTxnTopicResult::LEAST, |reader| {
            AddPartitionsToTxnTopicResult::read(reader, version)
        })?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { transactional_id, topic_results })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.str(&self.transactional_id, true)?;
        out.array(&self.topic_results, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `AddPartitionsToTxnResponse`, versions 0–5.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AddPartitionsToTxnTopicResult {
    pub name: Str,
    pub results_by_partition: Vec<AddPartitionsToTxnPartitionResult>,
}

impl Structure for AddPartitionsToTxnTopicResult {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let name = reader.str(flexible)?;
        let results_by_partition =
            reader.array(flexible, AddPartitionsToTxnPartitionResult::LEAST, |reader| {
                AddPartitionsToTxnPartitionResult::read(reader, version)
            })?;
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self { name, results_by_partition })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        out.str(&self.name, flexible)?;
        out.array(&self.results_by_partition, flexible, |out, element| element.write(out, version))?;
        if flexible {
            out.uvarint(0);
        }
        Ok(())
    }
}
/// A part of `AddPartitionsToTxnResponse`, versions 0–5.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AddPartitionsToTxnPartitionResult {
    pub partition_index: i32,
    pub partition_error_code: i16,
}

impl Structure for AddPartitionsToTxnPartitionResult {
    const LEAST: usize = 6;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let partition_index = reader.i32()?;
        let partition_error_code = reader.i16()?;
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self { partition_index, partition_error_code })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        out.i32(self.partition_index)?;
        out.i16(self.partition_error_code)?;
        if flexible {
            out.uvarint(0);
        }
        Ok(())
    }
}
impl Message for AddPartitionsToTxnResponse {
    const NAME: &'static str = "AddPartitionsToTxnResponse";
    const VERSIONS: RangeInclusive<i16> = 0..=5;
    const FLEXIBLE_FROM: i16 = 3;

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        write(self, writer, version)
    }

    fn encoded_size(&self, version: i16) -> Result<Size, EncodeError> {
        let mut size = Size::default();
        write(self, &mut size, version)?;
        Ok(size)
    }
}

impl Response for AddPartitionsToTxnResponse {
    const KEY: ApiKey = ApiKey::AddPartitionsToTxn;

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
