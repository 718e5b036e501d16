//! Faults and workload of the simulated network.

use super::*;

impl Network {
    pub(super) fn crash(&mut self, node: usize) {
        self.event_counts.crashes += 1;
        let one = &mut self.nodes[node];
        one.machine = None;
        one.disk.pieces = None;
        one.cuts += 1;
        let (durable, end) = (one.disk.durable.0, one.disk.end().0);
        let kept = durable + (self.random % 1_000_003) as i64 % (end - durable + 1);
        one.disk.tear(Offset(kept));
        self.calls.retain(|_, asked| asked.is_some_and(|(_, _, to, _, _)| to != node) || asked.is_none());
        let longest = if self.below(4) == 0 { 6000 } else { 200 };
        let down = (1 + self.below(longest)) * MILLI;
        let down = down.min(STORM.saturating_sub(self.now).max(MILLI));
        self.at(down, Step::Restart { node });
    }

    pub(super) fn fault(&mut self) -> Checked {
        if self.now >= STORM {
            self.cut.clear();
            return Ok(());
        }
        let after = (20 + self.below(800)) * MILLI;
        self.at(after, Step::Fault);
        let count = self.nodes.len() as u64;
        let node = self.below(count) as usize;
        match self.below(10) {
            0 | 1 if self.nodes[node].machine.is_some() => self.crash(node),
            2 => {
                let leader = self.nodes.iter().position(Node::leads);
                if let Some(leader) = leader {
                    self.crash(leader);
                }
            }
            3 => {
                let other = self.below(count) as usize;
                self.cut.insert((node, other));
            }
            4 => {
                for other in (0..self.nodes.len()).filter(|other| *other != node) {
                    self.cut.extend([(node, other), (other, node)]);
                }
            }
            5 | 6 => self.cut.clear(),
            7 => {
                self.event_counts.resignations += u64::from(self.nodes[node].leads());
                return self.event(node, Event::Resign);
            }
            // static voters do not notice a lost disk
            8 if self.static_voters.is_empty() && self.may_lose_disk(node) => self.lose_disk(node),
            _ => {}
        }
        Ok(())
    }

    /// The disk of a node may be lost if the other voters are a majority in every set of voters that may be effective.
    /// A voter that has never caught up counts as lost, because it cannot know that it is not.
    fn may_lose_disk(&self, node: usize) -> bool {
        let keys: Vec<_> = self.nodes.iter().map(|node| node.disk.key).collect();
        let has_caught_up = |one: &&Node| {
            one.disk.durable > Offset(0) && one.disk.state.is_some_and(|state| !state.is_refilling)
        };
        let intact: Vec<_> = self.nodes.iter().filter(has_caught_up).map(|one| one.disk.key).collect();
        self.nodes.iter().all(|one| {
            let history = one.disk.voters();
            let voters = history.latest();
            let lost = voters.iter().filter(|voter| !intact.contains(&voter.key)).count();
            !voters.contains(keys[node]) || (voters.len() >= 3 && lost == 0)
        }) && self.nodes[node].disk.state.is_some()
    }

    fn lose_disk(&mut self, node: usize) {
        self.event_counts.disks_lost += 1;
        if self.nodes[node].machine.is_some() {
            self.crash(node);
        }
        let key = self.key(node);
        self.nodes[node].disk = Disk::format(key, Voters::default());
    }

    /// Proposes records, and sometimes a change of the voters.
    pub(super) fn work(&mut self) -> Checked {
        let after = (5 + self.below(60)) * MILLI;
        self.at(after, Step::Work);
        let Some(leader) = self.nodes.iter().position(Node::leads) else { return Ok(()) };
        let epoch = self.nodes[leader].machine.as_ref().map(Quorum::epoch).unwrap_or_default();
        let records: Vec<_> = (0..=self.below(3))
            .map(|_| {
                self.counter += 1;
                Bytes::copy_from_slice(&self.counter.to_le_bytes())
            })
            .collect();
        self.event(leader, Event::Propose { epoch, records })?;
        if self.now < SETTLED && self.below(12) == 0 {
            return self.change_voters(leader);
        }
        Ok(())
    }

    fn change_voters(&mut self, leader: usize) -> Checked {
        let Some(machine) = &self.nodes[leader].machine else { return Ok(()) };
        let voters = machine.voters().clone();
        let keys: Vec<_> = self.nodes.iter().map(|node| node.disk.key).collect();
        let lost = voters.iter().map(|voter| voter.key).find(|key| !keys.contains(key));
        let node = self.below(keys.len() as u64) as usize;
        let request = match (lost, voters.contains(keys[node])) {
            _ if self.wants_upgrade(leader) => Request::LogVoters,
            (Some(key), _) => Request::RemoveVoter { key },
            (None, true) if voters.len() > 1 => Request::RemoveVoter { key: keys[node] },
            (None, true) => return Ok(()),
            (None, false) => Request::AddVoter { voter: voter(keys[node]), wait: self.below(2) == 0 },
        };
        self.counter += 1;
        let call = CallId(self.counter);
        self.calls.insert(call, None);
        let adds = matches!(request, Request::AddVoter { .. });
        self.event(leader, Event::Request { call, request })?;
        let after =
            self.nodes[leader].machine.as_ref().map_or(voters.len(), |machine| machine.voters().len());
        self.event_counts.voters_added += u64::from(adds && after > voters.len());
        self.event_counts.voters_removed += u64::from(!adds && after < voters.len());
        Ok(())
    }
}
