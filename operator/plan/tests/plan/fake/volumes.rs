//! Volume claims and ephemeral volumes.

use super::FakeCluster;
use klamm_operator_api::annotation::ACCEPT_DATA_LOSS;
use klamm_plan::{
    Kind,
    cluster::{BrokerClaim, ClaimTemplate, ObservedClaim, ObservedQuorum},
};
use klamm_types::BrokerId;
use serde_json::Value;
use std::collections::BTreeMap;

impl FakeCluster {
    /// Returns the templates of a StatefulSet, beginning with that of the metadata log.
    pub(super) fn claim_templates(&self, set: &Value) -> Vec<ClaimTemplate> {
        let pools = self.observed.accepted.iter().flat_map(|accepted| accepted.spec.pools.iter().flatten());
        let own = pools.filter(|pool| set["metadata"]["labels"]["klamm.dev/pool"] == pool.name);
        let mut volumes = own.filter_map(|pool| pool.storage.as_ref()?.volumes.as_ref()).flatten();
        let metadata = volumes.find(|one| one.metadata == Some(true)).map(|one| format!("data-{}", one.id));

        let mut templates = ClaimTemplate::all_of(&set["spec"]);
        templates.sort_by_key(|template| Some(&template.volume) != metadata.as_ref());
        templates
    }

    pub(super) fn is_ephemeral(&self, id: BrokerId) -> bool {
        self.pools.get(&id).is_some_and(|(_, templates)| templates.is_empty())
    }

    pub(crate) fn claims(&mut self, id: BrokerId) -> impl Iterator<Item = &mut ObservedClaim> {
        let further = self.observed.further_claims.iter_mut().filter(move |((broker, _), _)| *broker == id);
        self.observed.claims.get_mut(&id).into_iter().chain(further.map(|(_, claim)| claim))
    }

    pub(super) fn claim(&mut self, uid: &str) -> &mut ObservedClaim {
        let mut all = self.observed.claims.values_mut().chain(self.observed.further_claims.values_mut());
        all.find(|claim| claim.uid == uid).unwrap()
    }

    /// Creates the missing claims of a node. Returns true if all have volumes.
    pub(super) fn create_claims(&mut self, id: BrokerId) -> bool {
        for (index, template) in self.pools[&id].1.clone().into_iter().enumerate() {
            let claim = ObservedClaim {
                uid: format!("claim {}{}", self.pods_made, "+".repeat(index)),
                pending: template.class.is_some_and(|class| self.missing_classes.contains(&class.as_str())),
                requested_size: template.size.clone(),
                capacity: template.size,
                annotations: template.annotations,
                ..ObservedClaim::default()
            };
            match index {
                0 => self.observed.claims.entry(id).or_insert(claim),
                _ => self.observed.further_claims.entry((id, template.volume)).or_insert(claim),
            };
        }

        assert!(self.claims(id).all(|claim| !claim.retired), "a pod mounts a retired claim");
        self.claims(id).all(|claim| !claim.pending)
    }

    pub(super) fn annotate_claim(&mut self, uid: &str, changes: &BTreeMap<String, Option<String>>) {
        let annotations = &mut self.claim(uid).annotations;
        for (key, value) in changes.clone() {
            match value {
                Some(value) => annotations.insert(key, value),
                None => annotations.remove(&key),
            };
        }
    }

    pub(super) fn delete_claim(&mut self, uid: &str) {
        let mut ids = Vec::from_iter(self.observed.claims.keys().copied());
        ids.extend(self.observed.further_claims.keys().map(|(id, _)| *id));
        let id = ids.into_iter().find(|id| self.claims(*id).any(|claim| claim.uid == uid)).unwrap();

        assert!(!self.is_in_a_set(id), "the old StatefulSet would create the claim again");
        assert!(self.claim(uid).pending || !self.observed.pods.contains_key(&id));
        self.observed.claims.retain(|_, claim| claim.uid != uid);
        self.observed.further_claims.retain(|_, claim| claim.uid != uid);
    }

    /// Returns the claims of all nodes that have had a pod.
    pub(crate) fn all_claims(&self) -> Vec<BrokerClaim> {
        let mut all = vec![];
        for (id, (pool, templates)) in &self.pools {
            let mut add = |volume: Option<&String>, claim: ObservedClaim| {
                let has_pod = self.observed.pods.contains_key(id);
                all.push(BrokerClaim {
                    pool: pool.clone(),
                    broker: *id,
                    volume: volume.cloned(),
                    claim,
                    has_pod,
                });
            };

            for (index, template) in templates.iter().enumerate() {
                let claim = match index {
                    0 => self.observed.claims.get(id),
                    _ => self.observed.further_claims.get(&(*id, template.volume.clone())),
                };
                claim.into_iter().for_each(|claim| add(Some(&template.volume), claim.clone()));
            }

            let service = (Kind::Service, format!("orders-{pool}-{id}"));
            if templates.is_empty() && self.observed.objects.contains_key(&service) {
                add(None, ObservedClaim::default());
            }
        }
        all
    }

    pub(super) fn former_claims(&self) -> Vec<BrokerClaim> {
        let is_accepted = |id: BrokerId| self.has_file(id);
        self.all_claims().into_iter().filter(|one| !one.claim.retired && !is_accepted(one.broker)).collect()
    }

    /// A quorum has ended if all its members had ephemeral volumes, and none has kept its own.
    pub(super) fn forget_ended_quorum(&mut self) {
        let mut members = self.members.voters.iter().chain(&self.members.observers);
        let has_ended = members.all(|member| {
            let seen = self.observed.broker(member.broker);
            self.is_ephemeral(member.broker)
                && seen.is_some_and(|seen| seen.directory_id.as_ref() != Some(&member.directory))
        });
        if has_ended {
            self.members = ObservedQuorum::default();
        }
    }

    /// The invariant of each restart by the operator.
    pub(super) fn check_restart_keeps_data(&mut self, id: BrokerId) {
        assert!(self.claims(id).all(|claim| !claim.terminating), "a restart deletes a volume");

        let annotations = self.observed.cluster.metadata.annotations.as_ref();
        if !self.is_ephemeral(id) || annotations.is_some_and(|all| all.contains_key(ACCEPT_DATA_LOSS)) {
            return;
        }
        let is_other_copy = |other: &i32| {
            *other != id.0
                && self.observed.pods.get(&BrokerId(*other)).is_some_and(|pod| pod.ready && !pod.terminating)
        };
        let voters = self.voter_ids();
        let copies = self.partitions.iter().map(|(_, replicas, _)| replicas).chain([&voters]);
        for copies in copies.filter(|copies| copies.contains(&id.0)) {
            assert!(copies.iter().any(is_other_copy), "a restart deletes the only copy");
        }
    }
}
