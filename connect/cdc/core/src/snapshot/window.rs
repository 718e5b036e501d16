//! A chunk between its query and the point of the stream at which it is sent.

use crate::{Change, Chunk, ChunkRange, Operation, Row, Table, bugs::Bug};
use std::collections::HashMap;

pub struct Window {
    pub range: ChunkRange,
    /// A row that has left the chunk is empty.
    chunk: Chunk,
    /// The place of each key. Only a change of the table makes it necessary.
    places: Option<HashMap<String, usize>>,
    /// The chunk must be read again.
    pub is_void: bool,
}

impl Window {
    pub fn new(range: ChunkRange, chunk: Chunk) -> Self {
        Self { range, chunk, places: None, is_void: false }
    }

    pub fn chunk(&self) -> &Chunk {
        &self.chunk
    }

    pub fn has_seen_changes(&self) -> bool {
        self.places.is_some()
    }

    /// The chunk may have seen the change already. Applying it again is harmless, since all later ones follow.
    pub fn apply(&mut self, change: &Change) {
        if self.is_void || Bug::SendStaleChunk.is_active() {
            return;
        }
        if !Table::is_same(&self.chunk.table, &change.table) {
            self.is_void = true;
            return;
        }
        self.chunk.table = change.table.clone();

        match &change.operation {
            Operation::Truncate => self.chunk.rows.iter_mut().for_each(Row::clear),
            Operation::Delete { before } => self.remove(before),
            Operation::Update { before: Some(before), after }
                if key(&self.chunk, before) != key(&self.chunk, after) =>
            {
                self.remove(before);
                self.remove(after);
            }
            // An inserted row stays, because a sink can order its insert before the truncate of a replaced table.
            Operation::Insert { after } | Operation::Update { after, .. } => {
                for (column, value) in self.find(after).into_iter().flatten().enumerate() {
                    if !change.unavailable.contains(&column) || Bug::TrustPlaceholder.is_active() {
                        value.clone_from(&after[column]);
                    }
                }
            }
        }
    }

    pub fn close(mut self) -> (ChunkRange, Chunk) {
        self.chunk.rows.retain(|row| !row.is_empty());
        (self.range, self.chunk)
    }

    fn remove(&mut self, row: &Row) {
        if let Some(held) = self.find(row) {
            held.clear();
        }
    }

    fn find(&mut self, row: &Row) -> Option<&mut Row> {
        let places = self.places.get_or_insert_with(|| {
            let held = self.chunk.rows.iter().enumerate().filter(|(_, row)| !row.is_empty());
            held.map(|(place, row)| (key(&self.chunk, row), place)).collect()
        });

        let place = *places.get(&key(&self.chunk, row))?;
        Some(&mut self.chunk.rows[place])
    }
}

/// Log and query both have a key as it is stored, so no collation matters.
fn key(chunk: &Chunk, row: &Row) -> String {
    format!("{:?}", Vec::from_iter(chunk.key.iter().map(|column| &row[*column])))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{TableName, source_block::field};
    use klamm_connect_core::{Kind, Schema, Struct, Value};
    use std::sync::Arc;

    #[test]
    fn a_row_stays_in_the_chunk_when_the_stream_delivers_its_insert() {
        let columns = vec![field("id", Kind::Int64, false)];
        let table = Arc::new(Table {
            name: TableName::new("s", "t"),
            columns,
            lengths: vec![None],
            key: vec![0],
            relaxed: Vec::new(),
            inputs: Vec::new(),
            is_partition: false,
            stamp: None,
        });
        let rows = vec![vec![Value::Int64(1)]];
        let source = Struct { schema: Schema::of(Kind::Struct(Vec::new())).shared(), values: Vec::new() };
        let insert = Change::new(table.clone(), Operation::Insert { after: rows[0].clone() }, source);

        let chunk = Chunk {
            table,
            key: vec![0],
            rows: rows.clone(),
            bytes: 8,
            cursor: None,
            is_last: true,
            time_us: 0,
        };
        let mut window = Window::new(ChunkRange::After(None), chunk);
        window.apply(&insert);

        assert_eq!(window.close().1.rows, rows);
    }
}
