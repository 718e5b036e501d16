//! Restores topics from the backup of a Klamm cluster.

use crate::{Cluster, Result, refused};
use klamm_client::if_supported;
use klamm_evidence::TopicRestores;
use klamm_private::{ListRestores, RestoreOutcome, RestoreTopic};
use klamm_protocol::ErrorCode;
use klamm_types::{Str, Wall};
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

impl Cluster {
    /// Returns once the topic exists. [`Cluster::topic_restores`] tells when its groups have their offsets.
    pub fn restore_topic<'a>(&'a self, restore: &'a RestoreRequest) -> BoxFuture<'a, Result<RestoreOutcome>> {
        Box::pin(async move {
            let request = RestoreTopic {
                name: restore.new_name.as_ref().unwrap_or(&restore.topic).clone(),
                former: Some(restore.topic.clone()),
                time: restore.time.map(|time| format!("@{}", time.0).into()),
                id: restore.id.as_deref().map(Str::from),
                replace: restore.replaces.as_deref().map(Str::from),
                accept_loss: restore.accepts_loss.then(|| "true".into()),
                offsets: restore.skips_offsets.then(|| "false".into()),
                token: restore.token.as_deref().map(Str::from),
                timeout_ms: self.timeout_ms(),
                validate_only: false,
            };
            let what = format!("restore {}", restore.topic);
            let outcome = if_supported(self.call(None, &request).await?, &what)?;

            let text = "this cluster cannot restore topics in this way: it is Apache Kafka";
            outcome.ok_or_else(|| refused(what, ErrorCode::InvalidConfig, Some(text)))
        })
    }

    /// Lists the deleted and the restored topics. `None` for Apache Kafka.
    pub fn topic_restores(&self) -> BoxFuture<'_, Result<Option<TopicRestores>>> {
        Box::pin(async move { Ok(self.call(None, &ListRestores).await?.ok()) })
    }
}
