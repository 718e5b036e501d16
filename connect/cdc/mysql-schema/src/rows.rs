//! Row images. No row is read until the definition has agreed with all that the table map says.

use crate::{
    Column, Columns, Flavor, Server, Table, TableMap,
    error::{Error, Result},
    input::{Input, has_bit},
    table::{Type, same_name},
    table_map::{LoggedColumn, Storage},
    values::Codec,
};
use klamm_connect_core::Value;

/// The lowest limit of all engines.
const LONGEST_MYISAM_KEY: u64 = 1000;

pub struct RowDecoder {
    cells: Vec<Storage>,
    /// For the first cells. The others are hidden columns.
    codecs: Vec<Codec>,
}

impl RowDecoder {
    pub fn new(columns: &Columns, map: &TableMap, server: &Server) -> Result<Self> {
        let logged = map.layout(server)?.columns;
        let mut codecs = columns.codecs.clone();
        let mismatch = |difference| Err(Error::Mismatch { table: map.name.clone(), difference });

        if !logged.get(codecs.len()..).is_some_and(|rest| are_hidden(rest, &columns.table, server)) {
            return mismatch(format!("its rows have {} columns instead of {}", logged.len(), codecs.len()));
        }

        for (codec, logged) in codecs.iter_mut().zip(&logged) {
            if let Some(property) = difference(&codec.column, logged) {
                return mismatch(format!("column `{}` differs in its {property}", codec.column.name));
            }
            if let Some(labels) = logged.labels() {
                codec.column.labels = labels;
                codec.has_uncertain_labels = false;
            }
        }
        Ok(Self { cells: logged.iter().map(|column| column.storage).collect(), codecs })
    }

    /// Returns a query for the members of each column in which a `?` may stand for an emoji, with its position.
    ///
    /// No statement lists them in another character set than utf8mb3. But a recursive table has the types of its first
    /// part, so it converts the number of a member as the column does. The query reads no row of `table`.
    #[must_use]
    pub fn label_queries(&self, table: &str) -> Vec<(usize, String)> {
        let uncertain =
            self.codecs.iter().enumerate().filter(|(_, codec)| codec.is_wanted && codec.has_uncertain_labels);
        let queries = uncertain.map(|(position, Codec { column, .. })| {
            let number = if column.kind == Type::Set { "1 << n" } else { "n + 1" };
            let sql = format!(
                "WITH RECURSIVE m (n, v) AS (SELECT 0, t.`{}` FROM (SELECT 1) one LEFT JOIN {table} t ON FALSE \
                 UNION ALL SELECT n + 1, {number} FROM m WHERE n < {}) SELECT v FROM m WHERE n > 0 ORDER BY n",
                column.name.replace('`', "``"),
                column.labels.len()
            );
            (position, sql)
        });
        queries.collect()
    }

    /// Takes the result of a [query](Self::label_queries). Returns false if the column has other members by now.
    pub fn learn_labels(&mut self, position: usize, labels: Vec<String>) -> bool {
        let codec = &mut self.codecs[position];
        let shown = |label: &String| label.replace(|one: char| one.len_utf8() == 4, "?");

        let is_same = labels.iter().map(shown).eq(codec.column.labels.iter().map(shown));
        codec.true_labels = if is_same { labels } else { Vec::new() };
        is_same
    }

    /// The number of columns in row events, with hidden ones.
    #[must_use]
    pub fn width(&self) -> usize {
        self.cells.len()
    }

    /// Reads one full image: the bitmap of nulls and the cells.
    pub fn read_row(&self, input: &mut &[u8]) -> Result<Vec<Value>> {
        let nulls = input.slice(self.cells.len().div_ceil(8))?;
        let mut row = Vec::with_capacity(self.codecs.len());

        for (position, storage) in self.cells.iter().enumerate() {
            let cell = if has_bit(nulls, position) { None } else { Some(storage.take_cell(input)?) };
            let Some(codec) = self.codecs.get(position) else { continue };

            let value = match cell {
                Some(cell) if codec.is_wanted => codec.binlog_value(storage, cell),
                None if !codec.column.nullable => Err(Error::Damaged("row: NULL in a NOT NULL column")),
                _ => Ok(Value::Null),
            };
            row.push(value.map_err(|error| error.in_column(&codec.column.name))?);
        }
        Ok(row)
    }
}

/// MariaDB appends a hash column for each unique index that is too long for its engine.
fn are_hidden(columns: &[LoggedColumn], table: &Table, server: &Server) -> bool {
    let hashes = table.indexes.iter().filter(|index| table.needs_hash(index, LONGEST_MYISAM_KEY));
    let is_hash = |column: &LoggedColumn| {
        server.flavor == Flavor::MariaDb
            && column.storage.kind == Type::Integer(8)
            && column.name.is_none_or(|name| name.starts_with("DB_ROW_HASH_"))
    };

    columns.len() <= hashes.count() && columns.iter().all(is_hash)
}

fn difference(column: &Column, logged: &LoggedColumn) -> Option<&'static str> {
    let is_integer = matches!(column.kind, Type::Integer(_));
    let has_labels = |labels: Vec<String>| {
        let is_same = |(known, logged): (&String, &String)| known == logged || known.contains('?');
        labels.len() == column.labels.len() && column.labels.iter().zip(&labels).all(is_same)
    };

    let agreements = [
        ("name", logged.name.is_none_or(|name| same_name(name, &column.name))),
        (
            "character set",
            column.charset.is_none() || logged.charset.is_none() || column.charset == logged.charset,
        ),
        ("type or length", is_stored_as(column, logged.storage)),
        ("nullability", column.nullable == logged.nullable),
        ("signedness", !is_integer || logged.unsigned.is_none_or(|unsigned| unsigned == column.unsigned)),
        ("members", logged.labels().is_none_or(has_labels)),
    ];
    agreements.iter().find(|(_, agrees)| !agrees).map(|(property, _)| *property)
}

fn is_stored_as(column: &Column, storage: Storage) -> bool {
    match (column.kind, storage.kind) {
        (Type::Uuid | Type::Inet6, Type::Char) => storage.size == 16,
        (Type::Inet4, Type::Char) => storage.size == 4,
        (Type::Vector, Type::VarChar) => storage.max_bytes() == 4 * u64::from(column.size()),
        (Type::Geometry(_), Type::Geometry(0)) => true,
        (declared, stored) if declared != stored => false,

        (Type::Char | Type::VarChar, _) => storage.max_bytes() == column.max_bytes(),
        (Type::Enum, _) => storage.size == if column.labels.len() < 256 { 1 } else { 2 },
        (Type::Set, _) => {
            storage.size == if column.labels.len() > 32 { 8 } else { column.labels.len().div_ceil(8) }
        }
        (Type::Decimal | Type::Bit | Type::Time | Type::DateTime | Type::Timestamp, _) => {
            storage.size == column.size() as usize && storage.scale == column.scale.unwrap_or(0) as usize
        }
        _ => true,
    }
}
