//! A whole record that is one Avro decimal, which Confluent writes without a length and 309b13e5 with one
//! (docs/internals/connect.md).
//! That is the last version whose records need this module.

use super::{avro, unreadable};
use crate::config::MAPPING;
use klamm_connect_columns::Datum;
use klamm_connect_core::{DataError, Settings};
use klamm_registry_formats::{
    Fault,
    avro::{Model, pad_decimal},
};

#[derive(Clone, Copy, PartialEq)]
pub enum Writer {
    Java,
    Legacy,
}

impl Writer {
    pub fn named(settings: &Settings) -> Option<Self> {
        match settings.choice(&MAPPING) {
            "java" => Some(Self::Java),
            "legacy" => Some(Self::Legacy),
            _ => None,
        }
    }
}

/// Reads any Avro record. A decimal that is another number for each writer is bad while its writer is unknown.
pub fn read(
    model: &Model,
    payload: &[u8],
    has_two_readings: bool,
    writer: Option<Writer>,
) -> Result<Datum<'static>, DataError> {
    let value = avro::read(model, payload);
    let lacks_length = value.as_ref().is_err_and(|error| error.fault() == Fault::Ambiguous);

    match writer {
        _ if !has_two_readings && !lacks_length => value.map_err(unreadable),
        Some(Writer::Java) => avro::read(model, &pad_decimal(payload)).map_err(unreadable),
        Some(Writer::Legacy) if has_two_readings => value.map_err(unreadable),
        _ => Err(DataError(format!(
            "the record is one decimal, whose first byte can be a length or a digit; set {}=java if Confluent's \
             serializers write this topic, else legacy",
            MAPPING.name
        ))),
    }
}
