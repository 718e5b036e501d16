//! The statements of a scan.

use super::{
    cursor::{Cursor, Mode},
    scan::{Axis, Scan},
    sql::words,
    tables::Input,
};
use crate::{
    database::{Dialect, Parameter, Statement},
    time,
};
use bigdecimal::BigDecimal;

/// 0001-01-01. MySQL's zero dates are before it.
const FIRST_TIME: i64 = -62_135_596_800_000_000;

impl Scan {
    /// Selects the rows after `cursor` whose time is before `end`. With [`Axis::HiddenUtc`], the session shows none
    /// of them before `least_shown`, which lets the server use an index.
    pub fn statement(&self, cursor: Cursor, least_shown: Option<i64>, end: i64) -> Statement {
        self.select(|_| true, cursor, least_shown, Cursor { time: Some(end), id: None }, &self.suffix)
    }

    /// Selects the rows after `cursor` up to `last`. With `is_brief`, only what [`Scan::print`] needs is not NULL.
    pub fn rows_between(
        &self,
        cursor: Cursor,
        last: Cursor,
        least_shown: Option<i64>,
        is_brief: bool,
    ) -> Statement {
        let end = Cursor { time: last.time.map(|time| time + 1), ..last };
        self.select(
            |index| !is_brief || self.has_prints() || self.orders_by(index),
            cursor,
            least_shown,
            end,
            "",
        )
    }

    /// As [`Scan::statement`], with only what [`Scan::place`] needs.
    pub fn places(&self, cursor: Cursor, least_shown: Option<i64>, end: i64) -> Statement {
        self.select(
            |index| self.orders_by(index),
            cursor,
            least_shown,
            Cursor { time: Some(end), id: None },
            "",
        )
    }

    pub fn first_rows(&self, count: usize) -> Statement {
        let all = Cursor { time: Some(0), id: None };
        self.select(|_| true, Cursor::default(), None, all, &format!("LIMIT {count}"))
    }

    fn orders_by(&self, column: usize) -> bool {
        self.id == Some(column) || self.times.contains(&column)
    }

    /// The rows are before the time of `end`. Those of the last microsecond are up to its id, if it has one.
    fn select(
        &self,
        is_needed: impl Fn(usize) -> bool,
        cursor: Cursor,
        least_shown: Option<i64>,
        end: Cursor,
        suffix: &str,
    ) -> Statement {
        let mut bound = self.bound();
        let id = self.id.map(|index| self.name(index));
        let shown = self.time("");
        let is_hidden = self.axis() == Axis::HiddenUtc;
        let time = if is_hidden { self.time("UNIX_TIMESTAMP") } else { shown.clone() };

        let mut conditions = Vec::from_iter(id.as_ref().map(|id| format!("{id} IS NOT NULL")));
        let all = self.expressions().into_iter().enumerate();
        let mut expressions =
            Vec::from_iter(all.map(|(index, sql)| if is_needed(index) { sql } else { "NULL".to_owned() }));
        if is_hidden && let (Some(shown), Some(time)) = (&shown, &time) {
            conditions.push(format!("{shown} >= {}", bound.time(least_shown.unwrap_or(FIRST_TIME))));
            expressions.push(format!("CAST(CAST({time} * 1000000 AS SIGNED) AS CHAR)"));
        }

        if let Some(shown) = shown.as_ref().filter(|_| self.hides_shown_time()) {
            expressions.push(format!("CAST({shown} AS CHAR)"));
        }

        let start = cursor.time.unwrap_or(FIRST_TIME);
        let end_time = end.time.unwrap_or(FIRST_TIME);
        conditions.extend(time.as_ref().map(|time| format!("{time} < {}", bound.on_axis(end_time))));
        if let Some((id, last)) = id.as_ref().zip(end.id) {
            let earlier = time.as_ref().map(|time| format!("{time} < {} OR ", bound.on_axis(end_time - 1)));
            conditions.push(format!("({}{id} <= {})", earlier.unwrap_or_default(), bound.id(last)));
        }
        match (&time, id.as_ref().zip(cursor.id)) {
            (None, None) => {}
            (None, Some((id, last))) => conditions.push(format!("{id} > {}", bound.id(last))),
            (Some(time), Some((id, last))) => {
                conditions.push(format!("{time} >= {}", bound.on_axis(start)));
                conditions.push(format!("({time} > {} OR {id} > {})", bound.on_axis(start), bound.id(last)));
            }
            (Some(time), None) => {
                let is_done = self.mode == Mode::Timestamp && cursor.id.is_none();
                conditions.push(format!(
                    "{time} {} {}",
                    if is_done { ">" } else { ">=" },
                    bound.on_axis(start)
                ));
            }
        }

        // A single TIMESTAMP sorts by its instant, and may have an index.
        let order: Vec<String> =
            if self.times.len() == 1 { shown } else { time }.into_iter().chain(id).collect();
        let rest = match self.mode {
            Mode::Bulk => self.all_rows(),
            _ => format!(
                "{} WHERE {} ORDER BY {} {suffix}",
                self.source(),
                conditions.join(" AND "),
                order.join(", ")
            ),
        };
        // With the name of its column, an ORDER BY of the suffix would sort the text.
        let named: Vec<String> =
            expressions.iter().zip(0..).map(|(sql, number)| format!("{sql} AS klamm_{number}")).collect();
        Statement { sql: format!("SELECT {} FROM {rest}", named.join(", ")), parameters: bound.parameters }
    }

    /// The columns, as [`Scan::record`] reads them.
    pub fn expressions(&self) -> Vec<String> {
        self.columns.iter().map(|column| self.decoder.expression(column)).collect()
    }

    /// Selects the rows that no poll up to `end` reads: later ones, and those that have no place in the order.
    pub fn remainder(&self, end: i64) -> Option<Statement> {
        let mut bound = self.bound();
        let mut cases = Vec::from_iter(self.id.map(|index| format!("{} IS NULL", self.name(index))));

        if let Some((shown, time)) = self.time("").zip(self.time_on_axis()) {
            cases.push(format!("{shown} IS NULL OR {shown} <= {}", bound.time(FIRST_TIME)));
            cases.push(format!("{time} >= {}", bound.on_axis(end)));
        }

        let sql = format!(
            "SELECT {} FROM {} WHERE {}",
            self.expressions().join(", "),
            self.source(),
            cases.join(" OR ")
        );
        (!cases.is_empty()).then_some(Statement { sql, parameters: bound.parameters })
    }

    pub fn greatest_id(&self) -> Statement {
        let id = self.name(self.id.expect("the mode has an id"));
        Statement::new(format!("SELECT CONCAT(MAX({id})) FROM {}", self.source()), &[])
    }

    /// Selects a row between two times that the session shows.
    pub fn row_between(&self, start: i64, end: i64) -> Statement {
        let mut bound = self.bound();
        let time = self.time("").expect("the mode has a time");
        let range = format!("{} AND {}", bound.time(start), bound.time(end));

        let sql = format!("SELECT '' FROM {} WHERE {time} BETWEEN {range} LIMIT 1", self.source());
        Statement { sql, parameters: bound.parameters }
    }

    /// Takes one row that has been read, and selects it if a column is not NULL. `None` before the first row.
    pub fn value_up_to(&self, cursor: Cursor, column: usize) -> Option<Statement> {
        let mut bound = self.bound();
        let condition = match self.time_on_axis() {
            Some(time) => format!("{time} <= {}", bound.on_axis(cursor.time?)),
            None => format!("{} <= {}", self.name(self.id?), bound.id(cursor.id?)),
        };

        // A plain default gives all rows a value, but an expression may skip some.
        let name = self.name(column);
        let search =
            if self.columns[column].is_generated { format!("AND {name} IS NOT NULL") } else { String::new() };

        let row = format!("SELECT {name} AS v FROM {} WHERE {condition} {search} LIMIT 1", self.source());
        Some(Statement {
            sql: format!("SELECT '' FROM ({row}) r WHERE v IS NOT NULL"),
            parameters: bound.parameters,
        })
    }

    fn source(&self) -> String {
        match &self.input {
            Input::Table(table) => format!("{} q", table.quoted(self.decoder.dialect)),
            Input::Query(query) => format!("({query}\n) q"),
        }
    }

    /// As in Java, the suffix continues the user's own statement.
    fn all_rows(&self) -> String {
        let suffix = &self.suffix;
        let dialect = self.decoder.dialect;
        match &self.input {
            Input::Table(table) => format!("{} {suffix}", table.quoted(dialect)),
            Input::Query(query) => {
                let query = format!("{query}\n{suffix}\n");
                // MariaDB drops the order of a subquery that has no limit.
                let needs_limit = dialect == Dialect::MySql && ends_with_order(&query);
                format!("({query}{}) q", if needs_limit { "LIMIT 9223372036854775807" } else { "" })
            }
        }
    }

    fn name(&self, index: usize) -> String {
        format!("q.{}", self.decoder.dialect.quote(&self.columns[index].name))
    }

    /// The first timestamp column that is not NULL, as the argument of `function`.
    fn time(&self, function: &str) -> Option<String> {
        let mut each: Vec<String> =
            self.times.iter().map(|index| format!("{function}({})", self.name(*index))).collect();
        if each.len() > 1 { Some(format!("COALESCE({})", each.join(", "))) } else { each.pop() }
    }

    fn time_on_axis(&self) -> Option<String> {
        self.time(if self.axis() == Axis::HiddenUtc { "UNIX_TIMESTAMP" } else { "" })
    }

    fn bound(&self) -> Bound {
        Bound { dialect: self.decoder.dialect, axis: self.axis(), parameters: Vec::new() }
    }
}

/// True if no clause follows the last `ORDER`, so that a `LIMIT` can.
fn ends_with_order(query: &str) -> bool {
    const CLAUSES: &[&str] = &["order", "limit", "offset", "fetch", "for", "lock"];
    words(query).iter().rfind(|word| CLAUSES.contains(&word.as_str())).is_some_and(|word| word == "order")
}

/// Collects parameters, and returns the SQL for each.
struct Bound {
    dialect: Dialect,
    axis: Axis,
    parameters: Vec<Parameter>,
}

impl Bound {
    fn on_axis(&mut self, micros: i64) -> String {
        if self.axis != Axis::HiddenUtc {
            return self.time(micros);
        }

        self.parameters.push(Parameter::Text(BigDecimal::new(micros.into(), 6).to_plain_string()));
        "CAST(? AS DECIMAL(20, 6))".to_owned()
    }

    fn time(&mut self, micros: i64) -> String {
        self.parameters.push(Parameter::Text(time::format_timestamp(micros)));
        match self.dialect {
            Dialect::MySql => "CAST(? AS DATETIME(6))".to_owned(),
            Dialect::Postgres if self.axis == Axis::Clock => format!("${}::timestamp", self.parameters.len()),
            Dialect::Postgres => format!("${}::timestamptz", self.parameters.len()),
        }
    }

    /// The cast keeps statements with different types of parameters apart in sqlx's cache.
    fn id(&mut self, id: i128) -> String {
        let (parameter, cast) = match (i64::try_from(id), u64::try_from(id)) {
            (Ok(id), _) => (Parameter::Signed(id), "int8"),
            (_, Ok(id)) => (Parameter::Unsigned(id), "numeric"),
            _ => (Parameter::Decimal(id.into()), "numeric"),
        };
        self.parameters.push(parameter);
        match self.dialect {
            Dialect::MySql => "?".to_owned(),
            Dialect::Postgres => format!("${}::{cast}", self.parameters.len()),
        }
    }
}
