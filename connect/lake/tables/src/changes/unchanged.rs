//! Takes the large values that an event lacks from the earlier row.
//!
//! That happens at the commit, so that each file is read once for all events. A value that no row has stays null, and
//! the rest names its field.

use super::{event::Position, heirs};
use crate::{
    error::{Failure, Result},
    files::{Input, Matching},
    formats::File,
    keys::{Digest, digest},
    reading::reading_bytes,
    records::KafkaColumns,
    rows::{NAMES, REST, Sealed, cells::insert, escape},
    table::Table,
};
use arrow_array::{Array, BooleanArray, RecordBatch, StringArray, UInt64Array, cast::AsArray};
use arrow_select::{filter::filter_record_batch, interleave::interleave, take::take_record_batch};
use klamm_connect_columns::{Datum, json};
use klamm_connect_core::evolution::Identity;
use std::{
    collections::{BTreeMap, HashMap},
    mem::take,
    sync::Arc,
};

/// The member of a rest that has `true` for each field whose value is not known, or a [`heirs::note`].
pub const UNAVAILABLE: &str = "$unavailable";
/// A commit holds the earlier rows in memory, and their size is not known before.
const MOST_ROWS: usize = 2000;
/// For the rows of changed keys whose insertion has not come yet.
const KEPT_BYTES: usize = 16 << 20;

/// A batch and a row in it. The first batch has the waiting rows.
type Place = (usize, usize);

/// The row that has the values.
#[derive(Clone, Copy)]
pub enum Donor {
    None,
    Waiting(usize),
    Stored(Digest),
    /// The row that was deleted at this position, maybe in another partition and later.
    OldKey(Position),
}

/// Why no row has a value.
enum Missing {
    Lost,
    /// The deletion of the old key may still come.
    Unread(Position),
}

#[derive(Default)]
pub struct Unchanged {
    /// For waiting rows, the fields that they lack.
    gaps: HashMap<usize, (Vec<String>, Donor)>,
    /// The rows of keys that have changed since the last commit.
    left: BTreeMap<Position, Donor>,
    /// Those of earlier commits.
    kept: BTreeMap<Position, RecordBatch>,
    /// The number of values that no row had, by their field.
    pub lost: BTreeMap<String, u64>,
}

/// All rows from which a commit takes values, with the columns of that commit.
struct Donors {
    batches: Vec<RecordBatch>,
    stored: HashMap<Digest, Place>,
    kept: BTreeMap<Position, Place>,
    /// In the order of the batches' columns.
    columns: Vec<Identity>,
}

impl Unchanged {
    pub fn is_full(&self) -> bool {
        self.gaps.len() + self.left.len() >= MOST_ROWS
    }

    pub fn leave(&mut self, position: Position, row: Donor) {
        self.left.entry(position).or_insert(row);
    }

    /// The positions of the changed keys whose old rows no insertion has taken, as of the last [`Unchanged::fill`].
    pub fn old_keys(&self) -> impl Iterator<Item = Position> {
        self.kept.keys().copied()
    }

    pub fn has_old_key(&self, position: Position) -> bool {
        self.kept.contains_key(&position)
    }

    pub fn add(&mut self, row: usize, fields: &[String], donor: Donor) {
        if !fields.is_empty() {
            self.gaps.insert(row, (fields.to_vec(), donor));
        } else if let Donor::OldKey(position) = donor {
            self.left.remove(&position);
            self.kept.remove(&position);
        }
    }

    /// Returns the waiting rows, of which those in `wanted` are complete.
    pub async fn fill(&mut self, table: &mut Table, sealed: &Sealed, wanted: &[bool]) -> Result<RecordBatch> {
        if self.gaps.is_empty() && self.left.is_empty() {
            return Ok(sealed.batch.clone());
        }

        let mut wanted = wanted.to_vec();
        for donor in self.left.values() {
            if let Donor::Waiting(row) = donor {
                wanted[*row] = true;
            }
        }
        let mut donors = self.read_donors(table, sealed).await?;
        if !self.gaps.is_empty() {
            donors.batches[0] = self.complete(&donors, &wanted)?;
        }

        self.keep_left_rows(&donors)?;
        Ok(donors.batches.swap_remove(0))
    }

    async fn read_donors(&self, table: &mut Table, sealed: &Sealed) -> Result<Donors> {
        let schema = sealed.batch.schema();
        let columns = sealed.memo.row.fields.iter().map(|known| known.identity.clone()).collect();
        let mut donors = Donors {
            columns,
            batches: vec![sealed.batch.clone()],
            stored: HashMap::new(),
            kept: BTreeMap::new(),
        };
        for (position, row) in &self.kept {
            // A row that does not fit the columns any longer counts as unknown.
            if let Ok(row) = Matching::Names.conform(row.clone(), &schema) {
                donors.kept.insert(*position, (donors.batches.len(), 0));
                donors.batches.push(row);
            }
        }

        let all = self.gaps.values().map(|gap| &gap.1).chain(self.left.values());
        let keys: Vec<Digest> =
            all.filter_map(|donor| if let Donor::Stored(key) = donor { Some(*key) } else { None }).collect();

        for batch in read_stored(table, sealed, &keys).await? {
            let columns = KafkaColumns::new(&batch)?;
            for row in 0..batch.num_rows() {
                donors
                    .stored
                    .extend(columns.key(row).map(|key| (digest(&[key]), (donors.batches.len(), row))));
            }
            donors.batches.push(batch);
        }
        Ok(donors)
    }

    /// Follows the earlier rows until one has the field. Only false positions can form a circle, which the limit ends.
    fn trace(&self, mut donor: Donor, field: &String, donors: &Donors) -> Result<Place, Missing> {
        for _ in 0..=MOST_ROWS {
            donor = match donor {
                Donor::None => return Err(Missing::Lost),
                Donor::Stored(key) => return donors.stored.get(&key).copied().ok_or(Missing::Lost),
                Donor::OldKey(position) if let Some(place) = donors.kept.get(&position) => {
                    return Ok(*place);
                }
                Donor::OldKey(position) if position.lsn == 0 => return Err(Missing::Lost),
                Donor::OldKey(position) => *self.left.get(&position).ok_or(Missing::Unread(position))?,
                Donor::Waiting(row) => match self.gaps.get(&row) {
                    Some((fields, earlier)) if fields.contains(field) => *earlier,
                    _ => return Ok((0, row)),
                },
            };
        }
        Err(Missing::Lost)
    }

    fn complete(&mut self, donors: &Donors, wanted: &[bool]) -> Result<RecordBatch> {
        let (schema, mut columns, rows) = donors.batches[0].clone().into_parts();
        let rest_at = schema.index_of(REST)?;
        let mut rests: Vec<_> =
            columns[rest_at].as_string::<i32>().iter().map(|rest| rest.map(str::to_owned)).collect();
        let mut picks: BTreeMap<usize, Vec<Place>> = BTreeMap::new();

        for (&row, (fields, donor)) in self.gaps.iter().filter(|gap| wanted[*gap.0]) {
            let mut rest = read_rest(&donors.batches[0], rest_at, row)?;
            remove_notes(&mut rest, fields);

            for field in fields {
                let place = match self.trace(*donor, field, donors) {
                    Ok(place) => place,
                    Err(missing) => {
                        let note = match missing {
                            Missing::Lost => {
                                *self.lost.entry(field.clone()).or_default() += 1;
                                Datum::Boolean(true)
                            }
                            Missing::Unread(position) => heirs::note(position),
                        };
                        insert(&mut rest, &[UNAVAILABLE, field], note);
                        continue;
                    }
                };

                let earlier = read_rest(&donors.batches[place.0], rest_at, place.1)?;
                let name = column_of(field, &earlier);
                let escaped = escape(field);
                for path in [&[escaped.as_str()][..], &[UNAVAILABLE, field], &[NAMES, name]] {
                    if let Some(value) = path.iter().try_fold(&earlier, |value, name| value.get(name)) {
                        insert(&mut rest, path, value.clone());
                    }
                }
                let renamed = || donors.columns.iter().position(|one| one.has_name(name));
                if let Some(at) = schema.index_of(name).ok().or_else(renamed) {
                    picks.entry(at).or_insert_with(|| (0..rows).map(|row| (0, row)).collect())[row] = place;
                }
            }
            rests[row] = (!rest.is_null()).then(|| rest.to_string());
        }

        for (at, places) in picks {
            let sources: Vec<&dyn Array> =
                donors.batches.iter().map(|batch| batch.column(at).as_ref()).collect();
            columns[at] = interleave(&sources, &places)?;
        }
        columns[rest_at] = Arc::new(StringArray::from(rests));
        Ok(RecordBatch::try_new(schema, columns)?)
    }

    /// A commit can fall between the two events of a changed key.
    fn keep_left_rows(&mut self, donors: &Donors) -> Result<()> {
        for (_, donor) in take(&mut self.gaps).into_values() {
            if let Donor::OldKey(position) = donor {
                self.left.remove(&position);
                self.kept.remove(&position);
            }
        }

        for (position, donor) in take(&mut self.left) {
            if let Ok((batch, row)) = self.trace(donor, &String::new(), donors) {
                let row = take_record_batch(&donors.batches[batch], &UInt64Array::from(vec![row as u64]))?;
                self.kept.entry(position).or_insert(row);
            }
        }

        let mut bytes: usize = self.kept.values().map(RecordBatch::get_array_memory_size).sum();
        while bytes > KEPT_BYTES
            && let Some((_, oldest)) = self.kept.pop_first()
        {
            bytes -= oldest.get_array_memory_size();
        }
        Ok(())
    }
}

/// Reads the rows that these keys have in the table, with the columns of the commit.
pub async fn read_stored(table: &mut Table, sealed: &Sealed, keys: &[Digest]) -> Result<Vec<RecordBatch>> {
    table.keys.follow(&*table.format).await?;
    let found = table.keys.find(keys, table.state())?;
    let (table, found, schema) = (&*table, &found, &sealed.batch.schema());
    let mut files = table.state().files.clone();
    files.retain(|file| found.contains_key(&file.name));

    let read = |file: Arc<File>| async move {
        let wanted = &found[&file.name];
        let mut input = Input::for_rewrite(&*table.format, &file).await?;
        let mut batches = Vec::new();
        let mut places = 0..;

        while wanted.max() >= Some(places.start)
            && let Some(batch) = input.next().await?
        {
            let chosen: BooleanArray =
                places.by_ref().take(batch.num_rows()).map(|at| Some(wanted.contains(at))).collect();
            if chosen.true_count() == 0 {
                continue;
            }

            let batch = filter_record_batch(&batch, &chosen)?;
            batches.push(table.conform(batch, &file.partition, schema, sealed.migration.as_ref())?);
        }
        Ok(batches)
    };
    Ok(table.format.store().overlap(files, |file| reading_bytes(file), read).await?.concat())
}

/// Takes these fields out of [`UNAVAILABLE`], and leaves no empty object.
fn remove_notes(rest: &mut Datum<'_>, fields: &[String]) {
    let Datum::Object(members) = rest else { return };

    members.retain_mut(|(name, value)| match value {
        Datum::Object(notes) if name == UNAVAILABLE => {
            notes.retain(|(field, _)| !fields.iter().any(|one| one == field));
            !notes.is_empty()
        }
        _ => true,
    });
    if members.is_empty() {
        *rest = Datum::Null;
    }
}

/// The name of the column that has a field in the row with this rest.
pub fn column_of<'a>(field: &'a str, rest: &'a Datum<'_>) -> &'a str {
    let mut names = rest.get(NAMES).into_iter().flat_map(Datum::members);
    names
        .find(|(_, original)| matches!(original, Datum::Text(name) if name == field))
        .map_or(field, |name| &name.0)
}

pub fn read_rest(batch: &RecordBatch, at: usize, row: usize) -> Result<Datum<'_>> {
    let rests = batch.column(at).as_string::<i32>();
    if rests.is_null(row) {
        return Ok(Datum::Null);
    }
    json::parse(rests.value(row).as_bytes())
        .map_err(|cause| Failure::Fatal(format!("a row's {REST} is not JSON: {cause}")))
}
