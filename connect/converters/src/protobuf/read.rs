//! From a message to a value of the schema that `import` made of it.

use super::{oneofs, plain_fields, wrapped};
use klamm_connect_core::{Kind, Logical, SchemaRef, Struct, Value, java};
use prost_reflect::{DynamicMessage, FieldDescriptor, ReflectMessage, Value as Proto};

pub fn message(message: &DynamicMessage, schema: &SchemaRef) -> Option<Value> {
    let (descriptor, mut schemas, mut values) = (message.descriptor(), schema.fields().iter(), Vec::new());
    for ((_, oneof), union) in oneofs(&descriptor).zip(&mut schemas) {
        let members = oneof
            .fields()
            .zip(union.schema.fields())
            .map(|(one, member)| field(message, &one, &member.schema));
        let members: Vec<_> = members.collect::<Option<_>>()?;
        let is_unset = members.iter().all(Value::is_null);
        values.push(if is_unset {
            Value::Null
        } else {
            Value::Struct(Struct { schema: union.schema.clone(), values: members })
        });
    }
    for (one, known) in plain_fields(&descriptor).zip(schemas) {
        values.push(field(message, &one, &known.schema)?);
    }
    Some(Value::Struct(Struct { schema: schema.clone(), values }))
}

fn field(message: &DynamicMessage, field: &FieldDescriptor, schema: &SchemaRef) -> Option<Value> {
    if field.supports_presence() && !message.has_field(field) {
        return Some(Value::Null);
    }
    match (&*message.get_field(field), &schema.kind) {
        (Proto::List(items), Kind::Array(of)) => {
            items.iter().map(|one| item(one, field, of)).collect::<Option<_>>().map(Value::Array)
        }
        (Proto::List(entries), Kind::Map(keys, values)) => {
            let part = |entry: &Proto, name: &str, schema| {
                self::field(entry.as_message()?, &field.kind().as_message()?.get_field_by_name(name)?, schema)
            };
            let entries =
                entries.iter().map(|entry| Some((part(entry, "key", keys)?, part(entry, "value", values)?)));
            entries.collect::<Option<_>>().map(Value::Map)
        }
        (Proto::Map(entries), Kind::Map(keys, values)) => {
            let inner = field.kind().as_message()?.map_entry_value_field();
            // The library's order differs from run to run.
            let sorted: std::collections::BTreeMap<_, _> = entries.iter().collect();
            let entries = sorted.into_iter().map(|(key, one)| {
                Some((item(&key.clone().into(), field, keys)?, item(one, &inner, values)?))
            });
            entries.collect::<Option<_>>().map(Value::Map)
        }
        (one, _) => item(one, field, schema),
    }
}

fn item(one: &Proto, of: &FieldDescriptor, schema: &SchemaRef) -> Option<Value> {
    Some(match (one, &schema.kind) {
        (Proto::Bool(flag), _) => Value::Boolean(*flag),
        (Proto::I32(number), Kind::Int8) => Value::Int8((*number).try_into().ok()?),
        (Proto::I32(number), Kind::Int16) => Value::Int16((*number).try_into().ok()?),
        (Proto::I32(number), _) => Value::Int32(*number),
        (Proto::U32(number), _) => Value::Int64((*number).into()),
        (Proto::I64(number), _) => Value::Int64(*number),
        (Proto::U64(number), _) => Value::Int64(number.cast_signed()),
        (Proto::F32(number), _) => Value::Float32(*number),
        (Proto::F64(number), _) => Value::Float64(*number),
        (Proto::String(text), _) => Value::String(text.clone()),
        (Proto::Bytes(bytes), _) => Value::Bytes(bytes.clone()),
        (Proto::EnumNumber(number), _) => Value::String(
            of.kind()
                .as_enum()?
                .get_value(*number)
                .map_or_else(|| number.to_string(), |symbol| symbol.name().to_owned()),
        ),
        (Proto::Message(inner), _) => match (schema.logical(), wrapped(&inner.descriptor())) {
            (Some(kind), _) => logical(kind, inner)?,
            (_, Some(only)) => field(inner, &only, schema)?,
            _ => message(inner, schema)?,
        },
        (Proto::List(_) | Proto::Map(_), _) => return None,
    })
}

fn logical(kind: Logical, message: &DynamicMessage) -> Option<Value> {
    let int = |number: u32| message.get_field_by_number(number)?.as_i32();
    Some(match kind {
        Logical::Decimal { .. } => match &message.get_field_by_number(1)?.as_bytes()?[..] {
            [] => java::decimal_from_bytes(&[0], int(3)?).ok()?,
            bytes => java::decimal_from_bytes(bytes, int(3)?).ok()?,
        },
        Logical::Date => {
            let date = jiff::civil::Date::new(
                int(1)?.try_into().ok()?,
                int(2)?.try_into().ok()?,
                int(3)?.try_into().ok()?,
            );
            Value::Date((date.ok()?.duration_since(jiff::civil::date(1970, 1, 1)).as_hours() / 24) as i32)
        }
        Logical::Time => {
            let seconds = (i64::from(int(1)?) * 60 + i64::from(int(2)?)) * 60 + i64::from(int(3)?);
            Value::Time((seconds * 1000 + i64::from(int(4)? / 1_000_000)).try_into().ok()?)
        }
        Logical::Timestamp => {
            let millis = message.get_field_by_number(1)?.as_i64()?.checked_mul(1000)?;
            Value::Timestamp(millis.checked_add((int(2)? / 1_000_000).into())?)
        }
    })
}
