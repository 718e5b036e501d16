//! The Arrow type of a schema. Only types that Parquet, Iceberg, Delta and Hudi all have occur, except `Time64`.

use arrow_schema::{DECIMAL128_MAX_PRECISION, DataType, Field, Fields, TimeUnit};
use klamm_connect_core::{DataError, Kind, Logical, Schema};
use std::sync::Arc;

/// The fields of a struct. Any other schema gives the one field `value`.
pub fn fields(schema: &Schema) -> Result<Fields, DataError> {
    match data_type(schema)? {
        DataType::Struct(fields) => Ok(fields),
        other => Ok(vec![Field::new("value", other, schema.optional)].into()),
    }
}

pub fn data_type(schema: &Schema) -> Result<DataType, DataError> {
    if let Some(logical) = schema.logical() {
        return logical_type(logical, schema);
    }
    Ok(match &schema.kind {
        Kind::Boolean => DataType::Boolean,
        Kind::Int8 | Kind::Int16 | Kind::Int32 => DataType::Int32,
        Kind::Int64 => DataType::Int64,
        Kind::Float32 => DataType::Float32,
        Kind::Float64 => DataType::Float64,
        Kind::String => DataType::Utf8,
        Kind::Bytes => DataType::Binary,
        Kind::Array(element) => DataType::List(Arc::new(field("element", element)?)),
        Kind::Map(key, value) => {
            let entry = vec![field("key", key)?.with_nullable(false), field("value", value)?];
            DataType::Map(Arc::new(Field::new_struct("key_value", entry, false)), false)
        }
        Kind::Struct(fields) if fields.is_empty() => {
            return Err(DataError("a struct without fields cannot be stored in columns".to_owned()));
        }
        Kind::Struct(fields) => {
            DataType::Struct(fields.iter().map(|f| field(&f.name, &f.schema)).collect::<Result<_, _>>()?)
        }
    })
}

fn field(name: &str, schema: &Schema) -> Result<Field, DataError> {
    let data_type = data_type(schema).map_err(|error| DataError(format!("{name}: {error}")))?;
    Ok(Field::new(name, data_type, schema.optional))
}

fn logical_type(logical: Logical, schema: &Schema) -> Result<DataType, DataError> {
    const MOST: u8 = DECIMAL128_MAX_PRECISION;
    Ok(match logical {
        Logical::Date => DataType::Date32,
        Logical::Time => DataType::Time64(TimeUnit::Microsecond),
        Logical::Timestamp => DataType::Timestamp(TimeUnit::Microsecond, Some("+00:00".into())),
        Logical::Decimal { scale } if scale > MOST.into() => {
            return Err(DataError(format!(
                "a decimal column has at most {MOST} digits, and the scale is {scale}"
            )));
        }
        Logical::Decimal { scale } => {
            // Parquet has no negative scale. Such numbers are integers with more digits than their precision.
            let given = schema.parameters.get(Schema::PRECISION).and_then(|text| text.parse::<u8>().ok());
            let precision = given.filter(|&p| (1..=MOST).contains(&p) && (0..=p.into()).contains(&scale));
            DataType::Decimal128(precision.unwrap_or(MOST), scale.max(0) as i8)
        }
    })
}
