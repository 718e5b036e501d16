//! Delta Lake, with reader version 1 and writer versions up to 4, or with deletion vectors.

mod checkpoint;
mod foreign;
mod log;
mod properties;
mod rollback;
mod schema;
mod statistics;
mod vectors;

use super::{Change, Format, NewFile, State};
use crate::{
    config::Config,
    error::{Failure, Result},
    partitions::Term,
    rows::{Dialect, MEMO_PROPERTY},
    store::Store,
    sweep::Mark,
};
use async_trait::async_trait;
use foreign::ForeignCommits;
use iceberg::spec::{PartitionSpec, SchemaRef};
use klamm_connect_commits::Progress;
use log::{Listing, Log};
use serde_json::{Map, Value, json};
use std::collections::HashSet;
use vectors::Vectors;

pub struct Delta {
    store: Store,
    log: Log,
    listing: Listing,
    state: State,
    /// `None` if versions never expire.
    retention_ms: Option<i64>,
    /// `None` if they expire like our own.
    foreign: Option<ForeignCommits>,
    /// The id that the table gets if this writer creates it.
    new_id: String,
    vectors: Vectors,
    /// The setting `table.deletion.vectors`.
    wants_vectors: bool,
}

impl Delta {
    pub fn new(store: Store, config: &Config) -> Result<Self> {
        Ok(Self {
            store,
            log: Log::default(),
            listing: Listing::default(),
            state: State::absent()?,
            retention_ms: config.retention_ms,
            foreign: config.keeps_foreign.then(ForeignCommits::default),
            new_id: uuid::Uuid::new_v4().to_string(),
            vectors: Vectors::default(),
            wants_vectors: config.deletion_vectors,
        })
    }

    /// Returns `None` for a table that has neither partitions nor files.
    fn fixed_partitions(&self) -> Option<Vec<String>> {
        Some(self.log.partition_columns()).filter(|columns| !columns.is_empty() || !self.log.files.is_empty())
    }

    /// The first actions of a table, or a new schema or protocol.
    fn describe(&self, change: &Change, now_ms: i64) -> Vec<Value> {
        let mut actions = Vec::new();
        let mut metadata = self.log.metadata.clone();
        if metadata.is_null() {
            actions.push(json!({"protocol": {"minReaderVersion": 1, "minWriterVersion": 2}}));
            metadata = json!({
                "id": self.new_id,
                "format": {"provider": "parquet", "options": {}},
                "configuration": {},
                "createdTime": now_ms,
            });
        }
        metadata["partitionColumns"] = super::partition_columns(&change.spec).into();

        let mut columns = schema::encode(&change.schema);
        if self.log.metadata.is_null() || columns != schema::encode(&self.state.schema) {
            let stored = metadata["schemaString"].as_str().and_then(|text| serde_json::from_str(text).ok());
            properties::keep_column_metadata(&stored.unwrap_or_default(), &mut columns);
            metadata["schemaString"] = columns.to_string().into();
        }
        if !change.deleted.is_empty() && !self.log.writes_vectors() {
            actions.push(json!({"protocol": self.log.protocol_with_vectors()}));
            metadata["configuration"][properties::VECTORS] = "true".into();
        }
        if let Some(memo) = &change.memo {
            metadata["configuration"][MEMO_PROPERTY] = memo.as_str().into();
        }
        if metadata != self.log.metadata {
            actions.push(json!({"metaData": metadata}));
        }
        actions
    }

    /// Without `lastUpdated` no program lets these expire.
    fn transactions(&self, progress: &Progress) -> Vec<Value> {
        let mut numbers = progress.encode();
        for name in self.log.transactions.keys().filter(|name| name.starts_with(Progress::PREFIX)) {
            numbers.entry(name.clone()).or_insert(Progress::UNSET);
        }

        numbers.retain(|name, number| self.log.transactions.get(name) != Some(number));
        numbers.into_iter().map(|(id, version)| json!({"txn": {"appId": id, "version": version}})).collect()
    }

    fn last_checkpoint(&self) -> i64 {
        self.listing.checkpoints.keys().next_back().copied().unwrap_or(0)
    }

    fn is_checkpoint_due(&self) -> bool {
        self.log.version >= self.last_checkpoint() + self.log.checkpoint_interval()
    }

    fn file_retention_ms(&self) -> i64 {
        self.retention_ms.unwrap_or(i64::MAX).max(self.log.file_retention_ms())
    }

    /// The checkpoint from which all versions of this time can be read.
    fn first_needed(&self, retention_ms: i64, now_ms: i64) -> i64 {
        let (versions, times): (Vec<i64>, Vec<i64>) = self.listing.commits.iter().unzip();
        let expired = klamm_connect_commits::expired(&times, now_ms, retention_ms);
        let first_kept = versions.get(expired).copied().unwrap_or(0);

        self.listing.checkpoints.range(..=first_kept).next_back().map_or(0, |(version, _)| *version)
    }
}

fn add(new: &NewFile, change: &Change, now_ms: i64) -> Value {
    let texts = new.file.partition.texts.iter();
    let values: Map<String, Value> = texts.map(|(name, text)| (name.clone(), json!(text))).collect();
    let stats = statistics::encode(&new.described, &change.schema, &values);
    json!({"add": {
        "path": new.file.key,
        "partitionValues": values,
        "size": new.file.bytes,
        "modificationTime": now_ms,
        "dataChange": !change.is_merge,
        "stats": stats,
    }})
}

fn remove(add: &Value, change: &Change, now_ms: i64) -> Value {
    let mut remove = json!({
        "path": add["path"],
        "deletionTimestamp": now_ms,
        "dataChange": !change.is_merge,
        "extendedFileMetadata": true,
        "partitionValues": add["partitionValues"],
        "size": add["size"],
    });
    if !add[vectors::FIELD].is_null() {
        remove[vectors::FIELD] = add[vectors::FIELD].clone();
    }
    json!({"remove": remove})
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
        if let Some((feature, remedy)) = self.log.unsupported_feature() {
            let location = self.store.location();
            return Err(Failure::Fatal(format!(
                "{location} needs {feature}, which Klamm's Delta writer lacks: {remedy}"
            )));
        }

        if self.log.version != self.state.version {
            let mut state = self.log.state()?;
            state.deleted = self.vectors.follow(&self.store, &self.log).await?;
            if let Some(restored) = rollback::progress(&self.store, &self.listing, &self.log).await? {
                state.progress = restored;
            }
            self.state = state;
        }
        Ok(())
    }

    async fn settle(&mut self) -> Result<()> {
        if self.is_checkpoint_due() {
            checkpoint::write(&self.store, &self.log).await?;
        }
        Ok(())
    }

    fn spec(&self, terms: &[Term], schema: &SchemaRef) -> Result<PartitionSpec> {
        super::fixed_spec(self.fixed_partitions().as_deref(), terms, schema, Dialect::Delta)
    }

    async fn offer(&mut self, change: &Change) -> Result<()> {
        if self.fixed_partitions().is_some_and(|columns| columns != super::partition_columns(&change.spec)) {
            return Err(Failure::Restart(format!(
                "another application has written {} with other partitions",
                self.store.location()
            )));
        }

        let changes_rows = !change.is_merge && (!change.removed.is_empty() || !change.deleted.is_empty());
        if changes_rows && let Some(property) = self.log.append_only_property() {
            return Err(Failure::Fatal(format!(
                "{} has {property}=true, and a record changes one of its rows: remove that property",
                self.store.location()
            )));
        }

        let now_ms = crate::now_ms();
        let mark = self.mark();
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
        actions.extend(self.transactions(&change.progress));
        actions.extend(change.added.iter().map(|new| add(new, change, now_ms)));
        actions
            .extend(self.vectors.write(&self.store, &mark, &self.log, &self.state, &change.deleted).await?);
        for name in change.removed.iter().map(|file| &file.name).chain(change.deleted.keys()) {
            actions.push(remove(&self.log.add_action(name)?, change, now_ms));
        }
        let lines: String = actions.iter().map(|action| format!("{action}\n")).collect();
        self.store.offer(&log::commit_key(self.log.version + 1), lines).await
    }

    /// The log is cut only at a checkpoint. The table's properties can keep the log and the files for longer.
    async fn expire(&mut self) -> Result<HashSet<String>> {
        let now_ms = crate::now_ms();
        let files_ms = self.file_retention_ms();

        let oldest = self.first_needed(files_ms, now_ms);
        if self.listing.commits.contains_key(&oldest) {
            let actions = log::read_commit(&self.store, oldest).await?;
            let oldest_ms = actions.iter().find_map(|action| action["commitInfo"]["timestamp"].as_i64());
            let cut_ms = oldest_ms.unwrap_or(0).min(now_ms - files_ms);
            self.log.tombstones.retain(|_, gone| gone.time_ms >= cut_ms && gone.version > oldest);
        }

        // A removed file can go only after a checkpoint without it, which a slow table would not reach for long.
        let last = self.last_checkpoint();
        if !self.is_checkpoint_due() && self.log.tombstones.values().any(|gone| gone.version > last) {
            checkpoint::write(&self.store, &self.log).await?;
        }

        let mut needed = self.log.keys();
        if let Some(foreign) = &mut self.foreign {
            needed.extend(foreign.keys(&self.store, &self.listing, oldest, now_ms).await?);
        }

        let cut = self.first_needed(files_ms.max(self.log.log_retention_ms()), now_ms);
        let old = self.listing.keys_before(cut).filter(|key| !needed.contains(*key)).cloned().collect();
        self.store.delete_all(old).await?;
        Ok(needed)
    }

    fn holds_expired_rows(&self) -> bool {
        let removed = self.log.tombstones.values().map(|gone| gone.version).min();
        let checkpoint = removed.and_then(|version| self.listing.checkpoints.range(version..).next());
        let time_ms = checkpoint.and_then(|(version, _)| self.listing.commits.get(version));

        time_ms.is_some_and(|time_ms| crate::now_ms() - time_ms >= self.file_retention_ms())
    }

    /// A path outside the table's folder, as in a shallow clone, is absolute and equals no listed key.
    fn may_own(&self, key: &str) -> bool {
        !key.starts_with("_delta_log/")
    }

    fn mark(&self) -> Mark {
        Mark::of(self.log.metadata["id"].as_str().unwrap_or(&self.new_id))
    }

    async fn older_files(&self) -> Result<HashSet<String>> {
        Ok(self.log.keys())
    }

    /// A deletion vector needs the number of rows in its file, which another program may have left out.
    fn deletes_positions(&self) -> bool {
        let is_enabled = self.log.writes_vectors() || (self.wants_vectors && !self.log.forbids_vectors());
        is_enabled && self.state.files.iter().all(|file| file.rows > 0)
    }
}
