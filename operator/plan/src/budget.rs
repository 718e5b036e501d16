//! `tenants[].budget`. It refuses growth, and never takes away what a tenant has.

use crate::{
    Reason, Refusal,
    cluster::thousandths,
    connect::storage::{WORKER, WORKER_TOPICS},
    kafka_settings,
    topic::{Step, kafka_name},
};
use klamm_operator_api::{Budget, Quotas, Topic, User};
use std::collections::BTreeMap;

pub const RETENTION_BYTES: &str = "retention.bytes";
pub const CLEANUP_POLICY: &str = "cleanup.policy";

/// Users without a quota get at least one of this many parts of the throughput, so that a worker never stands still.
const PARTS: i64 = 10;

/// What a topic takes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Footprint {
    pub partitions: u64,
    pub replication_factor: u64,
    /// The result of [`size_limit`].
    pub limit: Option<u64>,
    /// Of all replicas.
    pub stored_bytes: u64,
}

impl Footprint {
    fn bytes(&self) -> u128 {
        let replicas = u128::from(self.partitions) * u128::from(self.replication_factor);
        (replicas * u128::from(self.limit.unwrap_or_default())).max(self.stored_bytes.into())
    }
}

/// Returns the size at which each replica deletes records. Compaction alone ignores `retention.bytes`.
#[must_use]
pub fn size_limit(cleanup_policy: Option<&str>, retention_bytes: Option<&str>) -> Option<u64> {
    retention_bytes.filter(|_| deletes(cleanup_policy))?.trim().parse().ok()
}

fn deletes(cleanup_policy: Option<&str>) -> bool {
    cleanup_policy.is_none_or(|policy| policy.contains("delete"))
}

pub(crate) fn storage_bytes(budget: &Budget) -> Result<Option<u128>, String> {
    let bytes = |text: &String| {
        thousandths(text)
            .map(|size| size / 1000)
            .ok_or(format!("budget.storage: {text:?} is no size such as 100Gi"))
    };
    budget.storage.as_ref().map(bytes).transpose()
}

/// The topics with the prefix of one tenant, also those that have no Topic.
pub struct Ledger {
    prefix: String,
    budget: Budget,
    topics: BTreeMap<String, Footprint>,
    partitions: u64,
    bytes: u128,
}

impl Ledger {
    #[must_use]
    pub fn new(prefix: &str, budget: &Budget, mut topics: BTreeMap<String, Footprint>) -> Self {
        topics.retain(|name, _| counts(prefix, name));
        Self {
            prefix: prefix.to_owned(),
            budget: budget.clone(),
            partitions: topics.values().map(|one| one.partitions).sum(),
            bytes: topics.values().map(Footprint::bytes).sum(),
            topics,
        }
    }

    /// Charges all that the spec asks for, and not only the next step. An edit may lower one thing to raise another.
    ///
    /// # Errors
    /// The topic would grow beyond the budget. The message has no figures of other topics, because these change.
    pub fn charge(&mut self, topic: &Topic, step: &Step) -> Result<(), Refusal> {
        let name = kafka_name(topic);
        if !counts(&self.prefix, &name) {
            return Ok(());
        }

        let present = self.topics.get(&name).copied().unwrap_or_default();
        let (wanted, deletes) = wanted(topic, step, present);
        let partitions = self.partitions - present.partitions + wanted.partitions;
        let bytes = self.bytes - present.bytes() + wanted.bytes();
        let refuse = |message: String| Err(Refusal::new(Reason::BudgetExceeded, message));

        let has_more_partitions = wanted.partitions > present.partitions;
        if let Some(most) = self.budget.partitions
            && has_more_partitions
            && partitions > most.unsigned_abs()
        {
            return refuse(format!(
                "with the {} partitions of this topic, the namespace would have more than the {most} of its budget",
                wanted.partitions
            ));
        }
        if let (Ok(Some(most)), Some(text)) = (storage_bytes(&self.budget), &self.budget.storage) {
            if deletes && wanted.limit.is_none() && (has_more_partitions || present.limit.is_some()) {
                return refuse(format!(
                    "the namespace has a budget of {text}, so spec.config needs {RETENTION_BYTES}"
                ));
            }
            if bytes > most && (has_more_partitions || wanted.bytes() > present.bytes()) {
                return refuse(format!(
                    "with this topic, the namespace would have more than the {text} of its budget. A topic counts with \
                     partitions × replicas × {RETENTION_BYTES}, or with its size if that is more"
                ));
            }
        }

        (self.partitions, self.bytes) = (partitions, bytes);
        self.topics.insert(name, wanted);
        Ok(())
    }
}

/// The topics of the tenant's workers are the operator's.
fn counts(prefix: &str, topic: &str) -> bool {
    let is_of_workers =
        |rest: &str| rest.strip_prefix(WORKER).is_some_and(|end| WORKER_TOPICS.contains(&end));
    topic.strip_prefix(prefix).is_some_and(|rest| !is_of_workers(rest))
}

/// Also returns false for a topic that is only compacted.
fn wanted(topic: &Topic, step: &Step, present: Footprint) -> (Footprint, bool) {
    let count = |number: i32| u64::from(number.unsigned_abs());
    let config = kafka_settings::to_text("", topic.spec.config.as_ref()).unwrap_or_default();
    let policy = config.get(CLEANUP_POLICY).map(String::as_str);

    let limit = match (config.get(RETENTION_BYTES), step) {
        (Some(bytes), _) => size_limit(policy, Some(bytes)),
        (None, Step::Configure { reset, .. }) if reset.contains(RETENTION_BYTES) => None,
        (None, _) => present.limit,
    };
    let replication_factor = match step {
        Step::Create { replicas, .. } => count(*replicas),
        Step::Reassign { targets } => targets.values().map(|one| one.len() as u64).max().unwrap_or_default(),
        _ => present.replication_factor,
    };
    let wanted = Footprint {
        partitions: topic.spec.partitions.map_or(1, count).max(present.partitions),
        replication_factor: topic.spec.replicas.map_or(replication_factor, count),
        limit,
        ..present
    };
    (wanted, deletes(policy))
}

/// Returns the highest quotas of each User, by name. `highest` is the tenant's limit for a single one.
pub(crate) fn divide(budget: &Budget, highest: &Quotas, mut users: Vec<&User>) -> BTreeMap<String, Quotas> {
    users.sort_by_key(|user| (&user.metadata.creation_timestamp, &user.metadata.name));
    let rates = |total: Option<i64>, rate: fn(&Quotas) -> Option<i64>| {
        let asked = Vec::from_iter(users.iter().map(|user| user.spec.quotas.as_ref().and_then(rate)));
        divide_rate(total, rate(highest), &asked)
    };
    let produced = rates(budget.producer_byte_rate, |quotas| quotas.producer_byte_rate);
    let consumed = rates(budget.consumer_byte_rate, |quotas| quotas.consumer_byte_rate);

    let each = produced.into_iter().zip(consumed).map(|(producer_byte_rate, consumer_byte_rate)| Quotas {
        producer_byte_rate,
        consumer_byte_rate,
        ..highest.clone()
    });
    users.iter().map(|user| user.metadata.name.clone().unwrap_or_default()).zip(each).collect()
}

/// Older Users get what they ask for first. Kafka has no quota of 0.
fn divide_rate(total: Option<i64>, highest: Option<i64>, asked: &[Option<i64>]) -> Vec<Option<i64>> {
    let Some(total) = total else { return vec![highest; asked.len()] };
    let highest = highest.unwrap_or(i64::MAX);
    let silent = asked.iter().map(|rate| i64::from(rate.is_none())).sum::<i64>();
    let reserve = if silent > 0 { total / PARTS } else { 0 };

    let mut left = total - reserve;
    let mut take = |rate: i64| {
        let granted = rate.min(highest).min(left);
        left -= granted;
        granted
    };
    let granted = Vec::from_iter(asked.iter().map(|rate| rate.map(&mut take)));

    let share = ((left + reserve) / silent.max(1)).min(highest);
    granted.into_iter().map(|rate| Some(rate.unwrap_or(share).max(1))).collect()
}
