//! Describes the columns of a table. The WAL has no DDL, so the evidence is two states of the catalog.

use crate::{
    catalog::{Attribute, IDENTITY, KEY},
    client::Failure,
    numbering,
    pgoutput::RelationColumn,
    server::Context,
    types,
};
use klamm_cdc::{Config, DecimalMode, TableName, now_ms};
use klamm_connect_core::evolution::{Backfill, ColumnChange, ColumnDescription, Stamp, TableDescription};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, PartialEq, Deserialize, Serialize)]
pub struct Columns {
    pub oid: u32,
    /// It changes when the table is rewritten. A partitioned table has none.
    file: Option<u32>,
    /// That of its oldest partition.
    #[serde(skip_serializing_if = "Option::is_none")]
    leaf_file: Option<u32>,
    /// The numbers of the columns in the record key.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<Vec<u32>>,
    columns: Vec<Column>,
}

#[derive(Clone, PartialEq, Deserialize, Serialize)]
struct Column {
    /// PostgreSQL never uses it again for another column.
    number: u32,
    name: String,
    type_name: String,
    modifier: i32,
    is_required: bool,
    is_computed: bool,
    default: Option<String>,
    /// The value in the rows that are older than the column. A rewrite erases it.
    initial: Option<String>,
    /// The values of an enum, by their OIDs.
    #[serde(default)]
    labels: BTreeMap<String, String>,
    /// b3454a48 did not store it.
    #[serde(skip_serializing_if = "Option::is_none")]
    entry: Option<CatalogEntry>,
}

/// `ALTER COLUMN … TYPE` writes the column's row in `pg_attribute`, and creates its default anew.
#[derive(Clone, Copy, PartialEq, Deserialize, Serialize)]
struct CatalogEntry {
    written_by: u32,
    type_oid: u32,
    default_oid: Option<u32>,
}

pub type ColumnChanges = Vec<(String, ColumnChange)>;

/// It is stored with the offset.
#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
pub struct ColumnHistory {
    last: Option<Columns>,
    /// It describes `last`.
    #[serde(skip_serializing_if = "Option::is_none")]
    current: Option<TableDescription>,
    /// That of the stream's last relation, if it is an earlier one.
    #[serde(skip_serializing_if = "Option::is_none")]
    streamed: Option<TableDescription>,
    /// Only b3454a48 has filled these two. The first description takes them over.
    retired: BTreeSet<String>,
    unsent: BTreeSet<u32>,
}

pub async fn list_columns(context: &mut Context, oids: &[u32]) -> Result<Vec<Columns>, Failure> {
    let sql = format!(
        "SELECT c.oid::int8, nullif(c.relfilenode::int8, 0) AS file, (
            WITH RECURSIVE below (oid) AS (
                SELECT c.oid WHERE c.relkind = 'p'
                UNION SELECT inhrelid FROM pg_inherits JOIN below ON inhparent = below.oid
            ) SELECT relfilenode::int8 FROM below JOIN pg_class USING (oid) WHERE relkind = 'r' ORDER BY oid LIMIT 1
         ) AS leaf_file, (
            SELECT coalesce(CASE WHEN key OPERATOR(pg_catalog.<@) identity THEN key END, identity, key, '{{}}')
            FROM (SELECT {KEY} AS key, {IDENTITY} AS identity OFFSET 0) indexes
         ) AS key, (SELECT coalesce(json_agg(k ORDER BY k.number), '[]') FROM (
            SELECT a.attnum AS number, a.attname AS name, a.atttypmod AS modifier, a.attnotnull AS is_required,
                CASE WHEN t.typtype = 'e' THEN 'text' ELSE t.typname END AS type_name,
                a.attgenerated > '' OR a.attidentity > '' AS is_computed,
                CASE WHEN a.attgenerated = '' THEN pg_get_expr(d.adbin, 0) END AS default,
                array_to_string(a.attmissingval, '') AS initial,
                json_build_object(
                    'written_by', a.xmin::text::int8, 'type_oid', t.oid::int8, 'default_oid', d.oid::int8
                ) AS entry,
                (SELECT coalesce(json_object_agg(e.oid, e.enumlabel), '{{}}') FROM pg_enum e
                    WHERE e.enumtypid IN (t.oid, t.typelem, t.typbasetype)) AS labels
            FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
                LEFT JOIN pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum
            WHERE a.attrelid = c.oid AND a.attnum > 0
         ) k) AS columns
         FROM pg_class c WHERE c.oid = ANY ($1)"
    );
    context.connection.select_prepared("list_columns", &sql, &[oids]).await
}

impl ColumnHistory {
    /// Takes the present state of the catalog, and returns what has changed since the last one.
    pub fn follow(&mut self, config: &Config, name: &TableName, new: Columns) -> ColumnChanges {
        let mut old = self.last.take().unwrap_or_else(|| new.clone());
        old.key = old.key.or_else(|| new.key.clone());
        let before = self.current.take().unwrap_or_else(|| self.begin(config, name, &old));

        let is_rewritten = old.file != new.file || old.leaf_file != new.leaf_file;
        let knows_initial = new.file.is_some() && !is_rewritten;
        let columns = new.columns.iter().map(|column| {
            let is_converted =
                old.column(column.number).is_some_and(|old| converts(old, column, is_rewritten));
            let revision =
                before.column(column.number).map_or(0, |known| known.revision) + u32::from(is_converted);
            ColumnDescription { revision, ..new.describe(column, knows_initial, config.mapping.decimal) }
        });
        let current = before.next(columns.collect(), now_ms());
        let mut changes = before.compare(&current);

        // Between the two states, a new column may have been converted, or have had a predecessor of its name.
        let added = new.columns.iter().filter(|column| old.column(column.number).is_none());
        let unproven = added.filter(|column| is_rewritten || new.column(column.number - 1).is_none());
        changes.extend(unproven.map(|column| (column.name.clone(), ColumnChange::Declared)));

        if current != before {
            self.streamed.get_or_insert(before);
        }
        self.current = Some(current);
        self.last = Some(new);
        changes
    }

    fn begin(&mut self, config: &Config, name: &TableName, table: &Columns) -> TableDescription {
        let columns =
            table.columns.iter().map(|column| table.describe(column, false, config.mapping.decimal));
        let mut first = TableDescription::first(&config.writer(name), columns.collect(), now_ms());

        first.retired = std::mem::take(&mut self.retired).iter().map(|name| name.to_lowercase()).collect();
        for column in first.columns.iter_mut().filter(|column| self.unsent.remove(&column.id)) {
            column.first_name = None;
        }
        first
    }

    /// For rows that were read with the last state of the catalog.
    pub fn stamp(&self) -> Option<Stamp> {
        self.current.as_ref().map(TableDescription::stamp)
    }

    /// Takes a relation of the stream. Returns its stamp, and the changes that no state of the catalog has shown.
    pub fn announce(
        &mut self,
        cells: &[RelationColumn],
        attributes: &[Attribute],
    ) -> Option<(Stamp, ColumnChanges)> {
        let current = self.current.as_mut()?;
        let type_name = |cell: &RelationColumn| type_name(cell.type_oid, cell.modifier);

        let published = (1..).zip(attributes).filter(|(_, attribute)| attribute.is_published);
        let published =
            published.map(|(number, _)| current.column(number).map(|one| (&one.name, one.type_name.clone())));
        if published.eq(cells.iter().map(|cell| Some((&cell.name, type_name(cell))))) {
            current.columns.iter_mut().for_each(|column| column.is_sent = true);
            self.streamed = None;
            return Some((current.stamp(), Vec::new()));
        }

        let earlier = self.streamed.as_ref().unwrap_or(current);
        let Some(found) = numbering::number(cells, attributes, earlier) else {
            // The table is dropped.
            let is_known =
                cells.iter().all(|cell| earlier.columns.iter().any(|column| column.name == cell.name));
            return is_known.then(|| (earlier.stamp(), Vec::new()));
        };

        let mut changes: Vec<_> =
            found.doubtful.into_iter().map(|name| (name, ColumnChange::Filled)).collect();
        let mut columns = Vec::new();
        for (cell, id) in cells.iter().zip(found.numbers) {
            let attribute = &attributes[id as usize - 1];
            if earlier.column(id).is_none() && attribute.is_published && attribute.type_oid != cell.type_oid {
                changes.push((attribute.name.clone(), ColumnChange::Converted));
            }

            let known = current.column(id).cloned().unwrap_or_default();
            columns.push(ColumnDescription {
                id,
                name: cell.name.clone(),
                type_name: type_name(cell),
                ..known
            });
        }

        // Records also have the generated columns that the relation lacks.
        for (id, _) in (1..).zip(attributes).filter(|(_, one)| one.is_generated && !one.is_published) {
            let is_free =
                |known: &&ColumnDescription| columns.iter().all(|one| one.id != id && one.name != known.name);
            let generated = current.column(id).filter(is_free).cloned();
            columns.extend(generated);
        }
        columns.sort_by_key(|column| column.id);

        // The stream can even be behind the first description.
        let mut streamed = earlier.next(columns, 0);
        for column in &mut streamed.columns {
            if let Some(known) = current.column(column.id) {
                column.first_name.clone_from(&known.first_name);
            }
        }
        current.stay_after(&streamed);
        Some((self.streamed.insert(streamed).stamp(), changes))
    }
}

impl Columns {
    fn column(&self, number: u32) -> Option<&Column> {
        self.columns.iter().find(|column| column.number == number)
    }

    fn describe(&self, column: &Column, knows_initial: bool, decimals: DecimalMode) -> ColumnDescription {
        let initial = match column.default() {
            _ if knows_initial && column.initial.is_none() && !column.is_computed => Backfill::Null,
            _ if column.fills_rows(knows_initial, decimals) => Backfill::Unknown,
            Some(_) => Backfill::Default,
            None => Backfill::Null,
        };

        ColumnDescription {
            id: column.number,
            name: column.name.clone(),
            type_name: type_name(column.entry.map_or(0, |entry| entry.type_oid), column.modifier),
            is_key: self.key.iter().flatten().any(|number| *number == column.number),
            default: column.default().map(str::to_owned),
            initial,
            ..ColumnDescription::default()
        }
    }
}

impl Column {
    fn default(&self) -> Option<&str> {
        self.default.as_deref().filter(|default| !default.starts_with("NULL::"))
    }

    /// True if a new column has values that its schema does not declare.
    fn fills_rows(&self, knows_initial: bool, decimals: DecimalMode) -> bool {
        let is_struct = self.type_name == "numeric" && self.modifier < 0 && decimals == DecimalMode::Precise;

        match (self.default(), self.initial.as_deref()) {
            (None, None) => self.is_computed || (self.is_required && !knows_initial),
            (None, Some(_)) => true,
            // The schema of a struct has no default.
            (Some(_), _) if is_struct => true,
            (Some(default), initial) => !types::declares(&self.type_name, default, initial),
        }
    }
}

fn type_name(oid: u32, modifier: i32) -> String {
    format!("{oid}({modifier})")
}

/// `USING` can compute anything, and leaves only a new file and a new entry. `VACUUM FULL` leaves only the file.
fn converts(old: &Column, new: &Column, is_rewritten: bool) -> bool {
    let has_new_entry = match old.entry.zip(new.entry) {
        // Each rewrite erases the initial value from the entry.
        Some((one, other)) if old.initial.is_some() => {
            CatalogEntry { written_by: other.written_by, ..one } != other
        }
        entries => entries.is_some_and(|(one, other)| one != other),
    };
    let is_altered = has_new_entry || old.type_name != new.type_name || old.modifier != new.modifier;

    // The same bytes can get another meaning, as a timestamp does with a zone, or an enum's value with a new name.
    let is_reinterpreted =
        old.type_name != new.type_name && !["text", "varchar"].contains(&new.type_name.as_str());
    let is_relabelled =
        old.labels.iter().any(|(oid, label)| new.labels.get(oid).is_some_and(|current| current != label));

    (is_rewritten && is_altered) || is_reinterpreted || is_relabelled
}
