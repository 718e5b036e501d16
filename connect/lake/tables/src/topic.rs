//! The requests of a task about its topic.

use klamm_connect_api::{Error, Result};
use klamm_connect_commits::Bounds;
use klamm_sdk::{Cluster, ConfigResource, Topic};
use klamm_types::Str;
use std::{collections::BTreeMap, fmt::Display};

pub struct Source {
    pub cluster: Cluster,
    pub name: Str,
}

fn retriable(error: impl Display) -> Error {
    Error::Retriable(error.to_string())
}

impl Source {
    pub async fn describe(&self) -> Result<Topic> {
        self.cluster.topic(&self.name).await.map_err(retriable)
    }

    pub async fn bounds(&self, topic: &Topic) -> Result<BTreeMap<i32, Bounds>> {
        let keys: Vec<_> =
            topic.partitions.iter().map(|partition| (topic.name.clone(), partition.index)).collect();
        let marks = self.cluster.all_watermarks(&keys).await.map_err(retriable)?;
        Ok(marks
            .into_iter()
            .map(|((_, index), marks)| (index.0, Bounds { start: marks.start.0, end: marks.end.0 }))
            .collect())
    }

    pub async fn is_compacted(&self, topic: &Topic) -> Result<bool> {
        let settings =
            self.cluster.configs(&ConfigResource::Topic(topic.name.clone())).await.map_err(retriable)?;
        let policy = settings.into_iter().find(|setting| setting.name == "cleanup.policy");
        Ok(policy.and_then(|policy| policy.value).is_some_and(|policy| policy.contains("compact")))
    }
}
