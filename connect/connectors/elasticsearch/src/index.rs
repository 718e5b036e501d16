//! Creates an index or a data stream, and its mapping. Other tasks may do the same at the same time.

use crate::{
    client::{Client, Reply},
    config::Config,
    document::TIME_FIELD,
    mapping::Mapper,
};
use klamm_connect_api::Result;
use klamm_connect_core::Schema;
use serde_json::{Value, json};

/// Above the templates that Elasticsearch brings.
const TEMPLATE_PRIORITY: u32 = 200;

/// The facts that the sink has found out about an index.
#[derive(Default)]
pub struct Index {
    /// Null if all values stay plain.
    pub mapping: Value,
    /// Ids have the topic after the transformations. `None` until a record needs the answer.
    pub has_routed_ids: Option<bool>,
}

pub async fn prepare(
    client: &mut Client,
    config: &Config,
    name: &str,
    schema: Option<&Schema>,
) -> Result<Index> {
    // `_bulk` creates a plain index, so a user who may only write needs no further right.
    if schema.is_none() && !config.is_stream && config.resources.is_empty() {
        return Ok(Index::default());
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
    let Some(schema) = schema else { return Ok(Index::default()) };

    // The names of a stream's indices end in their generation, so the last one takes the writes.
    let indices: Vec<_> =
        mappings.as_object().into_iter().flatten().map(|(_, index)| &index["mappings"]).collect();
    let mut mapping = indices.last().copied().cloned().unwrap_or_default();

    // A pipeline was written for the plain values.
    let [plain, meant] = [false, true]
        .map(|uses_meanings| Mapper { compact_maps: config.compact_maps, uses_meanings }.map(schema));
    let stays_plain = plain != meant && has_pipeline(client, name).await?;

    if indices.iter().all(|mapping| is_blank(mapping, config.is_stream)) {
        // All indices of a stream, an alias or a series of days must agree on the types of their fields.
        let is_in_series = config.has_dated_names || mappings.get(name).is_none();
        mapping = if stays_plain || is_in_series { plain } else { meant };
        if let Some(fields) = mapping["properties"].as_object_mut() {
            fields.retain(|name, _| !(config.is_stream && name == TIME_FIELD));
            client.put(&[name, "_mapping"], &mapping).await?.success()?;
        }
    }
    Ok(Index { mapping: if stays_plain { Value::Null } else { mapping }, has_routed_ids: None })
}

/// Returns true if the mapping has only what the server gives each data stream. All else, also `dynamic_templates`
/// alone, is the user's or that of an earlier record, and stays as it is.
fn is_blank(mapping: &Value, is_stream: bool) -> bool {
    mapping.as_object().into_iter().flatten().all(|(name, part)| match name.as_str() {
        "properties" => {
            part.as_object().into_iter().flatten().all(|(field, _)| is_stream && field == TIME_FIELD)
        }
        name => name == "_data_stream_timestamp",
    })
}

async fn has_pipeline(client: &mut Client, name: &str) -> Result<bool> {
    let indices = client.get(&[name, "_settings"]).await?.json_if_readable()?;
    let settings = indices.as_object().into_iter().flatten().map(|(_, index)| &index["settings"]["index"]);
    let mut pipelines = settings.flat_map(|own| [&own["default_pipeline"], &own["final_pipeline"]]);
    Ok(pipelines.any(|pipeline| pipeline.as_str().is_some_and(|name| name != "_none")))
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
