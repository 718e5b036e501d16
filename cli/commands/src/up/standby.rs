//! The source of a local standby cluster.

use super::{deployment::Deployment, manifest::Manifest};
use crate::{local::Folder, output};
use anyhow::{Context, anyhow};
use clap::Args;
use klamm_auth::ClientSettings;
use klamm_operator_api::{ClusterSpec, Standby};
use klamm_private::{DescribeOrigin, Lineages};
use klamm_settings::keys;
use klamm_types::Lineage;
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};

/// In the cluster's folder. A standby stays one, so a later start needs the same source.
const FILE: &str = "standby.json";

/// The worker keeps a copy of its file of offsets in this topic.
pub const OFFSETS_TOPIC: &str = "_klamm-connect-offsets";

#[derive(Args, Clone, Serialize, Deserialize)]
#[group(id = "standby-options")]
pub struct Options {
    /// Start a new cluster as a standby, which copies this cluster of Klamm or Apache Kafka with identical offsets. An
    /// existing cluster follows it after `klamm standby demote`
    #[arg(long, env = "KLAMM_UP_STANDBY_OF", value_name = "HOST:PORT")]
    #[serde(default)]
    standby_of: Option<String>,
    /// A client.properties with the TLS and SASL settings for that cluster, or for that of `klamm standby rejoin`
    #[arg(long, env = "KLAMM_UP_STANDBY_CONFIG", value_name = "FILE")]
    #[serde(default)]
    standby_config: Option<PathBuf>,
}

/// What the options of all calls so far have said.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Source {
    addresses: Option<String>,
    pub client_properties: Option<PathBuf>,
}

impl Source {
    fn read(folder: &Path) -> Self {
        let text = std::fs::read(folder.join(FILE)).unwrap_or_default();
        serde_json::from_slice(&text).unwrap_or_default()
    }

    /// Puts the source into the spec: that of the options, else that of the file, else that of an earlier call.
    pub fn select(options: &mut Options, manifest: &mut Manifest, data: &Path) -> anyhow::Result<Self> {
        let mut source = Self::read(&data.join(manifest.name()));
        if manifest.cluster.spec.sites.take().is_some() {
            manifest.cluster.spec.primary = None;
            manifest.notes.insert("spec.sites has no effect here; --standby-of starts a standby".to_owned());
        }
        let in_file = manifest.cluster.spec.standby.take();
        if in_file.as_ref().is_some_and(|standby| !standby.bootstrap_servers.is_empty()) {
            source.addresses = None;
        }

        // Compose passes an empty variable.
        source.addresses =
            options.standby_of.clone().filter(|text| !text.trim().is_empty()).or(source.addresses);
        if let Some(path) = options.standby_config.as_mut().filter(|path| !path.as_os_str().is_empty()) {
            *path = std::path::absolute(&*path)?;
            if source.client_properties.as_ref() != Some(&*path) {
                check_client_properties(path).context("--standby-config")?;
            }
            source.client_properties = Some(path.clone());
        }

        let has_address = |one: &Standby| !one.bootstrap_servers.is_empty() || source.addresses.is_some();
        let mut standby = in_file.filter(has_address).unwrap_or_default();
        if standby.secret_ref.take().is_some() && source.client_properties.is_none() {
            let note = "spec.standby.secretRef has no effect here; --standby-config takes its place";
            manifest.notes.insert(note.to_owned());
        }
        standby.bootstrap_servers = source.addresses.clone().unwrap_or(standby.bootstrap_servers);
        source.add_to(&mut manifest.cluster.spec, standby);
        Ok(source)
    }

    fn add_to(&self, spec: &mut ClusterSpec, standby: Standby) {
        spec.standby = Some(standby).filter(|standby| *standby != Standby::default());
        if let Some(path) = &self.client_properties {
            let name = keys::KLAMM_STANDBY_CLIENT_PROPERTIES_FILE.name.to_owned();
            spec.config.get_or_insert_default().0.insert(name, path.display().to_string().into());
        }
    }

    /// Returns true if the brokers need other settings than at the last call.
    pub fn is_changed(&self, folder: &Folder) -> bool {
        Self::read(&folder.path) != *self
    }

    pub fn remember(&self, folder: &Folder) -> anyhow::Result<()> {
        if self.is_changed(folder) {
            let path = folder.path.join(FILE);
            std::fs::write(&path, serde_json::to_vec(self)?).with_context(|| path.display().to_string())?;
        }
        Ok(())
    }
}

fn check_client_properties(path: &Path) -> anyhow::Result<()> {
    let content = std::fs::read(path).with_context(|| path.display().to_string())?;
    let parsed = ClientSettings::parse(&content, klamm_world::real::world().disk.as_ref());
    parsed.map(drop).map_err(|error| anyhow!("{}: {error}", path.display()))
}

/// Only the brokers know, because commands change the role.
pub async fn is_standby(deployment: &Deployment) -> anyhow::Result<bool> {
    let origin = deployment.client()?.call(None, &DescribeOrigin).await?;
    Ok(origin.is_ok_and(|origin| origin.is_standby))
}

/// A worker prefers its file to the topic. But once the topic has another fork than at the last call, it has followed
/// another cluster, and the file is older than what that one has done.
pub async fn set_offsets_aside(deployment: &Deployment, worker: &str) -> anyhow::Result<()> {
    let lineages = deployment.client()?.call(None, &Lineages(vec![OFFSETS_TOPIC.into()])).await?;
    let settings = lineages.iter().flat_map(|topics| topics.values()).flat_map(|topic| &topic.settings);
    let lineage = Lineage::decode(settings.map(|(key, value)| (key.as_str(), value.as_str())));
    let generation = lineage.generation().to_string();

    let file = deployment.folder.path.join(format!("{worker}.offsets"));
    let record = file.with_extension("offsets.generation");
    let is_forked = std::fs::read_to_string(&record).is_ok_and(|last| last != generation);
    if is_forked && !lineage.forks.is_empty() && file.exists() {
        rename_offsets(&file)?;
    }
    std::fs::write(&record, generation).with_context(|| record.display().to_string())
}

fn rename_offsets(file: &Path) -> anyhow::Result<()> {
    let aside = file.with_extension("offsets.demoted");
    std::fs::rename(file, &aside).with_context(|| file.display().to_string())?;
    output::progress(format_args!(
        "the connectors will take their offsets from {OFFSETS_TOPIC}; the earlier ones are in {}",
        aside.display()
    ));
    Ok(())
}
