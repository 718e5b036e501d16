//! The foreign keys through which a change of one table changes another.

use super::{Session, cursor::Cursor, lexer::tokenize};
use crate::{Server, TableName, error::Result};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Reference {
    pub parent: TableName,
    pub on_delete: bool,
    /// The columns of the parent whose updates cascade.
    pub on_update: Vec<String>,
}

impl Reference {
    /// Reads the result of `SHOW CREATE TABLE`.
    pub fn parse_all(sql: &str, database: &str, server: &Server) -> Result<Vec<Self>> {
        let mut session = Session::new(server);
        session.database = database;
        let tokens = tokenize(sql, &session);
        let mut cursor = Cursor { tokens: &tokens, session: &session };

        let mut found = Vec::new();
        while cursor.advance().is_some() {
            if !cursor.accept("REFERENCES") {
                continue;
            }

            let parent = cursor.table_name()?;
            let mut on_update = Vec::new();
            while cursor.accept("(|,") {
                on_update.push(cursor.name()?);
            }
            cursor.require(")")?;

            let on_delete = cursor.accept("ON DELETE CASCADE|ON DELETE SET NULL");
            cursor.accept("ON DELETE RESTRICT|ON DELETE NO ACTION|ON DELETE SET DEFAULT");
            if !cursor.accept("ON UPDATE CASCADE|ON UPDATE SET NULL") {
                on_update.clear();
            }
            found.extend((on_delete || !on_update.is_empty()).then_some(Self {
                parent,
                on_delete,
                on_update,
            }));
        }
        Ok(found)
    }
}
