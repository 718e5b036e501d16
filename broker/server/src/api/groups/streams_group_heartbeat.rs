//! StreamsGroupHeartbeat (KIP-1071): joins a streams group, stays in it or leaves it. The response has the tasks. The
//! broker creates the internal topics of the application in the name of the member.

use super::protocols;
use crate::{
    api::{call::Call, topics::auto_create::create_as_client},
    standby::members::check_join,
};
use futures::future::{Either, select};
use klamm_group::{Request, StreamsHeartbeatAnswer, streams_heartbeat_error};
use klamm_metadata::decide::{is_internal, is_legal};
use klamm_protocol::{
    ErrorCode, Refused, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
    create_topics_request::CreatableTopic, streams_group_heartbeat_request::Topology,
};
use klamm_security::acl::Operation;
use klamm_settings::STREAMS_VERSION;
use klamm_types::Str;
use std::{collections::BTreeSet, pin::pin, sync::Arc, time::Duration};

pub(super) const PROTOCOL: (&str, &str) = ("streams", STREAMS_VERSION);

/// The status of a group that lacks internal topics.
const MISSING_INTERNAL_TOPICS: i8 = 3;
/// The longest time for which the creation of topics delays a response. It goes on afterwards.
const CREATION_WAIT: Duration = Duration::from_secs(2);
/// The heartbeat interval of a member whose topics have just been created.
const SOON_MS: i32 = 100;

pub async fn handle(call: Arc<Call>, request: StreamsGroupHeartbeatRequest) -> StreamsGroupHeartbeatResponse {
    let group = request.group_id.clone();
    let allowed = protocols::check(&call, PROTOCOL, Operation::Read, &group).and_then(|()| {
        request.topology.iter().try_for_each(|topology| check_topics(&call, &group, topology))
    });
    let StreamsHeartbeatAnswer { mut response, missing } = match allowed {
        Ok(()) => call.ask_group(&group, Request::StreamsHeartbeat(request)).await,
        Err(refused) => streams_heartbeat_error(refused),
    };
    if !missing.is_empty() {
        let status =
            response.status.iter_mut().flatten().find(|status| status.status_code == MISSING_INTERNAL_TOPICS);
        match (create(&call, missing).await, status) {
            (Err(why), Some(status)) => {
                status.status_detail = Str::from(format!("{}; {why}", status.status_detail))
            }
            _ => response.heartbeat_interval_ms = response.heartbeat_interval_ms.min(SOON_MS),
        }
    }
    response
}

/// Only a member that joins sends its topology.
fn check_topics(call: &Call, group: &str, topology: &Topology) -> Result<(), Refused> {
    let mut names = BTreeSet::new();
    for one in &topology.subtopologies {
        names.extend(one.source_topics.iter().chain(&one.repartition_sink_topics));
        names.extend(
            one.repartition_source_topics.iter().chain(&one.state_changelog_topics).map(|topic| &topic.name),
        );
    }
    if let Some(name) = names.iter().find(|name| is_internal(name) || !is_legal(name)) {
        let why =
            if is_legal(name) { "is an internal topic of the brokers" } else { "is no name of a topic" };
        return Err(Refused::new(
            ErrorCode::StreamsInvalidTopology,
            format!("{name:.260} in the topology {why}"),
        ));
    }
    protocols::check_topics(call, names.iter().copied())?;
    check_join(&call.broker, group, || names.into_iter().cloned().collect())
}

/// The error is a text for the member, which logs it.
async fn create(call: &Arc<Call>, topics: Vec<CreatableTopic>) -> Result<(), String> {
    if !call.may_on_cluster(Operation::Create)
        && let Some(denied) =
            topics.iter().find(|topic| call.check_topic(Operation::Create, &topic.name).is_err())
    {
        return Err(format!("the client may not create {}", denied.name));
    }
    let (node, client) = (&call.broker.node, Arc::clone(call));
    let (done, created) = tokio::sync::oneshot::channel();
    node.world.spawn.spawn(
        "streams topics",
        Box::pin(async move { drop(done.send(create_as_client(&client, topics).await)) }),
    );
    match select(created, pin!(node.world.clock.sleep_until(node.now().plus(CREATION_WAIT)))).await {
        Either::Left((Ok(result), _)) => {
            result.map_err(|refused| format!("their creation has failed: {refused}"))
        }
        _ => Err("they are being created".to_owned()),
    }
}
