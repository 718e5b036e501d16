//! Reads many data files of a table side by side.

use crate::{
    error::Result,
    files::Input,
    formats::{File, Format},
};
use arrow_array::RecordBatch;
use parking_lot::Mutex;
use std::sync::Arc;

#[derive(Clone, Copy)]
pub enum Columns {
    /// As [`Input::for_rewrite`] gives them.
    All,
    /// The function gets the path of each leaf column.
    Only(fn(&[String]) -> bool),
}

/// Some rows of a file.
pub struct Part {
    /// The index of the file among those that are read.
    pub file: usize,
    /// The position of the first row in the file.
    pub first: u32,
    pub batch: RecordBatch,
}

/// A row group can be the whole file, and its pages are decompressed one by one.
pub fn reading_bytes(file: &File) -> usize {
    file.bytes as usize + (2 << 20)
}

/// The parts of one file come in their order, between those of other files.
pub async fn read_files(
    format: &dyn Format,
    files: &[Arc<File>],
    columns: Columns,
    visit: &mut (dyn FnMut(Part) -> Result<()> + Send),
) -> Result<()> {
    let visit = &Mutex::new(visit);
    let read = |index: usize| async move {
        let file = &files[index];
        let mut input = match columns {
            Columns::All => Input::for_rewrite(format, file).await?,
            Columns::Only(wants) => Input::open(format.store(), &file.key, file.bytes, wants).await?,
        };

        let mut first = 0;
        while let Some(batch) = input.next().await? {
            let rows = batch.num_rows() as u32;
            (visit.lock())(Part { file: index, first, batch })?;
            first += rows;
            tokio::task::yield_now().await;
        }
        Ok(())
    };

    let indexes = Vec::from_iter(0..files.len());
    format.store().overlap(indexes, |index| reading_bytes(&files[*index]), read).await.map(drop)
}
