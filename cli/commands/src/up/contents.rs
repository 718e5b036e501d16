//! The resources in the files of one call, before they are checked against each other.

use crate::resources::{self, Resource};
use anyhow::{Context, bail};
use k8s_openapi::{ByteString, api::core::v1::Secret};
use klamm_operator_api::{Cluster, Connector, ConsumerGroup, GROUP, Schema, Topic};
use std::collections::{BTreeMap, BTreeSet};

/// Only a new temporary cluster creates them.
pub const USERS_NOTE: &str = "resources of the kind User have no effect here; `klamm users set` creates a user, and \
                              `klamm acls add` its permissions";

/// The canonical path of each resource's file, by kind and name. Standard input and pipes have none.
pub type Origins = BTreeMap<(String, String), String>;

#[derive(Default)]
pub struct Contents {
    /// All files as one.
    pub text: String,
    pub origins: Origins,
    pub cluster: Option<Cluster>,
    pub topics: Vec<Topic>,
    pub schemas: Vec<Schema>,
    pub connectors: Vec<Connector>,
    pub groups: Vec<ConsumerGroup>,
    pub secrets: Vec<Secret>,
    cluster_of_users: Option<String>,
    pub notes: BTreeSet<String>,
}

impl Contents {
    /// Adds the YAML documents of a file. Resources that only Kubernetes can run are left out with a note.
    pub fn add(&mut self, text: &str, path: Option<&str>) -> anyhow::Result<()> {
        let parse = if text.contains("Secret") { resources::parse_secret } else { resources::parse };
        for resource in parse(text)? {
            let key = (resource.kind().to_owned(), resource.name().to_owned());
            self.origins.extend(path.map(|path| (key, path.to_owned())));
            self.add_resource(resource)?;
        }

        if !self.text.is_empty() {
            self.text += if self.text.ends_with('\n') { "---\n" } else { "\n---\n" };
        }
        self.text += text;
        Ok(())
    }

    fn add_resource(&mut self, resource: Resource<'_>) -> anyhow::Result<()> {
        let (version, kind, name) = (resource.api_version(), resource.kind(), resource.name());
        match (version.split('/').next() == Some(GROUP), kind) {
            (true, "Cluster") if self.cluster.is_none() => self.cluster = Some(resource.read()?),
            (true, "Cluster") => bail!("{name} is a second Cluster; `klamm up` starts only one"),
            (true, "Topic") => self.topics.push(resource.read()?),
            (true, "Schema") => self.schemas.push(resource.read()?),
            (true, "ConsumerGroup") => self.groups.push(resource.read()?),
            (true, "Connector") => self.connectors.push(resource.read()?),
            (true, "User") => {
                self.cluster_of_users =
                    resource.into_value()["spec"]["clusterRef"]["name"].as_str().map(String::from);
                self.notes.insert(USERS_NOTE.to_owned());
            }
            (false, "Secret") => self.secrets.push(read_secret(resource)?),
            (true, _) | (false, "" | "Cluster" | "Topic") => bail!(
                "{kind} {name} of {version}: `klamm up` takes one Cluster and its Topics of {GROUP}/v1alpha1"
            ),
            (false, _) => {
                self.notes.insert(format!(
                    "resources of the kind {kind} have no effect here; they need Kubernetes"
                ));
            }
        }
        Ok(())
    }

    /// Returns the name of the Cluster to which the first resource refers.
    pub fn named_cluster(&self) -> Option<&String> {
        (self.topics.iter().map(|topic| &topic.spec.cluster_ref.name))
            .chain(self.schemas.iter().map(|schema| &schema.spec.cluster_ref.name))
            .chain(self.connectors.iter().map(|connector| &connector.spec.cluster_ref.name))
            .chain(self.groups.iter().map(|group| &group.spec.cluster_ref.name))
            .chain(&self.cluster_of_users)
            .next()
    }
}

/// Moves `stringData` into `data`, as Kubernetes does.
fn read_secret(resource: Resource<'_>) -> anyhow::Result<Secret> {
    let invalid = format!("Secret {}: data must be Base64, and stringData must be strings", resource.name());
    // The parser's message could quote a password.
    let mut secret: Secret = serde_json::from_value(resource.into_value()).ok().context(invalid)?;

    let texts = secret.string_data.take().into_iter().flatten();
    secret.data.get_or_insert_default().extend(texts.map(|(key, text)| (key, ByteString(text.into()))));
    Ok(secret)
}
