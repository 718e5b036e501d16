//! Creates an index or a data stream, and its mapping. Other tasks may do the same at the same time.

use crate::{
    client::{Client, Reply},
    config::Config,
    document,
};
use klamm_connect_api::Result;
use klamm_connect_core::Schema;
use serde_json::{Value, json};

/// Above the templates that Elasticsearch brings.
const TEMPLATE_PRIORITY: u32 = 200;

pub async fn prepare(
    client: &mut Client,
    config: &Config,
    name: &str,
    schema: Option<&Schema>,
) -> Result<()> {
    // `_bulk` creates a plain index, so a user who may only write needs no further right.
    if schema.is_none() && !config.is_stream && config.resources.is_empty() {
        return Ok(());
    }
    let mut mappings = client.get(&[name, "_mapping"]).await?;
    if mappings.status == 404 && config.resources.is_empty() {
        let created = if config.is_stream {
            create_stream(client, name).await?
        } else {
            client.put(&[name], &json!({})).await?
        };
        if !created.cause().contains("resource_already_exists_exception") {
            created.success()?;
        }
        mappings = client.get(&[name, "_mapping"]).await?;
    }
    let mappings = mappings.success()?.json();
    if let Some(schema) = schema.filter(|_| !has_fields(&mappings)) {
        let mut mapping = document::mapping(schema, config.compact_maps);
        if let Some(fields) = mapping["properties"].as_object_mut() {
            fields.retain(|name, _| !(config.is_stream && name == "@timestamp"));
            client.put(&[name, "_mapping"], &mapping).await?.success()?;
        }
    }
    Ok(())
}

/// A mapping with fields is the user's, or that of an earlier record, and stays as it is.
fn has_fields(mappings: &Value) -> bool {
    let indices = mappings.as_object().into_iter().flat_map(|indices| indices.values());
    let mut fields =
        indices.filter_map(|index| index["mappings"]["properties"].as_object()).flat_map(|all| all.keys());
    fields.any(|name| name != "@timestamp")
}

async fn create_stream(client: &mut Client, name: &str) -> Result<Reply> {
    let created = client.put(&["_data_stream", name], &Value::Null).await?;
    if !created.cause().contains("no matching index template") {
        return Ok(created);
    }
    let template = json!({"index_patterns": [name], "data_stream": {}, "priority": TEMPLATE_PRIORITY});
    client.put(&["_index_template", name], &template).await?.success()?;
    client.put(&["_data_stream", name], &Value::Null).await
}
