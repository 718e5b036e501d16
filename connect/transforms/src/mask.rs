//! MaskField.

use crate::{
    Built,
    cast::cast,
    fields::Fields,
    parts::{DEFAULTS, Side, some_names},
};
use klamm_connect_core::{DataError, Key, Kind, Settings, Type, Value, java};

const FIELDS: Key = Key::required("fields", Type::List, "It names the fields to mask.");
const REPLACEMENT: Key =
    Key::optional("replacement", Type::String, "The new text or number, instead of an empty one.");
pub const KEYS: &[Key] = &[FIELDS, REPLACEMENT, DEFAULTS];

pub fn build(settings: &Settings, side: Side) -> Built {
    let (names, defaults) = (some_names(settings, &FIELDS)?, side.defaults(settings));
    let replacement = settings.get(&REPLACEMENT).map(str::to_owned);
    side.step(move |data| {
        let mut fields = Fields::of(data, defaults)?;
        names
            .iter()
            .try_for_each(|name| fields.change(name, |value| mask(&value, replacement.as_deref())))?;
        fields.finish(|old| Ok(old.clone()))
    })
}

fn mask(value: &Value, replacement: Option<&str>) -> Result<Value, DataError> {
    let number = || {
        let number = java::parse_decimal(replacement.unwrap_or("0")).map(Value::Decimal);
        number.ok_or_else(|| DataError("it is a number, and the replacement is none".to_owned()))
    };
    match (value, replacement) {
        (Value::Null, _) => Ok(Value::Null),
        (Value::String(_), _) => Ok(Value::String(replacement.unwrap_or_default().to_owned())),
        (Value::Int8(_), _) => cast(number()?, &Kind::Int8),
        (Value::Int16(_), _) => cast(number()?, &Kind::Int16),
        (Value::Int32(_), _) => cast(number()?, &Kind::Int32),
        (Value::Int64(_), _) => cast(number()?, &Kind::Int64),
        (Value::Float32(_), _) => cast(number()?, &Kind::Float32),
        (Value::Float64(_), _) => cast(number()?, &Kind::Float64),
        (Value::Decimal(_), _) => number(),
        (Value::Boolean(_), None) => Ok(Value::Boolean(false)),
        (Value::Date(_), None) => Ok(Value::Date(0)),
        (Value::Time(_), None) => Ok(Value::Time(0)),
        (Value::Timestamp(_), None) => Ok(Value::Timestamp(0)),
        (Value::Array(_), None) => Ok(Value::Array(Vec::new())),
        (Value::Map(_), None) => Ok(Value::Map(Vec::new())),
        _ => Err(DataError("its type cannot be masked so".to_owned())),
    }
}
