//! Between the columns and the schema and arrays of a table.

use super::column::{Cells, Column};
use crate::error::{Failure, Result};
use arrow_array::{
    ArrayRef, BinaryArray, Decimal128Array, Float64Array, Int64Array, ListArray, MapArray, StructArray,
    new_null_array,
};
use arrow_buffer::{NullBuffer, OffsetBuffer};
use arrow_cast::cast;
use arrow_schema::{DataType, Fields};
use iceberg::spec::{ListType, MapType, NestedField, NestedFieldRef, StructType, Type};
use std::{collections::BTreeMap, sync::Arc};

impl Column {
    pub fn stored(name: &str, id: Option<i32>, kind: &Type) -> Result<Self> {
        let child = |field: &NestedFieldRef| {
            Ok(Self {
                doc: field.doc.clone(),
                ..Self::stored(&field.name, Some(field.id), &field.field_type)?
            })
        };
        let optional = |field: &NestedFieldRef| match field.required {
            true => Err(Failure::Fatal(format!("the column `{}` must allow null", field.name))),
            false => child(field),
        };
        let cells = match kind {
            Type::Primitive(kind) => Cells::of(kind.clone()),
            Type::Struct(kind) => Cells::Struct(kind.fields().iter().map(optional).collect::<Result<_>>()?),
            Type::List(list) => Cells::List(vec![0], Box::new(optional(&list.element_field)?)),
            Type::Map(map) => {
                Cells::Map(vec![0], Box::new([child(&map.key_field)?, optional(&map.value_field)?]))
            }
            _ => return Err(Failure::Fatal(format!("the type of the column `{name}` is not supported"))),
        };
        Ok(Self { id, ..Self::new(name, cells) })
    }

    /// The fields below this one. It leaves out those whose type is not known yet, and gives ids to new ones.
    pub fn fields(&self, last_id: &mut i32, retyped: &mut BTreeMap<i32, i32>) -> Vec<NestedFieldRef> {
        self.cells.children().iter().filter_map(|child| child.field(last_id, retyped)).collect()
    }

    fn field(&self, last_id: &mut i32, retyped: &mut BTreeMap<i32, i32>) -> Option<NestedFieldRef> {
        let kind = match (&self.cells, self.fields(last_id, retyped).as_slice()) {
            (Cells::Struct(_), fields @ [_, ..]) => Type::Struct(StructType::new(fields.to_vec())),
            (Cells::List(..), [element]) => Type::List(ListType::new(element.clone())),
            (Cells::Map(..), [key, value]) => {
                let key = NestedField { required: true, ..NestedField::clone(key) };
                Type::Map(MapType::new(Arc::new(key), value.clone()))
            }
            (cells, _) => Type::Primitive(cells.primitive()?.clone()),
        };
        let id = self.id.unwrap_or_else(|| {
            *last_id += 1;
            *last_id
        });
        retyped.extend(self.former_id.map(|former| (id, former)));
        Some(Arc::new(NestedField { doc: self.doc.clone(), ..NestedField::optional(id, &self.name, kind) }))
    }

    pub fn into_array(self, kind: &DataType) -> Result<ArrayRef> {
        let rows = self.valid.len();
        let nulls = Some(NullBuffer::from(self.valid)).filter(|nulls| nulls.null_count() > 0);
        let ends = |offsets: Vec<i32>| OffsetBuffer::new(offsets.into());
        Ok(match (self.cells, kind) {
            (Cells::Whole(_, values), _) => cast(&Int64Array::new(values.into(), nulls), kind)?,
            (Cells::Fraction(_, values), _) => cast(&Float64Array::new(values.into(), nulls), kind)?,
            (Cells::Decimal(_, values), _) => {
                Arc::new(Decimal128Array::new(values.into(), nulls).with_data_type(kind.clone()))
            }
            (Cells::Bytes(_, offsets, data), _) => {
                cast(&BinaryArray::try_new(ends(offsets), data.into(), nulls)?, kind)?
            }
            (Cells::Struct(children), DataType::Struct(fields)) => Arc::new(join(children, fields, nulls)?),
            (Cells::List(offsets, element), DataType::List(field)) => {
                let elements = element.into_array(field.data_type())?;
                Arc::new(ListArray::try_new(field.clone(), ends(offsets), elements, nulls)?)
            }
            (Cells::Map(offsets, entry), DataType::Map(field, is_sorted))
                if let DataType::Struct(halves) = field.data_type() =>
            {
                let entries = join(Vec::from(*entry), halves, None)?;
                Arc::new(MapArray::try_new(field.clone(), ends(offsets), entries, nulls, *is_sorted)?)
            }
            _ => new_null_array(kind, rows),
        })
    }
}

fn join(children: Vec<Column>, fields: &Fields, nulls: Option<NullBuffer>) -> Result<StructArray> {
    let array = |child: Column| {
        let (_, field) = fields.find(&child.name)?;
        Some(child.into_array(field.data_type()))
    };
    Ok(StructArray::try_new(
        fields.clone(),
        children.into_iter().filter_map(array).collect::<Result<_>>()?,
        nulls,
    )?)
}
