//! Leads a client away from a broker that is cut off from the cluster, but answers clients.
//!
//! Such a broker serves its last metadata and its last records without an error, so only other brokers can tell. They
//! stop listing it when it is fenced, which is also when its partitions get new leaders. A check has two steps:
//!
//! 1. It takes the list of brokers from the entry. Requests for a broker that is not in it fail from then on, and their
//!    senders look for the new leader or coordinator.
//! 2. The entry itself may be cut off. So it asks two listed brokers, the *witnesses*. One whose list lacks a broker of
//!    the entry's becomes the entry. This does not lead back: a current list names no fenced broker as a witness.

use super::{
    Call, Pool, Result, TypedCall, WATCH_INTERVAL,
    addresses::{Address, Listed, Witnesses},
    brokers_of, brokers_request,
};
use futures::{StreamExt, stream::FuturesUnordered};
use klamm_protocol::{MetadataRequest, MetadataResponse};
use klamm_types::{BrokerId, Mutant};
use klamm_world::BoxFuture;
use std::{collections::BTreeSet, convert::Infallible, time::Duration};

/// Time between two checks while the pool is in use.
pub(super) const CHECK_INTERVAL: Duration = Duration::from_secs(3);

/// A silent witness proves nothing, and reads must go on without it. It gets a tenth of the timeout, and at most this.
const WITNESS_WAIT_MAX: Duration = Duration::from_secs(2);

impl Pool {
    /// Checks now. Call it before a request whose answer must not be old. Fails only if no broker answers.
    pub fn leave_fenced_brokers(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(self.check(Witnesses::Answering))
    }

    /// Like [`Pool::metadata`]. A pool that is new or was idle has no recent check, and makes one with this response.
    pub fn checked_metadata<'a>(
        &'a self,
        request: &'a MetadataRequest,
    ) -> BoxFuture<'a, Result<MetadataResponse>> {
        Box::pin(async move {
            let response = self.metadata(request).await?;
            let replacements = self.0.addresses.lock().replacements;

            let checked_at = *self.0.checked_at.lock();
            if checked_at.is_none_or(|at| self.now().since(at) > 2 * CHECK_INTERVAL) {
                self.ask_witnesses(Witnesses::Answering).await;
            }

            let is_replaced = self.0.addresses.lock().replacements != replacements;
            if is_replaced { self.metadata(request).await } else { Ok(response) }
        })
    }

    /// The check runs in a task, so that a silent witness delays no request.
    pub(super) fn start_check_if_due(&self) {
        let now = self.now();
        let has_witnesses = self.0.addresses.lock().brokers() > 1;
        if !has_witnesses || self.0.next_check.lock().take_if(|due| *due <= now).is_none() {
            return;
        }

        let pool = self.clone();
        let check = async move {
            let _ = pool.check(Witnesses::All).await; // the requests report a cluster that is down
            *pool.0.next_check.lock() = Some(pool.now().plus(CHECK_INTERVAL));
        };
        self.world().spawn.spawn("witnesses", Box::pin(check));
    }

    /// Runs beside a request. A broker that is cut off holds one for seconds, and the retry must go to another.
    pub(super) async fn keep_checking(&self) -> Infallible {
        loop {
            self.world().sleep(WATCH_INTERVAL).await;
            self.start_check_if_due();
        }
    }

    async fn check(&self, witnesses: Witnesses) -> Result<()> {
        let is_alone = self.0.addresses.lock().brokers() == 1;
        if !is_alone {
            self.learn_addresses().await?;
            self.ask_witnesses(witnesses).await;
        }
        Ok(())
    }

    async fn ask_witnesses(&self, witnesses: Witnesses) {
        if Mutant::KeepSuspectedEntry.active() {
            return;
        }

        let witnesses = self.0.addresses.lock().next_witnesses(witnesses);
        let mut awaited = BTreeSet::new();
        let mut answers = FuturesUnordered::new();
        for (id, address) in witnesses {
            awaited.insert(id);
            answers.push(async move { (id, self.ask_witness(id, address).await) });
        }

        let deadline = self.now().plus(WITNESS_WAIT_MAX.min(self.timeout() / 10));
        while let Ok(Some((id, answer))) = self.world().deadline(deadline, answers.next()).await {
            awaited.remove(&id);
            if answer.is_ok_and(|listed| self.0.addresses.lock().follow_witness(id, listed)) {
                awaited.clear();
                break;
            }
        }

        self.0.addresses.lock().silent.extend(awaited);
        *self.0.checked_at.lock() = Some(self.now());
    }

    async fn ask_witness(&self, id: BrokerId, address: Address) -> Result<Listed> {
        let mut pooled = self.reach(address, self.take_idle(Some(id))).await?;

        let request = brokers_request();
        let mut call = TypedCall { request: &request, version_max: i16::MAX, response: None };
        call.send(&mut pooled.connection, Duration::ZERO).await?;
        self.put_idle(Some(id), pooled);

        Ok(brokers_of(&call.response.expect("a call that succeeds has a response")))
    }
}
