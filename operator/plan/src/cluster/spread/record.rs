//! Where the pods were when the Cluster was spread best.

use crate::cluster::{Observed, ObservedPod, ValidatedCluster, ValidatedPool};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use klamm_types::BrokerId;
use serde::{Deserialize, Serialize};
use std::{collections::BTreeMap, fmt};

/// No spread lets a smaller group survive the loss of each node.
const MEMBERS_MIN: usize = 3;

/// The part of [`Accepted`](crate::cluster::Accepted) that remembers the spread.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SpreadRecord {
    pub(super) brokers: Group,
    pub(super) controllers: Group,
}

impl SpreadRecord {
    #[must_use]
    pub fn is_lost(&self) -> bool {
        self.brokers.loss.is_some() || self.controllers.loss.is_some()
    }

    pub(in crate::cluster) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns true if a displaced pod has a node to move to.
    pub(in crate::cluster) fn has_vacancy(&self) -> bool {
        self.brokers.loss.iter().chain(&self.controllers.loss).any(|loss| loss.vacant_since.is_some())
    }
}

/// Pods that hold copies of the same data.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Group {
    /// By node id.
    homes: BTreeMap<i32, Home>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) loss: Option<Loss>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Home {
    pub(super) place: Place,
    /// The uids of the volume claims, shortened so that the largest Cluster fits into an annotation. A collision only
    /// keeps a claim.
    claims: Vec<String>,
}

impl Group {
    pub(super) fn update(&mut self, members: &[Member<'_>], now: &Time) {
        if members.len() < MEMBERS_MIN {
            *self = Self::default();
            return;
        }

        let present: BTreeMap<i32, Home> = members.iter().map(|one| (one.id.0, one.as_home())).collect();
        self.homes.retain(|id, _| present.contains_key(id));
        for (id, home) in &present {
            self.homes.entry(*id).or_insert_with(|| home.clone());
        }

        if Crowding::of(&present).exceeds(Crowding::of(&self.homes)) {
            self.loss.get_or_insert(Loss {
                since: now.clone(),
                vacant_since: None,
                attempts: BTreeMap::new(),
            });
        } else {
            *self = Self { homes: present, loss: None };
        }
    }

    /// `member` must be one of the last update.
    pub(super) fn home(&self, member: &Member<'_>) -> &Home {
        &self.homes[&member.id.0]
    }

    pub(super) fn is_home(&self, node: &str) -> bool {
        self.homes.values().any(|home| home.place.node == node)
    }

    /// Returns the claims that were created after the pod had left home. The others have moved with it, so they can
    /// move again.
    pub(super) fn new_claims(&self, member: &Member<'_>) -> BTreeMap<String, String> {
        let mut claims = member.claims.clone();
        claims.retain(|_, uid| !self.home(member).claims.contains(&shorten(uid)));
        claims
    }
}

fn shorten(uid: &str) -> String {
    crate::hash(uid).chars().take(8).collect()
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Loss {
    pub(super) since: Time,
    pub(super) vacant_since: Option<Time>,
    /// The shortened uids of the objects that each move deletes: the claims, or else the pod.
    attempts: BTreeMap<i32, Vec<String>>,
}

impl Loss {
    pub(super) fn record_attempt(&mut self, member: &Member<'_>, claims: &BTreeMap<String, String>) {
        let pod = claims.is_empty().then_some(&member.pod.uid);
        let uids = claims.values().chain(pod).map(|uid| shorten(uid));
        self.attempts.entry(member.id.0).or_insert_with(|| uids.collect());
    }

    /// An attempt lasts until its objects are gone, so that the next operator finishes an interrupted one.
    pub(super) fn may_try(&self, member: &Member<'_>) -> bool {
        let mut uids = member.claims.values().chain([&member.pod.uid]);
        self.attempts.get(&member.id.0).is_none_or(|attempt| uids.any(|uid| attempt.contains(&shorten(uid))))
    }
}

/// A pod of a group, where it is now.
pub(super) struct Member<'a> {
    pub(super) pool: &'a ValidatedPool,
    pub(super) id: BrokerId,
    pub(super) pod: &'a ObservedPod,
    pub(super) place: Place,
    /// The uids of the claims by name.
    pub(super) claims: BTreeMap<String, String>,
}

impl<'a> Member<'a> {
    /// Returns `None` while a pod lacks its node or a claim.
    pub(super) fn all(
        cluster: &ValidatedCluster,
        observed: &'a Observed,
        nodes: impl Iterator<Item = (&'a ValidatedPool, BrokerId)>,
    ) -> Option<Vec<Self>> {
        let member = |(pool, id): (&'a ValidatedPool, BrokerId)| {
            let mut claims = BTreeMap::new();
            for volume in pool.storage.volumes.iter().filter(|_| !pool.storage.is_ephemeral) {
                let name = cluster.names.claim(&volume.name, &pool.name, id);
                claims.insert(name, observed.claim(volume, id)?.uid.clone());
            }

            let pod = observed.pods.get(&id)?;
            Some(Self { pool, id, pod, place: Place::of(pod)?, claims })
        };
        nodes.map(member).collect()
    }

    fn as_home(&self) -> Home {
        Home { place: self.place.clone(), claims: self.claims.values().map(|uid| shorten(uid)).collect() }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Place {
    pub(super) node: String,
    pub(super) zone: Option<String>,
}

impl Place {
    pub(super) fn of(pod: &ObservedPod) -> Option<Self> {
        Some(Self { node: pod.node.clone()?, zone: pod.rack.clone() })
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.zone {
            Some(zone) => write!(f, "node {} ({zone})", self.node),
            None => write!(f, "node {}", self.node),
        }
    }
}

/// The numbers of pairs of pods that share a zone, and a node. Both are smallest for an even spread.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Crowding {
    zones: usize,
    nodes: usize,
}

impl Crowding {
    /// Counts the pairs of a pod at `place`.
    pub(super) fn at<'a>(place: &Place, others: impl Iterator<Item = &'a Place>) -> Self {
        let mut pairs = Self::default();
        others.for_each(|other| pairs.add(place, other));
        pairs
    }

    fn of(homes: &BTreeMap<i32, Home>) -> Self {
        let mut pairs = Self::default();
        for (id, home) in homes {
            homes.range(..*id).for_each(|(_, other)| pairs.add(&home.place, &other.place));
        }
        pairs
    }

    /// Unknown zones count as one, so that no spread seems lost when Kubernetes begins to label the pods.
    fn add(&mut self, one: &Place, other: &Place) {
        self.zones += usize::from(one.zone.is_none() || other.zone.is_none() || one.zone == other.zone);
        self.nodes += usize::from(one.node == other.node);
    }

    pub(super) fn exceeds(self, other: Self) -> bool {
        self.zones > other.zones || self.nodes > other.nodes
    }
}
