//! What the commands about one node share: the quorum as the operator's plan takes it, and the wait for a condition.

use crate::output;
use anyhow::ensure;
use klamm_client::ClientError;
use klamm_plan::cluster::{ObservedMember, ObservedQuorum};
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, Metadata, Quorum, QuorumReplica};
use klamm_security::acl::{PatternType, ResourceType};
use klamm_types::{BrokerId, Str};
use std::{collections::BTreeSet, time::Duration};
use tokio::time::{Instant, sleep};

const INTERVAL: Duration = Duration::from_millis(500);

/// No topic has this character, so only the ACLs for all names apply to it.
const ANY_TOPIC: &str = "*";

pub enum Attempt<T> {
    Done(T),
    /// The attempt has changed something, or was too early to tell.
    Again,
    /// A sentence that says what must happen first.
    Wait(String),
}

/// Repeats an attempt until it is done, and tells each new reason to wait. An election or a broker that stops causes
/// errors, so they end it only if they last for the timeout.
pub async fn repeat<T>(
    cluster: &Cluster,
    mut attempt: impl AsyncFnMut() -> anyhow::Result<Attempt<T>>,
) -> anyhow::Result<T> {
    let mut told = String::new();
    let mut failing_since = None;
    loop {
        let outcome = attempt().await;
        failing_since = outcome.is_err().then(|| failing_since.unwrap_or_else(Instant::now));
        let is_late = failing_since.is_some_and(|since| since.elapsed() > cluster.timeout());

        match outcome {
            Ok(Attempt::Done(value)) => return Ok(value),
            Ok(Attempt::Wait(reason)) if reason != told => {
                output::progress(&reason);
                told = reason;
            }
            Err(error) if is_late || !is_retriable(&error) => return Err(error),
            Ok(_) | Err(_) => {}
        }
        sleep(INTERVAL).await;
    }
}

pub fn is_retriable(error: &anyhow::Error) -> bool {
    error.downcast_ref().is_some_and(ClientError::is_retriable)
}

pub fn members(quorum: &Quorum) -> ObservedQuorum {
    let member = |one: &QuorumReplica| ObservedMember {
        broker: one.id,
        directory: one.directory.to_string(),
        behind_millis: one.behind.map_or(u64::MAX, |behind| behind.as_millis() as u64),
    };

    ObservedQuorum {
        voters: quorum.voters().map(member).collect(),
        observers: quorum.observers().map(member).collect(),
    }
}

/// Fails if ACLs can hide a topic, because a node may have its only replica. Only an ACL's pattern can make a topic
/// differ from any other, so one name of each pattern is tried.
pub async fn all_topics(cluster: &Cluster) -> anyhow::Result<Metadata> {
    let acls = match cluster.acls().await {
        Err(error) if error.code() == Some(ErrorCode::SecurityDisabled) => Vec::new(),
        acls => acls?,
    };
    let patterns =
        acls.into_iter().map(|acl| acl.pattern).filter(|one| one.resource_type == ResourceType::Topic);
    let names = patterns.map(|pattern| match pattern.pattern_type {
        PatternType::Prefixed => format!("{}{ANY_TOPIC}", pattern.name).into(),
        _ => pattern.name,
    });
    let names: BTreeSet<Str> = names.chain([ANY_TOPIC.into()]).collect();

    let refused = cluster.metadata(Some(&Vec::from_iter(names))).await?.refused;
    ensure!(
        refused.values().all(|code| *code != ErrorCode::TopicAuthorizationFailed),
        "ACLs can hide topics from this user, and the node may have their only replicas: this command needs Describe \
         on all topics"
    );
    Ok(cluster.metadata(None).await?)
}

/// Returns true for a member of the quorum, and for a registered broker.
pub async fn is_known(cluster: &Cluster, node: BrokerId) -> anyhow::Result<bool> {
    let is_broker = cluster.brokers().await?.iter().any(|broker| broker.id == node);

    Ok(is_broker || cluster.quorum().await?.members.iter().any(|member| member.id == node))
}

pub fn unknown(node: BrokerId) -> String {
    format!(
        "there is no node {node}; `klamm cluster` lists the brokers, and `klamm cluster quorum` the controllers"
    )
}
