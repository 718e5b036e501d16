//! ReplaceField and SetSchemaMetadata.

use crate::{
    Built,
    fields::{Fields, structure},
    parts::{DEFAULTS, Schemas, Side, names},
};
use klamm_connect_core::{Data, DataError, Field, Key, Problem, Schema, Settings, Type, Value};
use std::collections::BTreeMap;

const EXCLUDE: Key = Key::new("exclude", Type::List, "", "The fields to remove.");
const INCLUDE: Key = Key::new("include", Type::List, "", "The only fields to keep.");
const RENAMES: Key = Key::new("renames", Type::List, "", "Pairs such as old:new.");
pub const REPLACE: &[Key] = &[EXCLUDE, INCLUDE, RENAMES, DEFAULTS];

pub fn replace(settings: &Settings, side: Side) -> Built {
    // Kafka 4 ignores these names, and so passes on the fields that were to be removed.
    for (old, new) in [("blacklist", EXCLUDE), ("whitelist", INCLUDE)] {
        if settings.0.contains_key(old) && settings.given(&new).is_none() {
            return Err(Problem::error(
                old,
                format!("has no effect since Kafka 4; its name is now {}", new.name),
            ));
        }
    }
    let pair = |pair: &str| match pair.split(':').collect::<Vec<_>>()[..] {
        [old, new] if !new.is_empty() => Ok((old.to_owned(), new.to_owned())),
        _ => Err(Problem::error(RENAMES.name, "must be pairs such as old:new")),
    };
    let renames: BTreeMap<_, _> = settings.list(&RENAMES).into_iter().map(pair).collect::<Result<_, _>>()?;
    let (exclude, include) = (names(settings, &EXCLUDE), names(settings, &INCLUDE));
    let new_name = move |name: &String| {
        let stays = !exclude.contains(name) && (include.is_empty() || include.contains(name));
        stays.then(|| renames.get(name).unwrap_or(name).clone())
    };
    let (defaults, mut schemas) = (side.defaults(settings), Schemas::default());
    side.unless_null(move |data| {
        let Fields { schema, values } = Fields::of(data, defaults)?;
        let mut kept = Fields { schema, values: Vec::new() };
        values
            .into_iter()
            .filter_map(|(name, value)| Some((new_name(&name)?, value)))
            .for_each(|(name, value)| kept.put(&name, value));
        let field =
            |field: &Field| Some(Field { name: new_name(&field.name)?, schema: field.schema.clone() });
        kept.finish(|old| {
            schemas.get(old, || structure(old, old.fields().iter().filter_map(field).collect()))
        })
    })
}

const NAME: Key = Key::optional("schema.name", Type::String, "The new name of the schema.");
const VERSION: Key =
    Key::optional("schema.version", Type::Int(0, i32::MAX as i64), "The new version of the schema.");
pub const METADATA: &[Key] = &[NAME, VERSION, DEFAULTS];

pub fn metadata(settings: &Settings, side: Side) -> Built {
    let name = settings.get(&NAME).map(str::to_owned);
    let version = settings.get(&VERSION).map(|_| settings.number(&VERSION) as i32);
    if name.is_none() && version.is_none() {
        return Err(Problem::error(NAME.name, "is missing, and so is schema.version"));
    }
    let (defaults, mut schemas) = (side.defaults(settings), Schemas::default());
    side.step(move |data| {
        let Some(old) = &data.schema else {
            return if data.value.is_null() {
                Ok(data)
            } else {
                Err(DataError("the record has no schema".to_owned()))
            };
        };
        let schema = schemas.get(old, || {
            Ok(Schema {
                name: name.clone().or(old.name.clone()),
                version: version.or(old.version),
                ..Schema::clone(old)
            })
        })?;
        match data.value {
            Value::Struct(_) => Fields::of(data, defaults)?.finish(|_| Ok(schema)),
            value => Ok(Data::new(&schema, value)),
        }
    })
}
