//! Hashes a range of keys, between the chunks that a comparison reads.

use super::{KeyOrder, source};
use crate::{client::identifier, server::Context, tables::Tables};
use klamm_cdc::TableName;
use klamm_connect_api::{
    Result,
    ranges::{Engine, HashedTable, KeyRange, RangeHash},
};
use serde_json::json;

/// The OIDs of `bigint`, `smallint`, `integer` and `uuid`.
const ORDERED_TYPES: [u32; 4] = [20, 21, 23, 2950];

/// Returns `None` also if the server refuses. The read of the rows then tells why.
pub async fn hash_range(
    context: &mut Context,
    tables: &mut Tables,
    name: &TableName,
    cursor: Option<&str>,
    rows: usize,
) -> Result<Option<RangeHash>> {
    let Some((table, _)) = tables.listed.get(name).cloned() else { return Ok(None) };
    let (layout, definition) = tables.describe(context, &table).await?;

    let [at] = layout.table.key[..] else { return Ok(None) };
    let key = layout.table.columns[at].name.clone();
    let is_ordered =
        definition.attributes.iter().any(|one| one.name == key && ORDERED_TYPES.contains(&one.type_oid));
    let columns = context.config.unchanged_columns(&layout.table)?.filter(|_| is_ordered);
    let Some((columns, KeyOrder { order, .. })) = columns.zip(KeyOrder::of(&layout, &definition)) else {
        return Ok(None);
    };

    let parse = |cursor: &str| serde_json::from_str::<Vec<String>>(cursor.strip_prefix(&order)?).ok()?.pop();
    let after = cursor.and_then(parse);
    if after.is_none() && cursor.is_some() {
        return Ok(None);
    }

    let hashed = HashedTable {
        engine: Engine::Postgres,
        table: source(&table),
        key: identifier(&key),
        columns: columns.iter().map(|name| (identifier(name), String::new())).collect(),
    };
    let queries = async {
        let found = context.connection.query(&hashed.last_key(after.clone(), rows)).await?;
        let range = KeyRange { after, last: found.first().map(|row| row.get(0)).transpose()? };
        context.connection.query_one(&hashed.hash(&range)).await.map(|row| (range, row))
    };
    let (range, row) = match queries.await {
        Err(failure) if !failure.is_outage() => return Ok(None),
        outcome => outcome?,
    };

    let next = range.last.as_ref().map(|last| format!("{order}{}", json!([last])));
    Ok(Some(RangeHash {
        engine: hashed.engine,
        key,
        columns,
        range,
        rows: row.get(0)?,
        hash: row.get(1)?,
        next,
    }))
}
