//! Hashes a range of keys, between the chunks that a comparison reads.

use super::{decode_cursor, read_order};
use crate::{
    client::{Connection, quote_name, quote_table},
    failure::Result,
};
use klamm_cdc::{Config, Table};
use klamm_cdc_mysql_schema::TableName;
use klamm_connect_api::ranges::{Engine, HashedTable, KeyRange, RangeHash};
use serde_json::json;

pub async fn hash_range(
    connection: &mut Connection,
    config: &Config,
    name: &TableName,
    table: &Table,
    cursor: Option<&str>,
    rows: usize,
) -> Result<Option<RangeHash>> {
    let (&[at], Some(columns)) = (&table.key[..], config.unchanged_columns(table)?) else { return Ok(None) };
    let key = table.columns[at].name.clone();
    let quoted = quote_table(name);

    let mut types = std::collections::HashMap::new();
    for row in connection.query(&format!("SHOW COLUMNS FROM {quoted}")).await? {
        types.insert(row.text(0)?, row.text(1)?);
    }
    let typed = columns.iter().map(|name| Some((quote_name(name), types.get(name)?.clone())));
    let is_ordered = types.get(&key).is_some_and(|kind| Engine::MySql.orders(kind));
    let Some(typed) = typed.collect::<Option<_>>().filter(|_| is_ordered) else { return Ok(None) };

    let (order, _) = read_order(connection, &quoted, &[&key]).await?;
    let after = decode_cursor(cursor, &order).pop();
    if after.is_none() && cursor.is_some() {
        return Ok(None);
    }

    let hashed = HashedTable { engine: Engine::MySql, table: quoted, key: quote_name(&key), columns: typed };
    let found = connection.query(&hashed.last_key(after.clone(), rows)).await?;
    let range = KeyRange { after, last: found.first().map(|row| row.text(0)).transpose()? };
    let row = connection.query_one(&hashed.hash(&range)).await?;

    let next = range.last.as_ref().map(|last| json!([order, last]).to_string());
    Ok(Some(RangeHash {
        engine: hashed.engine,
        key,
        columns,
        range,
        rows: row.number(0)?,
        hash: row.text(1)?,
        next,
    }))
}
