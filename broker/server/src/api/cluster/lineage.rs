//! The key of DescribeConfigs with which a Connect worker reads the lineage of its topics (docs/internals/bucket.md).

use crate::api::call::Call;
use klamm_metadata::{Resource, ResourceKind};
use klamm_protocol::{
    DescribeConfigsRequest, DescribeConfigsResponse,
    describe_configs_request::DescribeConfigsResource,
    describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult},
};
use klamm_security::acl::Operation;
use klamm_types::{Lineage, Str};
use std::collections::BTreeSet;

/// Returns `None` for any other request.
pub fn answer(call: &Call, request: &DescribeConfigsRequest) -> Option<DescribeConfigsResponse> {
    let is_query = |resource: &DescribeConfigsResource| {
        resource.resource_type == ResourceKind::Topic.wire()
            && matches!(resource.configuration_keys.as_deref(), Some([key]) if key == Lineage::KEY)
    };
    if !request.resources.iter().all(is_query) {
        return None;
    }

    let names: BTreeSet<_> = request.resources.iter().map(|resource| &resource.resource_name).collect();
    let results = names.into_iter().map(|name| describe(call, name)).collect();
    Some(DescribeConfigsResponse { results, ..Default::default() })
}

/// It needs only Describe, which each consumer has. The key itself has the topic's id, or no value for a topic that is
/// unknown or hidden. That tells such an answer from one of a broker without lineages.
fn describe(call: &Call, name: &Str) -> DescribeConfigsResult {
    let entry = |name: Str, value| DescribeConfigsResourceResult {
        name,
        value,
        read_only: true,
        ..Default::default()
    };
    let image = call.broker.metadata.image();
    let topic = image.topic(name).filter(|_| call.check_topic(Operation::Describe, name).is_ok());

    let mut configs = vec![entry(Lineage::KEY.into(), topic.map(|topic| topic.id.to_string().into()))];
    for (key, value) in image.config(&Resource::topic(name.clone())) {
        if topic.is_some() && key.starts_with(Lineage::KEY) {
            configs.push(entry(key.clone(), Some(value.clone())));
        }
    }

    DescribeConfigsResult {
        resource_type: ResourceKind::Topic.wire(),
        resource_name: name.clone(),
        configs,
        ..Default::default()
    }
}
