//! DropHeaders, InsertHeader and HeaderFrom.

use crate::{
    Built,
    fields::{Fields, structure},
    parts::{DEFAULTS, Schemas, Side, some_names},
};
use klamm_connect_core::{Data, Header, Key, Problem, Settings, Type, literal};

const HEADERS: Key = Key::required("headers", Type::List, "It names the headers.");
pub const DROP: &[Key] = &[HEADERS];

pub fn drop(settings: &Settings, _: Side) -> Built {
    let names = some_names(settings, &HEADERS)?;
    Ok(Box::new(move |record, _| {
        record.headers.retain(|header| !names.contains(&header.name));
        Ok(true)
    }))
}

const HEADER: Key = Key::required("header", Type::String, "It names the header.");
const LITERAL: Key = Key::required("value.literal", Type::String, "It is the value of the header.");
pub const INSERT: &[Key] = &[HEADER, LITERAL];

pub fn insert(settings: &Settings, _: Side) -> Built {
    let header =
        Header { name: settings.text(&HEADER).to_owned(), data: literal::parse(settings.text(&LITERAL)) };
    Ok(Box::new(move |record, _| {
        record.headers.push(header.clone());
        Ok(true)
    }))
}

const FIELDS: Key = Key::required("fields", Type::List, "It names one field for each header.");
const OPERATION: Key = Key::required("operation", Type::Choice(&["move", "copy"]), "It is move or copy.");
pub const FROM: &[Key] = &[FIELDS, HEADERS, OPERATION, DEFAULTS];

pub fn from(settings: &Settings, side: Side) -> Built {
    let (names, headers) = (some_names(settings, &FIELDS)?, some_names(settings, &HEADERS)?);
    if names.len() != headers.len() {
        return Err(Problem::error(HEADERS.name, "must have as many names as fields has"));
    }
    let (moves, defaults, mut schemas) =
        (settings.choice(&OPERATION) == "move", side.defaults(settings), Schemas::default());
    Ok(Box::new(move |record, _| {
        let mut fields = Fields::of(side.of(record).clone(), defaults)?;
        for (name, header) in names.iter().zip(&headers) {
            let schema = fields.field(name)?.map(|field| field.schema.clone());
            record
                .headers
                .push(Header { name: header.clone(), data: Data { schema, value: fields.get(name) } });
        }
        if moves {
            fields.values.retain(|(name, _)| !names.contains(name));
            *side.of(record) = fields.finish(|old| {
                schemas.get(old, || {
                    structure(
                        old,
                        old.fields().iter().filter(|field| !names.contains(&field.name)).cloned().collect(),
                    )
                })
            })?;
        }
        Ok(true)
    }))
}
