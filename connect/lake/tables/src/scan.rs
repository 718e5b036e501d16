//! Lists the rows of one version of a table, while later commits move them to other files.

use crate::{
    error::Result,
    evolution::conform,
    files::Input,
    formats::{File, Positions},
    keys::{Digest, digest, identify_keyless},
    records::{KafkaColumns, is_of_identity},
    replay::headers,
    rows::{HEADERS, KEY, cells},
    table::Table,
};
use arrow_array::RecordBatch;
use klamm_connect_columns::Datum;
use klamm_connect_core::evolution::{COLUMNS_HEADER, writer_of};
use std::sync::Arc;

pub struct Scan {
    /// The unread files, each with true if it has rows without a key. The last one is being read.
    files: Vec<(Arc<File>, bool)>,
    deleted: Positions,
    schema: arrow_schema::SchemaRef,
    input: Option<Input>,
    position: u64,
}

pub struct ListedRow {
    pub id: Digest,
    pub key: Vec<u8>,
    /// The source that its record names.
    pub writer: Option<String>,
}

impl Scan {
    pub async fn begin(table: &mut Table) -> Result<Self> {
        table.keys.wants_keyless = true;
        table.keys.follow(&*table.format).await?;

        Ok(Self {
            files: table.keys.list_files(),
            deleted: table.state().deleted.clone(),
            schema: Arc::new(iceberg::arrow::schema_to_arrow_schema(&table.state().schema)?),
            input: None,
            position: 0,
        })
    }

    /// Returns some rows or none, and `None` at the end.
    pub async fn next(&mut self, table: &mut Table) -> Result<Option<Vec<ListedRow>>> {
        let Some((file, has_keyless)) = self.files.last().cloned() else { return Ok(None) };
        table.upkeep.postpone_sweep();

        let wanted = |path: &[String]| is_of_identity(path) || path[0] == HEADERS;
        let mut input = match self.input.take() {
            Some(input) => input,
            None if has_keyless => Input::for_rewrite(&*table.format, &file).await?,
            None => Input::open(table.format.store(), &file.key, file.bytes, wanted).await?,
        };
        let Some(batch) = input.next().await? else {
            self.files.pop();
            self.position = 0;
            return Ok(Some(Vec::new()));
        };
        self.input = Some(input);

        let columns = KafkaColumns::of_file(&batch, &file)?;
        let whole = conform(table.format.dialect(), batch.clone(), &file.partition, &self.schema)?;
        let deleted = self.deleted.get(&file.name);
        let is_live = |row: &usize| deleted.is_none_or(|gone| !gone.contains(self.position + *row as u64));

        let mut rows = Vec::new();
        for row in (0..batch.num_rows()).filter(is_live) {
            let (id, key) = match columns.key(row) {
                Some(key) => (digest(&[key]), key.to_vec()),
                None => (identify_keyless(&whole, row)?, key_from_columns(table, &whole, row).into_bytes()),
            };
            let has_record = columns.identity(row).is_some_and(|record| record.key.is_some());
            let writer = read_writer(&batch, row).filter(|_| has_record);
            rows.push(ListedRow { id, key, writer });
        }

        self.position += batch.num_rows() as u64;
        Ok(Some(rows))
    }
}

fn read_writer(batch: &RecordBatch, row: usize) -> Option<String> {
    let (_, value) = headers(batch, row)?.into_iter().rfind(|(name, _)| name == COLUMNS_HEADER)?;
    writer_of(&value?)
}

/// Returns JSON by which a user finds a row without a key.
fn key_from_columns(table: &Table, batch: &RecordBatch, row: usize) -> String {
    let keys = &table.keys;
    let fields = keys.newest().into_iter().flat_map(|(_, form)| keys.forms.all[form].set());
    let values =
        fields.filter_map(|field| Some((field.into(), cells::read(batch.column_by_name(field)?, row).ok()?)));

    let mut members: Vec<_> = values.collect();
    if members.is_empty() {
        members.push((KEY.into(), Datum::Null));
    }
    Datum::Object(members).to_string()
}
