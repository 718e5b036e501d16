//! The worker's part in the headers with a database's types and exact values ([`klamm_connect_core::carried`]).

use bytes::Bytes;
use klamm_connect_api::{Error, Plugin};
use klamm_connect_converters::json::{KEY_TYPES_HEADER, TypesHeader, VALUE_TYPES_HEADER, read_with};
use klamm_connect_core::{
    Data, DataError, Record, Settings, Value,
    carried::{Carried, Cause, UNKNOWN_TYPE, drops_rejected},
    common,
    evolution::COLUMNS_HEADER,
    logical::{DAY_NANOS, Unit, iso},
};

/// The records of a database have one of these, unless their source is to send no headers.
const MARKS: [&str; 2] = [COLUMNS_HEADER, "__debezium.context.taskId"];
const TYPES_HEADERS: [&str; 2] = [KEY_TYPES_HEADER, VALUE_TYPES_HEADER];

pub struct Carrier {
    /// For the key and the value. It is `None` unless the converter has JSON without schemas.
    types: [Option<TypesHeader>; 2],
    accepted: Vec<Cause>,
    drops_rejected: bool,
    /// The sink reads the header with the values itself, and needs schemas.
    fills_columns: bool,
}

impl Carrier {
    pub fn new(connector: &Settings, lacks_schemas: [bool; 2]) -> Self {
        Self {
            types: lacks_schemas.map(|lacks| lacks.then(TypesHeader::default)),
            accepted: connector
                .list(&common::ACCEPTED_CHANGES)
                .into_iter()
                .filter_map(Cause::named)
                .collect(),
            drops_rejected: drops_rejected(connector),
            fills_columns: false,
        }
    }

    pub fn serve(&mut self, plugin: &dyn Plugin) {
        self.fills_columns = plugin.keeps_copies();
    }

    /// Follows the SMTs of a source, so the headers name no field that those have removed.
    pub fn send(&mut self, mut record: Record) -> Record {
        self.remove_accepted(&mut record);

        let is_row = matches!(record.value.value, Value::Struct(_) | Value::Null)
            && record.headers.iter().any(|header| MARKS.contains(&header.name.as_str()));
        let parts = [&record.key, &record.value].into_iter().zip(TYPES_HEADERS).zip(&mut self.types);

        for ((data, name), types) in parts.filter(|((data, _), _)| is_row && !data.value.is_null()) {
            if let (Some(schema), Some(types)) = (&data.schema, types) {
                record.headers.push(types.write(name, schema));
            }
        }
        record
    }

    /// Reads a key (0) or a value (1) in place of the converter. Other sinks keep the plain JSON, from which they may
    /// have made ids and paths.
    pub fn read(
        &mut self,
        part: usize,
        bytes: Option<&Bytes>,
        header: &dyn Fn(&str) -> Option<Bytes>,
    ) -> Option<Result<Data, DataError>> {
        let types = self.types[part].as_mut().filter(|_| self.fills_columns)?;
        Some(read_with(&types.schema(&header(TYPES_HEADERS[part])?)?, bytes?))
    }

    /// Follows the SMTs of a sink.
    pub fn receive(&self, record: &mut Record) -> Result<(), Error> {
        let mut all = self.remove_accepted(record);
        // A sink of bytes reads the header itself, or passes the record on as it is.
        if all.is_empty() || matches!(record.value.value, Value::Bytes(_) | Value::String(_)) {
            return Ok(());
        }

        // With a new field, a sink that has delivered such records could reject them.
        if self.fills_columns || !self.drops_rejected {
            for one in all.iter().filter(|one| one.cause == Cause::UnknownType) {
                one.put(record, one.text.clone(), &UNKNOWN_TYPE);
            }
        }
        if self.fills_columns {
            all.retain(|one| one.cause != Cause::UnknownType);
            Carried::store(&all, record);
            return Ok(());
        }

        for one in all.iter().filter(|one| !one.is_of_key()) {
            if one.cause == Cause::JulianDate {
                correct_date(one, &mut record.value.value);
            } else if one.cause.is_wrong_value() {
                let refusal =
                    one.refusal("Remove the field with ReplaceField, or use the JDBC or the table sink.");
                return Err(if self.drops_rejected { Error::Fatal(refusal.0) } else { refusal.into() });
            }
        }
        Ok(())
    }

    /// Returns the other entries.
    fn remove_accepted(&self, record: &mut Record) -> Vec<Carried> {
        let mut all = Carried::of(record);
        if all.extract_if(.., |one| self.accepted.contains(&one.cause)).count() > 0 {
            Carried::store(&all, record);
        }
        all
    }
}

/// Files, BigQuery and search engines count all days in the Gregorian calendar.
fn correct_date(carried: &Carried, mut value: &mut Value) -> Option<()> {
    for name in carried.fields() {
        value = match value {
            Value::Struct(row) => &mut row.values[row.schema.position(name)?],
            _ => return None,
        };
    }

    let nanos = iso::parse_timestamp(carried.text.as_ref()?)?;
    match value {
        Value::Date(days) => *days = nanos.div_euclid(DAY_NANOS).try_into().ok()?,
        Value::Timestamp(millis) => *millis = nanos.div_euclid(Unit::Millis.nanos()).try_into().ok()?,
        _ => {}
    }
    Some(())
}
