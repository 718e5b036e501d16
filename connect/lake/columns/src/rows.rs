//! Collects rows into a record batch.

use crate::{
    column::{Column, find},
    scalar,
};
use arrow_array::{RecordBatch, RecordBatchOptions};
use arrow_schema::SchemaRef;
use klamm_connect_core::{DataError, Value};

/// A row that does not fit is refused alone, and leaves nothing behind.
pub struct Rows {
    schema: SchemaRef,
    columns: Vec<Column>,
    len: usize,
}

impl Rows {
    pub fn new(schema: SchemaRef) -> Result<Self, DataError> {
        let columns = schema.fields().iter().map(Column::new).collect::<Result<_, _>>()?;
        Ok(Self { schema, columns, len: 0 })
    }

    /// Takes a struct, or a map with string keys. Fields are matched by name: a missing one is null, and one without a
    /// column is left out.
    pub fn push(&mut self, row: &Value) -> Result<(), DataError> {
        match row {
            Value::Struct(_) | Value::Map(_) => self.push_with(|index, name| find(row, index, name)),
            other => Err(DataError(format!("a row needs fields, and this {} has none", scalar::kind(other)))),
        }
    }

    /// `value` gets the position and the name of each column.
    pub fn push_with<'a>(
        &mut self,
        value: impl Fn(usize, &str) -> Option<&'a Value>,
    ) -> Result<(), DataError> {
        let push = |(index, column): (usize, &mut Column)| column.push(value(index, column.field.name()));
        let result = self.columns.iter_mut().enumerate().try_for_each(push);
        match result {
            Ok(()) => self.len += 1,
            Err(_) => self.truncate(self.len),
        }
        result
    }

    /// Keeps the first `len` rows.
    pub fn truncate(&mut self, len: usize) {
        self.len = self.len.min(len);
        self.columns.iter_mut().for_each(|column| column.truncate(len));
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The memory that the values take.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.columns.iter().map(Column::bytes).sum()
    }

    /// Returns the rows, and starts empty again.
    pub fn finish(&mut self) -> Result<RecordBatch, DataError> {
        let options = RecordBatchOptions::new().with_row_count(Some(std::mem::take(&mut self.len)));
        let arrays: Result<_, _> = self.columns.iter_mut().map(Column::finish).collect();
        arrays
            .and_then(|arrays| RecordBatch::try_new_with_options(self.schema.clone(), arrays, &options))
            .map_err(|error| DataError(error.to_string()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use arrow_array::{
        Array,
        cast::AsArray,
        types::{Decimal128Type, Int32Type, TimestampMicrosecondType},
    };
    use klamm_connect_core::{Field, Kind, Logical, Schema};
    use std::sync::Arc;

    fn structure(fields: Vec<(&str, Schema)>) -> Schema {
        let field = |(name, schema): (&str, Schema)| Field { name: name.to_owned(), schema: schema.shared() };
        Schema::of(Kind::Struct(fields.into_iter().map(field).collect()))
    }

    fn rows(fields: Vec<(&str, Schema)>) -> Rows {
        Rows::new(Arc::new(arrow_schema::Schema::new(crate::fields(&structure(fields)).unwrap()))).unwrap()
    }

    fn map(entries: Vec<(&str, Value)>) -> Value {
        Value::Map(entries.into_iter().map(|(key, value)| (text(key), value)).collect())
    }

    fn text(text: &str) -> Value {
        Value::String(text.to_owned())
    }

    #[test]
    fn a_bad_row_leaves_nothing_in_nested_columns() {
        let (string, int) = (|| Schema::of(Kind::String), || Schema::of(Kind::Int32));
        let mut rows = rows(vec![
            ("tags", Schema::of(Kind::Array(string().shared()))),
            ("counts", Schema::of(Kind::Map(string().shared(), int().shared()))),
            ("inner", structure(vec![("id", int())]).optional(true)),
        ]);
        let row = |tag: &str, count: i64, inner: Value| {
            let counts = map(vec![(tag, Value::Int8(0)), ("n", Value::Int64(count))]);
            map(vec![("inner", inner), ("tags", Value::Array(vec![text(tag)])), ("counts", counts)])
        };
        rows.push(&row("a", 1, Value::Null)).unwrap();
        let error = rows.push(&row("b", 1 << 40, Value::Null)).unwrap_err();
        assert_eq!(error.0, "counts: value: this integer does not fit the type Int32");
        assert_eq!(rows.push(&row("c", 3, map(vec![]))).unwrap_err().0, "inner: id: a value is required");
        rows.push(&row("d", 4, map(vec![("id", Value::Int16(7))]))).unwrap();

        let batch = rows.finish().unwrap();
        let tags = batch.column(0).as_list::<i32>().values().as_string::<i32>();
        assert_eq!(tags.iter().flatten().collect::<Vec<_>>(), ["a", "d"]);
        assert_eq!(batch.column(1).as_map().values().as_primitive::<Int32Type>().values(), &[0, 1, 0, 4]);
        assert!(batch.column(2).is_null(0));
        assert_eq!(batch.column(2).as_struct().column(0).as_primitive::<Int32Type>().value(1), 7);
        assert_eq!(rows.finish().unwrap().num_rows(), 0);
    }

    #[test]
    fn decimals_and_times_are_exact_or_refused() {
        let mut price = Schema::of_logical(Logical::Decimal { scale: 2 });
        price.parameters.insert(Schema::PRECISION.to_owned(), "4".to_owned());
        let mut rows = rows(vec![("price", price), ("at", Schema::of_logical(Logical::Timestamp))]);
        for (price, at, fits) in [
            ("-99.99", -1, true),
            ("1.5", 2, true),
            ("100", 0, false),
            ("0.001", 0, false),
            ("1e1000000000", 0, false),
            ("1", i64::MAX, false),
        ] {
            let row =
                map(vec![("price", Value::Decimal(price.parse().unwrap())), ("at", Value::Timestamp(at))]);
            assert_eq!(rows.push(&row).is_ok(), fits, "{price}");
        }
        let batch = rows.finish().unwrap();
        assert_eq!(batch.column(0).as_primitive::<Decimal128Type>().values(), &[-9999, 150]);
        assert_eq!(batch.column(1).as_primitive::<TimestampMicrosecondType>().values(), &[-1000, 2000]);
    }
}
