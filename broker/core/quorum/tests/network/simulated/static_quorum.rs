//! Runs that continue a static quorum of Apache Kafka, and make it a dynamic one in the second half of the storm.

use super::*;

impl Network {
    pub fn of_static_voters(seed: u64) -> Self {
        let mut this = Self::new(seed);
        let history = this.nodes[0].disk.voters();
        let keys =
            history.latest().iter().map(|one| ReplicaKey { directory: DirectoryId::default(), ..one.key });
        this.static_voters = keys.map(voter).collect();

        for node in 0..this.nodes.len() {
            let mut disk = Disk::format(this.nodes[node].disk.key, Voters::default());
            disk.append(LeaderEpoch(1), 0, None);
            disk.end_batch();
            disk.durable = disk.end();
            this.nodes[node].disk = disk;
            if this.below(3) == 0 {
                this.without_pre_votes.insert(node);
            }
        }
        this
    }

    /// A node without pre-votes stands at once, and the others count it as granting theirs. Such nodes are gone before
    /// the upgrade.
    pub(super) fn skipped_pre_vote(&self, from: usize, to: usize, request: &Request) -> Option<Answer> {
        let Request::Vote { epoch, pre_vote: true, .. } = request else { return None };
        let is_skipped = [from, to].iter().any(|node| self.without_pre_votes.contains(node));
        (is_skipped && !self.is_upgrade_requested).then(|| Answer::granted_pre_vote(*epoch))
    }

    /// Strimzi deletes `quorum-state` at each start. That is safe only if the log has the same epoch.
    pub(super) fn delete_election_state(&mut self, node: usize) {
        let disk = &mut self.nodes[node].disk;
        let is_in_log = disk.state.is_some_and(|state| state.epoch == disk.shape().last_epoch());
        if is_in_log && !self.static_voters.is_empty() {
            disk.state = None;
            self.event_counts.states_deleted += 1;
        }
    }

    pub(super) fn wants_upgrade(&mut self, leader: usize) -> bool {
        let is_static = self.nodes[leader].machine.as_ref().is_some_and(Quorum::is_static);
        let wants = is_static && self.now > STORM / 2 && self.below(20) == 0;
        self.is_upgrade_requested |= wants;
        wants
    }

    /// Checks that voters reach the log of a static quorum only on request, and with their true directories.
    pub(super) fn check_static_record(&mut self, node: usize, record: &ControlRecord) -> Checked {
        if self.static_voters.is_empty() || self.nodes[node].disk.voters().are_logged() {
            return Ok(());
        }
        match record {
            ControlRecord::LeaderChange { .. } => self.event_counts.static_elections += 1,
            _ if !self.is_upgrade_requested => return Err(format!("a static quorum gets {record:?}")),
            ControlRecord::Voters(voters) => {
                let keys = self.nodes.iter().take(self.static_voters.len()).map(|one| one.disk.key);
                if !voters.iter().map(|one| one.key).eq(keys) {
                    return Err(format!("the static voters become {voters:?}"));
                }
                self.event_counts.upgrades += 1;
            }
            _ => {}
        }
        Ok(())
    }
}
