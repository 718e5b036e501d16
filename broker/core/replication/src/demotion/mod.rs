//! Decides when a broker that still runs must give up its replicas: its disk hangs or is far slower than those of its
//! peers, or other brokers cannot reach it. `docs/internals/demotion.md` has the design.

mod disk;
mod link;
mod probation;
#[cfg(test)]
mod tests;

pub use disk::{DiskHealth, DiskLatency, DiskSymptom};
pub use link::{LinkCheck, LinkHealth, LinkState};

use crate::mutants;
use klamm_types::BrokerId;

/// A partition with a replica on this broker.
#[derive(Clone, Copy, Debug)]
pub struct ReplicaView<'a> {
    pub me: BrokerId,
    pub leader: BrokerId,
    pub isr: &'a [BrokerId],
    /// The number of in-sync replicas that `acks=all` needs.
    pub min_in_sync: usize,
    pub is_disk_failing: bool,
}

/// What a broker does about one of its replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Remedy {
    None,
    /// Leaves the ISR, or stays out of it.
    Withdraw,
    /// Would withdraw, but `min.insync.replicas` needs this replica.
    Stay,
    /// Removes these followers from the ISR, because they alone cannot reach this leader.
    Expel(Vec<BrokerId>),
}

impl ReplicaView<'_> {
    /// `link` returns the state of the link from another broker to this one.
    #[must_use]
    pub fn choose_remedy(&self, link: impl Fn(BrokerId) -> LinkState) -> Remedy {
        let others = || self.isr.iter().copied().filter(|id| *id != self.me);

        // One cut link does not show which of its ends is at fault. Two that meet at this broker do.
        let cut: Vec<BrokerId> = others().filter(|id| link(*id) == LinkState::Cut).collect();
        let is_at_fault = others().count() > 1 && others().all(|id| link(id).is_suspect());
        let is_unreachable = is_at_fault && !cut.is_empty() && !mutants::LeadWhileUnreachable.active();

        if self.is_disk_failing || is_unreachable {
            let is_needed = others().count() < self.min_in_sync.max(1);
            return if is_needed { Remedy::Stay } else { Remedy::Withdraw };
        }

        // A silent follower may turn out to be cut off too. It is then the leader that must go.
        let is_undecided = others().any(|id| link(id) == LinkState::Silent);
        let are_spare = !cut.is_empty() && self.isr.len() - cut.len() >= self.min_in_sync;

        if self.leader == self.me && are_spare && !is_undecided { Remedy::Expel(cut) } else { Remedy::None }
    }
}
