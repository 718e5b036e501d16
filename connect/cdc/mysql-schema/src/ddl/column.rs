//! The definition of a column: its attributes, default and position.

use super::{cursor::Cursor, lexer::Token};
use crate::{
    charset,
    error::Result,
    table::{Column, Literal, Type},
};

pub(super) const CHARSET: &str = "CHARACTER SET|CHAR SET|CHARSET";
const END: &str = ",|)|PARTITION BY|REMOVE PARTITIONING";
/// Invisible and generated columns are in the binlog like all others.
const IRRELEVANT: &str = "SIGNED|BINARY|VISIBLE|INVISIBLE|GENERATED ALWAYS|VIRTUAL|STORED|PERSISTENT|ENFORCED|\
    NOT ENFORCED|NOT SECONDARY|COMPRESSED|WITHOUT SYSTEM VERSIONING|AS ROW START|AS ROW END|ENABLE";
const IRRELEVANT_WITH_VALUE: &str =
    "COMMENT|COLUMN_FORMAT|STORAGE|SRID|CHECK|ENGINE_ATTRIBUTE|SECONDARY_ENGINE_ATTRIBUTE";

pub(super) enum Placement {
    First,
    After(String),
}

#[derive(Default)]
pub(super) struct ColumnClause {
    pub column: Column,
    /// The column that `CHANGE` or `MODIFY` replaces.
    pub replaces: Option<String>,
    /// `IF NOT EXISTS` for a new column, and `IF EXISTS` for a replacement.
    pub conditional: bool,
    /// It has taken the place of an old column. MariaDB can also replace a column of the same statement.
    pub is_in_place: bool,
    pub placement: Option<Placement>,
    pub primary: bool,
    pub unique: bool,
    pub system_versioned: bool,
    nullable: Option<bool>,
    pub generated: bool,
    /// It has a default other than `NULL`, which may be an expression.
    pub has_default: bool,
}

impl ColumnClause {
    fn make_serial(&mut self) {
        self.unique = true;
        self.nullable = Some(false);
        self.column.automatic = true;
    }
}

impl Cursor<'_> {
    pub fn column(&mut self) -> Result<ColumnClause> {
        let name = self.column_name()?;
        let is_serial = self.is_at("SERIAL");
        let column = Column { name, unsigned: is_serial, ..self.data_type()? };
        let mut clause = ColumnClause { column, ..ColumnClause::default() };
        if is_serial {
            clause.make_serial();
        }

        while !self.is_at_end() && !self.is_at(END) {
            if !self.type_attribute(&mut clause.column)? {
                self.column_attribute(&mut clause)?;
            }
        }

        let column = &mut clause.column;
        let is_implicit =
            column.kind == Type::Timestamp && !self.session.explicit_timestamp_defaults && !clause.generated;
        column.nullable = clause.nullable.unwrap_or(!is_implicit);
        if is_implicit && !column.nullable {
            // The first such column gets the current time and the others zero. In a schema, both are the epoch.
            column.default.get_or_insert(Literal::Now);
        }
        Ok(clause)
    }

    fn type_attribute(&mut self, column: &mut Column) -> Result<bool> {
        if self.accept("UNSIGNED") {
            column.unsigned = true;
        } else if self.accept("ZEROFILL") {
            column.unsigned = true;
            column.zerofill = true;
        } else if self.accept(CHARSET) {
            column.charset = Some(charset::canonical_name(&self.name()?));
        } else if self.accept("COLLATE") {
            column.charset = column.charset.take().or(charset::of_collation(&self.name()?));
        } else if self.accept("ASCII") {
            column.charset = Some("latin1".to_owned());
        } else if self.accept("UNICODE") {
            column.charset = Some("ucs2".to_owned());
        } else if self.accept("BYTE") {
            column.charset = Some(charset::BINARY.to_owned());
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    fn column_attribute(&mut self, clause: &mut ColumnClause) -> Result<()> {
        if self.accept_assignment()? || self.accept(IRRELEVANT) {
            return Ok(());
        }

        if self.accept("NOT NULL") {
            clause.nullable = Some(false);
        } else if self.accept("NULL") {
            clause.nullable = Some(true);
        } else if self.accept("DEFAULT") {
            clause.has_default = !self.is_at("NULL");
            clause.column.default = self.default_value()?;
        } else if self.accept("ON UPDATE") {
            self.default_value()?;
            clause.column.automatic = true;
        } else if self.accept("AUTO_INCREMENT") {
            clause.nullable = Some(false);
            clause.column.automatic = true;
        } else if self.accept("SERIAL DEFAULT VALUE") {
            clause.make_serial();
        } else if self.accept("PRIMARY KEY|KEY") {
            clause.primary = true;
        } else if self.accept("UNIQUE KEY|UNIQUE") {
            clause.unique = true;
        } else if self.accept("FIRST") {
            clause.placement = Some(Placement::First);
        } else if self.accept("AFTER") {
            clause.placement = Some(Placement::After(self.name()?));
        } else if self.accept("WITH SYSTEM VERSIONING") {
            clause.system_versioned = true;
        } else if self.accept("AS") {
            clause.generated = true;
            clause.column.inputs = self.expression_names()?;
        } else if self.accept("CONSTRAINT") {
            self.skip_to("CHECK|REFERENCES")?;
        } else if self.accept("REFERENCES") {
            self.skip_reference()?;
        } else if self.accept(IRRELEVANT_WITH_VALUE) {
            self.skip()?;
        } else {
            return Err(self.unexpected("an attribute of a column"));
        }
        Ok(())
    }

    /// Returns each name in an expression that is not a function's. Those of keywords are among them.
    fn expression_names(&mut self) -> Result<Vec<String>> {
        let start = self.tokens;
        self.skip()?;

        let pairs = start[..start.len() - self.tokens.len()].array_windows();
        let names = pairs.filter_map(|pair| match pair {
            [_, Token::Symbol('(')] => None,
            [Token::Word(word), _] => Some((*word).to_owned()),
            [Token::QuotedName(name), _] => Some(name.clone()),
            _ => None,
        });
        Ok(names.collect())
    }

    fn skip_reference(&mut self) -> Result<()> {
        self.table_name()?;
        self.skip_arguments()?;

        while self.accept("MATCH|ON DELETE|ON UPDATE") {
            self.accept("SET|NO");
            self.skip()?;
        }
        Ok(())
    }

    /// Returns `None` for `NULL` and for an expression.
    pub fn default_value(&mut self) -> Result<Option<Literal>> {
        if !self.is_at("(") {
            return self.literal();
        }

        let mut inside = *self;
        self.skip()?;

        // Unlike MySQL, MariaDB forgets the parentheses around a constant.
        inside.advance();
        let literal = inside.literal().ok().flatten();
        Ok(literal.filter(|_| self.session.is_mariadb() && inside.is_at(")")))
    }

    fn literal(&mut self) -> Result<Option<Literal>> {
        if self.accept("CURRENT_TIMESTAMP|NOW|LOCALTIME|LOCALTIMESTAMP") {
            return self.skip_arguments().map(|()| Some(Literal::Now));
        }
        if self.accept("NEXT VALUE FOR|PREVIOUS VALUE FOR") {
            return self.table_name().map(|_| None);
        }
        if let Some(truth) = ["FALSE", "TRUE"].iter().position(|word| self.accept(word)) {
            return Ok(Some(Literal::Number(truth.to_string())));
        }

        // A character set or a temporal type may introduce a string.
        if let [Token::Word(_), Token::Text(_) | Token::Bytes(_), ..] = self.tokens {
            self.advance();
        }
        self.accept("+");
        let sign = if self.accept("-") { "-" } else { "" };

        let start = *self;
        match self.advance() {
            Some(Token::Number(number)) => Ok(Some(Literal::Number(format!("{sign}{number}")))),
            Some(Token::Bytes(bytes)) => Ok(Some(Literal::Bytes(bytes.clone()))),
            Some(Token::Text(first)) => {
                let mut text = format!("{sign}{first}");
                while let Some(Token::Text(more)) = self.peek() {
                    text.push_str(more);
                    self.advance();
                }
                Ok((!text.contains(char::REPLACEMENT_CHARACTER)).then_some(Literal::Text(text)))
            }
            Some(Token::Word(_) | Token::QuotedName(_)) => self.skip_arguments().map(|()| None),
            _ => Err(start.unexpected("a default value")),
        }
    }
}
