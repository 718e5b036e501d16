//! A broker tells the active controller that it knows a restored topic, and which of its coordinators are done.
//!
//! The report travels in DescribeConfigs. The resource is named `TOPIC_ID:BROKER`, and each key `PARTITION:EPOCH`.

use crate::state::Broker;
use klamm_broker_controller::Decision;
use klamm_metadata::{Image, decide::GroupRestore};
use klamm_protocol::{
    DescribeConfigsRequest, DescribeConfigsResponse, describe_configs_request::DescribeConfigsResource,
};
use klamm_types::{BrokerId, LeaderEpoch, PartitionIndex, TopicId};
use std::{collections::BTreeMap, str::FromStr, time::Duration};

pub(crate) const RESOURCE_TYPE: i8 = 89;

const TIMEOUT: Duration = Duration::from_secs(5);

/// The metadata shows the outcome, and the caller repeats the report until it does.
pub(super) async fn send(broker: &Broker, topic: TopicId, done: &BTreeMap<PartitionIndex, LeaderEpoch>) {
    let resource = DescribeConfigsResource {
        resource_type: RESOURCE_TYPE,
        resource_name: format!("{topic}:{}", broker.node.id).into(),
        configuration_keys: Some(
            done.iter().map(|(index, epoch)| format!("{index}:{epoch}").into()).collect(),
        ),
    };

    let leadership = broker.controller.leadership();
    if leadership.active {
        serve(broker, &resource).await;
    } else {
        let request = DescribeConfigsRequest { resources: vec![resource], ..Default::default() };
        let deadline = broker.node.now().plus(broker.controller.stretch(TIMEOUT));
        let _ = broker.channel.ask(&leadership, &request, deadline).await;
    }
}

pub(crate) async fn serve(broker: &Broker, resource: &DescribeConfigsResource) -> DescribeConfigsResponse {
    let done = resource.configuration_keys.iter().flatten().filter_map(|key| parse_pair(key));
    let done: Vec<_> = done.map(|(index, epoch)| (PartitionIndex(index), LeaderEpoch(epoch))).collect();

    if let Some((topic, sender)) = parse_pair(&resource.resource_name) {
        let advance = move |image: &Image| {
            let record = GroupRestore::advance(image, TopicId(topic), BrokerId(sender), &done);
            Decision { records: record.into_iter().collect(), answer: () }
        };
        let _ = broker.controller.decide(advance).await;
    }
    DescribeConfigsResponse::default()
}

fn parse_pair<T: FromStr>(text: &str) -> Option<(T, i32)> {
    let (first, second) = text.split_once(':')?;
    Some((first.parse().ok()?, second.parse().ok()?))
}
