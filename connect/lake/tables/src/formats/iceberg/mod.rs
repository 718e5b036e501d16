//! Iceberg, version 2.

mod catalog;
mod manifests;
mod promotion;
mod rest;

use super::{Change, Format, Positions, State};
use crate::{
    error::{Failure, Result},
    partitions::{self, Term},
    rows::Dialect,
    store::Store,
};
use async_trait::async_trait;
use iceberg::spec::{
    FormatVersion, MAIN_BRANCH, Operation, PartitionSpec, SchemaRef, Snapshot, Summary, TableMetadata,
};
use klamm_connect_commits::Progress;
use manifests::Manifests;
use std::{
    collections::{BTreeMap, HashMap, HashSet},
    sync::Arc,
};

pub use catalog::{Catalog, Folder, Loaded};
pub use rest::{Rest, RestSettings};

/// In the summary of our snapshots, and in the table's properties because others may expire those.
const PROGRESS: &str = "klamm.progress";

pub struct Iceberg {
    catalog: Box<dyn Catalog>,
    store: Store,
    loaded: Loaded,
    manifests: Manifests,
    state: State,
    /// `None` if snapshots never expire.
    retention_ms: Option<i64>,
}

impl Iceberg {
    pub fn new(
        catalog: Box<dyn Catalog>,
        loaded: Loaded,
        store: Store,
        retention_ms: Option<i64>,
    ) -> Result<Self> {
        Ok(Self {
            catalog,
            store,
            loaded,
            manifests: Manifests::default(),
            state: State::absent()?,
            retention_ms,
        })
    }

    fn collects_garbage(&self) -> bool {
        !self
            .loaded
            .metadata
            .properties()
            .get("gc.enabled")
            .is_some_and(|value| value.eq_ignore_ascii_case("false"))
    }

    /// Only ancestors of the current snapshot expire, and none that a tag or a branch names.
    fn expired(&self, now_ms: i64) -> Vec<i64> {
        let Some(retention_ms) = self.retention_ms.filter(|_| self.collects_garbage()) else {
            return Vec::new();
        };
        let mut line: Vec<&Snapshot> = ancestors(&self.loaded.metadata).collect();
        line.reverse();
        let times: Vec<i64> = line.iter().map(|snapshot| snapshot.timestamp_ms()).collect();
        let old = &line[..klamm_connect_commits::expired(&times, now_ms, retention_ms)];
        old.iter()
            .map(|snapshot| snapshot.snapshot_id())
            .filter(|id| !self.loaded.named.contains(id))
            .collect()
    }
}

fn ancestors(metadata: &TableMetadata) -> impl Iterator<Item = &Snapshot> {
    let parent = |snapshot: &&Arc<Snapshot>| metadata.snapshot_by_id(snapshot.parent_snapshot_id()?);
    std::iter::successors(metadata.current_snapshot(), parent).map(|snapshot| &**snapshot)
}

/// The snapshots come first, so that a table that was rolled back gets its records again.
fn progress(metadata: &TableMetadata) -> Result<Progress> {
    let in_snapshot =
        ancestors(metadata).find_map(|snapshot| snapshot.summary().additional_properties.get(PROGRESS));
    let text = in_snapshot.or(metadata.properties().get(PROGRESS));
    Ok(Progress::decode(&text.map_or(Ok(BTreeMap::new()), |text| serde_json::from_str(text))?))
}

fn operation(change: &Change) -> Operation {
    match (change.is_merge, change.removed.is_empty() && change.deleted.is_empty()) {
        (true, _) => Operation::Replace,
        (false, true) => Operation::Append,
        (false, false) => Operation::Overwrite,
    }
}

#[async_trait]
impl Format for Iceberg {
    fn dialect(&self) -> Dialect {
        Dialect::Iceberg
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
        let gone = || Failure::Restart(format!("the table at {} was dropped", self.store.location()));
        let loaded = self.catalog.load(Some(&self.loaded)).await?.ok_or_else(gone)?;
        if loaded.metadata.uuid() != self.loaded.metadata.uuid() {
            return Err(gone());
        }
        if loaded.metadata.format_version() != FormatVersion::V2 {
            return Err(Failure::Fatal(format!(
                "{} is not an Iceberg table of version 2",
                self.store.location()
            )));
        }
        if loaded.version != self.state.version {
            let metadata = &loaded.metadata;
            self.state = State {
                version: loaded.version,
                progress: progress(metadata)?,
                schema: metadata.current_schema().clone(),
                last_column_id: metadata.last_column_id(),
                partition_fields: metadata
                    .partition_specs_iter()
                    .flat_map(|spec| spec.fields())
                    .cloned()
                    .collect(),
                files: Vec::new(),
                deleted: Positions::new(),
                is_rewritable: true,
            };
            self.manifests.follow(&self.store, metadata, &mut self.state).await?;
        }
        self.loaded = loaded;
        Ok(())
    }

    async fn settle(&mut self) -> Result<()> {
        self.catalog.settle(&self.loaded).await
    }

    /// Without terms the table keeps the partitions that it has.
    fn spec(&self, terms: &[Term], schema: &SchemaRef) -> Result<PartitionSpec> {
        let metadata = &self.loaded.metadata;
        let current = metadata.default_partition_spec();
        let wanted = partitions::bind(terms, schema, Dialect::Iceberg)?;
        let has = current.fields().iter().map(|field| (field.source_id, field.transform));
        if terms.is_empty() || has.eq(wanted.fields().iter().map(|field| (field.source_id, field.transform)))
        {
            return Ok(PartitionSpec::clone(current));
        }
        let builder = TableMetadata::clone(metadata).into_builder(None);
        let next =
            builder.add_current_schema((**schema).clone())?.add_default_partition_spec(wanted)?.build()?;
        Ok(PartitionSpec::clone(next.metadata.default_partition_spec()))
    }

    async fn offer(&mut self, change: &Change) -> Result<()> {
        let base = &self.loaded.metadata;
        let mut builder = TableMetadata::clone(base).into_builder(Some(self.loaded.location.clone()));
        if change.schema.as_struct() != base.current_schema().as_struct() {
            builder = builder.add_current_schema((*change.schema).clone())?;
        }
        if change.spec.spec_id() != base.default_partition_spec_id() {
            builder = builder.add_default_partition_spec(change.spec.clone().into_unbound())?;
        }
        let evolved = builder.clone().build()?.metadata;
        if **evolved.default_partition_spec() != change.spec {
            return Err(Failure::Restart(
                "another program has changed the partitions of the table".to_owned(),
            ));
        }
        let snapshot_id = (uuid::Uuid::new_v4().as_u64_pair().1 << 2 >> 1) as i64;
        let (list, mut summary) =
            self.manifests.write(&self.store, &evolved, &self.state, change, snapshot_id).await?;
        let progress = serde_json::to_string(&change.progress.encode())?;
        summary.insert(PROGRESS.to_owned(), progress.clone());
        let now_ms = crate::now_ms().max(base.last_updated_ms() + 1);
        let snapshot = Snapshot::builder()
            .with_snapshot_id(snapshot_id)
            .with_parent_snapshot_id(base.current_snapshot_id())
            .with_sequence_number(base.next_sequence_number())
            .with_timestamp_ms(now_ms)
            .with_manifest_list(list)
            .with_summary(Summary { operation: operation(change), additional_properties: summary })
            .with_schema_id(evolved.current_schema_id())
            .build();
        let next = builder
            .set_branch_snapshot(snapshot, MAIN_BRANCH)?
            .set_properties(HashMap::from([(PROGRESS.to_owned(), progress)]))?
            .remove_snapshots(&self.expired(now_ms))
            .build()?;
        self.catalog.offer(&self.loaded, next).await
    }

    async fn expire(&mut self) -> Result<HashSet<String>> {
        if !self.collects_garbage() {
            return Ok(self.store.list("").await?.into_iter().map(|object| object.key).collect());
        }
        self.catalog.expire(&self.loaded).await?;
        let mut needed = manifests::needed(&self.store, &self.loaded.metadata).await?;
        needed.extend(self.store.key(&self.loaded.location));
        Ok(needed)
    }
}
