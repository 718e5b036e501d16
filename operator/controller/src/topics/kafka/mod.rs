//! Requests to Kafka for many topics at once.

mod change;
mod footprints;
mod read;
mod usage;

pub(crate) use usage::{TopicGroups, TopicTraffic};

use super::TopicName;
use crate::{context::Context, error::Error, observe};
use klamm_client::{ClientError, required};
use klamm_plan::{
    budget::Footprint,
    cluster::Names,
    topic::{LastRequests, ObservedTopic, Step, TopicRestores},
};
use klamm_private::DescribeStandby;
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, Str};
use std::collections::{BTreeMap, BTreeSet};

/// Resource type of topics in config requests.
const TOPIC_RESOURCE: i8 = 2;
/// Time for the active controller to complete a request.
const TIMEOUT_MILLIS: i32 = 10_000;

/// The topics to read, with the names of the settings to read.
pub(crate) type Query = BTreeMap<TopicName, Vec<String>>;

/// The errors of single topics in a response.
pub(crate) type TopicErrors = BTreeMap<TopicName, ClientError>;

/// The same by topic id.
pub(crate) type DeletionErrors = BTreeMap<String, ClientError>;

#[derive(Default)]
pub(crate) struct Snapshot {
    pub(crate) topics: BTreeMap<TopicName, ObservedTopic>,
    /// Racks of the live brokers.
    pub(crate) racks: BTreeMap<BrokerId, Option<String>>,
}

pub(crate) trait Kafka: Sync {
    /// Returns the high watermark of the metadata log. It stays the same while nothing changes.
    fn metadata_offset(&self) -> impl Future<Output = Result<i64, Error>> + Send;

    fn read(&self, query: &Query) -> impl Future<Output = Result<Snapshot, Error>> + Send;

    fn restores(&self) -> impl Future<Output = Result<TopicRestores, Error>> + Send;

    fn change(
        &self,
        steps: &BTreeMap<TopicName, Step>,
    ) -> impl Future<Output = Result<TopicErrors, Error>> + Send;

    fn traffic(&self) -> impl Future<Output = Result<TopicTraffic, Error>> + Send;

    fn last_requests(&self) -> impl Future<Output = Result<LastRequests, Error>> + Send;

    fn groups(&self) -> impl Future<Output = Result<TopicGroups, Error>> + Send;

    /// Reads all topics with a tenant's prefix.
    fn footprints(
        &self,
        prefix: &str,
    ) -> impl Future<Output = Result<BTreeMap<String, Footprint>, Error>> + Send;

    /// Returns the copies on a standby whose topic the source no longer has.
    fn deleted_in_source(&self) -> impl Future<Output = Result<BTreeSet<String>, Error>> + Send;

    /// Deletes topics by id, and returns the errors of single topics.
    fn delete(&self, ids: &[String]) -> impl Future<Output = Result<DeletionErrors, Error>> + Send;
}

pub(crate) struct Brokers<'a> {
    pub(crate) context: &'a Context,
    pub(crate) names: &'a Names,
}

impl Kafka for Brokers<'_> {
    async fn metadata_offset(&self) -> Result<i64, Error> {
        let admin = observe::admin(self.context, self.names).await?;
        let offset = admin.client().await.quorum().await.map(|quorum| quorum.high_watermark.0);
        if offset.is_err() {
            self.context.admins.forget(self.names).await; // the Cluster may have other brokers now
        }
        Ok(offset?)
    }

    async fn read(&self, query: &Query) -> Result<Snapshot, Error> {
        let admin = observe::admin(self.context, self.names).await?;
        Ok(read::topics(&*admin.client().await, query).await?)
    }

    async fn restores(&self) -> Result<TopicRestores, Error> {
        let admin = observe::admin(self.context, self.names).await?;
        Ok(admin.client().await.topic_restores().await?.unwrap_or_default())
    }

    async fn change(&self, steps: &BTreeMap<TopicName, Step>) -> Result<TopicErrors, Error> {
        let admin = observe::admin(self.context, self.names).await?;
        Ok(change::carry_out(&*admin.client().await, steps).await?)
    }

    async fn traffic(&self) -> Result<TopicTraffic, Error> {
        let admin = observe::admin(self.context, self.names).await?;
        usage::traffic(&*admin.client().await).await
    }

    async fn last_requests(&self) -> Result<LastRequests, Error> {
        let admin = observe::admin(self.context, self.names).await?;
        usage::last_requests(&*admin.client().await).await
    }

    async fn groups(&self) -> Result<TopicGroups, Error> {
        let admin = observe::admin(self.context, self.names).await?;
        usage::groups(&*admin.client().await).await
    }

    async fn footprints(&self, prefix: &str) -> Result<BTreeMap<String, Footprint>, Error> {
        let admin = observe::admin(self.context, self.names).await?;
        footprints::read(&*admin.client().await, prefix).await
    }

    async fn deleted_in_source(&self) -> Result<BTreeSet<String>, Error> {
        let client = observe::admin(self.context, self.names).await?.concurrent_client();
        let report = required(client.call(None, &DescribeStandby).await?, "the copies")?;

        Ok(report.topics.into_iter().filter(|one| one.is_deleted_in_source).map(|one| one.name).collect())
    }

    async fn delete(&self, ids: &[String]) -> Result<DeletionErrors, Error> {
        let admin = observe::admin(self.context, self.names).await?;
        change::delete(&*admin.client().await, ids).await
    }
}

fn check(code: i16, message: Option<Str>, action: &str, object: &str) -> Result<(), ClientError> {
    match ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::Refused {
            what: format!("{action} {object}"),
            code,
            message: message.map(|text| text.to_string()),
        }),
    }
}
