//! Delta Lake, with reader version 1 and writer version 2.

mod checkpoint;
mod log;
mod schema;

use super::{Change, Format, NewFile, State};
use crate::{
    error::{Failure, Result},
    partitions::Term,
    rows::Dialect,
    store::Store,
};
use async_trait::async_trait;
use iceberg::spec::{PartitionSpec, SchemaRef};
use log::{Listing, Log};
use serde_json::{Map, Value, json};
use std::collections::HashSet;

const CHECKPOINT_INTERVAL: i64 = 10;

pub struct Delta {
    store: Store,
    log: Log,
    listing: Listing,
    state: State,
    /// `None` if versions never expire.
    retention_ms: Option<i64>,
}

impl Delta {
    pub fn new(store: Store, retention_ms: Option<i64>) -> Result<Self> {
        Ok(Self {
            store,
            log: Log::default(),
            listing: Listing::default(),
            state: State::absent()?,
            retention_ms,
        })
    }

    /// The first actions of a table, or a new schema.
    fn describe(&self, change: &Change, now_ms: i64) -> Vec<Value> {
        let mut actions = Vec::new();
        let mut metadata = self.log.metadata.clone();
        if metadata.is_null() {
            actions.push(json!({"protocol": {"minReaderVersion": 1, "minWriterVersion": 2}}));
            metadata = json!({
                "id": uuid::Uuid::new_v4().to_string(),
                "format": {"provider": "parquet", "options": {}},
                "partitionColumns": super::partition_columns(&change.spec),
                "configuration": {},
                "createdTime": now_ms,
            });
        }
        let columns = schema::encode(&change.schema);
        if self.log.metadata.is_null() || columns != schema::encode(&self.state.schema) {
            metadata["schemaString"] = columns.to_string().into();
            actions.push(json!({"metaData": metadata}));
        }
        actions
    }
}

fn add(new: &NewFile, change: &Change, now_ms: i64) -> Value {
    let texts = new.file.partition.texts.iter();
    let values: Map<String, Value> = texts.map(|(name, text)| (name.clone(), json!(text))).collect();
    let stats = schema::statistics(&new.described, &change.schema, &values);
    json!({"add": {
        "path": new.file.key,
        "partitionValues": values,
        "size": new.file.bytes,
        "modificationTime": now_ms,
        "dataChange": !change.is_merge,
        "stats": stats.to_string(),
    }})
}

#[async_trait]
impl Format for Delta {
    fn dialect(&self) -> Dialect {
        Dialect::Delta
    }

    fn store(&self) -> &Store {
        &self.store
    }

    fn folder(&self) -> &'static str {
        "data/"
    }

    fn state(&self) -> &State {
        &self.state
    }

    async fn refresh(&mut self) -> Result<()> {
        self.listing = Listing::read(&self.store).await?;
        self.log.follow(&self.store, &self.listing).await?;
        if self.log.protocol["minWriterVersion"].as_i64().is_some_and(|version| version > 2) {
            let location = self.store.location();
            return Err(Failure::Fatal(format!(
                "{location} has features that need a Delta writer above version 2"
            )));
        }
        if self.log.version != self.state.version {
            self.state = self.log.state()?;
        }
        Ok(())
    }

    async fn settle(&mut self) -> Result<()> {
        let last = self.listing.checkpoints.keys().next_back().copied().unwrap_or(0);
        if self.log.version >= last + CHECKPOINT_INTERVAL {
            checkpoint::write(&self.store, &self.log).await?;
        }
        Ok(())
    }

    fn spec(&self, terms: &[Term], schema: &SchemaRef) -> Result<PartitionSpec> {
        let stored = (!self.log.metadata.is_null()).then(|| self.log.partition_columns());
        super::fixed_spec(stored.as_deref(), terms, schema, Dialect::Delta)
    }

    async fn offer(&mut self, change: &Change) -> Result<()> {
        let now_ms = crate::now_ms();
        let operation = if change.is_merge { "OPTIMIZE" } else { "STREAMING UPDATE" };
        let is_blind = change.removed.is_empty() && !change.progress.upserts;
        let about = json!({
            "timestamp": now_ms,
            "operation": operation,
            "operationParameters": {},
            "isBlindAppend": is_blind,
            "engineInfo": "Klamm",
        });
        let mut actions = vec![json!({"commitInfo": about})];
        actions.extend(self.describe(change, now_ms));
        // Without `lastUpdated` no program lets these expire.
        let changed = change
            .progress
            .encode()
            .into_iter()
            .filter(|(id, value)| self.log.transactions.get(id) != Some(value));
        actions.extend(changed.map(|(id, version)| json!({"txn": {"appId": id, "version": version}})));
        actions.extend(change.added.iter().map(|new| add(new, change, now_ms)));
        actions.extend(change.removed.iter().map(|file| {
            json!({"remove": {"path": file.name, "deletionTimestamp": now_ms, "dataChange": !change.is_merge}})
        }));
        let lines: String = actions.iter().map(|action| format!("{action}\n")).collect();
        self.store.offer(&log::commit_key(self.log.version + 1), lines).await
    }

    /// The log is cut only at a checkpoint. A removed file stays as long as the log has a version with it.
    async fn expire(&mut self) -> Result<HashSet<String>> {
        let (versions, times): (Vec<i64>, Vec<i64>) = self.listing.commits.iter().unzip();
        let expired =
            klamm_connect_commits::expired(&times, crate::now_ms(), self.retention_ms.unwrap_or(i64::MAX));
        let first_kept = versions.get(expired).copied().unwrap_or(0);
        let mut needed: HashSet<String> = self.state.files.iter().map(|file| file.key.clone()).collect();
        let cut =
            self.listing.checkpoints.range(..=first_kept).next_back().map_or(0, |(version, _)| *version);
        for key in self.listing.keys_before(cut) {
            self.store.delete(key).await?;
        }
        let mut removed = HashSet::new();
        for version in versions.into_iter().filter(|version| *version >= cut) {
            let actions = log::read_commit(&self.store, version).await?;
            removed.extend(
                actions.iter().filter_map(|action| action["remove"]["path"].as_str().map(str::to_owned)),
            );
        }
        self.log.tombstones.retain(|path, _| removed.contains(path) || !path.contains(crate::store::MARK));
        needed.extend(removed.iter().map(|path| log::file_key(path)));
        Ok(needed)
    }
}
