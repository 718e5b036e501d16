//! Reads the [`State`] of a cluster for `klamm-advice`, and the [`Traffic`](klamm_advice::Traffic) of its clients. It
//! uses Kafka's protocol and the permissions of one user, and changes nothing.
//!
//! A doctor is called when something is broken. So only the metadata is required, and each other part that fails
//! carries its reason instead. The requests run side by side, so that a broker that hangs costs few timeouts.

mod brokers;
mod groups;
mod topics;
mod traffic;

pub use traffic::traffic;

use futures::{future::join_all, join};
use klamm_advice::{State, Voter};
use klamm_client::ClientError;
use klamm_protocol::ErrorCode;
use klamm_sdk::Cluster;
use std::{
    sync::LazyLock,
    time::{Duration, Instant},
};

/// Fails if no broker returns the metadata.
pub async fn observe(cluster: &Cluster) -> Result<State, ClientError> {
    let began = now();
    let metadata = cluster.metadata(None).await?;
    let (answers, mut topics, registered, quorum) = join!(
        join_all(metadata.brokers.iter().map(|broker| brokers::ask(cluster, broker))),
        topics::observe(cluster, &metadata),
        cluster.brokers(),
        cluster.quorum(),
    );
    answers.iter().for_each(|answer| answer.set_sizes(&mut topics));
    let (groups, groups_missing) = groups::observe(cluster, &answers).await;
    let voters = quorum.map_err(|error| reason(&error)).map(|quorum| {
        let voters = quorum.members.iter().filter(|member| member.is_voter);
        voters.map(|voter| Voter { id: voter.id.0, behind: voter.behind }).collect()
    });
    let traffic = answers.iter().filter_map(|answer| Some((answer.id, answer.traffic.clone()?))).collect();
    Ok(State {
        began,
        ended: now(),
        fenced: registered
            .iter()
            .flatten()
            .filter(|broker| broker.fenced)
            .map(|broker| broker.id.0)
            .collect(),
        brokers: answers.into_iter().map(|answer| (answer.id, answer.broker)).collect(),
        voters,
        topics,
        groups,
        groups_missing,
        traffic: klamm_advice::Traffic { brokers: traffic },
    })
}

/// One clock for all observations of the process, whichever client has made them.
fn now() -> Duration {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    START.elapsed()
}

/// Says why a part of the state is unknown.
fn reason(error: &ClientError) -> String {
    match error.code() {
        Some(ErrorCode::ClusterAuthorizationFailed) => {
            "the user lacks the permission Describe on the cluster".to_owned()
        }
        _ => error.to_string(),
    }
}

fn check(code: i16, what: &str) -> Result<(), ClientError> {
    match ErrorCode::from_code(code).unwrap_or(ErrorCode::UnknownServerError) {
        ErrorCode::None => Ok(()),
        code => Err(ClientError::Refused { what: what.to_owned(), code, message: None }),
    }
}

/// The handlers of a web server can use only such futures. The compiler makes this check.
#[cfg(test)]
#[expect(dead_code)]
fn futures_are_send(cluster: &Cluster) -> impl Send {
    (observe(cluster), traffic(cluster))
}
