//! Finds the stored columns whose whole numbers a double would round, such as ids of 64 bits.
//!
//! One record with a fraction must not turn such a column into doubles. The bounds come from the footers of the files,
//! because Delta's log has none for nested columns, and Hudi's none at all.

use crate::{
    error::Result,
    files,
    formats::{File, Format},
    rows::{Dialect, is_large},
};
use iceberg::spec::{Schema, Type};
use parquet::{
    basic::Type::INT64,
    file::{metadata::ColumnChunkMetaData, statistics::Statistics},
    schema::types::ColumnDescPtr,
};
use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
};

/// The memory of a footer with a thousand columns in a few row groups.
const FOOTER_BYTES: usize = 2 << 20;

/// The large columns by the key of their file. Files never change, so each is read once.
#[derive(Default)]
pub struct LargeColumns(HashMap<String, Vec<ColumnDescPtr>>);

impl LargeColumns {
    /// Returns the ids that the columns have in the current version.
    pub async fn find(&mut self, format: &dyn Format) -> Result<HashSet<i32>> {
        let state = format.state();
        let live: HashSet<&String> = state.files.iter().map(|file| &file.key).collect();
        self.0.retain(|key, _| live.contains(key));

        let read = |file: Arc<File>| async move {
            let footer = files::footer(format.store(), &file).await?;
            let chunks = footer.row_groups().iter().flat_map(|group| group.columns());
            let large = chunks.filter(|chunk| may_be_large(chunk)).map(ColumnChunkMetaData::column_descr_ptr);
            Ok((file.key.clone(), large.collect()))
        };
        let new = state.files.iter().filter(|file| !self.0.contains_key(&file.key)).cloned().collect();
        self.0.extend(format.store().overlap(new, |_| FOOTER_BYTES, read).await?);

        Ok(self
            .0
            .values()
            .flatten()
            .filter_map(|column| id(column, &state.schema, format.dialect()))
            .collect())
    }
}

/// The file of another program may have no bounds.
fn may_be_large(chunk: &ColumnChunkMetaData) -> bool {
    match chunk.statistics() {
        Some(Statistics::Int64(bounds)) => match bounds.min_opt().zip(bounds.max_opt()) {
            Some((least, most)) => is_large(*least) || is_large(*most),
            None => bounds.null_count_opt() != u64::try_from(chunk.num_values()).ok(),
        },
        _ => chunk.column_type() == INT64,
    }
}

fn id(column: &ColumnDescPtr, schema: &Schema, dialect: Dialect) -> Option<i32> {
    let about = column.self_type().get_basic_info();
    if dialect == Dialect::Iceberg && about.has_id() {
        return Some(about.id());
    }
    let mut path = column.path().parts().iter();
    let mut field = schema.as_struct().field_by_name(path.next()?)?;
    while let Some(name) = path.next() {
        // Parquet has one more level in each list and map.
        field = match &*field.field_type {
            Type::List(list) => {
                path.next();
                &list.element_field
            }
            Type::Map(map) => {
                if path.next()? == "key" {
                    &map.key_field
                } else {
                    &map.value_field
                }
            }
            Type::Struct(fields) => fields.field_by_name(name)?,
            _ => return None,
        };
    }
    Some(field.id)
}
