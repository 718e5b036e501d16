//! Tells from a worker's status which connectors run.

use super::{definition::Entry, rest::Rest};
use crate::output;
use futures::future::join_all;
use klamm_operator_api::TargetState;
use klamm_plan::{
    connect::is_sink,
    connector::{Instance, Progress, root_cause},
};
use klamm_sdk::Cluster;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

const INTERVAL: Duration = Duration::from_millis(200);
/// A task is `RUNNING` before it has touched its system, and keeps its old status for a moment after a change.
const STEADY_MIN: Duration = Duration::from_secs(2);
/// The time for a task to get over an error that it retries.
const RETRY_MAX: Duration = Duration::from_secs(10);
/// After this time, the status alone decides about a sink without a group here. It may read another cluster.
const JOIN_MAX: Duration = Duration::from_secs(30);
const WAIT_MAX: Duration = Duration::from_secs(60);
/// A wait that takes longer is announced.
const SILENCE_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Reached(TargetState),
    Starting(&'static str),
    Retrying(String),
    Failed(String),
}

/// Says what a step waits for, if it takes long.
pub async fn announce<T>(title: &str, step: impl Future<Output = T>) -> T {
    let mut step = std::pin::pin!(step);
    if let Ok(outcome) = tokio::time::timeout(SILENCE_MAX, &mut step).await {
        return outcome;
    }
    output::progress(format_args!("waiting for {title}"));
    step.await
}

fn verdict(entry: &Entry, found: Option<&Instance>) -> Verdict {
    let Some(found) = found else { return Verdict::Starting("the worker has no status of it") };
    // Without a new file, a connector that somebody has paused stays so.
    let target = if entry.is_new { entry.definition.state } else { found.target().unwrap_or_default() };
    match found.progress(target, |job| job.state) {
        Progress::Failed { trace, .. } => {
            Verdict::Failed(trace.map_or("it has failed", root_cause).to_owned())
        }
        Progress::Retrying { trace, .. } => Verdict::Retrying(root_cause(trace).to_owned()),
        Progress::OtherState => Verdict::Starting("it has not reached its state"),
        Progress::NoTask => Verdict::Starting("it has no task"),
        Progress::Reached => Verdict::Reached(target),
    }
}

/// A sink may first touch its system when it gets partitions. Until then it is `RUNNING` without an error, also in each
/// new attempt after one.
fn is_joining(entry: &Entry, stable_groups: &BTreeSet<String>) -> bool {
    let config = &entry.definition.config;
    let group = config.get("consumer.override.group.id").cloned();
    is_sink(config) && !stable_groups.contains(&group.unwrap_or_else(|| format!("connect-{}", entry.name)))
}

async fn stable_groups(client: &Cluster) -> BTreeSet<String> {
    let groups = client.groups().await.unwrap_or_default(); // lacks those of a coordinator that loads
    groups.iter().filter(|group| group.state.as_str() == "Stable").map(|group| group.id.to_string()).collect()
}

/// Prints the connectors that are in their state and those that wait. Returns the failures.
pub async fn report(rest: &Rest, client: &Cluster, entries: &[&Entry]) -> anyhow::Result<Vec<String>> {
    if entries.is_empty() {
        return Ok(Vec::new());
    }
    let verdicts = steady_verdicts(rest, client, entries).await?;
    let all = rest.connectors().await?;
    let confirmed = entries
        .iter()
        .zip(verdicts)
        .map(|(entry, verdict)| announce(&entry.title, confirm(rest, all.get(&entry.name), verdict)));

    let mut failures = Vec::new();
    for (entry, verdict) in entries.iter().zip(join_all(confirmed).await) {
        match verdict {
            Verdict::Reached(state) => output::progress(success(entry, state)),
            Verdict::Starting(cause) => output::progress(format_args!("{} waits: {cause}", entry.title)),
            Verdict::Retrying(cause) => {
                output::progress(format_args!("{} waits: {}", entry.title, entry.without_secrets(cause)));
            }
            Verdict::Failed(cause) => failures.push(entry.failure(cause)),
        }
    }
    Ok(failures)
}

/// A status without an error does not show that the system of a connector answers.
async fn confirm(rest: &Rest, found: Option<&Instance>, verdict: Verdict) -> Verdict {
    match (&verdict, found) {
        (Verdict::Reached(TargetState::Running) | Verdict::Starting(_), Some(found)) => {
            rest.outage(&found.settings).await.map_or(verdict, Verdict::Retrying)
        }
        _ => verdict,
    }
}

async fn steady_verdicts(rest: &Rest, client: &Cluster, entries: &[&Entry]) -> anyhow::Result<Vec<Verdict>> {
    let mut announced = BTreeSet::new();
    let began = Instant::now();
    let mut changed = began;
    let mut verdicts = Vec::new();
    let mut causes = BTreeMap::<&str, String>::new();
    loop {
        let all = rest.connectors().await?;
        let groups = stable_groups(client).await;
        let mut current = Vec::new();
        for entry in entries {
            let mut verdict = verdict(entry, all.get(&entry.name));
            if let Verdict::Retrying(cause) = &verdict {
                causes.insert(&entry.name, cause.clone());
            } else if verdict == Verdict::Reached(TargetState::Running) && is_joining(entry, &groups) {
                match causes.get(entry.name.as_str()) {
                    Some(cause) => verdict = Verdict::Retrying(cause.clone()),
                    None if began.elapsed() < JOIN_MAX => verdict = Verdict::Starting("it has no partitions"),
                    None => {}
                }
            }

            let is_pending = matches!(verdict, Verdict::Starting(_) | Verdict::Retrying(_));
            if is_pending && began.elapsed() > SILENCE_MAX && announced.insert(&entry.name) {
                output::progress(format_args!("waiting for {}", entry.title));
            }
            current.push(verdict);
        }

        if !current.iter().map(std::mem::discriminant).eq(verdicts.iter().map(std::mem::discriminant)) {
            changed = Instant::now();
        }
        verdicts = current;

        let is_steady = verdicts.iter().all(|verdict| match verdict {
            Verdict::Reached(_) | Verdict::Failed(_) => changed.elapsed() > STEADY_MIN,
            Verdict::Retrying(_) => began.elapsed() > RETRY_MAX && changed.elapsed() > STEADY_MIN,
            Verdict::Starting(_) => false,
        });
        if is_steady || began.elapsed() > WAIT_MAX {
            return Ok(verdicts);
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

fn success(entry: &Entry, state: TargetState) -> String {
    match (state, &entry.place) {
        (TargetState::Running, Some(place)) => format!("{} is in {place}", entry.title),
        (TargetState::Running, None) => format!("{} runs", entry.title),
        (TargetState::Paused, _) => format!("{} is paused", entry.title),
        (TargetState::Stopped, _) => format!("{} is stopped", entry.title),
    }
}
