//! Reads several small tables in one transaction, with as many round trips as one of them would take.
//!
//! The steps are those of a chunk. The transaction never waits for a lock, because it holds others and could deadlock
//! with a migration. An obstacle only ends the group: that table then gets a chunk, which reports it.

use super::{BRIEF_LOCKS, KeyOrder, Obstacle, Query, Snapshots, rows_patience, select_all, source};
use crate::{
    catalog::{self, TableSummary},
    client::{ANSWER_TIMEOUT, Failure, literal, qualified},
    layout::Layout,
    server::Context,
    tables::Tables,
};
use klamm_cdc::{Chunk, Limits, TableName};
use klamm_connect_api::Result;

impl Snapshots {
    pub async fn read_small(
        &mut self,
        context: &mut Context,
        tables: &mut Tables,
        names: &[TableName],
        limits: Limits,
    ) -> Result<Vec<Chunk>> {
        let is_plain = |table: &TableSummary| {
            let is_readable = table.is_readable && !table.has_row_security && !table.is_partitioned;
            is_readable && !tables.is_joining(table.oid) && tables.holds(&table.table_name(), table.oid)
        };
        let listed =
            names.iter().map_while(|name| tables.listed.get(name).filter(|(table, _)| is_plain(table)));
        let group = listed.cloned().collect();

        match self.read_group(context, tables, group, limits).await {
            Ok(chunks) => return Ok(chunks),
            Err(Obstacle::Passing(_) | Obstacle::Failure(Failure::Server { .. })) => {}
            Err(Obstacle::Failure(failure)) => return Err(failure.into()),
            Err(Obstacle::Error(error)) => return Err(error),
        }

        context.connection.patience = ANSWER_TIMEOUT;
        context.connection.query("ROLLBACK").await?;
        Ok(Vec::new())
    }

    /// `group` has the identity of each table.
    async fn read_group(
        &mut self,
        context: &mut Context,
        tables: &mut Tables,
        mut group: Vec<(TableSummary, String)>,
        limits: Limits,
    ) -> Result<Vec<Chunk>, Obstacle> {
        group.truncate(count_fitting(context, &group, limits.bytes).await?);
        if group.is_empty() {
            return Ok(Vec::new());
        }

        self.find_writers(context, &group).await?;
        let filters = lock(context, &group).await?;
        self.view = tables.take_view(context).await?;

        let ready = group.iter().zip(&filters);
        let ready = ready.take_while(|((_, identity), _)| self.unended_writer(tables, identity).is_none());
        let ready = Vec::from_iter(ready.map(|((table, _), _)| table));

        let described = tables.describe_all(context, &ready).await?.into_iter().map_while(Result::ok);
        let keyed =
            described.map_while(|(layout, definition)| Some((KeyOrder::of(&layout, &definition)?, layout)));
        let (keys, layouts): (Vec<_>, Vec<_>) = keyed.unzip();

        let selects =
            layouts.iter().zip(keys).zip(ready).zip(&filters).map(|(((layout, key), table), filter)| {
                let select = select_all(layout, table, filter);
                format!("{select} ORDER BY {} LIMIT {};", key.columns.join(", "), limits.rows + 1)
            });
        context.connection.send(&String::from_iter(selects)).await?;

        context.connection.patience = rows_patience(context);
        let chunks = self.fetch_tables(context, tables, layouts, limits).await?;
        context.connection.skip_rest().await?;
        context.connection.patience = ANSWER_TIMEOUT;

        self.finish(context).await?;
        Ok(chunks)
    }

    async fn fetch_tables(
        &self,
        context: &mut Context,
        tables: &mut Tables,
        layouts: Vec<Layout>,
        mut room: Limits,
    ) -> Result<Vec<Chunk>, Obstacle> {
        let mut chunks = Vec::new();

        for layout in layouts {
            let mut query =
                Query { layout: tables.share(layout), limits: room, order: None, time_us: self.view.micros };
            let chunk = match query.take_and_end(&mut context.connection).await {
                Ok(chunk) if chunk.is_last => chunk,
                // A value that cannot be read fails the table's own chunk.
                Ok(_) | Err(Obstacle::Error(_)) => break,
                Err(obstacle) => return Err(obstacle),
            };

            tables.keep_relaxed(&query.layout);
            room.spend(&chunk);
            chunks.push(chunk);
        }
        Ok(chunks)
    }
}

/// Goes by the files of the tables, because all queries are sent before the first row shows a size.
async fn count_fitting(
    context: &mut Context,
    group: &[(TableSummary, String)],
    bytes: usize,
) -> Result<usize, Failure> {
    if group.is_empty() {
        return Ok(0);
    }

    let oids = Vec::from_iter(group.iter().map(|(table, _)| table.oid));
    let sql = format!(
        "{BRIEF_LOCKS};
         SELECT count(*) FROM (
            SELECT sum(pg_relation_size(id) + coalesce(
                (SELECT pg_relation_size(reltoastrelid) FROM pg_class WHERE oid = id), 0
            )) OVER (ORDER BY place) AS bytes
            FROM unnest(ARRAY{oids:?}::oid[]) WITH ORDINALITY wanted (id, place)
         ) sums WHERE bytes <= {bytes}"
    );
    context.connection.query_one(&sql).await?.get(0)
}

/// Opens the transaction. Returns the row filters, up to the first name that has passed to another table.
async fn lock(context: &mut Context, group: &[(TableSummary, String)]) -> Result<Vec<String>, Failure> {
    let sources = Vec::from_iter(group.iter().map(|(table, _)| source(table)));
    let names = Vec::from_iter(group.iter().map(|(table, _)| literal(&qualified(&table.table_name()))));
    let sql = format!(
        "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY; {BRIEF_LOCKS}; LOCK TABLE {} IN ACCESS SHARE MODE;
         SELECT id, {} FROM unnest(ARRAY[{}]::regclass[]::oid[]) WITH ORDINALITY wanted (id, place) ORDER BY place",
        sources.join(", "),
        catalog::row_filter(context, "wanted.id"),
        names.join(", "),
    );

    let mut filters = Vec::new();
    for (row, (table, _)) in context.connection.query(&sql).await?.iter().zip(group) {
        if row.get::<u32>(0)? != table.oid {
            break;
        }
        filters.push(row.get(1)?);
    }
    Ok(filters)
}
