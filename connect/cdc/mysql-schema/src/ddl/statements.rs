//! Turns a statement into what it does to tables and databases. All other statements give no action.

use super::{
    Session,
    clauses::{Clauses, DEFAULT_CHARSET},
    cursor::Cursor,
    lexer::tokenize,
};
use crate::{
    Change, ChangeKind, TableName,
    error::{Error, Result},
};

pub(crate) enum Action {
    Create {
        name: TableName,
        if_not_exists: bool,
        definition: Definition,
    },
    Alter(TableName, Result<Clauses>),
    Rename {
        from: TableName,
        to: TableName,
    },
    Drop(TableName),
    Truncate(TableName),
    ReplaceRows(TableName),
    /// DML in statement format.
    Write(TableName),
    CreateDatabase {
        name: String,
        if_not_exists: bool,
        charset: String,
    },
    AlterDatabase {
        name: String,
        charset: String,
    },
    DropDatabase(String),
}

pub(crate) enum Definition {
    Clauses(Result<Box<Clauses>>),
    Like(TableName),
    Sequence,
}

impl Action {
    pub fn change(&self) -> Option<Change> {
        let (name, kind) = match self {
            Self::Create { name, .. } => (name.clone(), ChangeKind::Created),
            Self::Alter(name, _) => (name.clone(), ChangeKind::Altered),
            Self::Rename { from, to } => (to.clone(), ChangeKind::Renamed { from: from.clone() }),
            Self::Drop(name) => (name.clone(), ChangeKind::Dropped),
            Self::Truncate(name) => (name.clone(), ChangeKind::Truncated),
            Self::ReplaceRows(name) | Self::Write(name) => (name.clone(), ChangeKind::RowsReplaced),
            Self::DropDatabase(name) => (TableName::new(name, ""), ChangeKind::Dropped),
            Self::CreateDatabase { .. } | Self::AlterDatabase { .. } => return None,
        };
        Some(Change { name, kind })
    }
}

/// Fails only if the statement is about tables and their names are unreadable.
pub(crate) fn parse(sql: &str, session: &Session) -> Result<Vec<Action>> {
    let mut actions = Vec::new();
    if session.is_committed {
        Cursor { tokens: &tokenize(sql, session), session }.statement(&mut actions)?;
    }

    if session.has_failed {
        // A failed CREATE OR REPLACE has only dropped its table. How far an ALTER came is unknown.
        actions.retain(|action| !matches!(action, Action::Create { .. }));
        for action in &mut actions {
            if let Action::Alter(_, clauses) = action {
                *clauses = Err(Error::FailedStatement);
            }
        }
    }
    Ok(actions)
}

impl Cursor<'_> {
    fn statement(&mut self, actions: &mut Vec<Action>) -> Result<()> {
        while self.accept("SET STATEMENT") {
            self.skip_to("FOR")?;
            self.advance();
        }
        if self.accept("WITH") {
            self.skip_to("UPDATE|DELETE")?;
        }

        if self.accept("CREATE") {
            self.create(actions)?;
        } else if self.accept("ALTER DATABASE|ALTER SCHEMA") {
            let is_current = self.is_at("DEFAULT|CHARACTER|CHAR|CHARSET|COLLATE|READ ONLY");
            let name = if is_current { self.session.database.to_owned() } else { self.database_name()? };
            actions.extend(self.database_charset()?.map(|charset| Action::AlterDatabase { name, charset }));
        } else if self.accept("ALTER") {
            self.alter(actions)?;
        } else if self.accept("DROP") {
            self.drop_objects(actions)?;
        } else if self.accept("RENAME TABLE|RENAME TABLES") {
            self.rename(actions)?;
        } else if self.accept("TRUNCATE TABLE|TRUNCATE") {
            actions.push(Action::Truncate(self.table_name()?));
        } else if self.accept("INSERT|REPLACE") {
            while self.accept("LOW_PRIORITY|HIGH_PRIORITY|DELAYED|IGNORE|INTO") {}
            actions.push(Action::Write(self.table_name()?));
        } else if self.accept("LOAD DATA|LOAD XML") {
            self.skip_to("TABLE")?;
            self.advance();
            actions.push(Action::Write(self.table_name()?));
        } else if self.accept("UPDATE") {
            self.joined_tables(actions)?;
        } else if let Some(name) = self.emptied_table() {
            actions.push(Action::Truncate(name));
        } else if self.accept("DELETE") {
            self.skip_to("FROM")?;
            self.advance();
            self.joined_tables(actions)?;
        }
        Ok(())
    }

    /// After a restart, MySQL 5.7 logs a `DELETE` of all rows for each `MEMORY` table.
    fn emptied_table(mut self) -> Option<TableName> {
        self.require("DELETE FROM").ok()?;
        self.table_name().ok().filter(|_| self.is_at_end())
    }

    fn create(&mut self, actions: &mut Vec<Action>) -> Result<()> {
        let replaces = self.accept("OR REPLACE");
        let is_sequence = self.is_at("SEQUENCE");

        if self.accept("TABLE|SEQUENCE") {
            let if_not_exists = self.accept("IF NOT EXISTS");
            let name = self.table_name()?;
            let definition = if is_sequence {
                Definition::Sequence
            } else if self.accept("LIKE|( LIKE") {
                Definition::Like(self.table_name()?)
            } else {
                Definition::Clauses(self.create_clauses().map(Box::new))
            };

            actions.extend(replaces.then(|| Action::Drop(name.clone())));
            actions.push(Action::Create { name, if_not_exists, definition });
        } else if self.accept("DATABASE|SCHEMA") {
            let if_not_exists = self.accept("IF NOT EXISTS");
            let name = self.database_name()?;
            let charset = self.database_charset()?.unwrap_or_else(|| self.session.server_charset.clone());

            actions.extend(replaces.then(|| Action::DropDatabase(name.clone())));
            actions.push(Action::CreateDatabase { name, if_not_exists, charset });
        } else if self.is_at("INDEX|UNIQUE|FULLTEXT|SPATIAL INDEX|VECTOR INDEX") {
            let mut clause = self.index_head(String::new())?;
            self.require("ON")?;
            let table = self.table_name()?;
            let parts = self.index_parts(&mut clause.index);

            let dropped_indexes = Vec::from_iter(replaces.then(|| clause.index.name.clone()));
            let clauses = Clauses { dropped_indexes, indexes: vec![clause], ..Clauses::default() };
            actions.push(Action::Alter(table, parts.map(|()| clauses)));
        }
        Ok(())
    }

    fn alter(&mut self, actions: &mut Vec<Action>) -> Result<()> {
        self.accept("ONLINE");
        let deletes_duplicates = self.accept("IGNORE");
        if !self.accept("TABLE|ONLINE TABLE") {
            return Ok(());
        }

        self.accept("IF EXISTS");
        let table = self.table_name()?;
        self.skip_wait();

        let mut effects = Vec::from_iter(deletes_duplicates.then(|| Action::ReplaceRows(table.clone())));
        let clauses = self.alter_clauses(&table, &mut effects);
        actions.push(Action::Alter(table, clauses));
        actions.append(&mut effects);
        Ok(())
    }

    /// Reads a clause of `ALTER TABLE` that renames the table or moves rows, if that comes next.
    pub fn table_effect(&mut self, table: &TableName, effects: &mut Vec<Action>) -> Result<bool> {
        if !self.is_at("RENAME COLUMN|RENAME INDEX|RENAME KEY") && self.accept("RENAME") {
            self.accept("TO|AS|=");
            let to = self.table_name()?;

            effects.retain(|effect| !matches!(effect, Action::Rename { .. }));
            effects.extend((to != *table).then(|| Action::Rename { from: table.clone(), to }));
            return Ok(true);
        }

        if self.accept("EXCHANGE PARTITION") {
            self.name()?;
            self.require("WITH TABLE")?;
            effects.push(Action::ReplaceRows(self.table_name()?));
        } else if self.accept("CONVERT PARTITION") {
            self.name()?;
            self.require("TO TABLE")?;
            let name = self.table_name()?;
            let definition = Definition::Like(table.clone());

            effects.push(Action::Create { name: name.clone(), if_not_exists: false, definition });
            effects.push(Action::ReplaceRows(name));
        } else if self.accept("CONVERT TABLE") {
            effects.push(Action::Drop(self.table_name()?));
        } else if !self.accept("DROP PARTITION|TRUNCATE PARTITION|DISCARD|IMPORT") {
            return Ok(false);
        }

        effects.push(Action::ReplaceRows(table.clone()));
        self.tokens = &[];
        Ok(true)
    }

    fn drop_objects(&mut self, actions: &mut Vec<Action>) -> Result<()> {
        if self.accept("TABLE|TABLES|SEQUENCE") {
            self.accept("IF EXISTS");
            actions.push(Action::Drop(self.table_name()?));
            while self.accept(",") {
                actions.push(Action::Drop(self.table_name()?));
            }
        } else if self.accept("DATABASE|SCHEMA") {
            self.accept("IF EXISTS");
            actions.push(Action::DropDatabase(self.database_name()?));
        } else if self.accept("INDEX") {
            self.accept("IF EXISTS");
            let clauses = Clauses { dropped_indexes: vec![self.name()?], ..Clauses::default() };
            self.require("ON")?;
            actions.push(Action::Alter(self.table_name()?, Ok(clauses)));
        }
        Ok(())
    }

    fn rename(&mut self, actions: &mut Vec<Action>) -> Result<()> {
        self.accept("IF EXISTS");
        loop {
            let from = self.table_name()?;
            self.skip_wait();
            self.require("TO")?;
            actions.push(Action::Rename { from, to: self.table_name()? });

            if !self.accept(",") {
                return Ok(());
            }
        }
    }

    /// An `UPDATE` or `DELETE` may write to each table that it joins.
    fn joined_tables(&mut self, actions: &mut Vec<Action>) -> Result<()> {
        loop {
            while self.accept("LOW_PRIORITY|IGNORE|(") {}
            actions.extend(self.table_name().ok().map(Action::Write));

            while self.is_at("USING (") || !self.accept(",|JOIN|STRAIGHT_JOIN|USING") {
                if self.is_at_end() || self.is_at("SET|WHERE|ORDER BY|RETURNING") {
                    return Ok(());
                }
                if !self.accept(")") {
                    self.skip()?;
                }
            }
        }
    }

    fn database_name(&mut self) -> Result<String> {
        Ok(self.session.server.fold_case(&self.name()?))
    }

    fn database_charset(&mut self) -> Result<Option<String>> {
        let mut charset = None;
        while !self.is_at_end() {
            if !self.charset_option(&mut charset)? {
                self.advance();
            }
        }

        Ok(charset
            .map(|name| if name == DEFAULT_CHARSET { self.session.server_charset.clone() } else { name }))
    }
}
