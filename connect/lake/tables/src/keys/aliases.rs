//! Indexes the rows of a CDC table again when the primary key gets other columns.
//!
//! A row keeps the entry of its own key. It gets a second one, an alias, for the values that it has in the new columns.

use super::{Digest, Entry, FieldSet, Keys, Payload, alias, digest, reading_bytes};
use crate::{
    changes::{column_of, read_rest},
    error::Result,
    evolution::conform,
    files::Input,
    formats::{Format, State},
    records::KafkaColumns,
    rows::{Memo, REST, cells, escape},
};
use arrow_array::{Array, RecordBatch};
use klamm_connect_columns::{Datum, json};
use roaring::RoaringBitmap;
use std::sync::Arc;

/// Debezium declares these for a default that the database computes, such as that of a `serial` column.
const DOUBTFUL_DEFAULTS: [&str; 2] = ["0", r#""""#];

struct Alias {
    digest: Digest,
    /// The source may have another value than the default that the table has filled in.
    is_doubtful: bool,
}

impl Keys {
    /// Returns true if these fields are new. [`Keys::follow`] then adds their aliases.
    pub fn want_aliases(&mut self, form: usize) -> bool {
        let fields = self.forms.all[form].set();
        let is_new = !self.alias_sets.iter().any(|known| known == fields);

        self.alias_sets.extend(is_new.then(|| fields.to_vec()));
        is_new
    }

    /// Returns the own keys of the rows with this alias.
    pub fn aliased(&self, alias: Digest, state: &State) -> Result<Vec<Digest>> {
        Ok(self.look_up(alias, state)?.filter_map(Entry::alias).collect())
    }

    /// Counts the rows that no key of this form can find, because they have no value in one of its columns.
    pub fn count_unmatched(&self, form: usize, state: &State) -> u64 {
        let fields = self.forms.all[form].set();
        let Some(set) = self.alias_sets.iter().position(|known| known == fields) else { return 0 };

        self.files.values().map(|file| file.count_live(file.unmatched.get(set), state)).sum()
    }

    pub(super) async fn read_aliases(&mut self, format: &dyn Format) -> Result<()> {
        if let Some((_, form)) = self.newest {
            self.want_aliases(form);
        }

        for number in Vec::from_iter(self.files.keys().copied()) {
            while let Some(fields) = self.alias_sets.get(self.files[&number].unmatched.len()).cloned() {
                let unmatched = self.read_aliases_of(format, number, &fields).await?;
                self.files.entry(number).and_modify(|file| file.unmatched.push(unmatched));
            }
        }
        Ok(())
    }

    /// Returns the rows that need an alias, and get none or a doubtful one.
    async fn read_aliases_of(
        &mut self,
        format: &dyn Format,
        number: u32,
        fields: &FieldSet,
    ) -> Result<RoaringBitmap> {
        let indexed = &self.files[&number];
        let others = indexed.forms.iter().filter(|(form, _)| self.forms.all[**form].set() != fields);
        let mut unmatched = others.fold(RoaringBitmap::new(), |all, (_, rows)| all | rows);
        if unmatched.is_empty() {
            return Ok(unmatched);
        }

        let file = indexed.file.clone();
        let memo = Memo::decode(format.state().memo.as_deref())?;
        let schema = Arc::new(iceberg::arrow::schema_to_arrow_schema(&*format.schema_of_files()?)?);
        let _memory = self.memory.reserve(reading_bytes(&file)).await;
        let mut input = Input::for_rewrite(format, &file).await?;
        let mut rows = 0..;

        while let Some(batch) = input.next().await? {
            let batch = conform(format.dialect(), batch, &file.partition, &schema)?;
            let columns = KafkaColumns::new(&batch)?;

            let mut entries = Vec::new();
            for (at, row) in (0..batch.num_rows()).zip(&mut rows) {
                if let Some(key) = columns.key(at).filter(|_| unmatched.contains(row))
                    && let Some(alias) = self.alias_of(&batch, at, key, fields, &memo)?
                {
                    entries.push((
                        alias.digest,
                        Entry { file: number, row, payload: Payload::Alias(digest(&[key])) },
                    ));
                    if !alias.is_doubtful {
                        unmatched.remove(row);
                    }
                }
            }
            self.entries.extend(entries)?;
            tokio::task::yield_now().await;
        }
        Ok(unmatched)
    }

    /// The key and the rest have exact values, so they come before the column.
    fn alias_of(
        &self,
        batch: &RecordBatch,
        row: usize,
        key: &[u8],
        fields: &FieldSet,
        memo: &Memo,
    ) -> Result<Option<Alias>> {
        let key = json::parse(key).unwrap_or_default();
        let rest = match batch.schema_ref().column_with_name(REST) {
            Some((at, _)) => read_rest(batch, at, row)?,
            None => Datum::Null,
        };

        let json_of = |field: &str| {
            let exact = self.forms.value(&key, field).or_else(|| self.forms.value(&rest, &escape(field)));
            let in_column = || {
                let name = column_of(field, &rest);
                let at = batch
                    .schema_ref()
                    .fields()
                    .iter()
                    .position(|one| one.name().eq_ignore_ascii_case(name))?;
                json_of_cell(batch.column(at), row)
            };
            exact.map(Datum::to_string).or_else(in_column)
        };

        let is_guessed = |field: &&String| {
            let initial =
                memo.row.field(column_of(field, &rest)).and_then(|column| column.initial.as_deref());
            initial.is_some_and(|initial| DOUBTFUL_DEFAULTS.contains(&initial))
                && self.forms.value(&key, field).is_none()
                && json_of(field).as_deref() == initial
        };
        let guessed = fields.iter().filter(is_guessed).count();

        // A key that only gains columns stays unique with a constant in them. One of defaults alone fits all rows.
        let is_extended = key
            .members()
            .iter()
            .all(|(name, _)| fields.iter().any(|field| field == self.forms.current_name(name)));
        let digest = alias(fields, json_of).filter(|_| guessed < fields.len());
        Ok(digest.map(|digest| Alias { digest, is_doubtful: guessed > 0 && !is_extended }))
    }
}

/// Returns `None` for null, and for the types whose text may differ from that of the event.
fn json_of_cell(column: &dyn Array, row: usize) -> Option<String> {
    match cells::read(column, row).ok()? {
        Datum::Null
        | Datum::Float(_)
        | Datum::Double(_)
        | Datum::List(_)
        | Datum::Object(_)
        | Datum::Map(_) => None,
        _ if matches!(column.data_type(), arrow_schema::DataType::FixedSizeBinary(_)) => None,
        value => Some(value.to_string()),
    }
}
