//! Gets the values of generated columns that the stream lacks.
//!
//! Their expression is immutable and depends only on the row, so the server evaluates it on the values of the events.
//! If an event lacks an input, the stored value is read by the row's key instead. That can be the value of a later
//! change, but the event of that change follows.

use crate::{
    catalog::GeneratedColumn,
    client::{Failure, identifier, literal},
    pgoutput::{Cell, Relation},
    server::Context,
    tables::Tables,
};
use klamm_cdc::{Change, Event, Operation, TableName, alterations};
use klamm_connect_api::Result;
use klamm_connect_core::Value;
use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

/// The server nests the conditions of a list of keys.
const KEYS_IN_QUERY: usize = 500;

/// A generated column of one layout.
pub struct Generator {
    pub column: GeneratedColumn,
    oid: u32,
    table: TableName,
    /// Its position in the rows.
    field: usize,
    /// The cell of each input. It is `None` if the expression cannot be evaluated on this relation.
    inputs: Option<Vec<usize>>,
    /// The cells of the key, with the present names of their columns.
    key: Vec<(usize, String)>,
}

/// A value that an event still lacks.
pub struct Request {
    generator: Arc<Generator>,
    event: usize,
    is_before: bool,
    way: Way,
    /// The inputs or the key, as SQL.
    arguments: String,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Way {
    Evaluate,
    Read,
    /// No input has changed.
    Keep,
}

/// By the position of the request. One without an answer is unavailable.
type Answers = HashMap<usize, Value>;

impl Generator {
    pub fn new(
        column: GeneratedColumn,
        relation: &Relation,
        field: usize,
        key: Vec<(usize, String)>,
    ) -> Self {
        let cells = column.inputs.iter().map(|input| {
            relation.columns.iter().position(|cell| {
                (&cell.name, cell.type_oid, cell.modifier) == (&input.name, input.type_oid, input.modifier)
            })
        });
        let inputs = cells.collect::<Option<_>>().filter(|_| column.is_trusted);

        Self { column, oid: relation.oid, table: relation.table_name(), field, inputs, key }
    }

    /// For the new row of the event at this position.
    pub fn request_after(self: &Arc<Self>, event: usize, cells: &[Cell<'_>], has_same_key: bool) -> Request {
        let is_unchanged = |inputs: &Vec<usize>| inputs.iter().all(|cell| cells[*cell] == Cell::Unchanged);
        let (way, arguments) = match self.arguments(cells) {
            Some(arguments) => (Way::Evaluate, arguments),
            // An earlier read may have missed a row whose key has changed since.
            None if has_same_key && self.inputs.as_ref().is_some_and(is_unchanged) => {
                (Way::Keep, String::new())
            }
            None => (Way::Read, tuple(self.key.iter().map(|(cell, _)| cells[*cell]))),
        };
        Request { generator: self.clone(), event, is_before: false, way, arguments }
    }

    /// For an old row with all its values.
    pub fn request_before(self: &Arc<Self>, event: usize, cells: &[Cell<'_>]) -> Option<Request> {
        let arguments = self.arguments(cells)?;
        Some(Request { generator: self.clone(), event, is_before: true, way: Way::Evaluate, arguments })
    }

    /// Each begins with a comma.
    fn arguments(&self, cells: &[Cell<'_>]) -> Option<String> {
        let inputs = self.inputs.as_ref()?.iter().zip(&self.column.inputs);
        inputs
            .map(|(cell, input)| {
                (cells[*cell] != Cell::Unchanged)
                    .then(|| format!(", {}::{}", constant(cells[*cell]), input.cast))
            })
            .collect()
    }

    async fn evaluate(&self, context: &mut Context, requests: &[&Request]) -> Result<Answers, Failure> {
        let rows: Vec<_> =
            requests.iter().enumerate().map(|(at, one)| format!("({at}{})", one.arguments)).collect();
        let names: Vec<_> =
            self.column.inputs.iter().map(|input| format!(", {}", identifier(&input.name))).collect();
        let sql = format!(
            "SELECT {}, \"klamm row\" FROM (VALUES {}) v (\"klamm row\"{})",
            self.column.expression,
            rows.join(", "),
            names.concat(),
        );

        let rows = context.connection.query(&sql).await?;
        rows.iter().map(|row| Ok((row.get(1)?, value(row.cells()?[0])))).collect()
    }

    /// A row that is gone has no answer. Its delete or its new key follows.
    async fn read(&self, context: &mut Context, requests: &[&Request]) -> Result<Answers, Failure> {
        let sql = format!(
            "SELECT CASE relkind WHEN 'p' THEN '' ELSE 'ONLY ' END || oid::regclass FROM pg_class WHERE oid = {}",
            self.oid
        );
        let Some(table) = context.connection.query(&sql).await?.pop() else { return Ok(Answers::new()) };
        let key = Vec::from_iter(self.key.iter().map(|(_, name)| identifier(name))).join(", ");
        let select =
            format!("SELECT {}, {key} FROM {}", identifier(&self.column.name), table.get::<String>(0)?);

        let mut stored = HashMap::new();
        for some in requests.chunks(KEYS_IN_QUERY) {
            let keys = Vec::from_iter(some.iter().map(|one| one.arguments.as_str())).join(", ");
            for row in context.connection.query(&format!("{select} WHERE ({key}) IN ({keys})")).await? {
                let cells = row.cells()?;
                stored.insert(tuple(cells[1..].iter().copied()), value(cells[0]));
            }
        }

        let answers = requests.iter().enumerate();
        Ok(answers.filter_map(|(at, one)| Some((at, stored.get(&one.arguments)?.clone()))).collect())
    }

    /// The error of the server can have values of rows, so only its code is shown.
    fn report(&self, context: &Context, cause: &str) -> Answers {
        let name = &self.column.name;
        alterations::report_drift(
            &context.config,
            &context.remarks,
            &self.table.to_string(),
            Some(klamm_connect_api::DriftKind::Values),
            &format!("generated {name}"),
            format!(
                "some records of {} lack the value of the generated column `{name}`: {cause}",
                self.table
            ),
            "If no copy needs it, add it to column.exclude.list.",
        );
        Answers::new()
    }
}

/// Completes the events, with one query for each column.
pub async fn fill(
    context: &mut Context,
    tables: &mut Tables,
    requests: Vec<Request>,
    events: &mut [Event],
) -> Result<()> {
    let mut groups: BTreeMap<_, Vec<&Request>> = BTreeMap::new();
    for request in &requests {
        groups.entry((Arc::as_ptr(&request.generator).addr(), request.way)).or_default().push(request);
    }

    for ((_, way), requests) in groups {
        let generator = &requests[0].generator;
        let outcome = match way {
            Way::Keep => Ok(Answers::new()),
            Way::Evaluate => generator.evaluate(context, &requests).await,
            Way::Read if generator.key.is_empty() => {
                Ok(generator.report(context, "it can only be read by a key, and the table has none"))
            }
            Way::Read => {
                tables.wait_for_catalog(context).await?;
                generator.read(context, &requests).await
            }
        };
        let mut answers = match outcome {
            Err(failure @ Failure::Server { .. }) if !failure.is_outage() => {
                generator.report(context, &format!("its query has failed with SQLSTATE {}", failure.state()))
            }
            outcome => outcome?,
        };

        for (at, request) in requests.iter().enumerate() {
            if let Event::Change(change) = &mut events[request.event] {
                request.answer(change, answers.remove(&at));
            }
        }
    }
    Ok(())
}

impl Request {
    fn answer(&self, change: &mut Change, answer: Option<Value>) {
        let field = self.generator.field;
        let row = match (&mut change.operation, self.is_before) {
            (Operation::Update { before: Some(row), .. } | Operation::Delete { before: row }, true)
            | (Operation::Update { after: row, .. } | Operation::Insert { after: row }, false) => row,
            _ => unreachable!("only an event with that row makes the request"),
        };

        match answer {
            Some(value) => row[field] = value,
            None if self.is_before => {}
            None => change.unavailable.push(field),
        }
    }
}

fn constant(cell: Cell<'_>) -> String {
    cell.text().map_or_else(|| "NULL".to_owned(), literal)
}

fn tuple<'a>(cells: impl Iterator<Item = Cell<'a>>) -> String {
    format!("({})", Vec::from_iter(cells.map(constant)).join(", "))
}

fn value(cell: Cell<'_>) -> Value {
    cell.text().map_or(Value::Null, |text| Value::String(text.to_owned()))
}
