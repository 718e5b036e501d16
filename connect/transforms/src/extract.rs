//! ExtractField and ValueToKey.

use crate::{
    Built,
    fields::{Fields, field, structure},
    parts::{DEFAULTS, Schemas, Side, some_names},
};
use klamm_connect_core::{Data, DataError, Defaults, Key, Kind, Problem, Schema, Settings, Type, Value};

const FIELD: Key = Key::required("field", Type::String, "It names the field that replaces the whole.");
const SYNTAX: Key = Key::new(
    "field.syntax.version",
    Type::Choice(&["V1", "V2"]),
    "V1",
    "With V2, dots lead into nested fields.",
);
pub const EXTRACT: &[Key] = &[FIELD, SYNTAX, DEFAULTS];

pub fn extract(settings: &Settings, side: Side) -> Built {
    let (text, defaults) = (settings.text(&FIELD), side.defaults(settings));
    let path = if settings.choice(&SYNTAX) == "V2" { steps(text) } else { Some(vec![text.to_owned()]) };
    let path = path.ok_or_else(|| Problem::error(FIELD.name, "has a backtick that is not closed"))?;
    side.step(move |data| {
        path.iter().enumerate().try_fold(data, |data, (at, name)| {
            let schema = data
                .schema
                .as_ref()
                .map(|schema| Ok::<_, DataError>(field(schema, name)?.schema.clone()))
                .transpose()?;
            let value = match data.value {
                Value::Null => Value::Null,
                // Java applies the setting only to the last step.
                _ if defaults == Defaults::Never && at + 1 < path.len() => {
                    Fields::of(data, Defaults::Always)?.get(name)
                }
                _ => Fields::of(data, defaults)?.get(name),
            };
            Ok(Data { schema, value })
        })
    })
}

/// Splits at the dots that are not between backticks.
fn steps(path: &str) -> Option<Vec<String>> {
    let (mut steps, mut rest) = (Vec::new(), Some(path));
    while let Some(text) = rest {
        let Some(quoted) = text.strip_prefix('`') else {
            steps.push(text.split('.').next()?.to_owned());
            rest = text.split_once('.').map(|parts| parts.1);
            continue;
        };
        let closes = |at: &usize| {
            !quoted[..*at].ends_with('\\') && matches!(quoted.as_bytes().get(at + 1), None | Some(b'.'))
        };
        let end = quoted.match_indices('`').map(|found| found.0).find(closes)?;
        steps.push(quoted[..end].replace("\\`.", "`."));
        rest = quoted.get(end + 2..);
    }
    Some(steps)
}

const FIELDS: Key =
    Key::required("fields", Type::List, "It names the fields of the value that form the key.");
pub const TO_KEY: &[Key] = &[FIELDS, DEFAULTS];

pub fn to_key(settings: &Settings, _: Side) -> Built {
    let (names, defaults, mut schemas) =
        (some_names(settings, &FIELDS)?, Side::Key.defaults(settings), Schemas::default());
    Ok(Box::new(move |record, context| {
        // A corrected field would give the key other bytes than Java's, and a distorted one is another row's key.
        let found = context.corrected.0.iter().chain(&context.of_value.0);
        context.of_key.0.extend(found.filter(|(_, field)| names.contains(field)).cloned());

        let all = Fields::of(record.value.clone(), defaults)?;
        let values = names.iter().map(|name| (name.clone(), all.get(name))).collect();
        record.key = Fields { values, ..all }.finish(|old| {
            schemas.get(old, || {
                let fields = names.iter().map(|name| field(old, name).cloned()).collect::<Result<_, _>>()?;
                structure(&Schema::of(Kind::Boolean), fields)
            })
        })?;
        Ok(true)
    }))
}
