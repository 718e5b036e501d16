//! Delta's schemas and statistics.

use crate::error::{Failure, Result};
use iceberg::spec::{
    DataFile, Datum, ListType, MapType, NestedField, NestedFieldRef, PrimitiveLiteral as L,
    PrimitiveType as P, Schema, StructType, Type,
};
use klamm_connect_core::logical::iso;
use serde_json::{Map, Value, json};
use std::sync::Arc;

const NAMES: [(&str, P); 9] = [
    ("boolean", P::Boolean),
    ("integer", P::Int),
    ("long", P::Long),
    ("float", P::Float),
    ("double", P::Double),
    ("date", P::Date),
    ("timestamp", P::Timestamptz),
    ("string", P::String),
    ("binary", P::Binary),
];

pub fn encode(schema: &Schema) -> Value {
    encode_type(&Type::Struct(schema.as_struct().clone()))
}

fn encode_type(kind: &Type) -> Value {
    let of = |field: &NestedFieldRef| encode_type(&field.field_type);
    match kind {
        Type::Struct(fields) => {
            let field = |field: &NestedFieldRef| {
                let metadata = field.doc.as_ref().map_or(json!({}), |doc| json!({"comment": doc}));
                json!({"name": field.name, "type": of(field), "nullable": true, "metadata": metadata})
            };
            json!({"type": "struct", "fields": fields.fields().iter().map(field).collect::<Vec<_>>()})
        }
        Type::List(list) => {
            json!({"type": "array", "elementType": of(&list.element_field), "containsNull": true})
        }
        Type::Map(map) => {
            let (key, value) = (of(&map.key_field), of(&map.value_field));
            json!({"type": "map", "keyType": key, "valueType": value, "valueContainsNull": true})
        }
        Type::Primitive(P::Decimal { precision, scale }) => format!("decimal({precision},{scale})").into(),
        _ => json!(
            NAMES.iter().find(|(_, known)| kind.as_primitive_type() == Some(known)).map(|(name, _)| name)
        ),
    }
}

/// The ids of the fields have no meaning: Delta finds columns by their names.
pub fn decode(schema: &Value) -> Result<Schema> {
    Ok(Schema::builder().with_fields(decode_fields(schema, &mut 0)?).build()?)
}

fn decode_fields(kind: &Value, last_id: &mut i32) -> Result<Vec<NestedFieldRef>> {
    let field = |field: &Value| {
        let has_rule = field["nullable"] == false || !field["metadata"]["delta.invariants"].is_null();
        let plain =
            decode_field(field["name"].as_str().unwrap_or_default(), &field["type"], has_rule, last_id)?;
        let doc = field["metadata"]["comment"].as_str().map(str::to_owned);
        Ok(Arc::new(NestedField { doc, ..Arc::unwrap_or_clone(plain) }))
    };
    kind["fields"].as_array().into_iter().flatten().map(field).collect()
}

fn decode_field(name: &str, kind: &Value, is_required: bool, last_id: &mut i32) -> Result<NestedFieldRef> {
    let kind = match kind["type"].as_str() {
        Some("struct") => Type::Struct(StructType::new(decode_fields(kind, last_id)?)),
        Some("array") => {
            Type::List(ListType::new(decode_field("element", &kind["elementType"], false, last_id)?))
        }
        Some("map") => Type::Map(MapType::new(
            decode_field("key", &kind["keyType"], true, last_id)?,
            decode_field("value", &kind["valueType"], false, last_id)?,
        )),
        _ => {
            let unknown =
                || Failure::Fatal(format!("the column `{name}` has the type {kind}, which is not supported"));
            Type::Primitive(kind.as_str().and_then(primitive).ok_or_else(unknown)?)
        }
    };
    *last_id += 1;
    Ok(Arc::new(NestedField::new(*last_id, name, kind, is_required)))
}

fn primitive(name: &str) -> Option<P> {
    if let Some((precision, scale)) = name.strip_prefix("decimal(").and_then(|rest| rest.split_once(',')) {
        return Some(P::Decimal {
            precision: precision.parse().ok()?,
            scale: scale.trim_matches([' ', ')']).parse().ok()?,
        });
    }
    NAMES.into_iter().find(|(known, _)| *known == name).map(|(_, kind)| kind)
}

/// Has the columns of the top level, except those of the partition.
pub fn statistics(file: &DataFile, schema: &Schema, partition: &Map<String, Value>) -> Value {
    let (mut least, mut most, mut nulls) = (Map::new(), Map::new(), Map::new());
    for field in schema.as_struct().fields().iter().filter(|field| !partition.contains_key(&field.name)) {
        let named = |value: Value| (field.name.clone(), value);
        nulls.extend(file.null_value_counts().get(&field.id).map(|count| named(json!(count))));
        let lower = file.lower_bounds().get(&field.id).and_then(|lower| bound(lower, 0));
        let upper = file.upper_bounds().get(&field.id).and_then(|upper| bound(upper, 999));
        if let (Some(lower), Some(upper), None | Some(0)) =
            (lower, upper, file.nan_value_counts().get(&field.id))
        {
            least.extend([named(lower)]);
            most.extend([named(upper)]);
        }
    }
    json!({"numRecords": file.record_count(), "minValues": least, "maxValues": most, "nullCount": nulls})
}

/// Delta's bounds have milliseconds, so `round_up` microseconds are added to a time first.
fn bound(datum: &Datum, round_up: i64) -> Option<Value> {
    match (datum.data_type(), datum.literal()) {
        (P::Timestamptz, L::Long(micros)) => {
            // Readers cannot parse the year 10000. The protocol lets a bound be cut off at the millisecond.
            let millis = (i128::from(*micros) + i128::from(round_up)).div_euclid(1000);
            let millis = millis - i128::from(millis == i128::from(crate::rows::MILLIS.end));
            Some(format!("{}Z", iso::format_timestamp(millis * 1_000_000, 'T')).into())
        }
        (P::Date, _) => Some(datum.to_human_string().into()),
        (_, L::Int(value)) => Some(json!(value)),
        (_, L::Long(value)) => Some(json!(value)),
        (_, L::Double(value)) if value.is_finite() => Some(json!(value.0)),
        (_, L::String(value)) => Some(json!(value)),
        _ => None,
    }
}
