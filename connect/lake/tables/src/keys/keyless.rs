//! Indexes the rows that other engines have added without a key, so that a resync can delete them.
//!
//! Such a row is known by its values, because a compaction changes its place. Its entry is an alias of itself, which no
//! event and no `TRUNCATE` finds.

use super::{Digest, Entry, Keys, Payload, digest};
use crate::{
    error::Result,
    evolution::conform,
    formats::{File, Format},
    reading::{Columns, Part, read_files},
    records::KafkaColumns,
    rows::cells,
};
use arrow_array::{RecordBatch, StructArray};
use std::sync::Arc;

/// The state of such rows in a file.
#[derive(PartialEq, Eq)]
pub enum Keyless {
    Absent,
    Unread,
    Indexed,
}

/// `batch` has the columns of the table.
pub fn identify_keyless(batch: &RecordBatch, row: usize) -> Result<Digest> {
    let values = cells::read(&StructArray::from(batch.clone()), row)?.to_string();
    Ok(digest(&[b"keyless", values.as_bytes()]))
}

impl Keys {
    /// Returns the files of the table, each with true if it has such rows.
    pub fn list_files(&self) -> Vec<(Arc<File>, bool)> {
        self.files
            .values()
            .map(|indexed| (indexed.file.clone(), indexed.keyless != Keyless::Absent))
            .collect()
    }

    pub(super) async fn read_keyless(&mut self, format: &dyn Format) -> Result<()> {
        let unread =
            self.files.iter().filter(|(_, one)| self.wants_keyless && one.keyless == Keyless::Unread);
        let (numbers, files): (Vec<u32>, Vec<Arc<File>>) =
            unread.map(|(number, indexed)| (*number, indexed.file.clone())).unzip();
        if files.is_empty() {
            return Ok(());
        }

        let schema = Arc::new(iceberg::arrow::schema_to_arrow_schema(&format.state().schema)?);
        let mut visit = |Part { file, first, batch }| {
            let batch = conform(format.dialect(), batch, &files[file].partition, &schema)?;
            let columns = KafkaColumns::new(&batch)?;

            for (at, row) in (0..batch.num_rows()).zip(first..).filter(|(at, _)| columns.key(*at).is_none()) {
                let id = identify_keyless(&batch, at)?;
                self.entries
                    .extend([(id, Entry { file: numbers[file], row, payload: Payload::Alias(id) })])?;
            }
            Ok(())
        };
        read_files(format, &files, Columns::All, &mut visit).await?;

        for number in numbers {
            self.files.entry(number).and_modify(|indexed| indexed.keyless = Keyless::Indexed);
        }
        Ok(())
    }
}
