//! The metadata quorum and the active controller.

use super::FakeCluster;
use klamm_plan::cluster::{
    ObservedBroker, ObservedMember, ObservedPartition, ObservedPlacement, Operation, RestartTicket,
};
use klamm_types::BrokerId;
use std::collections::BTreeMap;

impl FakeCluster {
    pub(super) fn operate(&mut self, broker: BrokerId, operation: &Operation) {
        let metadata = self.metadata.as_mut().unwrap();
        match operation {
            Operation::AcquireTicket(ticket) => {
                assert!(
                    metadata.ticket.0.is_empty() || metadata.ticket == *ticket,
                    "there is one ticket at a time"
                );
                metadata.has_handed_over = std::mem::replace(&mut metadata.ticket, ticket.clone()) == *ticket;
            }
            Operation::ReleaseTicket(_) => metadata.ticket = RestartTicket::default(),
            Operation::FinalizeFeatures => metadata.has_newer_features = false,
            Operation::Unregister(id) => assert!(!self.observed.pods.contains_key(id)),
            Operation::BecomeOnlyVoter => {
                let members = &mut self.members;
                members.observers.append(&mut members.voters);
                members.voters.extend(members.observers.extract_if(.., |member| member.broker == broker));
            }
            Operation::ElectSurvivingReplicas { .. } => {}
        }
        self.operations.push(operation.clone());
    }

    /// The new voters must commit their own change.
    pub(super) fn check_majority(&self) {
        let live = self.members.voters.iter().filter(|one| one.behind_millis == 0).count();
        assert!(live * 2 > self.members.voters.len(), "a change of the voters loses the majority");
    }

    /// Elects a quorum leader if a majority of the voters run with their log directories.
    pub(super) fn quorum(&mut self) {
        let carries = |seen: &ObservedBroker| seen.directory_id.clone();
        let directories: BTreeMap<BrokerId, String> = self
            .observed
            .brokers
            .iter()
            .filter_map(|(id, seen)| Some((*id, carries(seen.as_ref().ok()?)?)))
            .collect();
        if self.members.voters.is_empty() {
            let retained = directories.iter().map(|(broker, directory)| ObservedMember {
                broker: *broker,
                directory: directory.clone(),
                behind_millis: 0,
            });
            self.members.voters = retained.collect();
        }
        let is_live = |one: &&mut ObservedMember| directories.get(&one.broker) == Some(&one.directory);
        let all = self.members.voters.len();
        self.members.voters.iter_mut().for_each(|one| one.behind_millis = one.behind_millis.max(60_000));
        self.members.voters.iter_mut().filter(is_live).for_each(|one| one.behind_millis = 0);
        self.members.observers.iter_mut().for_each(|one| one.behind_millis = one.behind_millis.max(60_000));
        self.members.observers.iter_mut().filter(is_live).for_each(|one| one.behind_millis = 0);
        let live: Vec<_> = self.members.voters.iter().filter(|one| one.behind_millis == 0).collect();
        let active = live.first().filter(|_| live.len() * 2 > all).map(|one| one.broker);
        let is_importing = self.import_backup(active.is_some());
        let waiting = Vec::from_iter(directories.keys().filter(|id| is_importing && self.is_broker(**id)));
        let leader = active.filter(|id| !waiting.contains(&id)); // only a node that serves reports it
        self.observed.quorum_members = leader.map(|_| self.members.clone());
        for (id, broker) in &mut self.observed.brokers {
            let Ok(broker) = broker else { continue };
            let image = self.observed.pods.get(id).map(|pod| pod.image.clone()).unwrap_or_default();
            broker.version = image.rsplit(':').next().unwrap_or_default().into();
            broker.serving = broker.cluster_id.is_some() && leader.is_some() && !waiting.contains(&id);
            broker.is_active_controller = active == Some(*id);
            broker.quorum_leader = leader.filter(|_| broker.serving);
            broker.metadata = self.metadata.clone().filter(|_| broker.cluster_id.is_some());
            let pod = self.observed.pods.get_mut(id);
            pod.into_iter().for_each(|pod| pod.ready = broker.serving);
        }
        let ready = |id: &BrokerId| self.observed.pods.get(id).is_some_and(|pod| pod.ready);
        let partition = |(name, replicas, min): &(String, Vec<i32>, usize)| {
            let replicas: Vec<BrokerId> = replicas.iter().copied().map(BrokerId).collect();
            let in_sync = replicas.iter().copied().filter(ready).collect();
            ObservedPartition { name: name.clone(), replicas, in_sync, min_in_sync: *min }
        };
        let volumes = self
            .observed
            .brokers
            .keys()
            .filter(|id| self.is_broker(**id))
            .map(|id| (*id, (1 << 40, 1 << 39)))
            .collect();
        self.observed.placement = Some(ObservedPlacement { volumes, ..ObservedPlacement::default() });
        self.observed.partitions = Some(self.partitions.iter().map(partition).collect());
    }
}
