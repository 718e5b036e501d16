//! Sends many statements at once. The database runs them in their order, as if each had come alone.
//!
//! The driver waits for the answer to each prepared statement. So MySQL gets one text with all statements. PostgreSQL
//! gets their values in a setting of the transaction, and then a loop over them, which plans each statement once.

use super::{
    cell::push_array,
    plan::Plan,
    statement::{Action, RAISE, Target, text},
    steps::Step,
};
use crate::database::{Connection, Dialect, Failure, Parameter, Statement};
use std::{collections::HashSet, ptr};

/// Of all different statements in a group. PostgreSQL keeps their plans in memory until its loop ends.
const MOST_COLUMNS: usize = 2048;

/// The steps that have not all succeeded.
pub struct Stop {
    /// So many of the first have. In PostgreSQL that is none.
    pub done: usize,
    /// `None` if they could not be sent together.
    pub failure: Option<Failure>,
}

/// So many steps cost no more if they are sent one by one.
pub fn few(dialect: Dialect) -> usize {
    if dialect == Dialect::MySql { 1 } else { 3 }
}

/// The number of the first steps that form a group.
pub fn capacity(steps: &[Step<'_>], most_bytes: usize) -> usize {
    let (mut bytes, mut columns, mut plans) = (0, 0, HashSet::new());
    let fits = |step: &&Step<'_>| {
        bytes += step.size();
        if plans.insert(ptr::from_ref(step.plan)) {
            columns += step.plan.target.columns.len();
        }
        bytes <= most_bytes && columns <= MOST_COLUMNS
    };
    steps.iter().take_while(fits).count().max(1)
}

/// A [partial](Plan::is_partial) step fails unless all its rows exist. `largest` is the size of the largest request.
pub async fn send(connection: &mut Connection, steps: &[Step<'_>], largest: usize) -> Result<(), Stop> {
    if connection.dialect == Dialect::Postgres {
        let (values, sql) = postgres(steps);
        let stop = |failure| Stop { done: 0, failure: Some(failure) };

        connection.execute(values).await.map_err(stop)?;
        return connection.command(&sql).await.map_err(stop);
    }

    // The request also has a byte for its kind.
    let (sql, owners) =
        mysql(steps).filter(|(sql, _)| sql.len() + 1 < largest).ok_or(Stop { done: 0, failure: None })?;
    if owners.is_empty() {
        return Ok(());
    }
    connection.execute_all(sql).await.map_err(|(statements, failure)| Stop {
        done: owners[statements.min(owners.len() - 1)],
        failure: Some(failure),
    })
}

/// Returns the text, and the position of the step for each of its statements.
fn mysql(steps: &[Step<'_>]) -> Option<(String, Vec<usize>)> {
    let (mut sql, mut owners) = (String::new(), Vec::new());

    for (position, step) in steps.iter().enumerate() {
        let target = step.target();
        let count = step.plan.is_partial().then(|| target.with_action(Action::Count).statement(&step.rows));
        let demand = count.flatten().map(|Statement { sql, parameters }| Statement {
            sql: format!("SET @klamm = IF(({sql}) >= {}, 1, {RAISE})", step.rows.len()),
            parameters,
        });

        for statement in demand.into_iter().chain(target.statement(&step.rows)) {
            sql.extend((!owners.is_empty()).then_some(';'));
            statement.inline(&mut sql)?;
            owners.push(position);
        }
    }
    Some((sql, owners))
}

/// The setting is an array in JSON. For each step it has the number of its statement, that of its rows, and its arrays.
fn postgres(steps: &[Step<'_>]) -> (Statement, String) {
    let mut kinds: Vec<(&Plan, Action)> = Vec::new();
    let mut branches = String::new();
    let mut values = Vec::new();
    let mut array = String::new();

    for step in steps {
        let known =
            kinds.iter().rposition(|(plan, action)| ptr::eq(*plan, step.plan) && *action == step.action);
        let kind = known.unwrap_or_else(|| {
            branches += &format!("WHEN {} THEN {} ", kinds.len(), branch(step));
            kinds.push((step.plan, step.action));
            kinds.len() - 1
        });

        let opening = if values.is_empty() { '[' } else { ',' };
        values.extend_from_slice(format!("{opening}[{kind},{}", step.rows.len()).as_bytes());
        for column in 0..step.plan.target.columns.len() {
            array.clear();
            push_array(&mut array, step.rows.iter().map(|row| text(&row.cells[column])));
            values.push(b',');
            serde_json::to_writer(&mut values, &array).expect("a vector takes any text");
        }
        values.push(b']');
    }
    values.push(b']');

    let body = format!(
        "#variable_conflict use_column\n<<klamm>> DECLARE step jsonb; BEGIN \
         FOR step IN SELECT jsonb_array_elements(current_setting('klamm.steps')::jsonb) LOOP \
         CASE (step ->> 0)::int {branches} END CASE; END LOOP; END"
    );
    let values = Statement {
        sql: "SELECT set_config('klamm.steps', $1, true) IS NULL".to_owned(),
        parameters: vec![Parameter::Text(String::from_utf8(values).expect("JSON is UTF-8"))],
    };
    (values, format!("DO E'{}'", body.replace('\\', "\\\\").replace('\'', "''")))
}

fn branch(step: &Step<'_>) -> String {
    let target = step.target();
    let sql = |target: &Target| target.postgres(|number| format!("(klamm.step ->> {})", number + 2));

    let change = if target.changes_nothing() { "NULL".to_owned() } else { sql(&target) };
    if !step.plan.is_partial() {
        return format!("{change};");
    }
    let count = sql(&target.with_action(Action::Count));
    format!("IF ({count})::int < (klamm.step ->> 1)::int THEN RAISE 'a row is missing'; END IF; {change};")
}
