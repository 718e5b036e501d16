//! Reads the state of a cluster of Kafka, of Klamm or of both, through the listeners for clients.

use anyhow::Context;
use klamm_client::{ClientError, check_error_code, if_supported};
use klamm_private::Migration;
use klamm_protocol::{
    ApiVersionsRequest, DescribeConfigsRequest, ErrorCode, ListConfigResourcesRequest,
    describe_configs_request::DescribeConfigsResource,
};
use klamm_sdk::{Cluster, ConfigEntry, ConfigResource, Metadata, Quorum};
use klamm_settings::{
    Features, METADATA_VERSION, METADATA_VERSION_4_0, Source, Values,
    migration::{Program, Stage},
};
use klamm_types::{BrokerId, Str};
use std::{collections::BTreeMap, time::Duration};

/// The resource types in DescribeConfigs.
const BROKER: i8 = 4;
const GROUP: i8 = 32;

/// A member of the quorum counts as running if it had the whole metadata log within this time.
const CAUGHT_UP_WITHIN: Duration = Duration::from_secs(3);

#[derive(Default)]
pub struct Observed {
    /// Only a broker of Klamm can tell.
    pub stage: Option<Stage>,
    pub nodes: BTreeMap<BrokerId, Node>,
    /// `None` with ZooKeeper.
    pub active_controller: Option<BrokerId>,
    pub features: Features,
    pub metadata: Metadata,
    pub topic_settings: BTreeMap<Str, Vec<ConfigEntry>>,
    /// `None` if the user may not read them.
    pub group_settings: BTreeMap<Str, Option<Vec<ConfigEntry>>>,
}

#[derive(Default)]
pub struct Node {
    /// Unknown for a separate controller or a stopped broker, unless a broker runs Klamm.
    pub program: Option<Program>,
    pub is_broker: bool,
    pub is_controller: bool,
    pub is_down: bool,
    /// Those of a running broker.
    pub settings: Vec<ConfigEntry>,
    /// The values in its file, also those that a dynamic one overrides.
    pub file: Values,
}

pub async fn observe(cluster: &Cluster) -> anyhow::Result<Observed> {
    let mut observed = Observed { metadata: cluster.metadata(None).await?, ..Observed::default() };
    observed.ask_brokers(cluster).await?;

    let quorum = match cluster.quorum().await {
        Err(ClientError::NotServed { .. }) => None,
        quorum => Some(quorum?),
    };
    let mut running = observed.nodes.iter().filter(|(_, node)| node.program == Some(Program::Klamm));
    let mut programs = BTreeMap::new();
    if let Some((id, _)) = running.next() {
        let outcome = cluster.call(Some(*id), &Migration).await?;
        let state = if_supported(outcome, &format!("settings of broker {id}"))?.unwrap_or_default();
        (observed.stage, programs) = (state.stage, state.programs);
    }
    if let Some(quorum) = quorum {
        observed.add_quorum(&quorum, &programs);
    }
    for (id, node) in &mut observed.nodes {
        node.program = node.program.or(programs.get(id).copied());
    }

    let topics: Vec<Str> = observed.metadata.topics.iter().map(|topic| topic.name.clone()).collect();
    observed.topic_settings = cluster.topic_configs(&topics, None).await?;

    for group in observed.groups_with_settings(cluster).await? {
        let settings = match cluster.configs(&ConfigResource::Group(group.clone())).await {
            Err(error) if error.code() == Some(ErrorCode::GroupAuthorizationFailed) => None,
            settings => Some(settings?),
        };
        observed.group_settings.insert(group, settings);
    }
    Ok(observed)
}

impl Observed {
    async fn ask_brokers(&mut self, cluster: &Cluster) -> anyhow::Result<()> {
        // Kafka 3.9 lists no fenced brokers, but their replicas remain
        let with_replicas = self.metadata.partitions().flat_map(|(_, one)| one.replicas.iter().copied());
        for id in cluster.brokers().await?.iter().map(|broker| broker.id).chain(with_replicas) {
            self.nodes.insert(id, Node { is_broker: true, is_down: true, ..Node::default() });
        }

        let request = ApiVersionsRequest {
            client_software_name: Str::from_static("klamm"),
            client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
            ..Default::default()
        };
        for (id, response) in cluster.ask_all(&request).await? {
            let Ok(response) = response else { continue };
            let levels = response.supported_features.iter().find(|one| one.name == METADATA_VERSION);
            let program = levels.map(|levels| Program::of_levels(levels.min_version, levels.max_version));
            for feature in &response.finalized_features {
                self.features.set(&feature.name, feature.max_version_level);
            }

            let settings = cluster.configs(&ConfigResource::Broker(id)).await?;
            let file = ask_file(cluster, id).await?;
            let node = Node { program, is_broker: true, settings, file, ..Node::default() };
            self.nodes.insert(id, node);
        }
        Ok(())
    }

    /// Groups have settings since Kafka 4.0. That version cannot tell which do, so the result then has all groups.
    async fn groups_with_settings(&self, cluster: &Cluster) -> anyhow::Result<Vec<Str>> {
        let brokers = self.nodes.values().filter(|node| node.is_broker);
        let levels = brokers.filter_map(|node| match node.program {
            Some(Program::Kafka(level)) => Some(level),
            _ => None,
        });

        match levels.min() {
            Some(..METADATA_VERSION_4_0) => Ok(Vec::new()),
            Some(METADATA_VERSION_4_0) => {
                Ok(cluster.groups().await?.into_iter().map(|group| group.id).collect())
            }
            _ => {
                let response =
                    cluster.ask(&ListConfigResourcesRequest { resource_types: vec![GROUP] }).await?;
                check_error_code(response.error_code, None, || "list the groups with settings".to_owned())?;
                Ok(response.config_resources.into_iter().map(|one| one.resource_name).collect())
            }
        }
    }

    fn add_quorum(&mut self, quorum: &Quorum, registered: &BTreeMap<BrokerId, Program>) {
        self.active_controller = Some(quorum.leader);
        for member in &quorum.members {
            let is_caught_up = member.behind.is_some_and(|behind| behind <= CAUGHT_UP_WITHIN);
            let is_standby =
                is_caught_up && registered.contains_key(&member.id) && !self.nodes.contains_key(&member.id);
            if member.is_voter || is_standby {
                let node = self.nodes.entry(member.id).or_default();
                node.is_controller = true;
                node.is_down |= !is_caught_up;
            }
        }
    }
}

async fn ask_file(cluster: &Cluster, broker: BrokerId) -> anyhow::Result<Values> {
    let resource_name = broker.to_string().into();
    let resources =
        vec![DescribeConfigsResource { resource_type: BROKER, resource_name, configuration_keys: None }];
    let request = DescribeConfigsRequest { resources, include_synonyms: true, ..Default::default() };
    let mut response = cluster.ask_broker(broker, &request).await?;

    let result = response.results.pop().with_context(|| format!("broker {broker} sent no result"))?;
    check_error_code(result.error_code, result.error_message.as_ref(), || {
        format!("settings of broker {broker}")
    })?;

    let synonyms = result.configs.into_iter().flat_map(|entry| entry.synonyms);
    let of_file = synonyms.filter(|one| one.source == Source::File.wire());
    Ok(of_file.filter_map(|one| Some((one.name, one.value?))).collect())
}
