//! Requests to the share coordinators, on this broker or on others.

use crate::Host;
use futures::future::join_all;
use klamm_group::partition_for;
use klamm_metadata::{Image, decide::SHARE_GROUP_STATE};
use klamm_protocol::{ErrorCode, Refused};
use klamm_share::{Answer, Operation, ShareKey, ShareState};
use klamm_types::{Backoff, BrokerId, Mono, PartitionIndex, Str, TopicIdPartition};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

/// The most partitions of one request to another broker.
const PARTITIONS_MAX: usize = 10_000;

/// The time for the network, in addition to that which a coordinator takes before it gives up.
const TRANSFER_MAX: Duration = Duration::from_secs(5);

pub(super) const RETRIES: Backoff = Backoff::new(Duration::from_millis(10), Duration::from_secs(1));

type Item = (TopicIdPartition, Operation);

pub(super) fn refusal(code: ErrorCode) -> Refused {
    Refused::new(code, code.message())
}

/// Returns true if the operation may succeed at the next attempt.
pub(super) fn is_passing(answer: &Answer) -> bool {
    use ErrorCode::{CoordinatorLoadInProgress, CoordinatorNotAvailable, NotCoordinator};
    let passing = [NotCoordinator, CoordinatorNotAvailable, CoordinatorLoadInProgress];
    answer.as_ref().is_err_and(|refused| passing.contains(&refused.code))
}

/// The partition of `__share_group_state` with the state of a share partition, and its leader.
fn locate(image: &Image, key: &ShareKey) -> Option<(PartitionIndex, BrokerId)> {
    let topic = image.topic(SHARE_GROUP_STATE)?;
    let index = partition_for(&key.to_string(), i32::try_from(topic.partitions.len()).ok()?);
    Some((index, topic.partition(index)?.leader))
}

/// Asks a coordinator of this broker. The id of the group must not be a part of a request's buffer.
pub async fn ask_here(broker: &dyn Host, key: ShareKey, operation: Operation) -> Answer {
    let (index, exists) = {
        let image = broker.image();
        let topic = image.topic_by_id(key.partition.topic);
        (locate(&image, &key), topic.and_then(|topic| topic.partition(key.partition.partition)).is_some())
    };
    let (index, _) = index.ok_or_else(|| refusal(ErrorCode::NotCoordinator))?;
    if key.partition.partition.0 < 0 {
        return Err(Refused::new(ErrorCode::InvalidRequest, "the index of the partition is negative"));
    }
    // a partition that does not exist has no state, so that reads and writes fail too
    if !exists && !matches!(operation, Operation::Read { .. } | Operation::Write { .. }) {
        return Err(refusal(ErrorCode::UnknownTopicOrPartition));
    }
    let answer = broker.shares().coordinators.ask(index, (key, operation)).await;
    answer.unwrap_or_else(|| Err(refusal(ErrorCode::NotCoordinator)))
}

/// Asks the coordinator of one share partition once.
pub(super) async fn ask(broker: &dyn Host, key: &ShareKey, operation: Operation) -> Answer {
    let leader = locate(&broker.image(), key).map(|(_, leader)| leader);
    let mut answers = ask_broker(broker, leader, &key.group, &[(key.partition, operation)]).await;
    answers.pop().expect("each operation has an answer")
}

/// Asks for operations of one kind on different partitions, until they have an answer or `deadline` has passed. The
/// first initialization creates `__share_group_state`.
pub async fn ask_until(host: Arc<dyn Host>, group: &str, items: Vec<Item>, deadline: Mono) -> Vec<Answer> {
    let broker = &*host;
    let (group, mut retries) = (Str::from(group), RETRIES);
    let mut answers = vec![Err(refusal(ErrorCode::CoordinatorNotAvailable)); items.len()];
    let attempts = async {
        while broker.image().topic(SHARE_GROUP_STATE).is_none() {
            if !matches!(items.first(), Some((_, Operation::Initialize { .. }))) {
                return answers.fill(Ok(ShareState::default())); // there is nothing to delete or to describe
            }
            if Arc::clone(&host).create_state_topic().await.is_err() {
                broker.world().sleep(retries.next_pause()).await;
            }
        }
        loop {
            let (image, mut by_leader) = (broker.image(), BTreeMap::<_, Vec<usize>>::new());
            for slot in (0..items.len()).filter(|slot| is_passing(&answers[*slot])) {
                let key = ShareKey { group: group.clone(), partition: items[slot].0 };
                by_leader.entry(locate(&image, &key).map(|(_, leader)| leader)).or_default().push(slot);
            }
            let mut requests = futures::stream::FuturesUnordered::new();
            for (leader, slots) in by_leader {
                for slots in slots.chunks(PARTITIONS_MAX).map(<[_]>::to_vec) {
                    let (part, group): (Vec<_>, _) =
                        (slots.iter().map(|slot| items[*slot].clone()).collect(), &group);
                    requests.push(async move { (slots, ask_broker(broker, leader, group, &part).await) });
                }
            }
            while let Some((slots, found)) = futures::StreamExt::next(&mut requests).await {
                slots.into_iter().zip(found).for_each(|(slot, answer)| answers[slot] = answer);
            }
            if !answers.iter().any(is_passing) {
                return;
            }
            broker.world().sleep(retries.next_pause()).await;
        }
    };
    let _ = broker.world().deadline(deadline, attempts).await; // the answers have the errors
    // the client has found the coordinator of its group, and must not look for another one
    let unavailable = || Err(refusal(ErrorCode::CoordinatorNotAvailable));
    answers.into_iter().map(|answer| if is_passing(&answer) { unavailable() } else { answer }).collect()
}

async fn ask_broker(broker: &dyn Host, leader: Option<BrokerId>, group: &Str, items: &[Item]) -> Vec<Answer> {
    if leader == Some(broker.id()) {
        let mut answers = Vec::with_capacity(items.len());
        for (partition, operation) in items {
            let key = ShareKey { group: group.clone(), partition: *partition };
            answers.push(ask_here(broker, key, operation.clone()));
        }
        return join_all(answers).await;
    }
    let mut found = match leader.filter(|leader| *leader != BrokerId::NONE) {
        Some(to) => send(broker, to, group, items).await,
        None => BTreeMap::new(),
    };
    let unavailable = || Err(refusal(ErrorCode::CoordinatorNotAvailable));
    items.iter().map(|(partition, _)| found.remove(partition).unwrap_or_else(unavailable)).collect()
}

async fn send(
    broker: &dyn Host,
    to: BrokerId,
    group: &Str,
    items: &[Item],
) -> BTreeMap<TopicIdPartition, Answer> {
    let deadline = broker.now().plus(broker.shares().write_timeout + broker.stretch(TRANSFER_MAX));
    match broker.ask_coordinator(to, group, items, deadline).await {
        Ok(answers) => answers.into_iter().collect(),
        Err(error) => {
            tracing::debug!(
                target: "klamm_server::share::state",
                broker = %to, %error, "a share coordinator has not answered"
            );
            BTreeMap::new()
        }
    }
}
