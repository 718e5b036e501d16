//! Fits a value into a registered schema, which with `use.latest.version` is not the value's own.

use crate::{avro, bad, names};
use klamm_connect_core::{DataError, Defaults, Distortion, Distortions, Kind, Schema, Value, java};
use klamm_registry_formats::json::exact_float;

/// Finds the value for the field `at` of the registered schema.
pub fn field<'a>(whole: &'a Value, at: usize, name: &str, defaults: Defaults) -> Option<&'a Value> {
    let Value::Struct(members) = whole else { return whole.field(name) };
    let fields = members.schema.fields();
    let at = match fields.get(at) {
        Some(field) if field.name == name => at,
        _ => members
            .schema
            .position(name)
            .or_else(|| fields.iter().position(|field| names::becomes(&field.name, name)))?,
    };

    let value = members.values.get(at)?;
    Some(defaults.apply(&fields[at].schema, value))
}

/// Refuses a member of plain JSON that would be dropped. The fields of a struct may be, as with Confluent's converters.
pub fn all_members(whole: &Value, has_field: impl Fn(&str) -> bool) -> Result<(), DataError> {
    let Value::Map(entries) = whole else { return Ok(()) };
    let mut names = entries.iter().filter(|(_, value)| !value.is_null()).map(|(name, _)| name);
    match names.find(|name| !matches!(name, Value::String(name) if has_field(name))) {
        Some(name) => {
            let name = java::text(name).escape_debug().take(100).collect::<String>();
            bad(format!("field {name}: the registered schema lacks it; the ReplaceField SMT drops fields"))
        }
        None => Ok(()),
    }
}

/// Finds the fields of structs that a registered Avro schema lacks.
pub fn find_undeclared(value: &Value, registered: &Schema, found: &mut Distortions) {
    match (value, &registered.kind) {
        (Value::Array(items), Kind::Array(of)) => {
            items.iter().for_each(|item| find_undeclared(item, of, found))
        }
        (Value::Map(entries), Kind::Map(_, of)) => {
            entries.iter().for_each(|(_, item)| find_undeclared(item, of, found))
        }
        (Value::Struct(members), Kind::Struct(fields)) if registered.name.as_deref() != Some(avro::UNION) => {
            for (at, (own, member)) in members.iter().enumerate().filter(|(_, (_, member))| !member.is_null())
            {
                let mut candidates = fields.get(at).into_iter().chain(fields);
                match candidates.find(|one| one.name == own.name || names::becomes(&own.name, &one.name)) {
                    Some(one) => found.within(&own.name, |found| find_undeclared(member, &one.schema, found)),
                    None => found.add(Distortion::UndeclaredField, &own.name),
                }
            }
        }
        _ => {}
    }
}

pub fn whole_number(value: &Value) -> Option<i64> {
    match value {
        Value::Int8(number) => Some((*number).into()),
        Value::Int16(number) => Some((*number).into()),
        Value::Int32(number) | Value::Date(number) | Value::Time(number) => Some((*number).into()),
        Value::Int64(number) | Value::Timestamp(number) => Some(*number),
        _ => None,
    }
}

pub fn double(value: &Value) -> Option<f64> {
    match value {
        Value::Float32(number) => Some((*number).into()),
        Value::Float64(number) => Some(*number),
        _ => {
            let whole = whole_number(value)?;
            (whole as f64 as i128 == i128::from(whole)).then_some(whole as f64)
        }
    }
}

pub fn float(value: &Value) -> Option<f32> {
    let wide = double(value)?;
    if wide.is_nan() || f64::from(wide as f32) == wide {
        return Some(wide as f32);
    }
    exact_float(&java::text(value))
}
