//! Requested leader elections (ElectLeaders, KIP-183 and KIP-460), and the return to preferred leaders.

use super::{Change, Election, Refused, Rules, change_each};
use crate::{Partition, Record, Topic};
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, PartitionIndex, Str};

/// Largest number of partitions that return to their preferred leader in one decision.
const BALANCED_AT_ONCE_MAX: usize = 1000;

/// Type of a requested election. The values are Kafka's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ElectionType {
    /// The first replica.
    Preferred = 0,
    /// Any replica that is up, if none is in sync. Committed records may be lost.
    Unclean = 1,
}

impl ElectionType {
    /// # Errors
    /// `INVALID_REQUEST`.
    pub fn from_wire(number: i8) -> Result<Self, Refused> {
        match number {
            0 => Ok(ElectionType::Preferred),
            1 => Ok(ElectionType::Unclean),
            other => Err(Refused::new(
                ErrorCode::InvalidRequest,
                format!("Unknown election type {other}; use 0 (preferred) or 1 (unclean)"),
            )),
        }
    }
}

/// Result of the election of one partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectionResult {
    pub topic: Str,
    pub index: PartitionIndex,
    pub result: Result<(), Refused>,
}

/// Elects leaders. Returns the result of each partition, and the records. `wanted: None` means all partitions; the results then
/// contain only those that needed an election.
#[must_use]
pub fn elect_leaders(
    rules: Rules<'_>,
    kind: ElectionType,
    wanted: Option<&[(Str, Vec<PartitionIndex>)]>,
) -> (Vec<ElectionResult>, Vec<Record>) {
    let all: Vec<(Str, Vec<PartitionIndex>)>;
    let named = wanted.is_some();
    let wanted = match wanted {
        Some(wanted) => wanted,
        None => {
            let indexes = |topic: &Topic| topic.indexed().map(|(index, _)| index).collect();
            all = rules.image.topics().map(|topic| (topic.name.clone(), indexes(topic))).collect();
            &all
        }
    };
    let (mut results, mut records) = (Vec::new(), Vec::new());
    for (topic, index) in wanted.iter().flat_map(|(topic, all)| all.iter().map(move |index| (topic, *index)))
    {
        let result = elect(rules, kind, topic, index).map(|record| records.push(record));
        let needless = result.as_ref().is_err_and(|refused| refused.code == ErrorCode::ElectionNotNeeded);
        if named || !needless {
            results.push(ElectionResult { topic: topic.clone(), index, result });
        }
    }
    (results, records)
}

fn elect(
    rules: Rules<'_>,
    kind: ElectionType,
    topic: &Str,
    index: PartitionIndex,
) -> Result<Record, Refused> {
    let unknown = |text| Refused::new(ErrorCode::UnknownTopicOrPartition, text);
    let topic = rules.image.topic(topic).ok_or_else(|| unknown(format!("No such topic as {topic}")))?;
    let partition = topic
        .partition(index)
        .ok_or_else(|| unknown(format!("No such partition as {}-{index}", topic.name)))?;

    let preferred = partition.replicas.first().copied().unwrap_or(BrokerId::NONE);
    let is_needless = match kind {
        ElectionType::Preferred => partition.leader == preferred,
        ElectionType::Unclean => partition.has_leader(),
    };
    if is_needless {
        let text = format!("Broker {} leads {}-{index} already.", partition.leader, topic.name);
        return Err(Refused::with_detail(ErrorCode::ElectionNotNeeded, text));
    }
    let mut change = Change::of(rules, topic, index, partition);
    change.election = match kind {
        ElectionType::Preferred => Election::Preferred,
        ElectionType::Unclean => Election::Unclean,
    };
    let record = change.finish();
    let leader = match &record {
        Some(Record::PartitionChange(change)) => BrokerId(change.leader),
        _ => BrokerId::NONE,
    };
    match (kind, record) {
        (ElectionType::Preferred, Some(record)) if leader == preferred => Ok(record),
        (ElectionType::Preferred, _) => Err(Refused::with_detail(
            ErrorCode::PreferredLeaderNotAvailable,
            format!(
                "Broker {preferred}, the preferred leader of {}-{index}, is not in sync or not available.",
                topic.name
            ),
        )),
        (ElectionType::Unclean, Some(record)) if leader.0 >= 0 => Ok(record),
        (ElectionType::Unclean, _) => Err(Refused::with_detail(
            ErrorCode::EligibleLeadersNotAvailable,
            format!("No replica of {}-{index} is available.", topic.name),
        )),
    }
}

/// Records that return partitions to their preferred leaders, where these are in sync (`auto.leader.rebalance.enable`). At most
/// 1000 partitions, and none to the `demoted` brokers.
#[must_use]
pub fn rebalance_leaders(rules: Rules<'_>, demoted: &[BrokerId]) -> Vec<Record> {
    let is_imbalanced = |one: &Partition| {
        let preferred = one.replicas.first().copied().filter(|id| !demoted.contains(id));
        preferred.is_some_and(|id| id != one.leader && one.isr.contains(&id) && rules.is_active(id))
    };
    let mut records = change_each(rules, is_imbalanced, |change| change.election = Election::Preferred);
    records.truncate(BALANCED_AT_ONCE_MAX);
    records
}
