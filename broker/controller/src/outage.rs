//! Decides when a node logs that it has no working leader of the quorum, and what it says about the cause.

use crate::quorum_lane::Address;
use klamm_quorum::{Quorum, Role};
use klamm_types::{LeaderEpoch, Mono};
use std::{collections::BTreeMap, time::Duration};

/// A shorter time without a leader is an election, or the start of a cluster.
const REPORT_AFTER: Duration = Duration::from_secs(5);

const REPEAT_AFTER: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct OutageWatch {
    outage: Option<Outage>,
    /// The last error of each address that has not answered since.
    errors: BTreeMap<Address, String>,
}

#[derive(Clone, Copy)]
struct Outage {
    since: Mono,
    first_epoch: LeaderEpoch,
    reported_at: Option<Mono>,
}

#[derive(Debug, PartialEq, Eq)]
enum Report {
    /// Requests to other nodes fail.
    Unreachable {
        errors: String,
    },
    /// No request has failed, but this many epochs have begun without a working leader.
    Stalled {
        epochs: i32,
    },
    Ended,
}

impl OutageWatch {
    pub fn record_error(&mut self, address: Address, error: String) {
        self.errors.insert(address, error);
    }

    pub fn record_response(&mut self, address: &Address) {
        self.errors.remove(address);
    }

    /// Logs what is due. A node without a leader has timers, so it calls this often enough.
    pub fn log(&mut self, now: Mono, quorum: &Quorum) {
        let Some((lasted, report)) = self.report(now, quorum.epoch(), quorum.has_working_leader()) else {
            return;
        };
        let (seconds, epoch, role) = (lasted.as_secs(), quorum.epoch().0, role_name(quorum.role()));
        let voters = Vec::from_iter(quorum.awaited_voters().iter().map(|id| id.0));
        if !voters.is_empty() && report != Report::Ended {
            tracing::warn!(
                ?voters,
                "this voter has started with an empty metadata log, and elects no leader without these voters. Start \
                 them. If they are gone for good, restart this node once with klamm.quorum.trust.empty.log=true"
            );
        }

        match report {
            Report::Unreachable { errors } => {
                tracing::warn!(seconds, epoch, role, errors, "this node cannot reach the metadata quorum");
            }
            Report::Stalled { epochs } => tracing::warn!(
                seconds,
                epoch,
                role,
                epochs,
                delay_ms = quorum.expected_delay(now).as_millis() as u64,
                "the metadata quorum has not elected a working leader"
            ),
            Report::Ended => tracing::info!(seconds, epoch, role, "the metadata quorum has a working leader"),
        }
    }

    fn report(&mut self, now: Mono, epoch: LeaderEpoch, has_leader: bool) -> Option<(Duration, Report)> {
        if has_leader {
            let outage = self.outage.take()?;
            self.errors.clear(); // this node may never ask those addresses again
            return outage.reported_at.map(|_| (now.since(outage.since), Report::Ended));
        }
        let outage = self.outage.get_or_insert(Outage { since: now, first_epoch: epoch, reported_at: None });
        if now < outage.reported_at.map_or(outage.since.plus(REPORT_AFTER), |at| at.plus(REPEAT_AFTER)) {
            return None;
        }
        outage.reported_at = Some(now);
        let errors: Vec<_> = self.errors.values().map(String::as_str).collect();
        let report = match errors.is_empty() {
            true => Report::Stalled { epochs: epoch.0 - outage.first_epoch.0 },
            false => Report::Unreachable { errors: errors.join("; ") },
        };
        Some((now.since(outage.since), report))
    }
}

fn role_name(role: &Role) -> &'static str {
    match role {
        Role::Unattached => "unattached",
        Role::Prospective(_) => "prospective",
        Role::Candidate(_) => "candidate",
        Role::Leader(_) => "leader",
        Role::Follower => "follower",
        Role::Resigned => "resigned",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(watch: &mut OutageWatch, second: u64, epoch: i32, has_leader: bool) -> Option<Report> {
        let now = Mono(0).plus(Duration::from_secs(second));
        watch.report(now, LeaderEpoch(epoch), has_leader).map(|(_, report)| report)
    }

    #[test]
    fn a_short_election_is_not_reported() {
        let watch = &mut OutageWatch::default();
        for (second, has_leader) in [(0, false), (4, false), (4, true), (8, false), (12, false), (20, true)] {
            assert_eq!(report(watch, second, 1, has_leader), None, "second {second}");
        }
    }

    #[test]
    fn an_outage_is_reported_with_the_last_error_of_each_silent_node() {
        let address = |port| Address { host: "host".into(), port, listener: "CONTROLLER".into() };
        let watch = &mut OutageWatch::default();
        assert_eq!(report(watch, 0, 3, false), None);
        assert_eq!(report(watch, 5, 7, false), Some(Report::Stalled { epochs: 4 }));
        for (port, error) in [(1, "old"), (1, "unknown issuer"), (2, "refused"), (3, "timed out")] {
            watch.record_error(address(port), error.to_owned());
        }
        watch.record_response(&address(2));
        assert_eq!(report(watch, 34, 7, false), None);
        let errors = "unknown issuer; timed out".to_owned();
        assert_eq!(report(watch, 35, 7, false), Some(Report::Unreachable { errors }));
        assert_eq!(report(watch, 36, 8, true), Some(Report::Ended));
        assert_eq!(report(watch, 37, 8, true), None);
    }
}
