//! Finds out whether a coordinator will end a transaction that is open in a partition.
//!
//! A partition knows only the producer id, so all coordinators are asked. "None has it" must be certain, since the
//! leader then aborts. An answer can lack a transaction for two other reasons:
//!
//! 1. ListTransactions does not say which partitions of `__transaction_state` it has covered. So each broker also
//!    describes one id of each of its partitions, before the list and after it.
//! 2. Apache Kafka silently leaves out each id and each topic that the asking broker may not describe. The right to one
//!    says nothing about another. So a broker must confirm that it hides nothing, or have no authorizer.

use super::{queries, result_of};
use crate::state::Broker;
use futures::future::{join_all, try_join_all};
use klamm_group::partition_for;
use klamm_metadata::{Image, decide::TRANSACTION_STATE};
use klamm_protocol::{
    DescribeAclsRequest, DescribeTransactionsRequest, ErrorCode, ListTransactionsRequest,
    ListTransactionsResponse, Request, describe_transactions_response::TransactionState,
};
use klamm_transaction::State;
use klamm_types::{BrokerId, LeaderEpoch, PartitionIndex, ProducerId, Str};
use std::{collections::BTreeMap, time::Duration};

const ANSWER_MAX: Duration = Duration::from_secs(10);

/// A state filter that asks whether the list is complete. Apache Kafka and earlier versions return it among the unknown
/// states. A broker that hides nothing returns [`IS_COMPLETE`] in its place.
const ASK_COMPLETE: &str = "KlammAskComplete";
const IS_COMPLETE: &str = "KlammIsComplete";

/// What the coordinators know of an open transaction. Of several answers the greatest counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Standing {
    /// No open transaction of the producer has the partition.
    Orphan,
    /// This coordinator does not show it, but may hide it.
    Unproven(BrokerId),
    Live,
}

/// Marks a list for a client from which no id and no topic is hidden.
pub fn confirm_complete(response: &mut ListTransactionsResponse) {
    for filter in response.unknown_state_filters.iter_mut().filter(|filter| **filter == ASK_COMPLETE) {
        *filter = Str::from_static(IS_COMPLETE);
    }
}

/// The answer is about the time of the call: the caller must check that the same transaction is still open.
///
/// # Errors
/// A coordinator has not answered. Ask again later.
pub async fn find_standing(
    broker: &Broker,
    producer: ProducerId,
    topic: &str,
    partition: PartitionIndex,
) -> Result<Standing, ErrorCode> {
    let coordinators = coordinators(&broker.metadata.image());
    let mut probes = BTreeMap::<BrokerId, Vec<Str>>::new();
    for ((leader, _), id) in coordinators.iter().zip(probe_ids(coordinators.len())) {
        probes.entry(*leader).or_default().push(id);
    }

    let views =
        try_join_all(probes.iter().map(|(leader, probes)| ask(broker, *leader, probes, producer))).await?;
    if coordinators != self::coordinators(&broker.metadata.image()) {
        return Err(ErrorCode::NotCoordinator);
    }
    Ok(judge(&views, producer, topic, partition))
}

/// The answers of one broker.
struct View {
    coordinator: BrokerId,
    hides_nothing: bool,
    /// The probes, and the ids that it has listed for the producer.
    described: Vec<TransactionState>,
}

fn judge(views: &[View], producer: ProducerId, topic: &str, partition: PartitionIndex) -> Standing {
    let standings = views.iter().map(|view| {
        let mut topics =
            view.described.iter().filter(|one| one.producer_id == producer.0).flat_map(|one| &one.topics);
        if topics.any(|one| one.topic == topic && one.partitions.contains(&partition.0)) {
            Standing::Live
        } else if view.hides_nothing && !view.described.iter().any(is_forbidden) {
            Standing::Orphan
        } else {
            Standing::Unproven(view.coordinator)
        }
    });
    standings.max().unwrap_or(Standing::Orphan)
}

fn is_forbidden(described: &TransactionState) -> bool {
    described.error_code == ErrorCode::TransactionalIdAuthorizationFailed.code()
}

fn coordinators(image: &Image) -> Vec<(BrokerId, LeaderEpoch)> {
    let partitions = image.topic(TRANSACTION_STATE).into_iter().flat_map(|topic| &topic.partitions);
    partitions.map(|partition| (partition.leader, partition.leader_epoch)).collect()
}

/// A transactional id for each partition, in their order.
fn probe_ids(partitions: usize) -> impl Iterator<Item = Str> {
    let (count, mut ids) = (i32::try_from(partitions).unwrap_or(i32::MAX), BTreeMap::new());
    // the last two characters count through consecutive hash codes
    let unit = |value: u32| char::from_u32(0x100 + value).unwrap_or_default();
    for number in 0..count.cast_unsigned() {
        let id = format!("{}{}", unit(number / 31), unit(number % 31));
        ids.insert(partition_for(&id, count), Str::from(id));
    }
    ids.into_values()
}

async fn ask(
    broker: &Broker,
    leader: BrokerId,
    probes: &[Str],
    producer: ProducerId,
) -> Result<View, ErrorCode> {
    let mut described = describe(broker, leader, probes.to_vec()).await?;

    let open = State::ALL.into_iter().filter(|state| state.is_open()).map(State::name);
    let request = ListTransactionsRequest {
        state_filters: open.chain([ASK_COMPLETE]).map(Str::from_static).collect(),
        producer_id_filters: vec![producer.0],
        ..Default::default()
    };
    let is_local = leader == broker.node.id;
    let listed = match is_local {
        true => queries::list(broker, &request).await,
        false => send(broker, leader, &request).await?,
    };
    result_of(listed.error_code)?;
    let is_confirmed = is_local || listed.unknown_state_filters.contains(&Str::from_static(IS_COMPLETE));

    let ids = listed.transaction_states.into_iter().map(|one| one.transactional_id);
    described.extend(describe(broker, leader, ids.chain(probes.iter().cloned()).collect()).await?);
    let hides_nothing = is_confirmed || has_no_authorizer(broker, leader).await?;
    Ok(View { coordinator: leader, hides_nothing, described })
}

async fn has_no_authorizer(broker: &Broker, leader: BrokerId) -> Result<bool, ErrorCode> {
    const ANY: i8 = 1;
    // only the error code matters, so the name selects no ACL
    let request = DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: Some(Str::from_static(ASK_COMPLETE)),
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    Ok(send(broker, leader, &request).await?.error_code == ErrorCode::SecurityDisabled.code())
}

/// Fails unless the broker coordinates all of these ids that it may show.
async fn describe(
    broker: &Broker,
    leader: BrokerId,
    ids: Vec<Str>,
) -> Result<Vec<TransactionState>, ErrorCode> {
    let described = match leader == broker.node.id {
        true => join_all(ids.iter().map(|id| queries::describe(broker, id))).await,
        false => {
            send(broker, leader, &DescribeTransactionsRequest { transactional_ids: ids })
                .await?
                .transaction_states
        }
    };
    let mut errors =
        described.iter().filter(|one| !is_forbidden(one)).filter_map(|one| result_of(one.error_code).err());
    errors.find(|error| *error != ErrorCode::TransactionalIdNotFound).map_or(Ok(()), Err)?;
    Ok(described)
}

async fn send<R: Request>(broker: &Broker, to: BrokerId, request: &R) -> Result<R::Response, ErrorCode> {
    let response = broker.links.request(broker, to, request, broker.node.now().plus(ANSWER_MAX)).await;
    response.map_err(|error| {
        tracing::debug!(coordinator = %to, %error, "a transaction coordinator does not answer");
        ErrorCode::CoordinatorNotAvailable
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_protocol::describe_transactions_response::TopicData;

    #[test]
    fn only_complete_answers_prove_an_orphan() {
        let with = |producer_id, topic: &str, partition| TransactionState {
            producer_id,
            topics: vec![TopicData { topic: topic.into(), partitions: vec![partition] }],
            ..Default::default()
        };
        let error_code = ErrorCode::TransactionalIdAuthorizationFailed.code();
        let unproven = Standing::Unproven(BrokerId(2));
        for (case, hides_nothing, described, expected) in [
            ("unknown", true, vec![], Standing::Orphan),
            ("another partition", true, vec![with(7, "__consumer_offsets", 4)], Standing::Orphan),
            ("another producer", true, vec![with(8, "__consumer_offsets", 3)], Standing::Orphan),
            ("the id may be hidden", false, vec![], unproven),
            ("the topic may be hidden", false, vec![with(7, "debits", 3)], unproven),
            ("refused", true, vec![TransactionState { error_code, ..Default::default() }], unproven),
            ("shown", false, vec![with(7, "__consumer_offsets", 3)], Standing::Live),
        ] {
            let views = [
                View { coordinator: BrokerId(1), hides_nothing: true, described: vec![] },
                View { coordinator: BrokerId(2), hides_nothing, described },
            ];
            assert_eq!(
                judge(&views, ProducerId(7), "__consumer_offsets", PartitionIndex(3)),
                expected,
                "{case}"
            );
        }
    }

    #[test]
    fn each_partition_has_a_probe() {
        for count in [0, 1, 50, 31 * 31, 10_000] {
            let partitions = probe_ids(count as usize).map(|id| partition_for(&id, count).0);
            assert!(partitions.eq(0..count), "{count} partitions");
        }
    }
}
