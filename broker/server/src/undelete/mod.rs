//! A broker's part in the restore of a topic: it gives the groups that it coordinates their offsets back.
//! `docs/internals/undelete.md` has the protocol.

mod closing;
pub(crate) mod report;
mod saved;

pub(crate) use closing::ClosedTopics;

use crate::state::Broker;
use futures::{StreamExt, future::join_all, stream::FuturesUnordered};
use klamm_coordinator::BadLog;
use klamm_group::{Context, Request, ShareRequest, ShareResponse, UnrestoredGroups};
use klamm_metadata::{
    Image, Topic,
    decide::{GroupRestore, Origin},
};
use klamm_net::ShutdownSignal;
use klamm_protocol::{ErrorCode, Refused};
use klamm_share::{Operation, Progress};
use klamm_share_runtime::ask_until;
use klamm_tiering::{BucketError, report_group_restore};
use klamm_types::{LeaderEpoch, PartitionIndex, Str, TopicId, TopicIdPartition};
use parking_lot::Mutex;
use saved::{SavedGroups, SavedTopic};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

const POLL: Duration = Duration::from_millis(200);

/// A restore that takes longer is a failure of the bucket in the health checks. Slow members are fenced before.
const OVERDUE_AFTER: Duration = Duration::from_secs(45);

const SHARE_STATE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, thiserror::Error)]
enum RestoreError {
    #[error(transparent)]
    Bucket(#[from] BucketError),
    #[error("the saved log of a coordinator cannot be read: {0}")]
    Log(#[from] BadLog),
    #[error("a coordinator answers: {0}")]
    Coordinator(Refused),
    #[error("the changes of group {0:?} are not committed")]
    Group(Str),
}

/// The coordinators of this broker that are done, with their leader epochs.
type Done = Mutex<BTreeMap<PartitionIndex, LeaderEpoch>>;

pub(crate) fn start(broker: &Arc<Broker>, shutdown: &ShutdownSignal) {
    if broker.node.settings.is_broker() && broker.bucket.is_configured() {
        broker.spawn_until("undelete", shutdown, run);
    }
}

/// Returns true while consumers must not read the topic.
pub(crate) fn holds_readers(broker: &Broker, topic: TopicId) -> bool {
    if !broker.groups.has_restores() {
        return false;
    }

    let image = broker.metadata.image();
    pending(&image, topic).is_some_and(|pending| pending.holds_readers(&image))
}

fn pending(image: &Image, topic: TopicId) -> Option<GroupRestore> {
    GroupRestore::of(image, &image.topic_by_id(topic)?.name)
}

async fn run(broker: Arc<Broker>) {
    let mut running = BTreeSet::new();
    let mut restores = FuturesUnordered::new();
    loop {
        let changed = broker.metadata.changed();
        let image = broker.metadata.image();
        for topic in Origin::own_restores(&image).filter_map(|id| image.topic_by_id(id)) {
            if pending(&image, topic.id).is_some() && running.insert(topic.id) {
                restores.push(restore_topic(&broker, Arc::clone(&image), Arc::clone(topic)));
            }
        }

        // The search above visits the settings of all topics, so it does not follow each change.
        let pause = futures::future::join(changed, broker.node.world.sleep(POLL));
        tokio::select! {
            biased;
            Some(topic) = restores.next() => {
                running.remove(&topic);
            }
            _ = pause => {}
        }
    }
}

/// Ends when all brokers are done, because this one may become the coordinator of further groups until then.
async fn restore_topic(broker: &Arc<Broker>, image: Arc<Image>, topic: Arc<Topic>) -> TopicId {
    let id = topic.id;
    let saved = SavedTopic::new(broker, &image, topic);
    let done = Done::default();

    let mut coordinators = Vec::new();
    for index in pending(&image, id).map(|pending| pending.coordinators).unwrap_or_default() {
        coordinators.push(follow_coordinator(broker, &saved, index, &done));
    }
    drop(image);

    let work = async {
        join_all(coordinators).await;
        std::future::pending().await
    };
    tokio::select! {
        biased;
        () = report_until_restored(broker, &saved, &done) => {}
        () = work => {}
    }
    id
}

async fn report_until_restored(broker: &Broker, saved: &SavedTopic<'_>, done: &Done) {
    let Topic { id, name, .. } = &*saved.topic;
    let overdue = broker.node.now().plus(OVERDUE_AFTER);
    while let Some(pending) = pending(&broker.metadata.image(), *id) {
        let mut news = done.lock().clone();
        news.retain(|index, _| pending.coordinators.contains(index));
        // Each report also lets the controller stop waiting for fenced brokers.
        if !news.is_empty() || !pending.brokers.is_empty() {
            report::send(broker, *id, &news).await;
        }

        if broker.node.now() >= overdue {
            let cause =
                saved.last_error.lock().as_ref().map(|error| format!(" ({error})")).unwrap_or_default();
            let problem = format!(
                "{name} waits for {}{cause}. To go on without the missing offsets, run `klamm topics alter {name} \
                 --unset {}`",
                pending.waits_for(),
                GroupRestore::SETTING
            );
            report_group_restore(broker, Some(problem));
        }
        broker.node.world.sleep(POLL).await;
    }

    if broker.node.now() >= overdue {
        report_group_restore(broker, None);
    }
}

/// Restores the groups of one partition of `__consumer_offsets`, in each epoch in which this broker leads it.
async fn follow_coordinator(
    broker: &Arc<Broker>,
    saved: &SavedTopic<'_>,
    index: PartitionIndex,
    done: &Done,
) {
    let topic = saved.topic.id;
    let groups = tokio::sync::OnceCell::new();
    while pending(&broker.metadata.image(), topic)
        .is_some_and(|pending| pending.coordinators.contains(&index))
    {
        let epoch = broker.groups.coordinators.log(index).map(|log| log.epoch);
        if let Some(epoch) = epoch.filter(|epoch| done.lock().get(&index) != Some(epoch)) {
            let groups = groups.get_or_init(|| saved.groups(index)).await;
            match restore_groups(broker, topic, index, groups).await {
                Ok(()) => _ = done.lock().insert(index, epoch),
                Err(error) => *saved.last_error.lock() = Some(error),
            }
        }
        broker.node.world.sleep(POLL).await;
    }
}

async fn restore_groups(
    broker: &Arc<Broker>,
    topic: TopicId,
    index: PartitionIndex,
    groups: &SavedGroups,
) -> Result<(), RestoreError> {
    let request = Request::RestoreOffsets(Arc::clone(&groups.offsets));
    let UnrestoredGroups(unrestored) = broker.groups.ask_partition(index, Context::default(), request).await;
    let mut unrestored =
        unrestored.map_err(|code| RestoreError::Coordinator(Refused::new(code, code.message())))?;

    for (group, states) in &groups.shares {
        restore_share_group(broker, topic, index, group, states).await.map_err(RestoreError::Coordinator)?;
    }
    unrestored.pop().map_or(Ok(()), |group| Err(RestoreError::Group(group)))
}

/// Members get a partition only after the last step, so none sees a part of its state.
async fn restore_share_group(
    broker: &Arc<Broker>,
    topic: TopicId,
    index: PartitionIndex,
    group: &Str,
    states: &BTreeMap<i32, Progress>,
) -> Result<(), Refused> {
    let ask = |request| {
        let request = Request::Share(group.clone(), request);
        broker.groups.ask_partition::<ShareResponse>(index, Context::default(), request)
    };

    let partitions = states.keys().map(|index| (topic.0, *index)).collect();
    let begun = match ask(ShareRequest::BeginRestore(partitions)).await.0 {
        Err(refused) if refused.code == ErrorCode::GroupIdNotFound => return Ok(()), // it is of another kind now
        Ok(begun) if begun.partitions.is_empty() => return Ok(()),
        begun => begun?,
    };

    let state_epoch = begun.state_epoch;
    let mut starts = Vec::new();
    let mut writes = Vec::new();
    for (_, index) in &begun.partitions {
        let id = TopicIdPartition { topic, partition: PartitionIndex(*index) };
        let change = states[index].clone();
        starts.push((id, Operation::Initialize { state_epoch, start: change.start }));
        writes.push((id, Operation::Write { state_epoch, leader_epoch: LeaderEpoch::NONE, change }));
    }

    for operations in [starts, writes] {
        let deadline = broker.node.now().plus(SHARE_STATE_TIMEOUT);
        let answers = ask_until(broker.clone(), group, operations, deadline).await;
        answers.into_iter().try_for_each(|answer| answer.map(drop))?;
    }
    ask(ShareRequest::Initialized { state_epoch, partitions: begun.partitions }).await.0.map(drop)
}
