//! The task's part of resync and verify (docs/internals/resync.md).
//!
//! A row's id is the digest of its stored key. The table has one writer, whose commits are fenced, so it needs no lock.

use super::{TableTask, bytes, envelope_of};
use crate::{
    changes::{Change, Event},
    comparison::{Comparison, Expected},
    keys::Digest,
    rows::{Content, Typed, is_whole_event},
    scan::Scan,
    values::parse_json,
};
use klamm_connect_api::{
    Copies, CopyTable, Depth, Error, Lookup, Page, Result, RowId, SinkRecord, StoredRow, async_trait,
    ranges::KeyRange,
};
use klamm_connect_columns::{Datum, Shape};
use klamm_connect_commits::Admission;
use klamm_connect_core::{DataError, Record, numbered::Numbered};
use klamm_registry_formats::framing::Part;
use std::time::Instant;

/// Decoded records take many times their size.
const DECODED_RECORDS: usize = 2000;
const PAGE_ROWS: usize = 4000;

/// The parts of a record that have a schema.
struct Decoded<'a> {
    key: Option<Typed<'a>>,
    value: Option<Typed<'a>>,
}

fn row_id(digest: Digest) -> RowId {
    RowId(digest.map(u64::to_be_bytes).concat())
}

fn digest_of(id: &RowId) -> Result<Digest> {
    match id.0.as_chunks() {
        ([high, low], []) => Ok([*high, *low].map(u64::from_be_bytes)),
        _ => Err(Error::Unexpected("the id of a row is not from this table".to_owned())),
    }
}

impl TableTask {
    /// Reads what other engines have committed.
    async fn catch_up(&mut self) -> Result<()> {
        let writer = self.writer()?;
        let outcome = match writer.table.catch_up().await {
            Ok(_) => writer.follow_keys().await,
            Err(failure) => Err(failure),
        };

        // A fenced writer must not commit on top of the version that it has just read.
        Ok(outcome.inspect_err(|_| self.writer = None)?)
    }

    /// Returns a text such as `id=7`.
    async fn describe_key(&mut self, topic: &str, key: &[u8]) -> Result<String> {
        let registered = self.values.key_reader(topic, key).await?.and_then(|reader| reader.read(key));
        let Ok(parsed) = registered.map_or_else(|| parse_json(key), Ok) else {
            return Ok(key.escape_ascii().to_string());
        };

        let forms = &self.writer()?.table.keys.forms;
        Ok(match parsed.get("schema").and(parsed.get("payload")).unwrap_or(&parsed) {
            Datum::Object(members) => {
                let pairs =
                    members.iter().map(|(name, value)| format!("{}={value}", forms.current_name(name)));
                pairs.collect::<Vec<_>>().join(", ")
            }
            other => other.to_string(),
        })
    }

    async fn decode<'a>(&mut self, record: &'a Record) -> Result<Decoded<'a>> {
        let headers = envelope_of(record).headers;
        let value = self.values.decode_value(record, &headers).await?;

        let mut key = None;
        if self.writer()?.changes.is_some() {
            key = self.values.decode(&record.topic, Part::Key, &record.key, &headers).await?;
        }
        Ok(Decoded { key, value })
    }

    async fn find_upsert(&mut self, topic: &str, key: &[u8]) -> Result<Option<Digest>> {
        loop {
            match self.writer()?.spell_key(key) {
                Ok(keys) => return Ok(self.writer()?.find_stored(&keys)?),
                Err(need) => self.provide(need, topic).await?,
            }
        }
    }

    /// Also returns what the stored row should have, if there is one.
    async fn find<'a>(
        &mut self,
        record: &'a Record,
        decoded: &'a Decoded<'a>,
        depth: Depth,
    ) -> Result<(Lookup, Option<Expected<'a>>)> {
        let keyless = || DataError("the record has no key".to_owned());
        let value = Content::of(decoded.value.as_ref(), bytes(&record.value));

        let envelope = envelope_of(record);
        if envelope.number() == Some(Numbered::Known) {
            return Ok((Lookup::Ignored, None));
        }

        let (key, id, written) = if self.writer()?.changes.is_some() {
            let key = Content::of(decoded.key.as_ref(), bytes(&record.key));
            let change = Change::read(key, value)?.with_headers(&envelope);
            let id = self.writer()?.find_row(&change, depth).await?;

            let written = match change.event {
                Event::Write { row, unchanged, .. } => Some((row, unchanged)),
                Event::Delete { .. } | Event::Tombstone => None,
                Event::Truncate(_) => return Ok((Lookup::Truncate, None)),
            };
            (change.key.ok_or_else(keyless)?, id, written)
        } else {
            let numbered = envelope.numbered_key();
            let key = envelope.key.or(numbered.as_deref()).ok_or_else(keyless)?;
            let row = match value {
                Content::Typed(row) => Some(Typed { shape: row.shape.clone(), value: row.value.clone() }),
                Content::Json(text) => Some(Typed { shape: Shape::Any, value: parse_json(text)? }),
                _ => None,
            };
            (key.to_vec(), self.find_upsert(&record.topic, key).await?, row.map(|row| (row, Vec::new())))
        };

        let key = self.describe_key(&record.topic, &key).await?;
        let Some((row, unchanged)) = written else {
            return Ok((Lookup::Delete { key, row: id.map(row_id) }, None));
        };

        let lookup = Lookup::Upsert {
            key,
            row: id.map(row_id),
            differing: Vec::new(),
            unavailable: unchanged.clone(),
        };
        Ok((lookup, id.map(|id| Expected { id, row, unchanged })))
    }

    async fn look_up_some(&mut self, records: &[SinkRecord], depth: Depth) -> Result<Vec<Lookup>> {
        let mut all = Vec::new();
        for SinkRecord { record, .. } in records {
            match self.decode(record).await {
                decoded @ (Ok(_) | Err(Error::Data(_))) => all.push((record, decoded)),
                Err(error) => return Err(error),
            }
        }

        let mut lookups = Vec::new();
        let mut expected = Vec::new();
        for (record, decoded) in &all {
            let found = match decoded {
                Ok(decoded) => self.find(record, decoded, depth).await,
                Err(error) => Err(error.clone()),
            };
            let (lookup, row) = match found {
                Err(Error::Data(reason)) => (Lookup::Unreadable(reason.to_string()), None),
                found => found?,
            };
            lookups.push(lookup);
            expected.extend(row.filter(|_| depth != Depth::Keys));
        }
        if expected.is_empty() {
            return Ok(lookups);
        }

        let mut comparison =
            self.comparison.take().map_or_else(|| Comparison::new(&self.config.memory), |kept| kept.0);
        let answers = comparison.compare(&mut self.writer()?.table, &expected, depth == Depth::Exact).await?;
        self.comparison = Some((comparison, Instant::now()));

        let stored = lookups.iter_mut().filter_map(|lookup| match lookup {
            Lookup::Upsert { row: Some(_), differing, .. } => Some(differing),
            _ => None,
        });
        stored.zip(answers).for_each(|(differing, answer)| *differing = answer);
        Ok(lookups)
    }
}

#[async_trait]
impl Copies for TableTask {
    async fn describe(&mut self, _: &str) -> Result<Option<CopyTable>> {
        let writer = self.writer()?;
        let has_events = is_whole_event(|name| writer.table.state().schema.field_by_name(name).is_some());
        if !writer.progress.upserts || (writer.changes.is_none() && has_events) {
            return Ok(None);
        }

        self.catch_up().await?;
        let name = self.config.name.clone();
        if !self.writer()?.table.state().is_rewritable {
            let cause = "has equality deletes, or files that are not Parquet: compact it with another engine";
            return Err(DataError(format!("the table {name} {cause}")).into());
        }
        Ok(Some(CopyTable { name, key_version: String::new(), applies_deletes: true }))
    }

    async fn look_up(&mut self, _: &str, records: &[SinkRecord], depth: Depth) -> Result<Vec<Lookup>> {
        let mut lookups = Vec::new();
        for some in records.chunks(DECODED_RECORDS) {
            lookups.extend(self.look_up_some(some, depth).await?);
        }
        Ok(lookups)
    }

    async fn scan(&mut self, topic: &str, _: &KeyRange, after: Option<&str>) -> Result<Page<StoredRow>> {
        let mut scan = match (after, self.scan.take()) {
            (None, _) => {
                // A failure leaves the index half built.
                let begun = Scan::begin(&mut self.writer()?.table).await;
                begun.inspect_err(|_| self.writer = None)?
            }
            (Some(_), Some(scan)) => scan,
            (Some(_), None) => {
                return Err(Error::Restart("the scan of the table was interrupted".to_owned()));
            }
        };

        let mut rows = Vec::new();
        while rows.len() < PAGE_ROWS {
            let Some(listed) = scan.next(&mut self.writer()?.table).await? else {
                return Ok(Page { rows, next: None });
            };

            for row in listed {
                rows.push(StoredRow {
                    id: row_id(row.id),
                    key: self.describe_key(topic, &row.key).await?,
                    writer: row.writer,
                    key_hashes: Vec::new(),
                });
            }
        }

        self.scan = Some(scan);
        Ok(Page { rows, next: Some("more".to_owned()) })
    }

    async fn lock(&mut self, _: &str, rows: &[RowId]) -> Result<Vec<RowId>> {
        if self.waiting_since.is_some() {
            self.commit().await?;
        }

        let table = &self.writer()?.table;
        let mut present = Vec::new();
        for row in rows {
            if !table.keys.find(&[digest_of(row)?], table.state())?.is_empty() {
                present.push(row.clone());
            }
        }
        Ok(present)
    }

    async fn delete(&mut self, _: &str, rows: &[RowId]) -> Result<()> {
        let keys = rows.iter().map(digest_of).collect::<Result<Vec<_>>>()?;
        if keys.is_empty() { Ok(()) } else { self.commit_without(&keys).await }
    }

    async fn stage(&mut self, _: &str, records: Vec<SinkRecord>) -> Result<()> {
        self.staged = records;
        Ok(())
    }

    async fn finish(&mut self, is_wanted: bool) -> Result<Vec<DataError>> {
        let records = std::mem::take(&mut self.staged);
        if !is_wanted {
            return Ok(Vec::new());
        }

        self.writer()?.refusals.clear();
        for SinkRecord { record, origin } in &records {
            self.push(record, origin.partition.1, origin.offset).await?;
        }
        self.commit().await?;
        Ok(self.writer()?.refusals.drain(..).map(DataError).collect())
    }

    async fn clear_notices(&mut self, _: &str) -> Result<()> {
        // A restored cluster takes the table only with its first record.
        if self.writer()?.clear_notices() && self.admission == Admission::Owner {
            self.commit().await?;
        }
        if let Some(writer) = &self.writer {
            writer.remark_on_keys(&self.config.name, &self.remarks);
        }
        Ok(())
    }
}
