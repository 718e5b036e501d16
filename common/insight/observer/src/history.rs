//! Reads what the brokers remember. It needs no controller, and names the brokers that do not answer within `limit`.

use crate::{Rights, patience, reason, within};
use futures::future::join_all;
use klamm_advice::DENIED;
use klamm_client::{ClientError, if_supported};
use klamm_evidence::history::{
    Answers, NO_HISTORY, period::Period, rates::PastRates, timeline::Timeline, writers::Writers,
};
use klamm_private::{self as private, PrivateRequest};
use klamm_sdk::Cluster;
use std::time::Duration;

/// Returns the rates of a topic, or of all that the user may describe.
pub async fn past_rates(
    cluster: &Cluster,
    topic: Option<&str>,
    span: Duration,
    limit: Duration,
) -> PastRates {
    let span_millis = span.as_millis() as u64;
    let query = private::Rates { topic: topic.map(str::to_owned), span_millis };

    match ask_registered(cluster, &query, limit).await {
        Ok(answers) => PastRates::merge(span_millis, &answers),
        Err(error) => {
            PastRates { points: Vec::new(), gaps: vec![format!("Past rates are unknown: {error}.")] }
        }
    }
}

pub async fn writers(cluster: &Cluster, limit: Duration) -> Writers {
    let rights = tokio::time::timeout(limit, Rights::on_cluster(cluster)).await;
    if rights.is_ok_and(|rights| !rights.may_describe()) {
        let gap = format!("Producers are unknown: {DENIED} Describe on the cluster.");
        return Writers { gaps: vec![gap], ..Writers::default() };
    }

    match ask_live(cluster, &private::Writers, limit).await {
        Ok(answers) => Writers::merge(&answers),
        Err(error) => {
            Writers { gaps: vec![format!("Producers are unknown: {error}.")], ..Writers::default() }
        }
    }
}

/// Fails if no broker returns the metadata.
pub async fn timeline(cluster: &Cluster, period: Period) -> Result<Timeline, ClientError> {
    let answers = ask_registered(cluster, &private::Timeline(period), patience(cluster)).await?;
    Ok(Timeline::merge(period, &answers))
}

/// Like [`ask_live`], and names the fenced brokers as missing.
async fn ask_registered<R: PrivateRequest>(
    cluster: &Cluster,
    query: &R,
    limit: Duration,
) -> Result<Answers<R::Response>, ClientError> {
    let registered = within(2 * limit, "the cluster".to_owned(), "DescribeCluster", cluster.brokers());
    let (mut answers, registered) = futures::try_join!(ask_live(cluster, query, limit), registered)?;

    for broker in registered {
        answers.entry(broker.id.0).or_insert_with(|| Err("it is fenced".to_owned()));
    }
    Ok(answers)
}

async fn ask_live<R: PrivateRequest>(
    cluster: &Cluster,
    query: &R,
    limit: Duration,
) -> Result<Answers<R::Response>, ClientError> {
    let metadata =
        within(2 * limit, "the cluster".to_owned(), "Metadata", cluster.metadata(Some(&[]))).await?;

    let mut calls = Vec::new();
    for broker in &metadata.brokers {
        calls.push(within(
            limit,
            format!("broker {}", broker.id),
            "DescribeConfigs",
            cluster.call(Some(broker.id), query),
        ));
    }
    let responses = join_all(calls).await;

    let answers = responses.into_iter().map(|response| {
        let answer = response.and_then(|outcome| if_supported(outcome, "the history of a broker"));
        answer.map_err(|error| reason(&error))?.ok_or_else(|| NO_HISTORY.to_owned())
    });
    Ok(metadata.brokers.iter().map(|broker| broker.id.0).zip(answers).collect())
}
