//! `AddPartitionsToTxnRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `AddPartitionsToTxnRequest`, versions 0–5.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AddPartitionsToTxnRequest {
    /// In versions 4–5.
    pub transactions: Vec<AddPartitionsToTxnTransaction>,

    /// In versions 0–3.
    pub v3_and_below_transactional_id: Str,

    /// In versions 0–3.
    pub v3_and_below_producer_id: i64,

    /// In versions 0–3.
    pub v3_and_below_producer_epoch: i16,

    /// In versions 0–3.
    pub v3_and_below_topics: Vec<AddPartitionsToTxnTopic>,
}

impl Structure for AddPartitionsToTxnRequest {
    const LEAST: usize = 2;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let transactions = if version >= 4 {
            reader.array(true, AddPartitionsToTxnTransaction::LEAST, |reader| {
                AddPartitionsToTxnTransaction::read(reader, version)
            })?
        } else {
            Vec::new()
        };
        let v3_and_below_transactional_id = if version <= 3 { reader.str(flexible)? } else { Str::default() };
        let v3_and_below_producer_id = if version <= 3 { reader.i64()? } else { 0 };
        let v3_and_below_producer_epoch = if version <= 3 { reader.i16()? } else { 0 };
        let v3_and_below_topics = if version <= 3 {
            reader.array(flexible, AddPartitionsToTxnTopic::LEAST, |reader| {
                AddPartitionsToTxnTopic::read(reader, version)
            })?
        } else {
            Vec::new()
        };
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self {
            transactions,
            v3_and_below_transactional_id,
            v3_and_below_producer_id,
            v3_and_below_producer_epoch,
            v3_and_below_topics,
        })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        if version >= 4 {
            out.array(&self.transactions, true, |out, element| element.write(out, version))?;
        }
        if version <= 3 {
            out.str(&self.v3_and_below_transactional_id, flexible)?;
        }
        if version <= 3 {
            out.i64(self.v3_and_below_producer_id)?;
        }
        if version <= 3 {
            out.i16(self.v3_and_below_producer_epoch)?;
        }
        if version <= 3 {
            out.array(&self.v3_and_below_topics, flexible, |out, element| element.write(out, version))?;
        }
        if version < 4 && !self.transactions.is_empty() {
            return Err(EncodeError::FieldAbsent {
                structure: "AddPartitionsToTxnRequest",
                field: "Transactions",
                version,
            });
        }
        if version > 3 && !self.v3_and_below_transactional_id.bytes().is_empty() {
            return Err(EncodeError::FieldAbsent {
                structure: "AddPartitionsToTxnRequest",
                field: "V3AndBelowTransactionalId",
                version,
            });
        }
        if version > 3 && self.v3_and_below_producer_id != 0 {
            return Err(EncodeError::FieldAbsent {
                structure: "AddPartitionsToTxnRequest",
                field: "V3AndBelowProducerId",
                version,
            });
        }
        if version > 3 && self.v3_and_below_producer_epoch != 0 {
            return Err(EncodeError::FieldAbsent {
                structure: "AddPartitionsToTxnRequest",
                field: "V3AndBelowProducerEpoch",
                version,
            });
        }
        if version > 3 && !self.v3_and_below_topics.is_empty() {
            return Err(EncodeError::FieldAbsent {
                structure: "AddPartitionsToTxnRequest",
                field: "V3AndBelowTopics",
                version,
            });
        }
        if flexible {
            out.uvarint(0);
        }
        Ok(())
    }
}
/// A part of `AddPartitionsToTxnRequest`, versions 4–5.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AddPartitionsToTxnTransaction {
    pub transactional_id: Str,
    pub producer_id: i64,
    pub producer_epoch: i16,
    pub verify_only: bool,
    pub topics: Vec<AddPartitionsToTxnTopic>,
}

impl Structure for AddPartitionsToTxnTransaction {
    const LEAST: usize = 14;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let transactional_id = reader.str(true)?;
        let producer_id = reader.i64()?;
        let producer_epoch = reader.i16()?;
        let verify_only = reader.bool()?;
        let topics = reader.array(true, AddPartitionsToTxnTopic::LEAST, |reader| {
            AddPartitionsToTxnTopic::read(reader, version)
        })?;
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { transactional_id, producer_id, producer_epoch, verify_only, topics })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.str(&self.transactional_id, true)?;
        out.i64(self.producer_id)?;
        out.i16(self.producer_epoch)?;
        out.bool(self.verify_only)?;
        out.array(&self.topics, true, |out, element| element.write(out, version))?;
        out.uvarint(0);
        Ok(())
    }
}
/// A part of `AddPartitionsToTxnRequest`, versions 0–5.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AddPartitionsToTxnTopic {
    pub name: Str,
    pub partitions: Vec<i32>,
}

impl Structure for AddPartitionsToTxnTopic {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let flexible = version >= 3;
        let name = reader.str(flexible)?;
        let partitions = reader.array(flexible, 4, |reader| reader.i32())?;
        if flexible {
            reader.tagged(|_, _| Ok(false))?;
        }
        Ok(Self { name, partitions })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        let flexible = version >= 3;
        out.str(&self.name, flexible)?;
        out.array(&self.partitions, flexible, |out, element| out.i32(*element))?;
        if flexible {
            out.uvarint(0);
        }
        Ok(())
    }
}
impl Message for AddPartitionsToTxnRequest {
    const NAME: &'static str = "AddPartitionsToTxnRequest";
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

impl Request for AddPartitionsToTxnRequest {
    const KEY: ApiKey = ApiKey::AddPartitionsToTxn;
    type Response = super::add_partitions_to_txn_response::AddPartitionsToTxnResponse;
}
