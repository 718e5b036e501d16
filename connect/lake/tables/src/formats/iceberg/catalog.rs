//! Finds and replaces the current metadata of a table.

use crate::{
    error::{Failure, Result},
    store::Store,
};
use async_trait::async_trait;
use iceberg::spec::{
    FormatVersion, PartitionSpec, SortOrder, TableMetadata, TableMetadataBuildResult, TableMetadataBuilder,
};
use serde_json::Value;
use std::{collections::HashMap, sync::Arc};

const KEPT_VERSIONS: i64 = 20;
pub const HINT: &str = "metadata/version-hint.text";

#[derive(Clone)]
pub struct Loaded {
    pub version: i64,
    /// Of the file with the metadata.
    pub location: String,
    pub metadata: Arc<TableMetadata>,
    /// The tags and branches, which the crate iceberg does not show.
    pub references: Vec<Value>,
}

#[async_trait]
pub trait Catalog: Send + Sync {
    /// It may return `known` if that is current.
    async fn load(&self, known: Option<&Loaded>) -> Result<Option<Loaded>>;

    /// Opens the files of the table.
    async fn store(&self, loaded: &Loaded) -> Result<Store>;

    /// Does nothing if the table exists. It has only the columns of each table and no partitions, because a catalog
    /// assigns new ids to the first columns.
    async fn create(&self) -> Result<()>;

    async fn offer(&self, base: &Loaded, next: TableMetadataBuildResult) -> Result<()>;

    /// True once the catalog has shown that it does not remove schemas.
    async fn keeps_schemas(&self) -> bool {
        false
    }

    async fn settle(&self, _current: &Loaded) -> Result<()> {
        Ok(())
    }

    async fn expire(&self, _current: &Loaded) -> Result<()> {
        Ok(())
    }
}

impl Loaded {
    pub fn new(version: i64, location: String, metadata: Value) -> Result<Self> {
        let references = metadata["refs"].as_object().into_iter().flat_map(|references| references.values());
        let references = references.cloned().collect();
        Ok(Self { version, location, metadata: Arc::new(serde_json::from_value(metadata)?), references })
    }
}

pub fn first_properties() -> HashMap<String, String> {
    let versions = ("write.metadata.previous-versions-max".to_owned(), KEPT_VERSIONS.to_string());
    HashMap::from([versions, ("write.metadata.delete-after-commit.enabled".to_owned(), "true".to_owned())])
}

/// The layout of Iceberg's Hadoop tables. A version is made by a write on the condition that it is absent.
pub struct Folder(pub Store);

fn key(version: i64) -> String {
    format!("metadata/v{version}.metadata.json")
}

impl Folder {
    /// Java can also store a version compressed, under another name. A commit beside that one would fork the table.
    async fn versions(&self) -> Result<Vec<i64>> {
        let listed = self.0.list("metadata").await?;
        let with_suffix = |suffix: &str| -> Vec<i64> {
            let version = |key: &str| key.strip_prefix("metadata/v")?.strip_suffix(suffix)?.parse().ok();
            listed.iter().filter_map(|object| version(&object.key)).collect()
        };

        let plain = with_suffix(".metadata.json");
        let compressed = [".gz.metadata.json", ".metadata.json.gz"].into_iter().flat_map(with_suffix).max();
        if compressed > plain.iter().copied().max() {
            return Err(Failure::Fatal(format!(
                "{} has compressed metadata: set its property write.metadata.compression-codec to none",
                self.0.location()
            )));
        }
        Ok(plain)
    }
}

#[async_trait]
impl Catalog for Folder {
    /// The hint is not used: it can be behind, and point to a version that was deleted.
    async fn load(&self, known: Option<&Loaded>) -> Result<Option<Loaded>> {
        let Some(version) = self.versions().await?.into_iter().max() else { return Ok(None) };
        if let Some(known) = known.filter(|known| known.version == version) {
            return Ok(Some(known.clone()));
        }
        let metadata = serde_json::from_slice(&self.0.get(&key(version)).await?)?;
        Loaded::new(version, self.0.url(&key(version)), metadata).map(Some)
    }

    async fn store(&self, _: &Loaded) -> Result<Store> {
        Ok(self.0.clone())
    }

    async fn create(&self) -> Result<()> {
        let (schema, spec) = (crate::rows::first_schema()?, PartitionSpec::unpartition_spec());
        let (order, location) = (SortOrder::unsorted_order(), self.0.location());
        let first =
            TableMetadataBuilder::new(schema, spec, order, location, FormatVersion::V2, first_properties())?;
        self.0.offer(&key(1), serde_json::to_vec(&first.build()?.metadata)?).await
    }

    async fn offer(&self, base: &Loaded, next: TableMetadataBuildResult) -> Result<()> {
        self.0.offer(&key(base.version + 1), serde_json::to_vec(&next.metadata)?).await
    }

    async fn settle(&self, current: &Loaded) -> Result<()> {
        self.0.put(HINT, current.version.to_string()).await
    }

    async fn expire(&self, current: &Loaded) -> Result<()> {
        let kept = super::retention::metadata_files(&current.metadata).max(KEPT_VERSIONS);
        let old = self.versions().await?.into_iter().filter(|old| current.version - old > kept);
        let keys = old.map(key).collect();
        self.0.delete_all(keys).await
    }
}
