//! Iceberg, version 2.

mod catalog;
mod manifests;
mod progress;
mod promotion;
mod relocation;
mod rest;
mod retention;

use super::{Change, Demands, File, Format, State};
use crate::{
    config::Config,
    error::{Failure, Result},
    foreign::{IdentityPartition, Projection},
    partitions::{self, Term},
    rows::{Dialect, MEMO_PROPERTY},
    store::Store,
    sweep::Mark,
};
use async_trait::async_trait;
use iceberg::spec::{
    FormatVersion, MAIN_BRANCH, Operation, PartitionSpec, SchemaRef, Snapshot, Summary, TableMetadata,
    TableMetadataBuilder, Transform,
};
use manifests::Manifests;
use retention::Policy;
use std::{collections::HashSet, sync::Arc};

pub use catalog::{Catalog, Folder, Loaded};
pub use promotion::copy as copy_description;
pub use rest::{Rest, RestSettings};

pub struct Iceberg {
    catalog: Box<dyn Catalog>,
    store: Store,
    loaded: Loaded,
    manifests: Manifests,
    state: State,
    /// `None` if snapshots never expire.
    retention_ms: Option<i64>,
    keeps_foreign: bool,
    /// Snapshots up to this sequence number may expire.
    surveyed: i64,
    /// The setting `table.position.deletes`.
    allows_position_deletes: bool,
}

impl Iceberg {
    pub fn new(catalog: Box<dyn Catalog>, loaded: Loaded, store: Store, config: &Config) -> Result<Self> {
        Ok(Self {
            catalog,
            store,
            loaded,
            manifests: Manifests::default(),
            state: State::absent()?,
            retention_ms: config.retention_ms,
            keeps_foreign: config.keeps_foreign,
            surveyed: -1,
            allows_position_deletes: config.position_deletes,
        })
    }

    fn property(&self, name: &str) -> Option<&str> {
        self.loaded.metadata.properties().get(name).map(String::as_str)
    }

    fn copies_on_write(&self) -> bool {
        let mode = self.property("write.delete.mode").unwrap_or_default();
        !self.allows_position_deletes || mode.eq_ignore_ascii_case("copy-on-write")
    }

    /// Returns `None` while no snapshot may expire.
    fn active_policy(&self) -> Option<Policy> {
        let is_active = self.collects_garbage() && self.state.demands.maintenance_pause().is_none();
        Some(Policy { age_ms: self.retention_ms.filter(|_| is_active)?, keeps_foreign: self.keeps_foreign })
    }

    fn expire_snapshots(
        &self,
        builder: TableMetadataBuilder,
        evolved: &TableMetadata,
    ) -> Result<TableMetadataBuilder> {
        let Some(policy) = self.active_policy() else { return Ok(builder) };
        let base = &self.loaded.metadata;
        let now_ms = crate::now_ms().max(base.last_updated_ms() + 1);

        let mut expired = retention::expired(&self.loaded, policy, now_ms);
        expired.retain(|snapshot| snapshot.sequence_number() <= self.surveyed);
        let ids: Vec<i64> = expired.into_iter().map(Snapshot::snapshot_id).collect();

        // An equality delete can name a column that only an old schema has.
        let mut schemas = retention::unused_schemas(base);
        schemas.retain(|id| self.state.is_rewritable && *id != evolved.current_schema_id());

        Ok(remove_snapshots(builder, &ids).remove_schemas(&schemas)?)
    }

    /// Makes the change the current snapshot of `builder`, whose metadata so far is `evolved`.
    async fn add_snapshot(
        &self,
        builder: TableMetadataBuilder,
        evolved: &TableMetadata,
        (manifests, state): (&Manifests, &State),
        change: &Change,
    ) -> Result<TableMetadataBuilder> {
        let base = &self.loaded.metadata;
        let snapshot_id = (uuid::Uuid::new_v4().as_u64_pair().1 << 2 >> 1) as i64;
        let (list, mut summary) = manifests.write(&self.store, evolved, state, change, snapshot_id).await?;
        summary.insert(progress::NAME.to_owned(), change.progress.commit.to_string());

        let progress = serde_json::to_string(&change.progress.encode())?;

        // The table buckets of SeaweedFS accept only the names that Iceberg's own library gives.
        let key = self.store.place(format!("metadata/snap-{snapshot_id}-1-{}.avro", self.mark().new_uuid()));
        self.store.put(&key, progress::add_to_list(&list, &progress)?).await?;

        let snapshot = Snapshot::builder()
            .with_snapshot_id(snapshot_id)
            .with_parent_snapshot_id(base.current_snapshot_id())
            .with_sequence_number(base.next_sequence_number())
            .with_timestamp_ms(crate::now_ms().max(base.last_updated_ms() + 1))
            .with_manifest_list(self.store.url(&key))
            .with_summary(Summary { operation: operation(change), additional_properties: summary })
            .with_schema_id(evolved.current_schema_id())
            .build();
        let mut properties = progress::properties(&self.loaded, &self.state.progress, progress)?;
        if let Some(memo) = change.memo.as_ref().filter(|_| change.memo != self.state.memo) {
            properties.insert(MEMO_PROPERTY.to_owned(), memo.clone());
        }
        Ok(builder.set_branch_snapshot(snapshot, MAIN_BRANCH)?.set_properties(properties)?)
    }
}

fn mark(metadata: &TableMetadata) -> Mark {
    Mark::of(&metadata.uuid().to_string())
}

/// A snapshot and those before it, newest first.
fn ancestors(metadata: &TableMetadata, id: Option<i64>) -> impl Iterator<Item = &Snapshot> {
    let parent = |snapshot: &&Arc<Snapshot>| metadata.snapshot_by_id(snapshot.parent_snapshot_id()?);
    std::iter::successors(id.and_then(|id| metadata.snapshot_by_id(id)), parent).map(|snapshot| &**snapshot)
}

/// Their statistics go with them.
fn remove_snapshots(mut builder: TableMetadataBuilder, ids: &[i64]) -> TableMetadataBuilder {
    for id in ids {
        builder = builder.remove_statistics(*id).remove_partition_statistics(*id);
    }
    builder.remove_snapshots(ids)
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
        self.store.follow(&loaded.metadata)?;
        if loaded.metadata.format_version() != FormatVersion::V2 {
            return Err(Failure::Fatal(format!(
                "{} is not an Iceberg table of version 2",
                self.store.location()
            )));
        }
        if loaded.version != self.state.version {
            let metadata = &loaded.metadata;
            let store = relocation::store_of(&loaded, &self.store);
            let sort_fields = metadata.sort_orders_iter().flat_map(|order| &order.fields);
            let mut state = State {
                version: loaded.version,
                progress: progress::read(&store, metadata).await?,
                schema: metadata.current_schema().clone(),
                last_column_id: metadata.last_column_id(),
                partition_fields: metadata
                    .partition_specs_iter()
                    .flat_map(|spec| spec.fields())
                    .cloned()
                    .collect(),
                memo: metadata.properties().get(MEMO_PROPERTY).cloned(),
                sort_sources: sort_fields.map(|field| field.source_id).collect(),
                demands: Demands::read("write.target-file-size-bytes", |name| {
                    metadata.properties().get(name).map(String::as_str)
                }),
                ..State::absent()?
            };
            if self.catalog.keeps_schemas().await {
                let unused = retention::unused_schemas(metadata).into_iter();
                let schemas = unused.filter_map(|id| metadata.schema_by_id(id));
                state.stale_columns = schemas.map(|schema| schema.field_id_to_name_map().len()).sum();
            }

            self.manifests.follow(&store, metadata, &mut state).await?;
            self.state = state;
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
        if self.is_moved() {
            return Err(Failure::Restart(format!(
                "the table at {} was replaced by a copy",
                self.store.location()
            )));
        }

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
                "another application has changed the partitions of the table".to_owned(),
            ));
        }

        builder = self.add_snapshot(builder, &evolved, (&self.manifests, &self.state), change).await?;
        builder = self.expire_snapshots(builder, &evolved)?;
        self.catalog.offer(&self.loaded, builder.build()?).await
    }

    fn allow_expiry(&mut self) {
        self.surveyed = self.loaded.metadata.last_sequence_number();
    }

    fn holds_expired_rows(&self) -> bool {
        let holds = |policy| retention::holds_expired_rows(&self.loaded, policy, crate::now_ms());
        self.active_policy().is_some_and(holds)
    }

    /// Engines write only into these folders, so a file in another one was imported.
    fn may_own(&self, key: &str) -> bool {
        let is_inside =
            |usual: &str| key.starts_with(usual) || key.starts_with(&self.store.place(usual.to_owned()));
        let is_of_catalog = key.contains(".metadata.json") || key == catalog::HINT;

        ["data/", "metadata/"].into_iter().any(is_inside) && !is_of_catalog
    }

    fn misleads_readers(&self, file: &File) -> bool {
        self.copies_on_write() && self.state.deleted_rows(file) > 0
    }

    fn projection(&self, file: &File) -> Result<Projection> {
        let schema = &self.state.schema;
        let spec = self.loaded.metadata.partition_spec_by_id(file.partition.spec_id);
        let fields = spec.into_iter().flat_map(|spec| spec.fields()).zip(file.partition.values.iter());

        let identities = fields.filter(|(field, _)| field.transform == Transform::Identity);
        let identities = identities.filter_map(|(field, value)| {
            let source = schema.field_by_id(field.source_id)?.clone();
            Some(IdentityPartition {
                is_nested: schema.as_struct().field_by_id(source.id).is_none(),
                value: promotion::widen(value?, &source),
                source,
            })
        });

        let name_mapping =
            serde_json::from_str(self.property("schema.name-mapping.default").unwrap_or("null"))?;
        Ok(Projection { name_mapping, identity_partitions: identities.collect() })
    }

    fn collects_garbage(&self) -> bool {
        !retention::is_off(&self.loaded.metadata, "gc.enabled")
    }

    fn mark(&self) -> Mark {
        mark(&self.loaded.metadata)
    }

    async fn older_files(&self) -> Result<HashSet<String>> {
        manifests::needed(&self.store, &self.loaded.metadata).await
    }

    /// A copy would bring back the rows that equality deletes have removed.
    fn deletes_positions(&self) -> bool {
        !self.copies_on_write() || !self.state.is_rewritable
    }

    /// A rollback brings back the files of a snapshot, but not its schema. They may be older than a column's new type.
    fn schema_of_files(&self) -> Result<SchemaRef> {
        let metadata = &self.loaded.metadata;
        let is_rolled_back = progress::latest(metadata)?.commit != self.state.progress.commit;

        // What other engines have committed since the rollback has the current schema, but converts no file.
        let last = progress::own_sequence(metadata).unwrap_or(i64::MAX);
        let restored = ancestors(metadata, metadata.current_snapshot_id())
            .find(|snapshot| snapshot.sequence_number() <= last);

        match restored.filter(|_| is_rolled_back) {
            Some(snapshot) => Ok(snapshot.schema(metadata)?),
            None => Ok(self.state.schema.clone()),
        }
    }

    fn is_moved(&self) -> bool {
        relocation::is_moved(&self.loaded, &self.store)
    }

    async fn adopt_location(&mut self) -> Result<()> {
        self.relocate().await
    }

    async fn expire(&mut self) -> Result<HashSet<String>> {
        self.catalog.expire(&self.loaded).await?;
        let mut needed = manifests::needed(&self.store, &self.loaded.metadata).await?;
        needed.extend(self.store.key(&self.loaded.location));
        Ok(needed)
    }
}
