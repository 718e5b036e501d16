//! `ListTransactionsRequest`: generated from the schema by `cargo xtask gen protocol`.

use crate::{
    ApiKey, DecodeError, EncodeError, Message, Reader, Request, Size, Writer,
    message::{Structure, write},
    writer::{Fields as _, Sink},
};
use klamm_types::Str;
use std::ops::RangeInclusive;

/// Kafka's `ListTransactionsRequest`, versions 0–2.
#[derive(Clone, Debug, PartialEq)]
pub struct ListTransactionsRequest {
    pub state_filters: Vec<Str>,
    pub producer_id_filters: Vec<i64>,

    /// In versions 1–2.
    pub duration_filter: i64,

    /// In versions 2.
    pub transactional_id_pattern: Option<Str>,
}

impl Default for ListTransactionsRequest {
    fn default() -> Self {
        Self {
            state_filters: Vec::new(),
            producer_id_filters: Vec::new(),
            duration_filter: -1,
            transactional_id_pattern: None,
        }
    }
}

impl Structure for ListTransactionsRequest {
    const LEAST: usize = 3;

    fn read(reader: &mut Reader, version: i16) -> Result<Self, DecodeError> {
        let state_filters = reader.array(true, 1, |reader| reader.str(true))?;
        let producer_id_filters = reader.array(true, 8, |reader| reader.i64())?;
        let duration_filter = if version >= 1 { reader.i64()? } else { -1 };
        let transactional_id_pattern = if version >= 2 { reader.nullable_str(true)? } else { None };
        reader.tagged(|_, _| Ok(false))?;
        Ok(Self { state_filters, producer_id_filters, duration_filter, transactional_id_pattern })
    }

    fn write<S: Sink>(&self, out: &mut S, version: i16) -> Result<(), EncodeError> {
        out.array(&self.state_filters, true, |out, element| out.str(element, true))?;
        out.array(&self.producer_id_filters, true, |out, element| out.i64(*element))?;
        if version >= 1 {
            out.i64(self.duration_filter)?;
        }
        if version >= 2 {
            out.nullable_str(self.transactional_id_pattern.as_ref(), true)?;
        }
        if version < 1 && self.duration_filter != -1 {
            return Err(EncodeError::FieldAbsent {
                structure: "ListTransactionsRequest",
                field: "DurationFilter",
                version,
            });
        }
        if version < 2 && self.transactional_id_pattern.is_some() {
            return Err(EncodeError::FieldAbsent {
                structure: "ListTransactionsRequest",
                field: "TransactionalIdPattern",
                version,
            });
        }
        out.uvarint(0);
        Ok(())
    }
}
impl Message for ListTransactionsRequest {
    const NAME: &'static str = "ListTransactionsRequest";
    const VERSIONS: RangeInclusive<i16> = 0..=2;
    const FLEXIBLE_FROM: i16 = 0;

    fn encode(&self, writer: &mut Writer, version: i16) -> Result<(), EncodeError> {
        write(self, writer, version)
    }

    fn encoded_size(&self, version: i16) -> Result<Size, EncodeError> {
        let mut size = Size::default();
        write(self, &mut size, version)?;
        Ok(size)
    }
}

impl Request for ListTransactionsRequest {
    const KEY: ApiKey = ApiKey::ListTransactions;
    type Response = super::list_transactions_response::ListTransactionsResponse;
}
