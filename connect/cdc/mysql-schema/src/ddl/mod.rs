//! Reads DDL. The server has accepted each statement, so the parser validates nothing, and skips expressions.
//!
//! It first finds the tables that a statement is about, and then reads the rest. If that fails, only these tables are
//! in doubt. An unknown word is an error wherever it could change a column or a key.

mod alter;
mod clauses;
mod column;
mod cursor;
mod history;
mod lexer;
mod references;
mod session;
mod statements;
mod types;

pub use history::ColumnHistory;
pub use references::Reference;
pub(crate) use session::Session;
pub(crate) use statements::{Action, Definition, parse};

use crate::{Change, Error, Server, Table, TableName};

/// The content of a `QUERY` event.
#[derive(Clone, Copy)]
pub struct Statement<'a> {
    pub sql: &'a [u8],
    /// The session's default database.
    pub database: &'a str,
    /// The status variables.
    pub status: &'a [u8],
    /// The event has an error code. A failed statement is logged if a part of it took effect.
    pub has_failed: bool,
}

impl Statement<'_> {
    /// The SQL, decoded from the character set of the client.
    #[must_use]
    pub fn text(&self, server: &Server) -> String {
        Session::of_statement(self, server).unwrap_or_else(|_| Session::new(server)).decode(self.sql)
    }

    /// Returns the statement's effect on each table. `DROP DATABASE` drops a table with an empty name.
    pub fn changes(&self, server: &Server) -> Result<Vec<Change>, Error> {
        let session = Session::of_statement(self, server)?;
        Ok(parse(&session.decode(self.sql), &session)?.iter().filter_map(Action::change).collect())
    }

    /// True if the statement may change the table's definition, or its rows without row events.
    #[must_use]
    pub fn affects(&self, table: &TableName, server: &Server) -> bool {
        let covers =
            |name: &TableName| name == table || (name.table.is_empty() && name.database == table.database);
        self.changes(server).ok().is_none_or(|changes| changes.iter().any(|change| change.concerns(&covers)))
    }
}

impl Table {
    /// Reads the result of `SHOW CREATE TABLE` in a session with an empty `sql_mode` and UTC as its time zone.
    pub fn parse(sql: &str, server: &Server) -> Result<Self, Error> {
        let session = Session::new(server);

        match parse(sql, &session)?.pop() {
            Some(Action::Create { definition: Definition::Clauses(clauses), .. }) => {
                Self::default().altered(*clauses?, None, &session)
            }
            _ => Err(Error::Syntax { expected: "CREATE TABLE", found: "another statement".to_owned() }),
        }
    }
}
