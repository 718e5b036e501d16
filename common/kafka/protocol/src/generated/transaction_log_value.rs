//! `TransactionLogValue`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    Coordinator, DecodeError, EncodeError, Message, Reader, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `TransactionLogValue`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct TransactionLogValue {
    pub producer_id: i64,

    /// In versions 1. Tag 0.
    pub previous_producer_id: i64,

    /// In versions 1. Tag 1.
    pub next_producer_id: i64,
    pub producer_epoch: i16,

    /// In versions 1. Tag 3.
    pub next_producer_epoch: i16,
    pub transaction_timeout_ms: i32,
    pub transaction_status: i8,
    pub transaction_partitions: Option<Vec<PartitionsSchema>>,
    pub transaction_last_update_timestamp_ms: i64,
    pub transaction_start_timestamp_ms: i64,

    /// In versions 1. Tag 2.
    pub client_transaction_version: i16,
}

impl Default for TransactionLogValue {
    fn default() -> Self {
        Self {
            producer_id: 0,
            previous_producer_id: -1,
            next_producer_id: -1,
            producer_epoch: 0,
            next_producer_epoch: -1,
            transaction_timeout_ms: 0,
            transaction_status: 0,
            transaction_partitions: Some(Vec::new()),
            transaction_last_update_timestamp_ms: 0,
            transaction_start_timestamp_ms: 0,
            client_transaction_version: 0,
        }
    }
}

impl Structure for TransactionLogValue {
    const LEAST: usize = 33;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let producer_id = reader.i64()?;
        let producer_epoch = reader.i16()?;
        let transaction_timeout_ms = reader.i32()?;
        let transaction_status = reader.i8()?;
        let transaction_partitions = reader.nullable_array(flexible, PartitionsSchema::LEAST, |reader| {
            PartitionsSchema::read(reader, version)
        })?;
        let transaction_last_update_timestamp_ms = reader.i64()?;
        let transaction_start_timestamp_ms = reader.i64()?;
        let mut previous_producer_id = -1;
        let mut next_producer_id = -1;
        let mut next_producer_epoch = -1;
        let mut client_transaction_version = 0;
        if flexible {
            reader.tagged(|reader, tag| {
                match tag {
                    0 => previous_producer_id = reader.i64()?,
                    1 => next_producer_id = reader.i64()?,
                    3 => next_producer_epoch = reader.i16()?,
                    2 => client_transaction_version = reader.i16()?,
                    _ => return Ok(false),
                }
                Ok(true)
            })?;
        }
        Ok(Self {
            producer_id,
            previous_producer_id,
            next_producer_id,
            producer_epoch,
            next_producer_epoch,
            transaction_timeout_ms,
            transaction_status,
            transaction_partitions,
            transaction_last_update_timestamp_ms,
            transaction_start_timestamp_ms,
            client_transaction_version,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        out.i64(self.producer_id)?;
        out.i16(self.producer_epoch)?;
        out.i32(self.transaction_timeout_ms)?;
        out.i8(self.transaction_status)?;
        out.nullable_array(self.transaction_partitions.as_ref(), flexible, |out, element| {
            element.write(out, version)
        })?;
        out.i64(self.transaction_last_update_timestamp_ms)?;
        out.i64(self.transaction_start_timestamp_ms)?;
        if version < 1 && self.previous_producer_id != -1 {
            return Err(EncodeError::FieldAbsent {
                structure: "TransactionLogValue",
                field: "PreviousProducerId",
                version,
            });
        }
        if version < 1 && self.next_producer_id != -1 {
            return Err(EncodeError::FieldAbsent {
                structure: "TransactionLogValue",
                field: "NextProducerId",
                version,
            });
        }
        if version < 1 && self.next_producer_epoch != -1 {
            return Err(EncodeError::FieldAbsent {
                structure: "TransactionLogValue",
                field: "NextProducerEpoch",
                version,
            });
        }
        if version < 1 && self.client_transaction_version != 0 {
            return Err(EncodeError::FieldAbsent {
                structure: "TransactionLogValue",
                field: "ClientTransactionVersion",
                version,
            });
        }
        if flexible {
            out.uvarint(
                u32::from(self.previous_producer_id != -1)
                    + u32::from(self.next_producer_id != -1)
                    + u32::from(self.client_transaction_version != 0)
                    + u32::from(self.next_producer_epoch != -1),
            );
            if self.previous_producer_id != -1 {
                out.uvarint(0);
                out.uvarint(8);
                out.i64(self.previous_producer_id)?;
            }
            if self.next_producer_id != -1 {
                out.uvarint(1);
                out.uvarint(8);
                out.i64(self.next_producer_id)?;
            }
            if self.client_transaction_version != 0 {
                out.uvarint(2);
                out.uvarint(2);
                out.i16(self.client_transaction_version)?;
            }
            if self.next_producer_epoch != -1 {
                out.uvarint(3);
                out.uvarint(2);
                out.i16(self.next_producer_epoch)?;
            }
        }
        Ok(())
    }
}
/// A part of `TransactionLogValue`, versions 0–1.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PartitionsSchema {
    pub topic: Str,
    pub partition_ids: Vec<i32>,
}

impl Structure for PartitionsSchema {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 1;
        let topic = reader.str(flexible)?;
        let partition_ids = reader.array(flexible, 4, |reader| reader.i32())?;
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self { topic, partition_ids })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 1;
        out.str(&self.topic, flexible)?;
        out.array(&self.partition_ids, flexible, |out, element| out.i32(*element))?;
        if flexible {
            out.uvarint(0);
        }
        Ok(())
    }
}
impl Message for TransactionLogValue {
    const NAME: &'static str = "TransactionLogValue";
    const VERSIONS: RangeInclusive<i16> = 0..=1;
    const FLEXIBLE_FROM: i16 = 1;

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        write(self, writer, version)
    }

    fn encoded_size(&self, version: i16) -> Result<Size, EncodeError> {
        let mut size = Size::default();
        write(self, &mut size, version)?;
        Ok(size)
    }
}

impl Coordinator for TransactionLogValue {
    const TYPE: i16 = 0;
}
