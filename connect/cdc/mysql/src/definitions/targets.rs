//! Finds the definition for a table map, and makes the decoder of its rows.
//!
//! Row events have no column names by default. The definition for them is the first of these that fits the event:
//!
//! 1. The one that was stored with the offset, with all DDL since then applied.
//! 2. The server's current one, if the binlog proves that it has not changed since ([`lookup`]).
//! 3. The one that follows from the table's `CREATE TABLE`, if the server still has that part of its binlog.
//! 4. The one in the event itself, with `binlog_row_metadata=FULL`. It lacks the defaults of columns.

use super::{
    Definitions,
    lookup::{self, Doubt},
    online_change::originals_of,
};
use crate::{
    binlog::{reader::Origin, transaction::Transaction},
    client::{Connection, quote_table},
    failure::{Failure, Result},
    server::shared_name,
};
use klamm_cdc::{SnapshotMode, alterations, coverage, generated, show_notice};
use klamm_cdc_mysql_schema::{Columns, Error, Mapping, RowDecoder, Table, TableMap, TableName};
use std::sync::Arc;

/// One definition, in the forms that rows and records need.
pub struct Layout {
    pub definition: Arc<Table>,
    pub columns: Columns,
    pub table: Arc<klamm_cdc::Table>,
}

/// The destination of the rows of one table map.
pub struct Target {
    pub table: Arc<klamm_cdc::Table>,
    pub decoder: RowDecoder,
}

/// The subject of the notice about a table's columns.
pub(super) fn omissions_subject(name: &TableName) -> String {
    format!("columns of {name}")
}

impl Definitions {
    pub fn layout(&mut self, name: &TableName, definition: &Arc<Table>) -> Result<Arc<Layout>> {
        if let Some(layout) = self.layouts.get(name).filter(|layout| layout.definition == *definition) {
            return Ok(layout.clone());
        }

        let config = &self.server.config;
        let shared = shared_name(name);
        let originals = originals_of(&name.table).map(|table| format!("{}.{table}", name.database));
        for alias in self.state.aliases.get(name).into_iter().flatten().cloned().chain(originals) {
            coverage::check_alias(
                config,
                &shared,
                &alias,
                definition.columns.iter().map(|column| &column.name),
            )?;
        }

        let key = definition.key();
        let mut wanted = Vec::new();
        for (index, column) in definition.columns.iter().enumerate() {
            if key.contains(&index) || config.needs_column(&shared, &column.name)? {
                wanted.push(column.name.as_str());
            }
        }

        let columns = Columns::new(definition, &Mapping::of(config), &|column| wanted.contains(&column))
            .map_err(|error| Failure::in_table(name, error))?;
        let inputs = definition.columns.iter().map(|column| column.inputs.clone()).enumerate();
        let table = klamm_cdc::Table {
            name: shared,
            columns: columns.fields().to_vec(),
            key,
            lengths: columns.lengths(),
            relaxed: Vec::new(),
            inputs: inputs.filter(|(_, names)| !names.is_empty()).collect(),
            is_partition: false,
            stamp: self.state.captures.get(name).and_then(|capture| capture.columns.stamp(definition)),
        };

        let omitted = self.withheld(name, definition)?.into_iter().map(String::as_str);
        let omitted = Vec::from_iter(omitted.filter(|column| wanted.contains(column)));
        show_notice(&self.remarks, &omissions_subject(name), generated::notice(&table.name, &omitted, ""));

        let layout = Arc::new(Layout { definition: definition.clone(), columns, table: table.into() });
        self.layouts.insert(name.clone(), layout.clone());
        Ok(layout)
    }

    /// The generated columns that its records lack.
    pub(super) fn withheld<'a>(&self, name: &TableName, definition: &'a Table) -> Result<Vec<&'a String>> {
        let columns = definition.columns.iter().map(|column| (&column.name, &column.inputs));
        Ok(generated::withheld(&self.server.config, &shared_name(name), columns)?)
    }

    fn target(&mut self, map: &TableMap, definition: &Arc<Table>) -> Result<Option<Target>> {
        if definition.sequence {
            return Ok(None);
        }

        let layout = self.layout(&map.name, definition)?;
        let decoder = RowDecoder::new(&layout.columns, map, &self.server.dialect)?;
        Ok(Some(Target { table: layout.table.clone(), decoder }))
    }

    /// False if the table's definition is unknown, or if the event contradicts it.
    pub fn fits(&mut self, map: &TableMap) -> Result<bool> {
        let Some(definition) = self.table(&map.name).cloned() else { return Ok(false) };
        if definition.sequence {
            return Ok(true);
        }

        let layout = self.layout(&map.name, &definition)?;
        Ok(!matches!(
            RowDecoder::new(&layout.columns, map, &self.server.dialect),
            Err(Error::Mismatch { .. })
        ))
    }

    /// Step 1. Returns `None` if the rows are no data.
    pub fn known_target(&mut self, map: &TableMap) -> Result<Option<Target>> {
        let definition = self.state.catalog.table(&map.name)?.clone();
        self.target(map, &definition)
    }

    /// Asks the server for the members that its definition shows with a `?`.
    pub async fn learn_labels(
        &self,
        connection: &mut Connection,
        name: &TableName,
        target: &mut Target,
    ) -> Result<()> {
        for (position, sql) in target.decoder.label_queries(&quote_table(name)) {
            let labels = match connection.query(&sql).await {
                Ok(rows) => rows.iter().map(|row| row.text(0)).collect::<Result<_>>()?,
                // The table or the column is gone, or the server is too old for the query.
                Err(Failure::Server { code: 1054 | 1064 | 1146 | 1265, .. }) => Vec::new(),
                Err(failure) => return Err(failure),
            };

            if !target.decoder.learn_labels(position, labels) {
                let table = shared_name(name).to_string();
                let column = &target.table.columns[position].name;
                self.remarks.record_drift(
                    &table,
                    None,
                    &format!("members of {column}"),
                    format!("changes of {table}.{column} may have a ? in place of an emoji"),
                    "Set binlog_row_metadata=FULL on the server, and run `klamm connect resync` for the table.",
                );
            }
        }
        Ok(())
    }

    /// Steps 2 to 4. Returns `None` if the rows are left to a snapshot, which waits until the definition is known.
    pub async fn recover_target(
        &mut self,
        connection: &mut Connection,
        map: &TableMap,
        transaction: &Transaction,
    ) -> Result<Option<Target>> {
        let name = &map.name;
        self.edit().catalog.insert_unknown(name.clone());
        if !matches!(self.doubt(name), Some(Doubt::ChangedLater(at)) if *at > transaction.end) {
            self.learn(connection, vec![name.clone()], Origin::At(&transaction.begin)).await?;
        }

        let changed_at = match self.doubt(name) {
            None => {
                return self.known_target(map).map_err(|failure| {
                    Failure::Refused(format!(
                        "{failure}. If the table was altered with sql_log_bin=0, reset the connector's offsets for a \
                         new snapshot"
                    ))
                });
            }
            Some(Doubt::Unreadable(cause)) => return Err(Failure::in_table(name, cause)),
            // The capture of a table that was just added begins after its last DDL statement.
            Some(Doubt::ChangedLater(_)) if !self.may_have_records(name) => return Ok(None),
            Some(Doubt::ChangedLater(at)) => at.clone(),
        };

        self.adopt_history(connection, transaction).await?;
        if self.fits(map)? {
            return self.known_target(map);
        }
        self.edit().catalog.insert_unknown(name.clone());
        if let Some(definition) = map.definition(&self.server.dialect) {
            return self.target(map, &definition.into());
        }

        let cause = format!("its definition before the DDL that ends at {changed_at} is unknown");
        if self.server.config.snapshot_mode != SnapshotMode::WhenNeeded {
            let remedy = "Set snapshot.mode=when_needed to replace its changes up to there by a new snapshot of the \
                          table. If the offset is Debezium's, you can instead let Debezium read past that position";
            return Err(Failure::in_table(name, format!("{cause}. {remedy}")));
        }
        alterations::report_missed_deletes(&self.server.config, &self.remarks, &shared_name(name), &cause);
        self.renew(name, Some(cause))?;
        Ok(None)
    }

    /// Once is enough, because the stream follows all later DDL itself.
    async fn adopt_history(&mut self, connection: &mut Connection, transaction: &Transaction) -> Result<()> {
        if std::mem::replace(&mut self.has_replayed_history, true) {
            return Ok(());
        }

        let history = lookup::replay_history(&self.server, connection, &transaction.begin).await?;
        for name in history.names() {
            if let (None, Ok(table)) = (self.table(&name), history.table(&name)) {
                self.define(&name, Table::clone(table))?;
            }
        }
        Ok(())
    }
}
