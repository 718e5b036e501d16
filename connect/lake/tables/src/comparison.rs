//! Compares stored rows with those that their records would write.
//!
//! The rows of a key range can be in all files, so reading them for each range would take quadratic time. Instead:
//!
//! 1. A file is read once, when a key first leads to it. Each of its rows leaves a hash of its place and its values.
//! 2. A row whose expected values give such a hash is equal.
//! 3. Only the others are read again, to name the columns that differ.

use crate::{
    changes::{read_rest, read_stored},
    error::Result,
    formats::Positions,
    keys::{Digest, Entry, Payload, SpillMap, digest},
    reading::{Columns, Part, read_files},
    records::KafkaColumns,
    rows::{Compared, KEY, REST, Sealed, Typed, cells, escape},
    table::Table,
};
use arrow_array::{ArrayRef, RecordBatch};
use klamm_connect_api::MemoryBudget;
use klamm_connect_columns::{Datum, Shape, json};
use klamm_registry_formats::json::Number;
use std::{
    collections::{BTreeSet, HashMap, HashSet},
    fmt::Write,
};

pub struct Expected<'a> {
    /// The key of the stored row.
    pub id: Digest,
    pub row: Typed<'a>,
    /// The fields whose values the record lacks.
    pub unchanged: Vec<String>,
}

impl Expected<'_> {
    /// A decimal column that has become a string keeps the trailing zeros of its former scale.
    fn is_same(&self, field: &str, stored: &str, wanted: &str) -> bool {
        let is_decimal =
            matches!(self.row.shape.field(field), Some(Shape::Decimal { .. } | Shape::VariableDecimal));
        let numbers = [stored, wanted].map(|text| text.trim_matches('"'));
        let is_number =
            |text: &&str| matches!(json::parse(text.as_bytes()), Ok(Datum::Long(_) | Datum::Number(_)));

        stored == wanted
            || (is_decimal
                && numbers.iter().all(is_number)
                && Number::new(numbers[0]) == Number::new(numbers[1]))
    }

    /// Some formats leave out the members that are null.
    fn fields(&self) -> impl Iterator<Item = &str> {
        let slots = if let Shape::Struct(slots) = &self.row.shape { &slots[..] } else { &[] };
        let members = self.row.value.members().iter().map(|(name, _)| &**name);

        let names = slots.iter().map(|slot| slot.name.as_str()).chain(members);
        names.filter(|name| self.unchanged.iter().all(|unchanged| unchanged != name))
    }
}

pub struct Comparison {
    /// The hashes hold for these columns.
    columns: Option<(arrow_schema::SchemaRef, Vec<Compared>)>,
    hashes: SpillMap,
    /// The numbers of the files that were read, by name.
    files: HashMap<String, u32>,
}

impl Comparison {
    pub fn new(memory: &MemoryBudget) -> Self {
        Self { columns: None, hashes: SpillMap::new(memory.indexes.clone()), files: HashMap::new() }
    }

    /// Returns the differing fields of each row. A key with several rows differs in `_kafka_key`. With
    /// `needs_columns`, so does a null without a column.
    pub async fn compare(
        &mut self,
        table: &mut Table,
        expected: &[Expected<'_>],
        needs_columns: bool,
    ) -> Result<Vec<Vec<String>>> {
        let values: Vec<_> = expected.iter().map(|one| &one.row.value).collect();
        let alike = expected.chunk_by(|one, next| one.fields().eq(next.fields()));
        let fields: BTreeSet<_> = alike.flat_map(|rows| rows[0].fields()).collect();
        let (sealed, compared) = table.rows()?.preview(&values, &fields)?;

        let places = expected.iter().map(|one| table.keys.find(&[one.id], table.state()));
        let places = places.collect::<Result<Vec<_>>>()?;
        self.hash_files(table, &places, &sealed, &compared).await?;

        let wanted = Cells::new(&sealed.batch, &compared)?;
        let mut differing = vec![Vec::new(); expected.len()];
        let mut suspects: HashMap<Digest, Vec<usize>> = HashMap::new();
        for (row, places) in places.iter().enumerate() {
            let places: Vec<_> =
                places.iter().flat_map(|(file, rows)| rows.iter().map(move |at| (file, at))).collect();
            let [(file, at)] = places[..] else {
                differing[row].push(KEY.to_owned());
                continue;
            };

            if self.hashes.get(wanted.hash(row, self.files[file], at)?)?.is_empty() {
                suspects.entry(expected[row].id).or_default().push(row);
            }
        }

        let keys: Vec<_> = suspects.keys().copied().collect();
        for batch in read_stored(table, &sealed, &keys).await? {
            let (columns, cells) = (KafkaColumns::new(&batch)?, Cells::new(&batch, &compared)?);

            for at in 0..batch.num_rows() {
                let stored = cells.read(at)?;
                for &row in
                    columns.key(at).and_then(|key| suspects.get(&digest(&[key]))).into_iter().flatten()
                {
                    let wanted = wanted.read(row)?;
                    let changed = (0..compared.len()).filter(|&field| {
                        !expected[row].is_same(&compared[field].field, &stored[field], &wanted[field])
                    });

                    differing[row] = changed.map(|field| compared[field].field.clone()).collect();
                    differing[row].retain(|field| expected[row].fields().any(|own| own == field));
                }
            }
        }

        for (at, Compared { field, .. }) in
            compared.iter().enumerate().filter(|(_, one)| needs_columns && one.column.is_none())
        {
            let cell = Cells::new(&sealed.batch, &compared[at..=at])?;
            for (row, differing) in differing.iter_mut().enumerate() {
                if !differing.contains(field) && cell.read(row)? == ["null"] {
                    differing.push(field.clone());
                }
            }
        }
        Ok(differing)
    }

    async fn hash_files(
        &mut self,
        table: &Table,
        places: &[Positions],
        sealed: &Sealed,
        compared: &[Compared],
    ) -> Result<()> {
        let schema = sealed.batch.schema();
        let columns = Some((schema.clone(), compared.to_vec()));
        if self.columns != columns {
            *self = Self { columns, ..Self::new(&table.memory) };
        }

        let wanted: HashSet<_> = places.iter().flat_map(Positions::keys).collect();
        let mut files = table.state().files.clone();
        files.retain(|file| wanted.contains(&file.name) && !self.files.contains_key(&file.name));
        let first_number = self.files.len() as u32;
        self.files.extend(files.iter().map(|file| file.name.clone()).zip(first_number..));

        let mut visit = |Part { file, first, batch }| {
            let number = first_number + file as u32;
            let batch = table.conform(batch, &files[file].partition, &schema, None)?;

            let (cells, mut entries) = (Cells::new(&batch, compared)?, Vec::new());
            for (at, row) in (0..batch.num_rows()).zip(first..) {
                let hash = cells.hash(at, number, row.into())?;
                entries.push((hash, Entry { file: number, row, payload: Payload::Alias(hash) }));
            }
            self.hashes.extend(entries)
        };
        read_files(&*table.format, &files, Columns::All, &mut visit).await?;

        let live: HashSet<_> =
            table.state().files.iter().filter_map(|file| self.files.get(&file.name)).collect();
        self.hashes.settle(&|file| live.contains(&file))
    }
}

/// The compared columns of a batch.
struct Cells<'a> {
    batch: &'a RecordBatch,
    rest: usize,
    /// Each with the name of its field in the rest.
    columns: Vec<(String, Option<&'a ArrayRef>)>,
}

impl<'a> Cells<'a> {
    fn new(batch: &'a RecordBatch, compared: &[Compared]) -> Result<Self> {
        let locate = |Compared { field, column }: &Compared| {
            (escape(field), column.as_ref().and_then(|name| batch.column_by_name(name)))
        };
        Ok(Self {
            batch,
            rest: batch.schema_ref().index_of(REST)?,
            columns: compared.iter().map(locate).collect(),
        })
    }

    /// The rest counts only where there is no cell, because a wider type leaves none.
    fn visit(&self, row: usize, mut visit: impl FnMut(&Datum<'_>)) -> Result<()> {
        let rest = read_rest(self.batch, self.rest, row)?;

        for (name, column) in &self.columns {
            match column.map(|column| cells::read(column, row)).transpose()? {
                None | Some(Datum::Null) => visit(rest.get(name).unwrap_or(&Datum::Null)),
                Some(cell) => visit(&cell),
            }
        }
        Ok(())
    }

    /// Returns each value as JSON.
    fn read(&self, row: usize) -> Result<Vec<String>> {
        let mut values = Vec::new();
        self.visit(row, |value| values.push(value.to_string())).map(|()| values)
    }

    fn hash(&self, row: usize, file: u32, position: u64) -> Result<Digest> {
        let mut text = String::with_capacity(1024);
        self.visit(row, |value| _ = write!(text, "{value},"))?;
        Ok(digest(&[&file.to_be_bytes(), &position.to_be_bytes(), text.as_bytes()]))
    }
}
