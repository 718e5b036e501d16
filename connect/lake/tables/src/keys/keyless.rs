//! Indexes the rows that other engines have added without a key, so that a resync can delete them.
//!
//! Such a row is known by its values, because a compaction changes its place. Its entry is an alias of itself, which no
//! event and no `TRUNCATE` finds.

use super::{Digest, Entry, Keys, Payload, digest, reading_bytes};
use crate::{
    error::Result,
    evolution::conform,
    files::Input,
    formats::{File, Format},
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
        for (number, indexed) in &mut self.files {
            if !self.wants_keyless || indexed.keyless != Keyless::Unread {
                continue;
            }

            let schema = Arc::new(iceberg::arrow::schema_to_arrow_schema(&format.state().schema)?);
            let _memory = self.memory.reserve(reading_bytes(&indexed.file)).await;
            let mut input = Input::for_rewrite(format, &indexed.file).await?;
            let mut rows = 0..;

            while let Some(batch) = input.next().await? {
                let batch = conform(format.dialect(), batch, &indexed.file.partition, &schema)?;
                let columns = KafkaColumns::new(&batch)?;

                for (at, row) in
                    (0..batch.num_rows()).zip(&mut rows).filter(|(at, _)| columns.key(*at).is_none())
                {
                    let id = identify_keyless(&batch, at)?;
                    self.entries.extend([(id, Entry { file: *number, row, payload: Payload::Alias(id) })])?;
                }
                tokio::task::yield_now().await;
            }
            indexed.keyless = Keyless::Indexed;
        }
        Ok(())
    }
}
