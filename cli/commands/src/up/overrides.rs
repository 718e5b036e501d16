//! `--set` and `--topic`: broker settings and topics without a file.

use super::{brokers, deployment::Deployment, manifest::Manifest, topics, validate};
use crate::{configs::parse_setting, output};
use anyhow::{Context, anyhow, bail, ensure};
use clap::Args;
use klamm_client::ClientError;
use klamm_operator_api::{Role, Topic};
use klamm_plan::{connect::Settings, topic::kafka_name};
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, NewTopic};
use klamm_settings::{Support, broker_def};
use klamm_types::Str;
use serde_json::json;
use std::collections::BTreeMap;

#[derive(Args)]
#[group(id = "override-options")]
pub struct Options {
    /// Broker setting, which overrides that of the file; can be given several times
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_setting)]
    set: Vec<(String, String)>,
    /// Topic to create, by default with num.partitions; can be given several times
    #[arg(long, value_name = "NAME[:PARTITIONS]", value_parser = parse_topic)]
    topic: Vec<(String, Option<i32>)>,
}

pub struct Overrides {
    /// Those of this call and of earlier ones. To forget a longer retention at the next start would delete records.
    pub settings: Settings,
    /// True if this call has `--set` or `--unset`.
    pub changes_settings: bool,
    /// The topics of this call, with their number of partitions.
    topics: BTreeMap<String, Option<i32>>,
}

impl Overrides {
    pub fn new(options: &Options, unset: &[String], earlier: &Settings) -> Self {
        for name in unset.iter().filter(|name| !earlier.contains_key(*name)) {
            output::progress(format_args!("--unset {name} has no effect, because no earlier --set has it"));
        }

        let mut settings = earlier.clone();
        settings.retain(|name, _| !unset.contains(name) && options.set.iter().all(|(new, _)| new != name));
        for name in settings.keys() {
            output::progress(format_args!("the cluster keeps --set {name}; --unset removes it"));
        }

        for (name, value) in &options.set {
            if let Ok(Support::NoEffect(why)) = broker_def(name).map(|definition| definition.support) {
                output::progress(format_args!("{name} has no effect in Klamm: {why}"));
            }
            settings.insert(name.clone(), value.clone());
        }

        Self {
            settings,
            changes_settings: !options.set.is_empty() || !unset.is_empty(),
            topics: options.topic.iter().cloned().collect(),
        }
    }

    /// Replaces the values that the file has for these settings and topics.
    pub fn apply_to(&self, manifest: &mut Manifest) -> anyhow::Result<()> {
        for topic in &mut manifest.topics {
            let partitions = self.topics.get(&kafka_name(topic)).copied().flatten();
            topic.spec.partitions = partitions.or(topic.spec.partitions);
        }
        if self.settings.is_empty() {
            return Ok(());
        }

        let was_valid = validate(manifest).is_ok();
        let spec = &mut manifest.cluster.spec;
        for (name, value) in &self.settings {
            spec.config.get_or_insert_default().0.insert(name.clone(), json!(value));
            for config in spec.pools.iter_mut().flatten().filter_map(|pool| pool.config.as_mut()) {
                config.0.remove(name);
            }
        }

        match validate(manifest) {
            Err(error) if was_valid => bail!("--set: {}", without_resource(&error, "spec.config: ")),
            _ => Ok(()),
        }
    }

    /// Refuses a setting that `klamm up` would replace, such as `super.users` with `--secure`.
    pub fn check_settings(&self, deployment: &Deployment) -> anyhow::Result<()> {
        let brokers = deployment.wanted.cluster.with_role(Role::Broker);
        for (pool, id) in brokers.filter(|(_, id)| deployment.folder.node(*id).is_ok()) {
            let actual = deployment.broker_settings(id)?;
            for name in self.settings.keys() {
                let wanted = pool.settings.get(&id).and_then(|settings| settings.get(name));
                ensure!(actual.get(name) == wanted, "--set: `klamm up` sets {name} in a secured cluster");
            }
        }
        Ok(())
    }

    /// Refuses fewer partitions than a topic has.
    pub async fn check_topics(&self, client: &Cluster) -> anyhow::Result<()> {
        for (name, wanted) in &self.topics {
            let current = count_partitions(client, &Str::from(name.as_str())).await?;
            if let Some((wanted, current)) = wanted.zip(current) {
                ensure!(
                    wanted >= current,
                    "--topic {name}:{wanted}: the topic has {current} partitions, and Kafka cannot remove any"
                );
            }
        }
        Ok(())
    }

    /// An existing topic gets its missing partitions, and keeps its replicas and settings.
    pub async fn create_topics(&self, deployment: &Deployment) -> anyhow::Result<()> {
        let client = deployment.client()?;
        self.check_topics(&client).await?;

        for (name, wanted) in &self.topics {
            let name = Str::from(name.as_str());
            let partitions = wanted.unwrap_or(-1);
            let topic = NewTopic { name: name.clone(), partitions, replicas: -1, config: BTreeMap::new() };
            match client.create_topic(&topic).await {
                Ok(_) => output::progress(format_args!("topic {name} created")),
                Err(ClientError::Refused { code: ErrorCode::TopicAlreadyExists, .. }) => {}
                Err(error) => return Err(error).context("--topic"),
            }

            // A broker learns of a topic a moment after the controller.
            let mut current = 0;
            brokers::retry(&deployment.folder, async || {
                let count = count_partitions(&client, &name).await?;
                current = count.with_context(|| format!("the brokers do not know topic {name}"))?;
                Ok(())
            })
            .await?;

            if current < partitions {
                client.grow_topic(&name, partitions).await?;
                output::progress(format_args!("topic {name} now has {partitions} partitions"));
            }
        }
        Ok(())
    }
}

async fn count_partitions(client: &Cluster, name: &Str) -> anyhow::Result<Option<i32>> {
    Ok(client.find_topic(name).await?.map(|topic| topic.partitions.len() as i32))
}

fn parse_topic(text: &str) -> anyhow::Result<(String, Option<i32>)> {
    let (name, partitions) = match text.split_once(':') {
        None => (text, None),
        Some((name, count)) => {
            let count = count.parse::<i32>().ok().filter(|count| *count > 0);
            (name, Some(count.context("the number of partitions must be a positive integer")?))
        }
    };

    let resource = json!({"metadata": {"name": name}, "spec": {"clusterRef": {"name": "local"}}});
    let topic: Topic = serde_json::from_value(resource)?;
    topics::check(&topic).map_err(|error| anyhow!(without_resource(&error, "spec.topicName: ")))?;

    Ok((name.to_owned(), partitions))
}

/// Rewords a refusal of the operator's plan for a user who has written no resource.
fn without_resource(error: &anyhow::Error, field: &str) -> String {
    let message = error.to_string();
    let reason = message.split_once(field).map_or(message.as_str(), |(_, reason)| reason);

    reason.trim_end_matches("; remove it from the spec").replace("the operator", "`klamm up`")
}
