//! Reads which topics have clients. A broker that does not answer is an error, because it may have them.

use crate::error::Error;
use futures::future::join_all;
use klamm_advice::Counters;
use klamm_client::{ClientError, if_supported};
use klamm_plan::topic::{ANY_USER, Counts, LastRequests, TrafficSample};
use klamm_private::Traffic;
use klamm_protocol::ErrorCode;
use klamm_sdk::Cluster;
use klamm_types::Str;
use std::collections::{BTreeMap, BTreeSet};

const CONCURRENT_GROUPS: usize = 16;

/// The counters by topic.
pub(crate) type TopicTraffic = BTreeMap<String, TrafficSample>;

/// By topic, the groups whose members consume it.
pub(crate) type TopicGroups = BTreeMap<String, BTreeSet<String>>;

pub(super) async fn traffic(client: &Cluster) -> Result<TopicTraffic, Error> {
    let live = client.metadata(Some(&[])).await?.brokers;
    let answers = klamm_observer::traffic(client).await?.brokers;
    if let Some(silent) = live.iter().find(|broker| !answers.contains_key(&broker.id.0)) {
        return Err(Error::Unreadable(format!("broker {} does not report its traffic", silent.id)));
    }

    let mut all = TopicTraffic::new();
    for (broker, answer) in answers {
        match answer.counters {
            Counters::Topics(topics) => {
                for (topic, traffic) in topics {
                    let counts = Counts { produced: traffic.bytes_in, consumed: traffic.bytes_out };
                    all.entry(topic).or_default().insert(broker, counts);
                }
            }
            Counters::EndOffsets(ends) => {
                for ((topic, _), end) in ends {
                    all.entry(topic).or_default().entry(broker).or_default().produced += end.unsigned_abs();
                }
            }
        }
    }
    Ok(all)
}

/// Brokers of earlier versions report none.
pub(super) async fn last_requests(client: &Cluster) -> Result<LastRequests, Error> {
    let seconds = |millis: u64| i64::try_from(millis / 1000).unwrap_or(i64::MAX);

    let mut all = LastRequests::default();
    for broker in client.metadata(Some(&[])).await?.brokers {
        let answer = client.call(Some(broker.id), &Traffic).await?;
        let Some(mut evidence) = if_supported(answer, "the traffic of a broker")? else { continue };

        if evidence.denied_users.is_empty() {
            evidence.denied_users.extend(evidence.denied_millis.map(|millis| (ANY_USER.to_owned(), millis)));
        }
        for (user, millis) in evidence.denied_users {
            let least = all.denials.entry(user).or_insert(i64::MAX);
            *least = seconds(millis).min(*least);
        }

        for (topic, millis) in evidence.unused_millis {
            let users = evidence.topic_users.remove(&topic).unwrap_or_else(|| vec![ANY_USER.to_owned()]);
            all.users.entry(topic.clone()).or_default().extend(users);

            let least = all.topics.entry(topic).or_insert(i64::MAX);
            *least = seconds(millis).min(*least);
        }
    }
    Ok(all)
}

pub(super) async fn groups(client: &Cluster) -> Result<TopicGroups, Error> {
    let (mut groups, silent) = client.groups_and_silent_brokers().await?;
    if let Some(broker) = silent.first() {
        return Err(Error::Unreadable(format!("broker {broker} does not list its groups")));
    }
    groups.retain(|group| group.state != "Empty");

    let mut all = TopicGroups::new();
    for chunk in groups.chunks(CONCURRENT_GROUPS) {
        let mut calls = Vec::new();
        for group in chunk {
            calls.push(topics_of(client, &group.id));
        }

        for (group, topics) in chunk.iter().zip(join_all(calls).await) {
            match topics {
                Err(error) if error.code() == Some(ErrorCode::GroupIdNotFound) => {} // it has just ended
                topics => {
                    for topic in topics? {
                        all.entry(topic.to_string()).or_default().insert(group.id.to_string());
                    }
                }
            }
        }
    }
    Ok(all)
}

async fn topics_of(client: &Cluster, group: &Str) -> Result<Vec<Str>, ClientError> {
    let described = client.describe_group(group).await?;

    // A group has no assignment while it rebalances, and that of a streams group names no topics.
    let is_streams = described.members.iter().any(|member| member.protocol == "streams");
    if !described.members.is_empty() && (is_streams || described.state != "Stable") {
        return Ok(client.group_progress(group).await?.offsets.into_keys().map(|(topic, _)| topic).collect());
    }

    Ok(described.members.into_iter().flat_map(|member| member.assignment).map(|(topic, _)| topic).collect())
}
