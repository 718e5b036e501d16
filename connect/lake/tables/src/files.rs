//! Parquet files.

use crate::{
    bounds,
    error::{Failure, Result},
    foreign::{self, Rewrite},
    formats::{File, Format, NewFile, Partition},
    store::Store,
};
use arrow_array::{
    Array, ArrayRef, ListArray, MapArray, RecordBatch, StructArray, cast::AsArray, new_null_array,
};
use arrow_schema::{DataType, Field, Fields};
use bytes::Bytes;
use iceberg::{
    io::FileIO,
    spec::{DataContentType, SchemaRef},
    writer::{
        CurrentFileStatus,
        file_writer::{FileWriter, FileWriterBuilder, ParquetWriter, ParquetWriterBuilder},
    },
};
use klamm_world::BoxFuture;
use parquet::{
    arrow::{
        PARQUET_FIELD_ID_META_KEY, ParquetRecordBatchStreamBuilder, ProjectionMask,
        arrow_reader::{ArrowReaderMetadata, ArrowReaderOptions, ParquetRecordBatchReader},
        async_reader::{AsyncFileReader, ParquetRecordBatchStream},
    },
    basic::{Compression, ZstdLevel},
    errors::ParquetError,
    file::{
        metadata::{ColumnChunkMetaData, ParquetMetaData, ParquetMetaDataReader, RowGroupMetaData},
        properties::{EnabledStatistics, WriterProperties},
    },
};
use serde_json::Value;
use std::{ops::Range, sync::Arc};

const ROW_GROUP_BYTES: usize = 8 << 20;
const BATCH_BYTES: i64 = 4 << 20;
const BATCH_ROWS: i64 = 1024;
/// One request reads a file up to this size, because a second would take longer than the columns that nobody wants.
const SMALL_BYTES: u64 = 256 << 10;
const IN_MEMORY: &str = "memory:/file";

/// A file in memory, until it is complete.
pub struct Output {
    memory: FileIO,
    writer: ParquetWriter,
}

impl Output {
    pub async fn new(schema: &SchemaRef) -> Result<Self> {
        // The crate iceberg skips the truncated bounds of a row group, which would make those of the file wrong.
        let properties = WriterProperties::builder()
            .set_compression(Compression::ZSTD(ZstdLevel::default()))
            .set_max_row_group_bytes(Some(ROW_GROUP_BYTES))
            .set_dictionary_page_size_limit(128 << 10)
            .set_statistics_enabled(EnabledStatistics::Chunk)
            .set_statistics_truncate_length(None);
        let memory = FileIO::new_with_memory();
        let builder = ParquetWriterBuilder::new(properties.build(), schema.clone());
        Ok(Self { writer: builder.build(memory.new_output(IN_MEMORY)?).await?, memory })
    }

    pub async fn write(&mut self, batch: &RecordBatch) -> Result<()> {
        Ok(self.writer.write(batch).await?)
    }

    /// The open row group counts with its size before compression, so it may exceed the target.
    pub fn exceeds(&self, target_bytes: u64) -> bool {
        self.writer.current_written_size().saturating_sub(ROW_GROUP_BYTES) as u64 > target_bytes
    }

    /// Stores nothing if there are no rows.
    pub async fn store(
        self,
        store: &Store,
        key: String,
        partition: &Partition,
        content: DataContentType,
    ) -> Result<Option<NewFile>> {
        let Some(mut builder) = self.writer.close().await?.pop() else { return Ok(None) };
        store.put(&key, self.memory.new_input(IN_MEMORY)?.read().await?).await?;

        // Readers find the data files of position deletes by the bounds of their whole paths.
        if content == DataContentType::Data {
            let whole = builder.build()?;
            builder.lower_bounds(bounds::shorten_lower(whole.lower_bounds()));
            builder.upper_bounds(bounds::shorten_upper(whole.upper_bounds()));
        }

        let described = builder
            .content(content)
            .file_path(store.url(&key))
            .partition(partition.values.clone())
            .partition_spec_id(partition.spec_id)
            .build()?;
        Ok(Some(NewFile::new(key, partition, described)))
    }
}

struct Ranges {
    store: Store,
    key: String,
    size: u64,
    /// All of a file that one request has read.
    whole: Option<Bytes>,
}

impl Ranges {
    /// Reads a file of up to `most_bytes` at once.
    async fn open(store: &Store, key: &str, size: u64, most_bytes: u64) -> Result<Self> {
        let mut ranges = Self { store: store.clone(), key: key.to_owned(), size, whole: None };
        if (1..=most_bytes).contains(&size) {
            ranges.whole = Some(ranges.get_bytes(0..size).await?);
        }
        Ok(ranges)
    }

    async fn describe(&mut self, name_mapping: &Value) -> Result<ArrowReaderMetadata> {
        let options = ArrowReaderOptions::new().with_skip_arrow_metadata(true);
        let plain = ArrowReaderMetadata::load_async(self, options.clone()).await?;

        let schema = Arc::new(foreign::read_schema(&plain, name_mapping));
        if schema == *plain.schema() {
            return Ok(plain);
        }
        Ok(ArrowReaderMetadata::try_new(plain.metadata().clone(), options.with_schema(schema))?)
    }
}

impl AsyncFileReader for Ranges {
    fn get_bytes(&mut self, range: Range<u64>) -> BoxFuture<'_, Result<Bytes, ParquetError>> {
        let failed = |failure: Failure| ParquetError::External(Box::new(failure));
        Box::pin(async move {
            match &self.whole {
                Some(whole) if range.start <= range.end && range.end <= whole.len() as u64 => {
                    Ok(whole.slice(range.start as usize..range.end as usize))
                }
                _ => self.store.read(&self.key, Some(range)).await.map_err(failed),
            }
        })
    }

    /// The columns of a row group are neighbours, so one request reads them.
    fn get_byte_ranges(
        &mut self,
        ranges: Vec<Range<u64>>,
    ) -> BoxFuture<'_, Result<Vec<Bytes>, ParquetError>> {
        Box::pin(async move {
            let start = ranges.iter().map(|range| range.start).min().unwrap_or(0);
            let end = ranges.iter().map(|range| range.end).max().unwrap_or(1);
            let all = self.get_bytes(start..end).await?;
            if all.len() as u64 != end - start {
                return Err(ParquetError::EOF(format!("{} is cut off", self.key)));
            }
            let part =
                |range: &Range<u64>| all.slice((range.start - start) as usize..(range.end - start) as usize);
            Ok(ranges.iter().map(part).collect())
        })
    }

    fn get_metadata<'a>(
        &'a mut self,
        _: Option<&'a ArrowReaderOptions>,
    ) -> BoxFuture<'a, Result<Arc<ParquetMetaData>, ParquetError>> {
        let (size, reader) = (self.size, ParquetMetaDataReader::new().with_prefetch_hint(Some(64 << 10)));
        Box::pin(async move { Ok(Arc::new(reader.load_and_finish(self, size).await?)) })
    }
}

pub async fn footer(store: &Store, file: &File) -> Result<Arc<ParquetMetaData>> {
    Ok(Ranges::open(store, &file.key, file.bytes, 0).await?.get_metadata(None).await?)
}

/// Compression and dictionaries can hide gigabytes in a small file, so a batch of large rows has few of them.
fn rows_per_batch(group: &RowGroupMetaData) -> i64 {
    let decoded = |chunk: &ColumnChunkMetaData| {
        8 * chunk.num_values() + chunk.unencoded_byte_array_data_bytes().unwrap_or(chunk.uncompressed_size())
    };
    group.num_rows() * BATCH_BYTES / group.columns().iter().map(decoded).sum::<i64>().max(1)
}

/// Reads a file, and holds one row group at a time.
pub struct Input {
    groups: ParquetRecordBatchStream<Ranges>,
    group: Option<ParquetRecordBatchReader>,
    rewrite: Rewrite,
}

impl Input {
    /// `wants` gets the path of each leaf column.
    pub async fn open(store: &Store, key: &str, size: u64, wants: fn(&[String]) -> bool) -> Result<Self> {
        let mut ranges = Ranges::open(store, key, size, SMALL_BYTES).await?;
        let footer = ranges.describe(&Value::Null).await?;

        Self::new(ranges, footer, wants)
    }

    /// Opens a data file whose rows are written again. Any engine may have written it.
    pub async fn for_rewrite(format: &dyn Format, file: &File) -> Result<Self> {
        let projection = format.projection(file)?;
        let mut ranges = Ranges::open(format.store(), &file.key, file.bytes, ROW_GROUP_BYTES as u64).await?;
        let footer = ranges.describe(&projection.name_mapping).await?;

        let rewrite = Rewrite::new(file, &footer, &projection)?;
        Ok(Self { rewrite, ..Self::new(ranges, footer, |_| true)? })
    }

    fn new(ranges: Ranges, footer: ArrowReaderMetadata, wants: fn(&[String]) -> bool) -> Result<Self> {
        let builder = ParquetRecordBatchStreamBuilder::new_with_metadata(ranges, footer);
        let schema = builder.parquet_schema();
        let leaves = (0..schema.num_columns()).filter(|leaf| wants(schema.column(*leaf).path().parts()));
        let mask = ProjectionMask::leaves(schema, leaves);
        let rows =
            builder.metadata().row_groups().iter().map(rows_per_batch).fold(BATCH_ROWS, i64::min).max(1);
        Ok(Self {
            groups: builder.with_projection(mask).with_batch_size(rows as usize).build()?,
            group: None,
            rewrite: Rewrite::default(),
        })
    }

    pub async fn next(&mut self) -> Result<Option<RecordBatch>> {
        loop {
            if let Some(batch) = self.group.as_mut().and_then(Iterator::next) {
                return self.rewrite.prepare(batch?).map(Some);
            }
            self.group = self.groups.next_row_group().await?;
            if self.group.is_none() {
                return Ok(None);
            }
        }
    }
}

/// The way to find the columns of an older file.
pub enum Matching {
    Names,
    Ids,
}

impl Matching {
    /// Gives the rows the columns and types of `schema`.
    pub fn conform(&self, batch: RecordBatch, schema: &arrow_schema::SchemaRef) -> Result<RecordBatch> {
        let (_, columns, _) = self.fields(&batch.into(), schema.fields())?.into_parts();
        Ok(RecordBatch::try_new(schema.clone(), columns)?)
    }

    fn matches(&self, old: &Field, new: &Field) -> bool {
        let id = |field: &Field| field.metadata().get(PARQUET_FIELD_ID_META_KEY)?.parse::<i32>().ok();
        match (self, id(old), id(new)) {
            (Self::Ids, Some(old), Some(new)) => old == new,
            // Spark finds the columns of Delta's files in any case.
            (Self::Names, ..) => old
                .name()
                .chars()
                .flat_map(char::to_lowercase)
                .eq(new.name().chars().flat_map(char::to_lowercase)),
            _ => old.name() == new.name(),
        }
    }

    fn fields(&self, old: &StructArray, fields: &Fields) -> Result<StructArray> {
        let column = |new: &Arc<Field>| match old.fields().iter().position(|old| self.matches(old, new)) {
            Some(index) => self.conform_array(old.column(index), new.data_type()),
            None => Ok(new_null_array(new.data_type(), old.len())),
        };
        let columns = fields.iter().map(column).collect::<Result<_>>()?;
        Ok(StructArray::try_new(fields.clone(), columns, old.nulls().cloned())?)
    }

    pub fn conform_array(&self, old: &ArrayRef, kind: &DataType) -> Result<ArrayRef> {
        let nulls = old.nulls().cloned();
        Ok(match kind {
            DataType::Struct(fields) if let Some(old) = old.as_struct_opt() => {
                Arc::new(self.fields(old, fields)?)
            }
            DataType::List(field) if let Some(old) = old.as_list_opt::<i32>() => {
                let elements = self.conform_array(old.values(), field.data_type())?;
                Arc::new(ListArray::try_new(field.clone(), old.offsets().clone(), elements, nulls)?)
            }
            DataType::Map(field, is_sorted)
                if let (Some(old), DataType::Struct(halves)) = (old.as_map_opt(), field.data_type()) =>
            {
                // Writers differ in the names of a map's key and value.
                let keys = self.conform_array(old.keys(), halves[0].data_type())?;
                let values = self.conform_array(old.values(), halves[1].data_type())?;
                let entries = StructArray::try_new(halves.clone(), vec![keys, values], None)?;
                Arc::new(MapArray::try_new(field.clone(), old.offsets().clone(), entries, nulls, *is_sorted)?)
            }
            _ => {
                let options = arrow_cast::CastOptions { safe: false, ..Default::default() };
                arrow_cast::cast_with_options(old, kind, &options)?
            }
        })
    }
}
