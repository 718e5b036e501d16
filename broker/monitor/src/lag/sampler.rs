//! Samples the groups that this broker coordinates, for their history. Each round takes these steps:
//!
//! 1. The coordinators list their groups. The history admits those that fit into its memory.
//! 2. The leaders report the ends of the logs, each once for all groups. They are asked after the coordinators, so a
//!    correct commit is never beyond the end.
//! 3. Where an offset stands still, the leader counts the transaction markers after it. Where a group is behind, it
//!    tells the age of the first record.
//! 4. The history records each group.

use super::{
    Sample,
    leaders::{EARLIEST, LAST_STABLE, LATEST, ask_leaders},
    markers::BacklogCache,
    progress::{GroupSample, LogOffsets, Logs, Retention},
};
use crate::{Host, host::spawn_until};
use futures::future::join;
use klamm_advice::Group;
use klamm_net::ShutdownSignal;
use klamm_settings::keys;
use klamm_types::{Mono, TopicIdPartition};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, btree_map::Entry},
    sync::Arc,
    time::Duration,
};

const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(5);

/// Longer than the timeouts of all steps together.
const ROUND_TIMEOUT: Duration = Duration::from_secs(30);

/// Starts the sampling, unless the health checks are switched off. It ends with the shutdown signal.
pub fn start_sampling(broker: &Arc<dyn Host>, shutdown: &ShutdownSignal) {
    let interval = broker.settings().read(keys::KLAMM_HEALTH_INTERVAL_MS);
    if !interval.is_zero() {
        spawn_until(broker, "group history", shutdown, move |broker| run(broker, interval));
    }
}

/// Returns the groups of the last round, and the reason why some may be missing. They have only their trend.
pub(crate) fn observe_groups(broker: &dyn Host) -> (BTreeMap<String, Group>, Option<String>) {
    let history = broker.monitor().groups.lock();
    let trends = history.groups.trends();
    let groups = trends.map(|(id, trend)| (id.clone(), Group { trend: Some(trend), ..Group::default() }));

    (groups.collect(), history.missing.clone())
}

async fn run(broker: Arc<dyn Host>, interval: Duration) {
    let mut backlogs = BacklogCache::default();
    loop {
        let mut round = Box::pin(sample_all(&broker, &mut backlogs));
        if broker.world().deadline(broker.now().plus(ROUND_TIMEOUT), &mut round).await.is_err() {
            // An outdated trend must not pass for the present one. More rounds would queue up behind a hanging disk.
            broker.monitor().groups.lock().mark_outdated("the offsets of the groups were not read in time");
            round.await;
        }

        broker.world().sleep(interval).await;
    }
}

async fn sample_all(host: &Arc<dyn Host>, backlogs: &mut BacklogCache) {
    let broker = &**host;
    let deadline = broker.now().plus(COORDINATOR_TIMEOUT);
    let partitions = broker.group_coordinators();
    broker.monitor().groups.lock().begin_round(broker.now(), &partitions);

    let sample = Sample::take(broker, Sample::with_snapshots).await;
    let shares = sample.read_share_starts(host, deadline).await;
    let unloaded = sample.is_partial.then(|| "a coordinator has not loaded its groups".to_owned());
    let mut samples = GroupSample::split(broker, sample, shares);
    let omitted = admit(broker, &mut samples);

    let mut silent = None;
    let mut logs = read_logs(broker, &samples).await;
    logs.backlogs = backlogs.measure(broker, &samples, &logs).await;
    if !samples.is_empty() {
        let owner = Arc::clone(host);
        silent = broker.world().blocking(move || record(&*owner, &samples, &logs)).await;
    }

    broker.monitor().groups.lock().missing = omitted.or(unloaded).or(silent);
}

/// Keeps the groups that fit: those with members or a limit in a stable order, then the others by their last use.
fn admit(broker: &dyn Host, samples: &mut Vec<GroupSample>) -> Option<String> {
    let may_be_unused = |one: &GroupSample| one.snapshot.assignments.is_empty() && one.max_lag.is_none();
    samples.sort_by_key(|one| may_be_unused(one).then_some(Reverse(one.snapshot.used_at)));

    let sizes: Vec<_> = samples.iter().map(|one| (one.snapshot.id.clone(), one.size())).collect();
    let admitted =
        broker.monitor().groups.lock().groups.admit(sizes.iter().map(|(id, size)| (id.as_str(), *size)));
    samples.retain(|one| admitted.contains(one.snapshot.id.as_str()));

    let omitted = sizes.len() - samples.len();
    (omitted > 0).then(|| format!("the history has no room for {omitted} groups; delete unused groups"))
}

async fn read_logs(broker: &dyn Host, samples: &[GroupSample]) -> Logs {
    let mut lowest = BTreeMap::new();
    for (id, position) in samples.iter().flat_map(GroupSample::positions) {
        let committed = position.committed();
        lowest.entry(id).and_modify(|lowest| *lowest = committed.min(*lowest)).or_insert(committed);
    }
    // Discarded records may be anywhere in the log.
    lowest.extend(samples.iter().flat_map(|one| one.discards.keys()).map(|id| (*id, None)));

    let ids: Vec<TopicIdPartition> = lowest.keys().copied().collect();
    let ends = ask_leaders(broker, &ids, LATEST).await;

    // The other two offsets only matter to a group that is behind.
    let is_behind = |id: &TopicIdPartition| ends[id].is_ok_and(|end| lowest[id].unwrap_or(0) < end.0);
    let behind: Vec<_> = ids.into_iter().filter(is_behind).collect();
    let (starts, stables) =
        join(ask_leaders(broker, &behind, EARLIEST), ask_leaders(broker, &behind, LAST_STABLE)).await;

    let image = broker.image();
    let mut retentions = BTreeMap::new();
    for id in ends.keys().map(|id| id.topic) {
        if let (Entry::Vacant(entry), Some(topic)) = (retentions.entry(id), image.topic_by_id(id)) {
            entry.insert(Retention::of(&broker.topic_settings(&image, topic)));
        }
    }

    let complete = ends.into_iter().filter_map(|(id, end)| {
        let start = starts.get(&id).copied().transpose().ok()?.map_or(0, |start| start.0);
        let stable = stables.get(&id).copied().unwrap_or(end).ok()?.0;
        let end = end.ok()?.0;
        Some((id, LogOffsets { start: start.min(end), stable: stable.min(end), end }))
    });
    Logs { offsets: complete.collect(), retentions, backlogs: BTreeMap::new() }
}

/// Returns the reason why a sample is incomplete.
fn record(broker: &dyn Host, samples: &[GroupSample], logs: &Logs) -> Option<String> {
    let clocks = broker.world().clock.now();
    let now = clocks.mono.since(Mono(0));
    let mut unknown = None;
    for sample in samples {
        let mut group = sample.to_group(logs);
        let facts = sample.facts(clocks, logs);
        broker.monitor().groups.lock().groups.record(now, &sample.snapshot.id, &group, &facts);
        unknown = unknown.or(group.unknown.pop_first());
    }
    unknown.map(|(topic, index)| format!("no leader answers for {topic}-{index}"))
}
