//! Connect's values.

use crate::{Field, SchemaRef};
use bigdecimal::BigDecimal;
use bytes::Bytes;

/// A key, a value or a header. JSON without a schema has maps with string keys, and no structs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Data {
    pub schema: Option<SchemaRef>,
    pub value: Value,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub enum Value {
    #[default]
    Null,
    Boolean(bool),
    Int8(i8),
    Int16(i16),
    Int32(i32),
    Int64(i64),
    Float32(f32),
    Float64(f64),
    String(String),
    Bytes(Bytes),
    Decimal(BigDecimal),
    /// Days since 1970.
    Date(i32),
    /// Milliseconds since midnight.
    Time(i32),
    /// Milliseconds since 1970.
    Timestamp(i64),
    Array(Vec<Value>),
    Map(Vec<(Value, Value)>),
    Struct(Struct),
}

#[derive(Clone, Debug, PartialEq)]
pub struct Struct {
    pub schema: SchemaRef,
    /// One for each field of the schema, in its order.
    pub values: Vec<Value>,
}

/// One record cannot be converted, transformed or stored. `errors.tolerance` decides what follows.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DataError(pub String);

impl Data {
    #[must_use]
    pub fn new(schema: &SchemaRef, value: Value) -> Self {
        Self { schema: Some(schema.clone()), value }
    }

    #[must_use]
    pub fn schemaless(value: Value) -> Self {
        Self { schema: None, value }
    }
}

impl Value {
    #[must_use]
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// A field of a struct, or an entry of a map with string keys. A default does not replace null.
    #[must_use]
    pub fn field(&self, name: &str) -> Option<&Value> {
        match self {
            Self::Struct(fields) => fields.values.get(fields.schema.position(name)?),
            Self::Map(entries) => {
                entries.iter().find(|(key, _)| matches!(key, Self::String(key) if key == name)).map(|e| &e.1)
            }
            _ => None,
        }
    }
}

impl Struct {
    pub fn iter(&self) -> impl Iterator<Item = (&Field, &Value)> {
        self.schema.fields().iter().zip(&self.values)
    }
}
