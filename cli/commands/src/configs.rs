//! Shows and changes the settings of a topic, a group or brokers.

use crate::{
    connection::read_unresolved,
    output::{self, Format},
};
use anyhow::Context;
use clap::Args;
use klamm_sdk::{Cluster, ConfigEntry, ConfigResource, ConfigSource};
use klamm_settings::{Support, broker_def, group_def, topic_def};
use serde_json::{Value, json};
use std::{collections::BTreeMap, path::PathBuf};

pub const HEADERS: [&str; 3] = ["SETTING", "VALUE", "SOURCE"];

#[derive(Args)]
pub struct Changes {
    /// Setting to change, such as retention.ms=7d; can be given several times
    #[arg(long, short = 'c', visible_alias = "config", value_name = "NAME=VALUE", value_parser = parse_setting)]
    set: Vec<(String, String)>,
    /// File of settings to change, for those with a password
    #[arg(long, alias = "add-config-file", value_name = "FILE")]
    set_file: Option<PathBuf>,
    /// Setting that returns to its default; can be given several times
    #[arg(long, alias = "delete-config", value_name = "NAME")]
    unset: Vec<String>,
}

pub fn parse_pair(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("the form is NAME=VALUE")?;
    Ok((name.trim().to_owned(), value.trim().to_owned()))
}

/// Like [`parse_pair`]. A setting in milliseconds also takes a duration such as `7d`.
pub fn parse_setting(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = parse_pair(text)?;
    let value = crate::duration::in_setting(&name, value);
    Ok((name, value))
}

impl Changes {
    fn to_map(&self) -> anyhow::Result<BTreeMap<String, Option<String>>> {
        let of_file = self.set_file.as_deref().map(read_unresolved).transpose()?.unwrap_or_default();
        anyhow::ensure!(
            self.set_file.is_none() || !of_file.is_empty(),
            "--set-file: the file has no setting"
        );
        let set = of_file.into_iter().chain(self.set.clone()).map(|(name, value)| (name, Some(value)));
        Ok(self.unset.iter().map(|name| (name.clone(), None)).chain(set).collect())
    }

    /// Makes the changes, or shows the settings if there are none.
    pub async fn run(
        &self,
        cluster: &Cluster,
        resource: &ConfigResource,
        with_defaults: bool,
        format: Format,
    ) -> anyhow::Result<()> {
        let changes = self.to_map()?;
        if changes.is_empty() {
            let mut entries = cluster.configs(resource).await?;
            entries.retain(|entry| with_defaults || entry.source != ConfigSource::Default);
            return output::rows(format, &HEADERS, &entries.iter().map(row).collect::<Vec<_>>());
        }
        cluster.alter_configs(resource, &changes).await?;
        let set = changes.iter().filter(|(_, value)| value.is_some()).map(|(name, _)| name.as_str());
        name_those_without_effect(cluster, resource, set.collect()).await;

        // A value can be a password.
        let names: Vec<&str> = changes.keys().map(String::as_str).collect();
        output::done(
            format,
            format_args!("changed for {resource}: {}", names.join(", ")),
            &json!({"changed": names}),
        )
    }
}

/// Klamm stores some of Kafka's settings only so that tools and files of Kafka keep working.
pub async fn name_those_without_effect(cluster: &Cluster, resource: &ConfigResource, names: Vec<&str>) {
    let mut notes = Vec::new();
    for name in names {
        let definition = match resource {
            ConfigResource::Topic(_) => topic_def(name),
            ConfigResource::Broker(_) | ConfigResource::AllBrokers => broker_def(name),
            ConfigResource::Group(_) => group_def(name),
        };
        if let Ok(Support::NoEffect(why)) = definition.map(|definition| definition.support) {
            notes.push(format!("{name} has no effect in Klamm: {why}"));
        }
    }

    // The change is made, so a failed question is no error. The notes are true of Klamm in any case.
    if !notes.is_empty() && !matches!(is_klamm(cluster, resource).await, Ok(false)) {
        output::progress(notes.join("\n"));
    }
}

/// Asks the broker of the resource, or else any one.
async fn is_klamm(cluster: &Cluster, resource: &ConfigResource) -> anyhow::Result<bool> {
    let id = match resource {
        ConfigResource::Broker(id) => *id,
        _ => cluster.metadata(Some(&[])).await?.brokers.first().context("no broker runs")?.id,
    };
    let entries = cluster.configs(&ConfigResource::Broker(id)).await?;
    Ok(entries.iter().any(|entry| entry.name.as_str().starts_with("klamm.")))
}

pub fn row(entry: &ConfigEntry) -> Vec<Value> {
    let value = if entry.sensitive { Some("(hidden)") } else { entry.value.as_deref() };
    vec![entry.name.as_str().into(), value.into(), entry.source.name().into()]
}
