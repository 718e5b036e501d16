//! Administration of topics.

use crate::{Client, ClientError, connection::check_error_code};
use klamm_protocol::{
    CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, DescribeConfigsRequest, ErrorCode,
    IncrementalAlterConfigsRequest, MetadataRequest,
    create_partitions_request::CreatePartitionsTopic,
    create_topics_request::{CreatableTopic, CreatableTopicConfig},
    delete_topics_request::DeleteTopicState,
    describe_configs_request::DescribeConfigsResource,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    metadata_request::MetadataRequestTopic,
    metadata_response::{MetadataResponsePartition, MetadataResponseTopic},
};
use klamm_types::{Str, TopicId};
use klamm_world::BoxFuture;
use std::collections::BTreeMap;

/// Resource types in config requests.
const TOPIC: i8 = 2;
const BROKER: i8 = 4;

/// Source of settings that were set on the topic itself.
const DYNAMIC_TOPIC: i8 = 1;

/// Operations of IncrementalAlterConfigs (KIP-339).
const SET: i8 = 0;
const DELETE: i8 = 1;

/// A topic to create.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewTopic {
    pub name: Str,
    /// Number of partitions, or −1 for the cluster's default.
    pub partitions: i32,
    /// Number of replicas per partition, or −1 for the cluster's default.
    pub replicas: i16,
    pub config: BTreeMap<String, String>,
}

/// An existing topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicInfo {
    pub name: Str,
    pub id: TopicId,
    /// True for internal topics of the brokers.
    pub internal: bool,
    /// Number of partitions.
    pub partitions: i32,
    /// Smallest number of replicas of a partition.
    pub replicas: i16,
    /// Number of partitions without a leader.
    pub offline: i32,
    /// Number of partitions with replicas that are not in sync.
    pub under_replicated: i32,
}

impl From<&MetadataResponseTopic> for TopicInfo {
    fn from(topic: &MetadataResponseTopic) -> Self {
        let count =
            |bad: fn(&&MetadataResponsePartition) -> bool| topic.partitions.iter().filter(bad).count() as i32;
        Self {
            name: topic.name.clone().unwrap_or_default(),
            id: TopicId(topic.topic_id),
            internal: topic.is_internal,
            partitions: topic.partitions.len() as i32,
            replicas: topic.partitions.iter().map(|one| one.replica_nodes.len()).min().unwrap_or(0) as i16,
            offline: count(|one| one.leader_id < 0),
            under_replicated: count(|one| one.isr_nodes.len() < one.replica_nodes.len()),
        }
    }
}

impl Client {
    /// Returns all topics, ordered by name.
    pub fn topics(&mut self) -> BoxFuture<'_, Result<Vec<TopicInfo>, ClientError>> {
        Box::pin(async move {
            let mut topics: Vec<_> = self.metadata(None).await?.topics.iter().map(TopicInfo::from).collect();
            topics.sort_by(|a, b| a.name.cmp(&b.name));
            Ok(topics)
        })
    }

    /// Returns a topic by name, or `None` if it does not exist.
    pub fn topic<'a>(&'a mut self, name: &'a Str) -> BoxFuture<'a, Result<Option<TopicInfo>, ClientError>> {
        Box::pin(async move {
            let metadata = self.metadata(Some(std::slice::from_ref(name))).await?;
            let Some(topic) = metadata.topics.first() else { return Ok(None) };
            if topic.error_code == ErrorCode::UnknownTopicOrPartition.code() {
                return Ok(None);
            }
            check_error_code(topic.error_code, None, || format!("topic {name}"))?;
            Ok(Some(TopicInfo::from(topic)))
        })
    }

    /// Returns a topic by name. If it does not exist, creates it, provided that the cluster allows automatic
    /// creation.
    pub fn topic_or_auto_created<'a>(
        &'a mut self,
        name: &'a Str,
    ) -> BoxFuture<'a, Result<Option<TopicInfo>, ClientError>> {
        Box::pin(async move {
            let request = MetadataRequest {
                topics: Some(vec![MetadataRequestTopic { name: Some(name.clone()), ..Default::default() }]),
                allow_auto_topic_creation: true,
                ..Default::default()
            };
            self.ask(&request).await?;
            self.topic(name).await
        })
    }

    /// Creates a topic and returns its id. Error codes include `TOPIC_ALREADY_EXISTS`, `INVALID_REPLICATION_FACTOR`
    /// and `INVALID_CONFIG`.
    pub fn create_topic<'a>(
        &'a mut self,
        topic: &'a NewTopic,
    ) -> BoxFuture<'a, Result<TopicId, ClientError>> {
        Box::pin(async move {
            let configs = topic.config.iter().map(|(name, value)| CreatableTopicConfig {
                name: Str::from(name.as_str()),
                value: Some(Str::from(value.as_str())),
            });
            let request = CreateTopicsRequest {
                topics: vec![CreatableTopic {
                    name: topic.name.clone(),
                    num_partitions: topic.partitions,
                    replication_factor: topic.replicas,
                    configs: configs.collect(),
                    ..Default::default()
                }],
                timeout_ms: self.pool.timeout_ms(),
                ..Default::default()
            };
            let response = self.ask(&request).await?;
            let what = || format!("create topic {}", topic.name);
            let result = response.topics.first().ok_or_else(|| no_result(what()))?;
            check_error_code(result.error_code, result.error_message.as_ref(), what)?;
            Ok(TopicId(result.topic_id))
        })
    }

    /// Deletes a topic by id, so that a recreated topic of the same name is not affected. Returns `UNKNOWN_TOPIC_ID`
    /// if there is no such topic.
    pub fn delete_topic(&mut self, id: TopicId) -> BoxFuture<'_, Result<(), ClientError>> {
        Box::pin(async move {
            let request = DeleteTopicsRequest {
                topics: vec![DeleteTopicState { name: None, topic_id: id.0 }],
                timeout_ms: self.pool.timeout_ms(),
                ..Default::default()
            };
            let response = self.ask(&request).await?;
            let what = || format!("delete topic {id}");
            let result = response.responses.first().ok_or_else(|| no_result(what()))?;
            check_error_code(result.error_code, result.error_message.as_ref(), what)
        })
    }

    /// Increases the number of partitions to `count`. Returns `INVALID_PARTITIONS` if the topic already has as many.
    pub fn grow_topic<'a>(&'a mut self, name: &'a Str, count: i32) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let request = CreatePartitionsRequest {
                topics: vec![CreatePartitionsTopic { name: name.clone(), count, assignments: None }],
                timeout_ms: self.pool.timeout_ms(),
                ..Default::default()
            };
            let response = self.ask(&request).await?;
            let what = || format!("grow topic {name} to {count} partitions");
            let result = response.results.first().ok_or_else(|| no_result(what()))?;
            check_error_code(result.error_code, result.error_message.as_ref(), what)
        })
    }

    /// Returns the settings that were set on the topic itself.
    pub fn topic_config<'a>(
        &'a mut self,
        name: &'a Str,
    ) -> BoxFuture<'a, Result<BTreeMap<String, String>, ClientError>> {
        Box::pin(async move {
            let request = DescribeConfigsRequest {
                resources: vec![DescribeConfigsResource {
                    resource_type: TOPIC,
                    resource_name: name.clone(),
                    configuration_keys: None,
                }],
                ..Default::default()
            };
            let response = self.ask(&request).await?;
            let what = || format!("settings of topic {name}");
            let result = response.results.first().ok_or_else(|| no_result(what()))?;
            check_error_code(result.error_code, result.error_message.as_ref(), what)?;
            let set = result.configs.iter().filter(|config| config.config_source == DYNAMIC_TOPIC);
            Ok(set
                .filter_map(|config| Some((config.name.to_string(), config.value.as_ref()?.to_string())))
                .collect())
        })
    }

    /// Changes settings of a topic. `None` resets a setting to its default. Returns `INVALID_CONFIG` if a value is
    /// invalid.
    pub fn alter_topic_config<'a>(
        &'a mut self,
        name: &'a Str,
        changes: &'a BTreeMap<String, Option<String>>,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            self.alter_config(TOPIC, name, changes, || format!("set settings of topic {name}")).await
        })
    }

    /// Returns the dynamic default settings of all brokers. Sensitive and unknown ones have no value.
    pub fn broker_defaults(
        &mut self,
    ) -> BoxFuture<'_, Result<BTreeMap<String, Option<String>>, ClientError>> {
        Box::pin(async move {
            let resource = DescribeConfigsResource {
                resource_type: BROKER,
                resource_name: Str::default(),
                configuration_keys: None,
            };
            let response =
                self.ask(&DescribeConfigsRequest { resources: vec![resource], ..Default::default() }).await?;
            let what = || "settings of all brokers".to_owned();
            let result = response.results.first().ok_or_else(|| no_result(what()))?;
            check_error_code(result.error_code, result.error_message.as_ref(), what)?;
            Ok(result
                .configs
                .iter()
                .map(|one| (one.name.to_string(), one.value.as_ref().map(Str::to_string)))
                .collect())
        })
    }

    /// Changes the dynamic default settings of all brokers. `None` removes a setting.
    pub fn alter_broker_defaults<'a>(
        &'a mut self,
        changes: &'a BTreeMap<String, Option<String>>,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            self.alter_config(BROKER, &Str::default(), changes, || "set settings of all brokers".to_owned())
                .await
        })
    }

    async fn alter_config(
        &mut self,
        resource_type: i8,
        name: &Str,
        changes: &BTreeMap<String, Option<String>>,
        what: impl Fn() -> String,
    ) -> Result<(), ClientError> {
        let configs = changes.iter().map(|(key, value)| AlterableConfig {
            name: Str::from(key.as_str()),
            config_operation: if value.is_some() { SET } else { DELETE },
            value: value.as_deref().map(Str::from),
        });
        let request = IncrementalAlterConfigsRequest {
            resources: vec![AlterConfigsResource {
                resource_type,
                resource_name: name.clone(),
                configs: configs.collect(),
            }],
            ..Default::default()
        };
        let response = self.ask(&request).await?;
        let result = response.responses.first().ok_or_else(|| no_result(what()))?;
        check_error_code(result.error_code, result.error_message.as_ref(), what)
    }
}

pub(crate) fn no_result(what: String) -> ClientError {
    ClientError::Refused {
        what,
        code: ErrorCode::UnknownServerError,
        message: Some("the response contains no result".to_owned()),
    }
}
