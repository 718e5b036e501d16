//! Limits of the work for one request, beyond those of the decoder ([`klamm_protocol::RequestLimit`]).

use super::call::Call;
use klamm_broker_controller::Decision;
use klamm_metadata::{
    Record,
    decide::{Refused, check_records},
};
use klamm_protocol::ApiKey;
use std::collections::BTreeSet;
use tokio::sync::SemaphorePermit;

impl Call {
    /// Waits until the active controller may get this request. Members need no turn. Neither do requests about the
    /// quorum: they are small, and must be answered while no decision can be committed.
    pub async fn wait_for_controller(&self) -> Option<SemaphorePermit<'_>> {
        const OF_QUORUM: [ApiKey; 3] =
            [ApiKey::DescribeQuorum, ApiKey::AddRaftVoter, ApiKey::RemoveRaftVoter];
        if self.client.is_member() || OF_QUORUM.contains(&self.key) {
            return None;
        }
        self.broker.client_decisions.acquire().await.ok()
    }

    /// Checks the number of metadata records of a request. The operator's batches are bounded by the decoder alone.
    ///
    /// # Errors
    /// `POLICY_VIOLATION`.
    pub fn check_records(&self, count: usize) -> Result<(), Refused> {
        if self.client.is_member() { Ok(()) } else { check_records(count) }
    }

    /// Refuses a decision as a whole if it has too many records. A dry run gets the same answer.
    pub fn bounded_decision<T>(
        &self,
        records: Vec<Record>,
        answer: T,
        validate_only: bool,
    ) -> Decision<Result<T, Refused>> {
        let answer = self.check_records(records.len()).map(|()| answer);
        Decision { records: if validate_only || answer.is_err() { Vec::new() } else { records }, answer }
    }
}

/// Returns the keys that occur more than once.
pub fn repeated<K: Ord>(keys: impl IntoIterator<Item = K>) -> BTreeSet<K> {
    let mut seen = BTreeSet::new();
    keys.into_iter().filter_map(|key| seen.replace(key)).collect()
}

/// Keeps the first item with each key. A request that names a large topic or group many times would otherwise get a
/// response of many times its size.
pub fn remove_repeated<T, K: Ord>(items: &mut Vec<T>, key: impl Fn(&T) -> K) {
    if items.len() > 1 {
        let mut seen = BTreeSet::new();
        items.retain(|item| seen.insert(key(item)));
    }
}
