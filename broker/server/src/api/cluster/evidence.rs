//! The keys of DescribeConfigs with which `klamm doctor` and the console ask for traffic, clients and machine
//! (docs/internals/health.md).

use crate::{api::call::Call, metrics::topic_traffic, monitor};
use klamm_evidence::{ClientActivity, Evidence, Process, Query};
use klamm_metadata::decide::{SCHEMAS, is_internal};
use klamm_protocol::{
    DescribeConfigsRequest, DescribeConfigsResponse, ErrorCode,
    describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult},
};
use klamm_security::acl::Operation;
use klamm_types::Str;

pub fn query_of(request: &DescribeConfigsRequest) -> Option<Query> {
    Query::from_key(key_of(request)?)
}

pub(super) fn key_of(request: &DescribeConfigsRequest) -> Option<&str> {
    let [resource] = &request.resources[..] else { return None };
    let [key] = resource.configuration_keys.as_deref()? else { return None };
    (resource.resource_type == Query::RESOURCE_TYPE && resource.resource_name.is_empty()).then_some(key)
}

pub async fn handle(call: &Call, query: Query) -> DescribeConfigsResponse {
    respond(query.key(), collect(call, query).await.map(Evidence::encode))
}

pub(super) fn respond(key: &'static str, values: Result<Vec<String>, ErrorCode>) -> DescribeConfigsResponse {
    let mut result = DescribeConfigsResult { resource_type: Query::RESOURCE_TYPE, ..Default::default() };
    let entry = |value: String| DescribeConfigsResourceResult {
        name: Str::from_static(key),
        value: Some(value.into()),
        read_only: true,
        ..Default::default()
    };
    match values {
        Ok(values) => result.configs = values.into_iter().map(entry).collect(),
        Err(code) => result.error_code = code.code(),
    }
    DescribeConfigsResponse { results: vec![result], ..Default::default() }
}

async fn collect(call: &Call, query: Query) -> Result<Evidence, ErrorCode> {
    let node = &call.broker.node;
    let mut evidence = Evidence { version: env!("CARGO_PKG_VERSION").to_owned(), ..Evidence::default() };
    match query {
        // The same permission shows the end offsets of a topic.
        Query::Traffic => {
            evidence.topics = topic_traffic(call.broker.shards.outbox());
            evidence.topics.retain(|name, _| {
                !is_internal(name) && name != SCHEMAS && call.check_topic(Operation::Describe, name).is_ok()
            });
        }
        // The same permission shows the log directories, and the names of users in ACLs.
        Query::Broker => {
            call.check_cluster(Operation::Describe)?;
            evidence = monitor::evidence::collect(&call.broker).await;
            evidence.clients = node.metrics.clients.report(node.now());
            evidence.process = node.world.usage().await.map(|usage| Process {
                cores: usage.cores,
                open_files: usage.open_files,
                open_files_max: usage.open_files_max,
                resident_bytes: usage.resident_bytes,
                swapped_bytes: usage.swapped_bytes,
                cpu_wait_micros: usage.cpu_wait_nanos / 1000,
            });
        }
    }
    Ok(evidence)
}

impl Call {
    /// Adds a request to the recent activity of its client.
    pub(crate) fn record_activity(&self, activity: &ClientActivity) {
        let user = self.client.principal.name();
        self.broker.node.metrics.clients.record(self.arrived, user, &self.client_id, activity);
    }
}
