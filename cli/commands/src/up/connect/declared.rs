//! The Connectors, tables and Secrets that the files of a cluster have asked for.

use crate::{up::manifest::Manifest, users::random_password};
use k8s_openapi::api::core::v1::Secret;
use klamm_operator_api::{Connector, Topic};
use klamm_plan::{connect::Secrets, topic::kafka_name};
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, sync::Arc};

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Declared {
    pub connectors: BTreeMap<String, Declaration<Connector>>,
    /// By the name of the topic.
    pub tables: BTreeMap<String, Declaration<Topic>>,
    /// By namespace and name.
    #[serde(default)]
    secrets: BTreeMap<String, Declaration<Secret>>,
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Declaration<T> {
    pub resource: T,
    /// See [`Manifest::origin`].
    path: Option<String>,
    /// True if it is from the file of this call.
    #[serde(skip)]
    pub is_new: bool,
}

impl Declared {
    /// Takes in new files. What they lack is removed only if one of them has had that resource before, or if they have
    /// the Cluster. The latter spares Secrets, because people keep those in a file of their own.
    pub fn update(&mut self, manifest: &Manifest) {
        self.connectors.retain(|_, one| !manifest.has_cluster && !one.is_from(manifest));
        for connector in &manifest.connectors {
            let name = connector.metadata.name.as_ref();
            let declaration = Declaration::new(connector.clone(), manifest.origin("Connector", name));
            self.connectors.insert(name.cloned().unwrap_or_default(), declaration);
        }

        self.tables.retain(|_, one| !manifest.has_cluster && !one.is_from(manifest));
        for topic in manifest.topics.iter().filter(|topic| topic.spec.table.is_some()) {
            let path = manifest.origin("Topic", topic.metadata.name.as_ref());
            self.tables.insert(kafka_name(topic), Declaration::new(topic.clone(), path));
        }

        let earlier = self.secrets.clone();
        self.secrets.retain(|_, one| !one.is_from(manifest));
        for mut secret in manifest.secrets.iter().cloned() {
            let metadata = &mut secret.metadata;
            let key = [&metadata.namespace, &metadata.name]
                .map(|part| part.as_deref().unwrap_or_default())
                .join("/");
            // The uid salts the names of its files. A new one would restart the connectors.
            let uid = earlier.get(&key).and_then(|one| one.resource.metadata.uid.clone());
            metadata.uid = Some(uid.unwrap_or_else(random_password));

            let path = manifest.origin("Secret", metadata.name.as_ref());
            self.secrets.insert(key, Declaration::new(secret, path));
        }
    }

    /// Returns the Secrets that a resource of this namespace may read. `kubectl` chooses a missing namespace, so that
    /// one can be any.
    pub fn secrets_in(&self, namespace: Option<&String>) -> Secrets {
        let all = self.secrets.values().map(|one| &one.resource);
        let mut visible: Vec<_> = all
            .filter(|one| {
                one.metadata.namespace.as_ref().zip(namespace).is_none_or(|(own, other)| own == other)
            })
            .collect();
        visible.sort_by_key(|one| one.metadata.namespace.as_ref() == namespace); // the last one wins

        visible
            .into_iter()
            .filter_map(|one| Some((one.metadata.name.clone()?, Arc::new(one.clone()))))
            .collect()
    }
}

impl<T> Declaration<T> {
    fn new(resource: T, path: Option<String>) -> Self {
        Self { resource, path, is_new: true }
    }

    fn is_from(&self, manifest: &Manifest) -> bool {
        self.path.as_ref().is_some_and(|path| manifest.covers(path))
    }
}
