//! Keeps only the last change of each key, where PostgreSQL's catalog proves that nobody can see the difference.
//!
//! - Nothing watches the table: no trigger, rule, policy, publication or other logical decoding. A foreign key has
//!   triggers at both ends, and so has a deferred constraint.
//! - Its primary key is its only constraint between rows, and two keys are equal only if their texts are.
//! - Each upsert writes all columns. So a delete before it resets nothing, and no default takes a number.
//! - No record for another table lies in between, whose triggers could read this one.
//! - The database still checks each replaced row ([`Action::Offer`]), so a bad record does not go unnoticed. That check
//!   writes no index, so no further index may be able to refuse a value.
//!
//! MySQL's catalog proves nothing: it hides triggers and foreign keys from a user without the rights to them, and
//! does not tell who reads the binlog.

use super::{
    statement::{Action, Limits, Row, Target, join},
    steps::{Run, Step, in_order},
};
use crate::database::{Column, Connection, Dialect, Failure, Parameter, SqlType, Statement, TableName};
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// Merged changes take so many statements.
const STATEMENTS: usize = 3;

/// Returns the position of each such table, its number of columns, and a column of its key. In another isolation
/// level, the catalog could be older than the lock.
const UNWATCHED: &str = "SELECT (given.position - 1)::text, \
    (SELECT COUNT(*) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped)::text, \
    a.attname::text FROM unnest($1::text[]) WITH ORDINALITY given(name, position) \
    JOIN pg_class c ON c.oid = given.name::regclass JOIN pg_index k ON k.indrelid = c.oid AND k.indisprimary \
    JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum = ANY(k.indkey) \
    WHERE relkind = 'r' AND NOT (relhassubclass OR relispartition OR relrowsecurity) \
    AND NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = c.oid) \
    AND NOT EXISTS (SELECT FROM pg_rewrite WHERE ev_class = c.oid) \
    AND NOT EXISTS (SELECT FROM pg_index i WHERE i.indrelid = c.oid AND NOT i.indisprimary \
    AND (i.indisunique OR i.indisexclusion OR i.indexprs IS NOT NULL OR i.indpred IS NOT NULL \
    OR EXISTS (SELECT FROM pg_attribute WHERE attrelid = i.indexrelid AND attlen < 0))) \
    AND NOT EXISTS (SELECT FROM pg_collation o WHERE o.oid = ANY(k.indcollation) AND NOT collisdeterministic) \
    AND NOT EXISTS (SELECT FROM pg_publication_tables p JOIN pg_namespace n ON n.nspname = p.schemaname \
    WHERE n.oid = c.relnamespace AND p.tablename = c.relname) \
    AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE database = current_database() AND plugin <> 'pgoutput') \
    AND current_setting('transaction_isolation') = 'read committed'";

/// Of a table that nothing watches. It holds until the transaction ends.
#[derive(Default)]
pub struct Proof {
    columns: usize,
    key: BTreeSet<String>,
}

pub type Proofs = BTreeMap<TableName, Proof>;

fn stretches(runs: &[Run]) -> impl Iterator<Item = &[Run]> {
    runs.chunk_by(|one, next| one.plan.target.table == next.plan.target.table)
}

/// The tables for which a proof would save statements.
pub fn candidates<'a>(runs: &'a [Run], limits: Limits, watched: &BTreeSet<TableName>) -> Vec<&'a TableName> {
    let is_worth = |runs: &&[Run]| {
        !watched.contains(&runs[0].plan.target.table)
            && upsert_of(runs).is_some()
            && (runs.len() > STATEMENTS || in_order(runs, limits).len() > STATEMENTS)
    };
    Vec::from_iter(BTreeSet::from_iter(
        stretches(runs).filter(is_worth).map(|runs| &runs[0].plan.target.table),
    ))
}

/// It precedes [`prove`]. Each write takes this lock anyway, and no trigger, rule or constraint can be added beside it.
pub fn lock(tables: &[&TableName]) -> Option<String> {
    let names = join(tables, ", ", |table| format!("ONLY {}", table.quoted(Dialect::Postgres)));
    (!tables.is_empty()).then(|| format!("LOCK TABLE {names} IN ROW EXCLUSIVE MODE"))
}

pub async fn prove(connection: &mut Connection, tables: &[&TableName]) -> Result<Proofs, Failure> {
    let mut proofs = Proofs::new();
    if tables.is_empty() {
        return Ok(proofs);
    }

    let names = Vec::from_iter(tables.iter().map(|table| table.quoted(Dialect::Postgres)));
    let parameters = vec![Parameter::Texts(names.iter().map(|name| Some(name.as_str())).collect())];
    for row in connection.run(Statement { sql: UNWATCHED.to_owned(), parameters }).await? {
        let position: usize = row.text(0)?.parse().expect("the statement numbers the tables");
        let proof = proofs.entry(tables[position].clone()).or_default();
        proof.columns = row.text(1)?.parse().unwrap_or(0);
        proof.key.insert(row.text(2)?.to_owned());
    }
    Ok(proofs)
}

/// The steps for a batch. Those without a proof are in the order of their records.
pub fn steps<'a>(runs: &'a [Run], limits: Limits, proofs: &Proofs) -> Vec<Step<'a>> {
    let of_stretch = |runs: &'a [Run]| {
        let proven = proofs.get(&runs[0].plan.target.table).and_then(|proof| {
            upsert_of(runs).filter(|upsert| {
                let Target { columns, conflict, .. } = &upsert.plan.target;
                columns.len() == proof.columns && proof.key.iter().eq(BTreeSet::from_iter(conflict))
            })
        });
        proven.map_or_else(|| in_order(runs, limits), |upsert| merge(runs, upsert, limits))
    };
    stretches(runs).flat_map(of_stretch).collect()
}

/// Returns a run of upserts, if all runs have either its columns or delete by its key.
fn upsert_of(runs: &[Run]) -> Option<&Run> {
    let upsert = runs.iter().find(|run| run.plan.target.action == Action::Upsert)?;
    let Target { columns, keys, conflict, .. } = &upsert.plan.target;
    let key = &columns[..*keys];

    let fits = |run: &Run| {
        let own = &run.plan.target;
        let has_columns = match own.action {
            Action::Upsert => !run.plan.is_partial() && own.columns == *columns,
            Action::Delete => own.columns == key,
            _ => false,
        };
        has_columns
            && !run.has_preface()
            && own.conflict == *conflict
            && run
                .rows
                .iter()
                .all(|row| key.iter().zip(&row.cells).all(|(column, cell)| is_canonical(column, cell)))
    };
    (key.iter().map(|column| &column.name).eq(conflict) && runs.iter().all(fits)).then_some(upsert)
}

/// True if no other such text is the same key.
fn is_canonical(column: &Column, cell: &Parameter) -> bool {
    let Parameter::Text(text) = cell else { return false };

    match (column.kind, column.cast.as_str()) {
        (_, "text") => true,
        // The column cuts spaces that exceed its length.
        (_, "character varying") => !text.ends_with(' '),
        (_, "uuid") => {
            text.split('-').map(str::len).eq([8, 4, 4, 4, 12])
                && text.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f' | b'-'))
        }
        (SqlType::Integer(_), "smallint" | "integer" | "bigint") => {
            let digits = text.strip_prefix('-').unwrap_or(text);
            text == "0" || (!digits.starts_with('0') && digits.bytes().all(|byte| byte.is_ascii_digit()))
        }
        _ => false,
    }
}

/// The replaced rows come first, because the other two statements undo whatever they add.
fn merge<'a>(runs: &'a [Run], upsert: &'a Run, limits: Limits) -> Vec<Step<'a>> {
    let [mut replaced, mut deleted, mut last]: [Vec<&Row>; STATEMENTS] = Default::default();
    let mut keys = HashSet::new();
    for run in runs.iter().rev() {
        for row in run.rows.iter().rev() {
            match (run.plan.target.action, keys.insert(row.key(upsert.plan.target.keys))) {
                (Action::Delete, true) => deleted.push(row),
                (Action::Delete, false) => {}
                (_, true) => last.push(row),
                (_, false) => replaced.push(row),
            }
        }
    }

    let delete = runs.iter().find(|run| run.plan.target.action == Action::Delete).unwrap_or(upsert);
    let mut steps = Vec::new();
    for (run, action, mut rows) in
        [(upsert, Action::Offer, replaced), (delete, Action::Delete, deleted), (upsert, Action::Upsert, last)]
    {
        rows.reverse();
        steps.extend(Step::split(&run.plan, action, &rows, limits));
    }
    steps
}
