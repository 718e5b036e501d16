//! The invariants of a replica. `docs/internals/replication.md` argues why they hold, and what follows from them.

use super::Replica;
use crate::Event;
use klamm_types::{LeaderEpoch, Offset, invariant};

/// The state before an event, as far as the invariants compare with it.
#[derive(Clone, Copy)]
pub(super) struct Before {
    epoch: LeaderEpoch,
    high_watermark: Offset,
    /// The event reports a truncation, which moves the high watermark into the new log.
    truncates: bool,
}

impl<T> Replica<T> {
    pub(super) fn before(&self, event: &Event<T>) -> Before {
        let truncates = matches!(event, Event::Truncated { .. });
        Before { epoch: self.epoch, high_watermark: self.high_watermark, truncates }
    }

    pub(super) fn check_invariants(&self, before: Before) {
        let high_watermark = self.high_watermark;
        invariant("epoch_never_decreases", self.epoch >= before.epoch);
        invariant("high_watermark_is_in_the_log", high_watermark <= self.end.log);
        invariant(
            "high_watermark_never_decreases",
            high_watermark >= before.high_watermark || before.truncates,
        );
        let waits_rightly = |end| self.is_leader() && end > high_watermark;
        invariant("only_uncommitted_records_wait", self.pending_acks.first().is_none_or(waits_rightly));
        if let Some(leader) = self.leader()
            && high_watermark > before.high_watermark
            && !before.truncates
        {
            let has_own = high_watermark <= self.end.counted(self.settings.durability);
            invariant("commit_needs_the_maximal_isr", has_own && leader.in_sync.all_have(high_watermark));
            invariant("commit_needs_min_isr", self.shortage(leader).is_none());
        }
    }
}

#[cfg(test)]
#[cfg(debug_assertions)]
mod tests {
    use super::*;
    use crate::{Leadership, Member, PartitionEpoch};
    use klamm_types::{BrokerId, Now};
    use std::panic::catch_unwind;

    /// A leader with a log up to 10 and a high watermark of 5. Its follower has not fetched.
    fn leader() -> Replica<()> {
        let ids = [BrokerId(1), BrokerId(2)];
        let member = |id| Member { id, epoch: None, eligible: true, adding: false, may_lead: false };
        let leadership = Leadership {
            epoch: LeaderEpoch(3),
            partition_epoch: PartitionEpoch(0),
            replicas: ids.map(member).to_vec(),
            in_sync: ids.to_vec(),
        };
        let mut replica = Replica::new(ids[0], Offset(5), Offset(10), Offset(10));
        replica.on_event(Now::default(), Event::Lead(leadership), &mut Vec::new()).unwrap();
        replica
    }

    #[test]
    fn broken_steps_are_caught() {
        let check = |name: &str, step: fn(&mut Replica<()>)| {
            let panic = catch_unwind(|| {
                let mut replica = leader();
                let before = replica.before(&Event::Tick);
                step(&mut replica);
                replica.check_invariants(before);
            });
            let message = panic.expect_err(name).downcast::<String>().unwrap();
            assert!(message.contains(name), "{message}");
        };
        check("epoch_never_decreases", |replica| replica.epoch = LeaderEpoch(2));
        check("high_watermark_never_decreases", |replica| replica.high_watermark = Offset(4));
        check("only_uncommitted_records_wait", |replica| replica.pending_acks.push(Offset(5), ()));
        check("commit_needs_the_maximal_isr", |replica| replica.high_watermark = Offset(6));
    }

    #[test]
    #[should_panic(expected = "high_watermark_is_in_the_log")]
    fn each_event_is_checked() {
        let _ = leader().on_event(Now::default(), Event::Appended { end: Offset(4) }, &mut Vec::new());
    }
}
