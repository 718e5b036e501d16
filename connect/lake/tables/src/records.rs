//! Finds out which records a table has, from its columns of Kafka.

use crate::{
    error::Result,
    formats::{File, Format},
    keys::{Digest, digest, is_numbered_key},
    partitions,
    reading::{Columns, Part, read_files},
    rows::{KEY, OFFSET, PARTITION, TIMESTAMP},
};
use arrow_array::{
    Array, ArrayRef, BinaryArray, BooleanArray, Int32Array, Int64Array, RecordBatch, cast::AsArray,
    new_null_array,
};
use arrow_schema::{DataType, TimeUnit};
use klamm_connect_commits::Stamp;
use std::{
    collections::{BTreeMap, HashMap, HashSet},
    ops::Range,
    sync::Arc,
};

/// The column with the bytes of a bad record.
const VALUE: &str = "value";

/// Offsets, by their partition.
pub type Spans = BTreeMap<i32, Range<i64>>;

/// What tells a record from the one that another history of its partition has at the same offset.
#[derive(Clone, Copy)]
pub struct Identity<'a> {
    pub stamp: Stamp,
    pub offset: i64,
    pub key: Option<&'a [u8]>,
}

impl Identity<'_> {
    pub fn digest(&self) -> Digest {
        let numbers = [self.stamp.partition.into(), self.stamp.time_ms.max(-1), self.offset];
        digest(&[numbers.map(i64::to_be_bytes).as_flattened(), self.key.unwrap_or_default()])
    }
}

pub fn is_of_identity(path: &[String]) -> bool {
    [PARTITION, OFFSET, TIMESTAMP, KEY].contains(&path[0].as_str())
}

pub fn widen(spans: &mut Spans, record: &Identity<'_>) {
    let span = spans.entry(record.stamp.partition).or_insert(record.offset..record.offset);
    *span = span.start.min(record.offset)..span.end.max(record.offset.saturating_add(1));
}

/// The columns of Kafka in some rows. A column that was not read has nulls.
pub struct KafkaColumns {
    partitions: Int32Array,
    offsets: Int64Array,
    micros: Int64Array,
    keys: BinaryArray,
}

fn column(batch: &RecordBatch, name: &str, kind: &DataType) -> Result<ArrayRef> {
    Ok(match batch.column_by_name(name) {
        Some(column) => arrow_cast::cast(column, kind)?,
        None => new_null_array(kind, batch.num_rows()),
    })
}

/// Only for rows of the errors table. In any other table, that name belongs to the user.
pub fn rejected_values(batch: &RecordBatch) -> Result<BinaryArray> {
    Ok(column(batch, VALUE, &DataType::Binary)?.as_binary().clone())
}

impl KafkaColumns {
    pub fn new(batch: &RecordBatch) -> Result<Self> {
        let times = column(batch, TIMESTAMP, &DataType::Timestamp(TimeUnit::Microsecond, None))?;

        Ok(Self {
            partitions: column(batch, PARTITION, &DataType::Int32)?.as_primitive().clone(),
            offsets: column(batch, OFFSET, &DataType::Int64)?.as_primitive().clone(),
            micros: arrow_cast::cast(&times, &DataType::Int64)?.as_primitive().clone(),
            keys: column(batch, KEY, &DataType::Binary)?.as_binary().clone(),
        })
    }

    /// A file that another program has written into a Delta table lacks the columns of its partition.
    pub fn of_file(batch: &RecordBatch, file: &File) -> Result<Self> {
        let mut columns = Self::new(batch)?;
        if batch.column_by_name(PARTITION).is_none() {
            let nulls =
                RecordBatch::try_from_iter([(PARTITION, column(batch, PARTITION, &DataType::Int32)?)])?;
            columns.partitions = partitions::fill(nulls, &file.partition)?.column(0).as_primitive().clone();
        }
        Ok(columns)
    }

    pub fn key(&self, row: usize) -> Option<&[u8]> {
        self.keys.is_valid(row).then(|| self.keys.value(row))
    }

    /// `None` for a row that another program has added.
    pub fn identity(&self, row: usize) -> Option<Identity<'_>> {
        let time_ms = self.micros.is_valid(row).then(|| self.micros.value(row).div_euclid(1000));

        (self.partitions.is_valid(row) && self.offsets.is_valid(row)).then(|| Identity {
            stamp: Stamp::new(self.partitions.value(row), time_ms),
            offset: self.offsets.value(row),
            key: self.key(row).filter(|key| !is_numbered_key(key)),
        })
    }
}

/// Reads only the files that can have the wanted offsets.
#[derive(Default)]
pub struct Records {
    /// The offsets in each file, by its key. Files never change, so each is read once.
    spans: HashMap<String, Spans>,
}

/// Deleted rows count too: the table has taken their records. `visit` also gets the index of the file.
async fn read(
    format: &dyn Format,
    files: &[Arc<File>],
    wants: fn(&[String]) -> bool,
    mut visit: impl FnMut(usize, Identity<'_>, &[u8]) + Send,
) -> Result<()> {
    let mut visit = |Part { file, batch, .. }| {
        let columns = KafkaColumns::of_file(&batch, &files[file])?;
        let values = rejected_values(&batch)?;
        for row in 0..batch.num_rows() {
            if let Some(record) = columns.identity(row) {
                visit(file, record, values.value(row));
            }
        }
        Ok(())
    };
    read_files(format, files, Columns::Only(wants), &mut visit).await
}

impl Records {
    async fn follow(&mut self, format: &dyn Format) -> Result<()> {
        let files = &format.state().files;
        let live: HashSet<&String> = files.iter().map(|file| &file.key).collect();
        self.spans.retain(|key, _| live.contains(key));

        let new: Vec<_> = files.iter().filter(|file| !self.spans.contains_key(&file.key)).cloned().collect();
        let mut spans = vec![Spans::new(); new.len()];
        let wants = |path: &[String]| path == [PARTITION] || path == [OFFSET];
        read(format, &new, wants, |file, record, _| widen(&mut spans[file], &record)).await?;

        self.spans.extend(new.iter().map(|file| file.key.clone()).zip(spans));
        Ok(())
    }

    /// Returns the offset after the highest one in each partition.
    pub async fn ends(&mut self, format: &dyn Format) -> Result<BTreeMap<i32, i64>> {
        self.follow(format).await?;

        let mut ends = BTreeMap::new();
        for (partition, span) in self.spans.values().flatten() {
            let end = ends.entry(*partition).or_insert(span.end);
            *end = span.end.max(*end);
        }
        Ok(ends)
    }

    /// Visits at least the rows with these offsets. `visit` also gets the value of a bad record, if `wants` has it.
    pub async fn scan(
        &mut self,
        format: &dyn Format,
        wanted: &Spans,
        wants: fn(&[String]) -> bool,
        mut visit: impl FnMut(Identity<'_>, &[u8]) + Send,
    ) -> Result<()> {
        self.follow(format).await?;

        let mut files = format.state().files.clone();
        files.retain(|file| {
            self.spans[&file.key].iter().any(|(partition, has)| {
                wanted.get(partition).is_some_and(|span| span.start < has.end && has.start < span.end)
            })
        });
        read(format, &files, wants, |_, record, value| visit(record, value)).await
    }

    /// Leaves out the bad records that `errors` has. They come a second time after a rollback of the main table.
    pub async fn without_known(&mut self, errors: &dyn Format, batch: &RecordBatch) -> Result<RecordBatch> {
        let columns = KafkaColumns::new(batch)?;
        let values = rejected_values(batch)?;
        let mut spans = Spans::new();
        let mut rows = HashMap::new();
        for row in 0..batch.num_rows() {
            if let Some(record) = columns.identity(row) {
                widen(&mut spans, &record);
                rows.insert(record.digest(), row);
            }
        }

        let mut is_new = vec![true; batch.num_rows()];
        self.scan(
            errors,
            &spans,
            |path| is_of_identity(path) || path == [VALUE],
            |record, value| {
                if let Some(row) = rows.get(&record.digest()).filter(|row| values.value(**row) == value) {
                    is_new[*row] = false;
                }
            },
        )
        .await?;
        Ok(arrow_select::filter::filter_record_batch(batch, &BooleanArray::from(is_new))?)
    }
}
