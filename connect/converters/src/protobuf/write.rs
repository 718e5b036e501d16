//! From a value to a message. Fields are matched by name, so the value may have another schema.

use super::{DATE, DECIMAL, TIME, TIMESTAMP, oneofs, wrapped};
use crate::{bad, fit, in_field, names, options::Options};
use klamm_connect_core::{DataError, Distortion, Distortions, Value, calendar::Calendar, java};
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, Value as Proto};

fn fitting<T>(value: Option<T>) -> Result<T, DataError> {
    value.map_or_else(|| bad("it does not fit its Protobuf type"), Ok)
}

pub fn message(
    descriptor: MessageDescriptor,
    value: &Value,
    options: Options,
    distortions: &mut Distortions,
) -> Result<DynamicMessage, DataError> {
    let mut message = DynamicMessage::new(descriptor.clone());
    if let Some(parts) = logical(descriptor.full_name(), value) {
        for (number, part) in (1..).zip(parts) {
            fitting(message.try_set_field_by_number(number, part).ok())?;
        }
        return Ok(message);
    }
    let is_wrapper = wrapped(&descriptor).is_some();
    fitting((is_wrapper || matches!(value, Value::Struct(_) | Value::Map(_))).then_some(()))?;
    let unions: Vec<_> = oneofs(&descriptor, options)
        .filter_map(|(name, oneof)| Some((oneof, value.field(&name)?, name)))
        .collect();
    fit::all_members(value, |name| {
        descriptor.get_field_by_name(name).is_some() || unions.iter().any(|union| union.2 == name)
    })?;
    if let Value::Struct(members) = value {
        for (field, _) in members.iter().filter(|(_, member)| !member.is_null()) {
            let is_declared = descriptor.get_field_by_name(&field.name).is_some()
                || unions.iter().any(|union| union.2 == field.name)
                || descriptor.fields().any(|one| names::becomes(&field.name, one.name()));
            if !is_declared {
                distortions.add(Distortion::UndeclaredField, &field.name);
            }
        }
    }
    for (oneof, members, _) in &unions {
        fit::all_members(members, |name| oneof.fields().any(|one| one.name() == name))?;
    }

    for (at, one) in descriptor.fields().enumerate() {
        let union = unions.iter().find(|(oneof, ..)| one.containing_oneof().as_ref() == Some(oneof));
        let found = if is_wrapper {
            Some(value)
        } else {
            fit::field(union.map_or(value, |union| union.1), at, one.name(), options.style.defaults)
        };
        let has_rival =
            one.containing_oneof().is_some_and(|oneof| oneof.fields().any(|other| message.has_field(&other)));
        match found.filter(|found| !found.is_null()) {
            Some(_) if has_rival => {
                return bad(format!("field {}: another field of its oneof has a value too", one.name()));
            }
            Some(found) => fitting(
                message
                    .try_set_field(
                        &one,
                        distortions
                            .within(one.name(), |inner| field(&one, found, options, inner))
                            .map_err(in_field(one.name()))?,
                    )
                    .ok(),
            )?,
            None if one.is_required() => {
                return bad(format!("field {}: it is required, but null or absent", one.name()));
            }
            None if found.is_some() && !one.supports_presence() => {
                distortions.add(Distortion::NullAsZero, one.name())
            }
            None => {}
        }
    }
    Ok(message)
}

fn field(
    field: &FieldDescriptor,
    value: &Value,
    options: Options,
    distortions: &mut Distortions,
) -> Result<Proto, DataError> {
    match (field.kind(), value) {
        (kind, Value::Array(items)) if field.is_list() => items
            .iter()
            .map(|one| item(&kind, one, options, distortions))
            .collect::<Result<_, _>>()
            .map(Proto::List),
        (Kind::Message(entry), Value::Map(entries)) if field.is_map() => {
            let (keys, values) = (entry.map_entry_key_field().kind(), entry.map_entry_value_field().kind());
            let pair = |(key, one): &(Value, Value)| {
                Ok((
                    fitting(item(&keys, key, options, distortions)?.into_map_key())?,
                    item(&values, one, options, distortions)?,
                ))
            };
            entries.iter().map(pair).collect::<Result<_, _>>().map(Proto::Map)
        }
        (kind, Value::Map(entries)) if field.is_list() => {
            let named = |name: &str, value: &Value| (Value::String(name.to_owned()), value.clone());
            let entries = entries.iter().map(|(key, one)| {
                item(&kind, &Value::Map(vec![named("key", key), named("value", one)]), options, distortions)
            });
            entries.collect::<Result<_, _>>().map(Proto::List)
        }
        (kind, _) => item(&kind, value, options, distortions),
    }
}

fn item(
    kind: &Kind,
    value: &Value,
    options: Options,
    distortions: &mut Distortions,
) -> Result<Proto, DataError> {
    let whole = fit::whole_number(value);
    fitting(match (kind, value) {
        (_, Value::Null) => return bad("Protobuf has no null in arrays and maps"),
        (Kind::Message(descriptor), _) => {
            Some(Proto::Message(message(descriptor.clone(), value, options, distortions)?))
        }
        (Kind::Bool, Value::Boolean(flag)) => Some(Proto::Bool(*flag)),
        (Kind::Int32 | Kind::Sint32 | Kind::Sfixed32, _) => {
            whole.and_then(|one| one.try_into().ok()).map(Proto::I32)
        }
        (Kind::Uint32 | Kind::Fixed32, _) => whole.and_then(|one| one.try_into().ok()).map(Proto::U32),
        (Kind::Int64 | Kind::Sint64 | Kind::Sfixed64, _) => whole.map(Proto::I64),
        (Kind::Uint64 | Kind::Fixed64, Value::Decimal(number)) => {
            java::decimal(number).parse().ok().map(Proto::U64)
        }
        (Kind::Uint64 | Kind::Fixed64, _) => whole.and_then(|one| one.try_into().ok()).map(Proto::U64),
        (Kind::Float, _) => fit::float(value).map(Proto::F32),
        (Kind::Double, _) => fit::double(value).map(Proto::F64),
        (Kind::String, Value::String(text)) => Some(Proto::String(text.clone())),
        (Kind::Bytes, Value::Bytes(bytes)) => Some(Proto::Bytes(bytes.clone())),
        (Kind::Enum(symbols), Value::String(text)) => symbols
            .get_value_by_name(text)
            .map(|one| one.number())
            .or(text.parse().ok())
            .map(Proto::EnumNumber),
        (Kind::Enum(_), _) => whole.and_then(|one| one.try_into().ok()).map(Proto::EnumNumber),
        _ => None,
    })
}

/// The fields of the message for a decimal or a time.
fn logical(name: &str, value: &Value) -> Option<Vec<Proto>> {
    Some(match (name, value) {
        (DECIMAL, Value::Decimal(number)) => {
            let scale = number.fractional_digit_count().try_into().ok()?;
            let bytes = java::decimal_bytes(number, scale).ok()?;
            vec![Proto::Bytes(bytes.into()), Proto::U32(number.digits() as u32), Proto::I32(scale)]
        }
        (DATE, Value::Date(days)) => {
            let (year, month, day) = Calendar::Hybrid.year_month_day((*days).into());
            [year.try_into().ok()?, month.into(), day.into()].map(Proto::I32).into()
        }
        (TIME, Value::Time(millis)) => {
            [millis / 3_600_000, millis / 60_000 % 60, millis / 1000 % 60, millis % 1000 * 1_000_000]
                .map(Proto::I32)
                .into()
        }
        (TIMESTAMP, Value::Timestamp(millis) | Value::Int64(millis)) => {
            vec![Proto::I64(millis.div_euclid(1000)), Proto::I32(millis.rem_euclid(1000) as i32 * 1_000_000)]
        }
        _ => return None,
    })
}
