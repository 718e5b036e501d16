//! A fake Strimzi beside the fake Klamm. The invariants of an adoption are checked after each write.
//!
//! Unlike Kubernetes, it lets two pods have one name. So the plan alone has to keep Kafka and Klamm apart.

use super::strimzi::{self, CLUSTER_ID, Layout};
use crate::fake::FakeCluster;
use klamm_operator_api::AdoptionPhase;
use klamm_plan::cluster::{
    AdoptionStep, Authority, CertificateStep, Edit, ObservedMetadata, Operation, Plan, Step, Strimzi,
    StrimziKind,
};
use klamm_types::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Number of rounds for which a deleted pod of Kafka still runs.
const ENDING_ROUNDS: u64 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Invariant {
    /// Klamm has no pod and no StatefulSet while Kafka has a pod, or a StrimziPodSet that would create one.
    OneProcess,
    /// The operator deletes only pods, and formats no volume of Kafka.
    NothingDeleted,
    /// From Kafka's stop on, the removal of Strimzi would delete no claim, Service, route or authority.
    Detached,
    /// Argo CD would prune no object that has lost its owner, whichever label it tracks.
    NotPruned,
    /// Nothing that Kafka cannot take back happens before the end of the trial, and Kafka never starts after it.
    WayBack,
    /// A controller stops only after all brokers.
    ControllersLast,
}

#[derive(Clone)]
pub(super) struct World {
    pub(super) klamm: FakeCluster,
    /// Strimzi's objects by kind and name.
    pub(super) objects: BTreeMap<(String, String), Value>,
    pub(super) has_trial_ended: bool,
    /// A seeded bug: the plan gets each object after this function has changed it. Null hides the object.
    pub(super) bug: fn(&mut Value),
    /// False if Strimzi's operator is down.
    pub(super) keeps_pods: bool,
    pub(super) writes: usize,
    layout: &'static Layout,
    versions: u64,
}

fn file(name: &str) -> String {
    format!("-----BEGIN CERTIFICATE-----\n{name}\n-----END CERTIFICATE-----\n")
}

pub(super) fn merge(target: &mut Value, patch: &Value) {
    let Some(fields) = patch.as_object() else { return target.clone_from(patch) };
    if !target.is_object() {
        *target = json!({});
    }
    for (name, value) in fields {
        match value {
            Value::Null => drop(target.as_object_mut().unwrap().remove(name)),
            value => merge(&mut target[name], value),
        }
    }
}

fn name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap()
}

fn has_owner(object: &Value) -> bool {
    object["metadata"]["ownerReferences"].as_array().is_some_and(|owners| !owners.is_empty())
}

fn is_prunable(object: &Value) -> bool {
    let options = object["metadata"]["annotations"]["argocd.argoproj.io/sync-options"].as_str();
    object["metadata"]["ownerReferences"] == json!([])
        && !options.is_some_and(|all| all.contains("Prune=false"))
}

impl World {
    /// Returns a healthy, paused Strimzi cluster and a new Cluster that asks for the trial.
    pub(super) fn new() -> Self {
        Self::with(&strimzi::SIX_NODES)
    }

    pub(super) fn with(layout: &'static Layout) -> Self {
        let mut cluster = strimzi::cluster("shop", layout);
        merge(&mut cluster, &json!({"metadata": {"uid": "11111111-2222", "generation": 1}}));
        let mut klamm = FakeCluster::new(&cluster.to_string());
        klamm.metadata =
            Some(ObservedMetadata { has_newer_features: true, feature_levels: 40, ..Default::default() });
        for id in layout.brokers.iter().chain(layout.controllers) {
            klamm.inherit_volume(BrokerId(*id), CLUSTER_ID, layout.controllers.contains(id));
        }

        let objects = BTreeMap::new();
        let mut world = Self {
            klamm,
            objects,
            has_trial_ended: false,
            bug: |_| {},
            keeps_pods: true,
            writes: 0,
            layout,
            versions: 0,
        };
        strimzi::objects("shop", layout, &file).into_iter().for_each(|object| world.create(object));
        world.pause(true);
        world.run_strimzi();
        world
    }

    pub(super) fn create(&mut self, mut object: Value) {
        self.versions += 1;
        let version = self.versions.to_string();
        merge(&mut object, &json!({"metadata": {"uid": version, "resourceVersion": version}}));
        merge(
            &mut object,
            &json!({"status": {"phase": "Bound", "conditions": [{"type": "Ready", "status": "True"}]}}),
        );
        self.objects.insert((object["kind"].as_str().unwrap().to_owned(), name(&object).to_owned()), object);
    }

    pub(super) fn get(&mut self, kind: &str, name: &str) -> &mut Value {
        self.objects.get_mut(&(kind.to_owned(), name.to_owned())).unwrap()
    }

    pub(super) fn all(&self, kind: &'static str) -> impl Iterator<Item = &Value> {
        self.objects.values().filter(move |object| object["kind"] == kind)
    }

    pub(super) fn pause(&mut self, is_paused: bool) {
        let kafka = self.get("Kafka", "orders");
        kafka["metadata"]["annotations"] = json!({"strimzi.io/pause-reconciliation": is_paused.to_string()});
        let condition = if is_paused { "ReconciliationPaused" } else { "Ready" };
        kafka["status"]["conditions"] = json!([{"type": condition, "status": "True"}]);
    }

    /// Applies a merge patch to the spec of the Cluster.
    pub(super) fn edit(&mut self, patch: Value) {
        let cluster = &mut self.klamm.observed.cluster;
        let mut spec = json!(cluster.spec);
        merge(&mut spec, &patch);
        cluster.spec = serde_json::from_value(spec).unwrap();
        *cluster.metadata.generation.as_mut().unwrap() += 1;
    }

    pub(super) fn ask(&mut self, stage: &str) {
        self.edit(json!({"adopt": {"stage": stage}}));
    }

    /// Deletes Strimzi's resources and all that they own. The pods end as usual.
    pub(super) fn remove_strimzi(&mut self) {
        let pods = Vec::from_iter(self.all("Pod").map(|pod| name(pod).to_owned()));
        pods.iter().for_each(|pod| self.delete_pod(pod));
        self.objects
            .retain(|(kind, _), object| kind == "Pod" || !(kind.starts_with("Kafka") || has_owner(object)));
    }

    pub(super) fn snapshot(&self) -> Strimzi {
        let mut strimzi = Strimzi::default();
        for kind in StrimziKind::LABELLED.into_iter().chain([StrimziKind::KAFKA]) {
            for mut object in self.all(kind.kind).cloned() {
                (self.bug)(&mut object);
                if !object.is_null() {
                    strimzi.add(kind, object);
                }
            }
        }
        strimzi
    }

    pub(super) fn phase(&self) -> Option<AdoptionPhase> {
        self.klamm.observed.cluster.status.as_ref()?.adoption
    }

    pub(super) fn plan(&mut self) -> Plan {
        let is_labelled = |secret: &&Value| secret["metadata"]["labels"]["klamm.dev/cluster"] == "orders";
        if self.all("Secret").filter(is_labelled).count() == 2 {
            self.klamm.inherit_authority(Authority::Clients, &file("clients-ca.crt"));
        }

        self.klamm.observed.strimzi = Some(self.snapshot());
        self.klamm.plan()
    }

    /// Plans, and kills the operator after `limit` writes. Returns true if nothing was to do and no pod is ending.
    pub(super) fn round(&mut self, limit: usize) -> Result<bool, Invariant> {
        let mut plan = self.plan();
        // A repeated request changes nothing, so it is no write.
        plan.steps.retain(|step| !self.has_trial_ended || *step != Step::Adoption(AdoptionStep::EndTrial));

        let is_ending = !self.klamm.is_idle() || self.all("Pod").any(|pod| !pod["endsIn"].is_null());
        let count = FakeCluster::effects(&plan).min(limit);

        for index in 0..count {
            match (plan.apply.get(index), plan.steps.get(index.saturating_sub(plan.apply.len()))) {
                (Some(resource), _) => self.klamm.apply(resource),
                (None, Some(step)) => self.carry_out(step)?,
                (None, None) => {
                    crate::manual::check("Cluster", plan.status.as_ref().unwrap().conditions.as_ref());
                    self.klamm.observed.cluster.status.clone_from(&plan.status);
                }
            }
            self.writes += 1;
            self.check()?;
        }

        self.klamm.run_round();
        self.run_strimzi();
        self.check()?;
        Ok(count == 0 && !is_ending)
    }

    /// Runs until nothing changes, with a kill after each `limit` writes.
    pub(super) fn settle(&mut self, limit: usize) -> Result<AdoptionPhase, Invariant> {
        for _ in 0..500 {
            if self.round(limit)? {
                return Ok(self.phase().unwrap());
            }
        }
        panic!("the plans do not converge: {:#?}", self.plan());
    }

    fn carry_out(&mut self, step: &Step) -> Result<(), Invariant> {
        match step {
            Step::Adoption(step) => return self.adoption_step(step),
            Step::Format { broker, .. }
                if self.layout.pools().iter().all(|(_, ids, _)| !ids.contains(&broker.0)) =>
            {
                self.klamm.carry_out_step(step)
            }
            Step::DeleteClaim { .. } | Step::ReplaceVolume { .. } | Step::Format { .. } => {
                return Err(Invariant::NothingDeleted);
            }
            Step::Certificate(CertificateStep::CreateAuthority(_)) => return Err(Invariant::WayBack),
            Step::Operate(_, Operation::FinalizeFeatures)
            | Step::AddVoter { .. }
            | Step::RemoveVoter { .. }
            | Step::Certificate(CertificateStep::Renew(..))
                if !self.has_trial_ended =>
            {
                return Err(Invariant::WayBack);
            }
            step => self.klamm.carry_out_step(step),
        }
        Ok(())
    }

    fn adoption_step(&mut self, step: &AdoptionStep) -> Result<(), Invariant> {
        match step {
            AdoptionStep::Edit(edit) => self.patch(edit),
            AdoptionStep::ImportAuthority => {
                self.klamm.inherit_authority(Authority::Cluster, &file("cluster-ca.crt"))
            }
            AdoptionStep::StopKafka { pod, .. } => {
                if pod.contains("controllers") && self.all("Pod").any(|other| name(other).contains("brokers"))
                {
                    return Err(Invariant::ControllersLast);
                }
                self.delete_pod(pod);
            }
            AdoptionStep::StopKlamm { set, .. } => {
                if set.contains("controllers")
                    && self.klamm.observed.pods.keys().any(|id| self.layout.brokers.contains(&id.0))
                {
                    return Err(Invariant::ControllersLast);
                }
                self.klamm.delete_set(set);
            }
            AdoptionStep::EndTrial => {
                self.has_trial_ended = true;
                self.klamm.metadata.as_mut().unwrap().has_newer_features = false;
            }
        }
        Ok(())
    }

    fn patch(&mut self, edit: &Edit) {
        self.versions += 1;
        let version = self.versions.to_string();
        let object = self.get(edit.kind.kind, &edit.name);
        for field in ["uid", "resourceVersion"] {
            assert_eq!(edit.patch["metadata"][field], object["metadata"][field], "{edit:?}");
        }

        merge(object, &edit.patch);
        object["metadata"]["resourceVersion"] = json!(version);
    }

    fn delete_pod(&mut self, name: &str) {
        let pod = self.get("Pod", name);
        if pod["endsIn"].is_null() {
            merge(
                pod,
                &json!({"endsIn": ENDING_ROUNDS, "metadata": {"deletionTimestamp": "2026-11-23T00:00:00Z"}}),
            );
        }
    }

    fn listed_pods(&self) -> Vec<Value> {
        self.all("StrimziPodSet").flat_map(|set| set["spec"]["pods"].as_array().unwrap().clone()).collect()
    }

    /// Ends deleted pods, and runs the controller of StrimziPodSets.
    fn run_strimzi(&mut self) {
        self.objects.retain(|_, object| object["endsIn"] != 0);
        for rounds in self.objects.values_mut().filter_map(|object| object.get_mut("endsIn")) {
            *rounds = json!(rounds.as_u64().unwrap() - 1);
        }
        if !self.keeps_pods {
            return;
        }

        let listed = self.listed_pods();
        let existing = Vec::from_iter(self.all("Pod").map(|pod| name(pod).to_owned()));
        for pod in existing.iter().filter(|pod| listed.iter().all(|one| name(one) != *pod)) {
            self.delete_pod(pod);
        }
        for pod in listed.into_iter().filter(|pod| existing.iter().all(|one| one != name(pod))) {
            self.create(pod);
        }
    }

    fn check(&self) -> Result<(), Invariant> {
        let listed = self.listed_pods().len();
        let has_kafka = listed > 0 || self.all("Pod").next().is_some();
        let has_klamm = self.klamm.has_sets() || !self.klamm.observed.pods.is_empty();
        let is_needed = |object: &&Value| match object["kind"].as_str().unwrap() {
            "Secret" => {
                name(object).starts_with("orders-clients-ca") || name(object) == "orders-cluster-ca-cert"
            }
            kind => ["Ingress", "PersistentVolumeClaim", "Service"].contains(&kind),
        };
        let kept = self.objects.values().filter(is_needed).filter(|object| !has_owner(object)).count();
        let controllers = self.layout.controllers.len();

        if self.objects.values().any(is_prunable) {
            Err(Invariant::NotPruned)
        } else if has_kafka && has_klamm {
            Err(Invariant::OneProcess)
        } else if has_kafka && self.has_trial_ended {
            Err(Invariant::WayBack)
        } else if listed < 3 + controllers && kept != (6 + controllers) + 6 + 1 + 3 {
            Err(Invariant::Detached)
        } else {
            Ok(())
        }
    }
}
