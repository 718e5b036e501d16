//! Indexes the rows of a CDC table again when the primary key gets other columns.
//!
//! A row keeps the entry of its own key. It gets a second one, an alias, for the values that it has in the new columns.

use super::{Digest, Entry, FieldSet, Keys, Payload, alias, digest};
use crate::{
    changes::{column_of, read_rest},
    error::Result,
    evolution::conform,
    formats::{Format, State},
    reading::{Columns, Part, read_files},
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

        for set in 0..self.alias_sets.len() {
            self.read_alias_set(format, set).await?;
        }
        Ok(())
    }

    /// Each file records the rows that need an alias, and get none or a doubtful one.
    async fn read_alias_set(&mut self, format: &dyn Format, set: usize) -> Result<()> {
        let fields = self.alias_sets[set].clone();
        let mut files = Vec::new();
        let mut needy = Vec::new();
        for (number, indexed) in self.files.iter_mut().filter(|(_, indexed)| indexed.unmatched.len() == set) {
            let others = indexed.forms.iter().filter(|(form, _)| self.forms.all[**form].set() != fields);
            let unmatched = others.fold(RoaringBitmap::new(), |all, (_, rows)| all | rows);
            if unmatched.is_empty() {
                indexed.unmatched.push(unmatched);
            } else {
                files.push(indexed.file.clone());
                needy.push((*number, unmatched));
            }
        }
        if files.is_empty() {
            return Ok(());
        }

        let memo = Memo::decode(format.state().memo.as_deref())?;
        let schema = Arc::new(iceberg::arrow::schema_to_arrow_schema(&*format.schema_of_files()?)?);
        let mut visit = |Part { file, first, batch }| {
            let (number, unmatched) = &mut needy[file];
            let batch = conform(format.dialect(), batch, &files[file].partition, &schema)?;
            let columns = KafkaColumns::new(&batch)?;

            let mut entries = Vec::new();
            for (at, row) in (0..batch.num_rows()).zip(first..) {
                if let Some(key) = columns.key(at).filter(|_| unmatched.contains(row))
                    && let Some(alias) = self.alias_of(&batch, at, key, &fields, &memo)?
                {
                    let payload = Payload::Alias(digest(&[key]));
                    entries.push((alias.digest, Entry { file: *number, row, payload }));
                    if !alias.is_doubtful {
                        unmatched.remove(row);
                    }
                }
            }
            self.entries.extend(entries)
        };
        read_files(format, &files, Columns::All, &mut visit).await?;

        for (number, unmatched) in needy {
            self.files.entry(number).and_modify(|file| file.unmatched.push(unmatched));
        }
        Ok(())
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
