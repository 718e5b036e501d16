//! Asks the server for what the binlog does not tell: new grants, views, and the inputs of generated columns.

use super::{Definitions, lookup};
use crate::{
    client::{Connection, quote_table},
    failure::{Failure, Result, code},
    position::StreamPosition,
};
use klamm_cdc_mysql_schema::{Table, TableName};

impl Definitions {
    /// Captures the tables that a grant has made visible.
    pub async fn discover(&mut self, connection: &mut Connection, position: &StreamPosition) -> Result<()> {
        let mut names = Vec::new();
        for name in self.server.list_tables(connection).await? {
            let is_known = self.state.captures.contains_key(&name) || self.doubts.contains_key(&name);
            if !is_known && self.server.captures(&name)? {
                names.push(name);
            }
        }

        // Most are new tables. Only those remain whose DDL has not come by the time the stream has caught up.
        let head = self.server.read_head(connection).await?;
        let earlier = std::mem::take(&mut self.sighted);
        let mut due = Vec::new();
        for name in names {
            let seen_at = earlier.get(&name).unwrap_or(&head);
            if position.passed >= *seen_at {
                due.push(name);
            } else {
                self.sighted.insert(name, seen_at.clone());
            }
        }

        if !due.is_empty() {
            self.learn(connection, due, position.origin()).await?;
        }
        Ok(())
    }

    /// Completes the definitions that f4136dd8 has stored, once the connector hides a column.
    pub(super) async fn learn_inputs(&mut self, connection: &mut Connection) -> Result<()> {
        if self.state.has_inputs || !self.server.config.hides_any_column() {
            return Ok(());
        }

        for name in Vec::from_iter(self.state.catalog.names()) {
            let Some(mut table) = self.table(&name).map(|known| Table::clone(known)) else { continue };
            let Ok((current, _)) = lookup::read_definition(&self.server, connection, &name).await? else {
                continue;
            };

            for column in &mut table.columns {
                if let Some(found) = current.columns.iter().find(|found| found.name == column.name) {
                    column.inputs.clone_from(&found.inputs);
                }
            }
            self.edit().catalog.insert(name, table);
        }
        self.edit().has_inputs = true;
        Ok(())
    }

    /// `RENAME TABLE` also renames views. A name that the user may query is listed if it is a table.
    pub(super) async fn is_no_table(&self, connection: &mut Connection, name: &TableName) -> Result<bool> {
        match connection.query(&format!("SELECT 1 FROM {} LIMIT 0", quote_table(name))).await {
            Err(failure) if failure.has_code(code::DENIED) => Ok(false),
            Ok(_) | Err(Failure::Server { .. }) => {
                Ok(!self.server.list_tables(connection).await?.contains(name))
            }
            Err(failure) => Err(failure),
        }
    }

    /// Only Debezium's schema history knows whether a `tinyint(1)` was declared as `BOOLEAN` while it ran.
    pub(super) fn report_booleans(&self, name: &TableName, sql: &str) {
        let columns = sql.lines().filter_map(|line| Some(line.split_once(" tinyint(1)")?.0.trim()));
        let columns = columns.collect::<Vec<_>>().join(", ");

        if !columns.is_empty() {
            self.remarks.record_incident(
                &format!("booleans of {name}"),
                format!("it sends 1 and 0 for {columns} of {name}, where Debezium may have sent true and false"),
                "Debezium does so for a BOOLEAN column that was created while it ran. If the topic's earlier records \
                 have booleans, adapt its consumers or move the connector back to Java.",
            );
        }
    }
}
