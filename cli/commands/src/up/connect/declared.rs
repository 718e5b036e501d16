//! The Connectors and tables that the files of a cluster have asked for.

use crate::up::manifest::Manifest;
use klamm_operator_api::{Connector, Topic};
use klamm_plan::topic::kafka_name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Declared {
    pub connectors: BTreeMap<String, Declaration<Connector>>,
    /// By the name of the topic.
    pub tables: BTreeMap<String, Declaration<Topic>>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Declaration<T> {
    pub resource: T,
    /// See [`Manifest::path`].
    path: Option<String>,
    /// True if it is from the file of this call.
    #[serde(skip)]
    pub is_new: bool,
}

impl Declared {
    /// Takes in a new file. What it lacks is removed only if the file has the Cluster, or has had that resource before.
    pub fn update(&mut self, manifest: &Manifest) {
        self.connectors.retain(|_, one| one.outlasts(manifest));
        for connector in &manifest.connectors {
            let name = connector.metadata.name.clone().unwrap_or_default();
            self.connectors.insert(name, Declaration::new(connector.clone(), manifest));
        }

        self.tables.retain(|_, one| one.outlasts(manifest));
        for topic in manifest.topics.iter().filter(|topic| topic.spec.table.is_some()) {
            self.tables.insert(kafka_name(topic), Declaration::new(topic.clone(), manifest));
        }
    }
}

impl<T> Declaration<T> {
    fn new(resource: T, manifest: &Manifest) -> Self {
        Self { resource, path: manifest.path.clone(), is_new: true }
    }

    fn outlasts(&self, manifest: &Manifest) -> bool {
        !manifest.has_cluster && (self.path.is_none() || self.path != manifest.path)
    }
}
