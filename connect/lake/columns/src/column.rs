//! A growing column. Arrow's own builders cannot take back the values of a row whose last field is bad.

use crate::scalar;
use arrow_array::{
    Array, ArrayRef, BinaryArray, BooleanArray, Decimal128Array, Float32Array, Float64Array, Int32Array,
    Int64Array, ListArray, MapArray, StringArray, StructArray, cast::AsArray, make_array,
};
use arrow_buffer::{NullBuffer, OffsetBuffer};
use arrow_schema::{ArrowError, DataType, FieldRef, Fields};
use klamm_connect_core::{DataError, Value};
use std::{mem::take, sync::Arc};

pub(crate) struct Column {
    pub(crate) field: FieldRef,
    valid: Vec<bool>,
    values: Values,
}

/// `ends` has for each row the end of its bytes or elements.
enum Values {
    Boolean(Vec<bool>),
    Int32(Vec<i32>),
    Int64(Vec<i64>),
    Float32(Vec<f32>),
    Float64(Vec<f64>),
    Decimal { digits: Vec<i128>, precision: u8, scale: i8 },
    Bytes { ends: Vec<i32>, bytes: Vec<u8> },
    List { ends: Vec<i32>, elements: Box<Column> },
    Struct(Fields, Vec<Column>),
}

impl Column {
    pub(crate) fn new(field: &FieldRef) -> Result<Self, DataError> {
        let values = match field.data_type() {
            DataType::Boolean => Values::Boolean(Vec::new()),
            DataType::Int32 | DataType::Date32 | DataType::Time32(_) => Values::Int32(Vec::new()),
            DataType::Int64 | DataType::Time64(_) | DataType::Timestamp(..) => Values::Int64(Vec::new()),
            DataType::Float32 => Values::Float32(Vec::new()),
            DataType::Float64 => Values::Float64(Vec::new()),
            &DataType::Decimal128(precision, scale) => {
                Values::Decimal { digits: Vec::new(), precision, scale }
            }
            DataType::Utf8 | DataType::Binary => Values::Bytes { ends: Vec::new(), bytes: Vec::new() },
            DataType::List(element) | DataType::Map(element, _) => {
                Values::List { ends: Vec::new(), elements: Box::new(Self::new(element)?) }
            }
            DataType::Struct(fields) => {
                Values::Struct(fields.clone(), fields.iter().map(Self::new).collect::<Result<_, _>>()?)
            }
            other => return Err(DataError(format!("{}: the type {other} is not supported", field.name()))),
        };
        Ok(Self { field: field.clone(), valid: Vec::new(), values })
    }

    /// After an error the caller must truncate the column.
    pub(crate) fn push(&mut self, value: Option<&Value>) -> Result<(), DataError> {
        let result = match value.filter(|value| !value.is_null()) {
            Some(value) => self.push_value(value),
            None if self.field.is_nullable() => {
                self.push_null();
                Ok(())
            }
            None => Err(DataError("a value is required".to_owned())),
        };
        result.map_err(|error| DataError(format!("{}: {error}", self.field.name())))
    }

    fn push_value(&mut self, value: &Value) -> Result<(), DataError> {
        let data_type = self.field.data_type();
        let misfit = || DataError(format!("this {} does not fit the type {data_type}", scalar::kind(value)));
        match (&mut self.values, value) {
            (Values::Boolean(values), Value::Boolean(value)) => values.push(*value),
            (Values::Int32(values), _) => {
                values.push(
                    scalar::whole(value, data_type).and_then(|n| n.try_into().ok()).ok_or_else(misfit)?,
                );
            }
            (Values::Int64(values), _) => values.push(scalar::whole(value, data_type).ok_or_else(misfit)?),
            (Values::Float32(values), _) => values.push(scalar::single(value).ok_or_else(misfit)?),
            (Values::Float64(values), _) => values.push(scalar::double(value).ok_or_else(misfit)?),
            (Values::Decimal { digits, precision, scale }, _) => {
                digits.push(scalar::unscaled(value, *precision, *scale).ok_or_else(misfit)?);
            }
            (Values::Bytes { ends, bytes }, _) => {
                match value {
                    Value::String(text) => bytes.extend_from_slice(text.as_bytes()),
                    Value::Bytes(more) if *data_type == DataType::Binary => bytes.extend_from_slice(more),
                    _ => return Err(misfit()),
                }
                ends.push(end(bytes.len())?);
            }
            (Values::List { ends, elements }, _) => {
                match (data_type, value) {
                    (DataType::List(_), Value::Array(items)) => {
                        items.iter().try_for_each(|item| elements.push(Some(item)))?;
                    }
                    (DataType::Map(..), Value::Map(entries)) => {
                        entries.iter().try_for_each(|(key, value)| elements.push_entry([key, value]))?;
                    }
                    _ => return Err(misfit()),
                }
                ends.push(end(elements.valid.len())?);
            }
            (Values::Struct(_, columns), Value::Struct(_) | Value::Map(_)) => {
                for (index, column) in columns.iter_mut().enumerate() {
                    column.push(find(value, index, column.field.name()))?;
                }
            }
            _ => return Err(misfit()),
        }
        self.valid.push(true);
        Ok(())
    }

    fn push_entry(&mut self, entry: [&Value; 2]) -> Result<(), DataError> {
        if let Values::Struct(_, columns) = &mut self.values {
            columns.iter_mut().zip(entry).try_for_each(|(column, value)| column.push(Some(value)))?;
        }
        self.valid.push(true);
        Ok(())
    }

    /// Arrow allows null in a required field if the struct around it is null.
    fn push_null(&mut self) {
        match &mut self.values {
            Values::Boolean(values) => values.push(false),
            Values::Int32(values) => values.push(0),
            Values::Int64(values) => values.push(0),
            Values::Float32(values) => values.push(0.0),
            Values::Float64(values) => values.push(0.0),
            Values::Decimal { digits, .. } => digits.push(0),
            Values::Bytes { ends, .. } | Values::List { ends, .. } => ends.push(last(ends)),
            Values::Struct(_, columns) => columns.iter_mut().for_each(Self::push_null),
        }
        self.valid.push(false);
    }

    pub(crate) fn truncate(&mut self, rows: usize) {
        self.valid.truncate(rows);
        match &mut self.values {
            Values::Boolean(values) => values.truncate(rows),
            Values::Int32(values) => values.truncate(rows),
            Values::Int64(values) => values.truncate(rows),
            Values::Float32(values) => values.truncate(rows),
            Values::Float64(values) => values.truncate(rows),
            Values::Decimal { digits, .. } => digits.truncate(rows),
            Values::Bytes { ends, bytes } => {
                ends.truncate(rows);
                bytes.truncate(last(ends) as usize);
            }
            Values::List { ends, elements } => {
                ends.truncate(rows);
                elements.truncate(last(ends) as usize);
            }
            Values::Struct(_, columns) => columns.iter_mut().for_each(|column| column.truncate(rows)),
        }
    }

    pub(crate) fn bytes(&self) -> usize {
        let (width, rest) = match &self.values {
            Values::Boolean(_) => (1, 0),
            Values::Int32(_) | Values::Float32(_) => (4, 0),
            Values::Int64(_) | Values::Float64(_) => (8, 0),
            Values::Decimal { .. } => (16, 0),
            Values::Bytes { bytes, .. } => (4, bytes.len()),
            Values::List { elements, .. } => (4, elements.bytes()),
            Values::Struct(_, columns) => (0, columns.iter().map(Self::bytes).sum()),
        };
        self.valid.len() * (width + 1) + rest
    }

    pub(crate) fn finish(&mut self) -> Result<ArrayRef, ArrowError> {
        let valid = take(&mut self.valid);
        let nulls = valid.contains(&false).then(|| NullBuffer::from(valid.as_slice()));
        let data_type = self.field.data_type();
        let retyped = |array: &dyn Array| -> Result<ArrayRef, ArrowError> {
            Ok(make_array(array.to_data().into_builder().data_type(data_type.clone()).build()?))
        };
        Ok(match &mut self.values {
            Values::Boolean(values) => Arc::new(BooleanArray::new(take(values).into(), nulls)),
            Values::Int32(values) => retyped(&Int32Array::new(take(values).into(), nulls))?,
            Values::Int64(values) => retyped(&Int64Array::new(take(values).into(), nulls))?,
            Values::Float32(values) => Arc::new(Float32Array::new(take(values).into(), nulls)),
            Values::Float64(values) => Arc::new(Float64Array::new(take(values).into(), nulls)),
            Values::Decimal { digits, .. } => retyped(&Decimal128Array::new(take(digits).into(), nulls))?,
            Values::Bytes { ends, bytes } if *data_type == DataType::Utf8 => {
                Arc::new(StringArray::try_new(offsets(ends), take(bytes).into(), nulls)?)
            }
            Values::Bytes { ends, bytes } => {
                Arc::new(BinaryArray::try_new(offsets(ends), take(bytes).into(), nulls)?)
            }
            Values::List { ends, elements } => {
                let (field, offsets, elements) = (elements.field.clone(), offsets(ends), elements.finish()?);
                match (data_type, elements.as_struct_opt()) {
                    (DataType::Map(_, sorted), Some(entries)) => {
                        Arc::new(MapArray::try_new(field, offsets, entries.clone(), nulls, *sorted)?)
                    }
                    _ => Arc::new(ListArray::try_new(field, offsets, elements, nulls)?),
                }
            }
            Values::Struct(fields, columns) => {
                let arrays = columns.iter_mut().map(Self::finish).collect::<Result<_, _>>()?;
                Arc::new(StructArray::try_new_with_length(fields.clone(), arrays, nulls, valid.len())?)
            }
        })
    }
}

/// The field of a row. It is usually at the position of its column, which saves the search.
pub(crate) fn find<'a>(row: &'a Value, index: usize, name: &str) -> Option<&'a Value> {
    match row {
        Value::Struct(row) if row.schema.fields().get(index).is_some_and(|field| field.name == name) => {
            row.values.get(index)
        }
        _ => row.field(name),
    }
}

fn last(ends: &[i32]) -> i32 {
    ends.last().copied().unwrap_or(0)
}

fn end(length: usize) -> Result<i32, DataError> {
    length.try_into().map_err(|_| DataError("the column of one batch exceeds 2 GiB".to_owned()))
}

fn offsets(ends: &mut Vec<i32>) -> OffsetBuffer<i32> {
    OffsetBuffer::new(std::iter::once(0).chain(take(ends)).collect())
}
