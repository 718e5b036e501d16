//! Restores topics from the backup of a Klamm cluster.

use crate::{Cluster, Result, refused};
use klamm_client::{check_error_code, no_result};
use klamm_evidence::{Query, TopicRestores};
use klamm_protocol::{
    CreateTopicsRequest, DescribeConfigsRequest, ErrorCode,
    create_topics_request::{CreatableTopic, CreatableTopicConfig},
    describe_configs_request::DescribeConfigsResource,
};
use klamm_types::{Str, TopicId, Wall};
use klamm_world::BoxFuture;

/// Without an id and a time it selects the most recently deleted topic of the name.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestoreRequest {
    /// The name in the backup.
    pub topic: Str,
    pub new_name: Option<Str>,
    /// The id of a deleted topic.
    pub id: Option<String>,
    pub time: Option<Wall>,
    /// The id of the live topic that the restored one replaces.
    pub replaces: Option<String>,
    /// Consent to a restore that is known to lack records.
    pub accepts_loss: bool,
    pub skips_offsets: bool,
    /// The cluster stores it with the topic, as proof that this request was carried out.
    pub token: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreOutcome {
    pub id: TopicId,
    /// The time of the restore point.
    pub time: Wall,
    /// Groups get their offsets back.
    pub has_offsets: bool,
    pub warnings: Vec<String>,
}

impl RestoreRequest {
    /// Leaves out the defaults, because earlier versions know only the first two settings.
    fn to_topic(&self) -> CreatableTopic {
        let settings = [
            ("klamm.restore.topic", Some(self.topic.to_string())),
            ("klamm.restore.time", self.time.map(|time| format!("@{}", time.0))),
            ("klamm.restore.id", self.id.clone()),
            ("klamm.restore.replace", self.replaces.clone()),
            ("klamm.restore.accept.loss", self.accepts_loss.then(|| "true".to_owned())),
            ("klamm.restore.offsets", self.skips_offsets.then(|| "false".to_owned())),
            ("klamm.restore.token", self.token.clone()),
        ];
        let configs = settings.into_iter().filter_map(|(name, value)| {
            Some(CreatableTopicConfig { name: name.into(), value: Some(value?.into()) })
        });

        CreatableTopic {
            name: self.new_name.as_ref().unwrap_or(&self.topic).clone(),
            num_partitions: -1,
            replication_factor: -1,
            configs: configs.collect(),
            ..Default::default()
        }
    }
}

impl Cluster {
    /// Returns once the topic exists. [`Cluster::topic_restores`] tells when its groups have their offsets.
    pub fn restore_topic<'a>(&'a self, restore: &'a RestoreRequest) -> BoxFuture<'a, Result<RestoreOutcome>> {
        Box::pin(async move {
            let topics = vec![restore.to_topic()];
            let request = CreateTopicsRequest { topics, timeout_ms: self.timeout_ms(), validate_only: false };
            let what = || format!("restore {}", restore.topic);
            let result = self.ask(&request).await?.topics.pop().ok_or_else(|| no_result(what()))?;

            if result.error_code == ErrorCode::InvalidConfig.code() {
                let text =
                    "this cluster cannot restore topics in this way: it is Apache Kafka, or an earlier Klamm";
                return Err(refused(what(), ErrorCode::InvalidConfig, Some(text)));
            }
            check_error_code(result.error_code, result.error_message.as_ref(), what)?;

            let values = |name: &'static str| {
                let named = result.configs.iter().flatten().filter(move |one| one.name == name);
                named.filter_map(|one| one.value.as_deref())
            };
            let time = values("klamm.restore.time").find_map(|text| text.strip_prefix('@')?.parse().ok());
            Ok(RestoreOutcome {
                id: TopicId(result.topic_id),
                time: Wall(time.ok_or_else(|| no_result(what()))?),
                has_offsets: values("klamm.restore.offsets").any(|value| value == "true"),
                warnings: values("klamm.restore.warning").map(str::to_owned).collect(),
            })
        })
    }

    /// Lists the deleted and the restored topics. `None` for Apache Kafka and earlier versions of Klamm.
    pub fn topic_restores(&self) -> BoxFuture<'_, Result<Option<TopicRestores>>> {
        Box::pin(async move {
            let resource = DescribeConfigsResource {
                resource_type: Query::RESOURCE_TYPE,
                resource_name: Str::default(),
                configuration_keys: Some(vec![TopicRestores::KEY.into()]),
            };
            let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
            let response = self.ask(&request).await?;

            let entries = response.results.iter().flat_map(|result| &result.configs);
            Ok(TopicRestores::decode(entries.filter_map(|entry| entry.value.as_deref())))
        })
    }
}
