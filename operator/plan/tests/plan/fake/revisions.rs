//! The revisions of StatefulSets, what a pod needs to start, and the writes that Kubernetes refuses.

use super::{FakeCluster, ids};
use klamm_plan::{
    Kind,
    cluster::{Observed, Plan, Refused, Step, ValidatedCluster, listener_of_file},
    resources::{file_suffix, template_hash},
};
use klamm_types::BrokerId;
use serde_json::Value;
use std::{collections::BTreeMap, path::Path};

#[derive(Clone, Default)]
pub(super) struct Revisions {
    is_on: bool,
    /// For each StatefulSet, the last revision that all its pods had.
    current: BTreeMap<String, String>,
    pub(super) templates: BTreeMap<String, Value>,
}

pub(super) fn suffix_of(template: &Value) -> String {
    let arguments = template["spec"]["containers"][0]["args"].as_array().unwrap();
    arguments.iter().find_map(|argument| file_suffix(argument.as_str()?)).unwrap().to_owned()
}

/// Returns true if the path is a mount of the broker's container, or lies in one.
fn is_mounted(template: &Value, path: &str) -> bool {
    let mounts = template["spec"]["containers"][0]["volumeMounts"].as_array().unwrap();
    mounts.iter().any(|mount| Path::new(path).starts_with(mount["mountPath"].as_str().unwrap()))
}

impl FakeCluster {
    /// From now on, a new pod gets an old revision where Kubernetes would give it one, and a broker checks its file.
    /// An image or an init container with the name `broken` does not start.
    pub(crate) fn with_revisions(mut self) -> Self {
        self.revisions.is_on = true;
        self
    }

    /// Returns the StatefulSet's current revision, and the revision and the template for a new pod.
    pub(super) fn revisions_of(&mut self, name: &str, set: &Value, update: &str) -> (String, String, Value) {
        let revisions = &mut self.revisions;
        revisions.templates.insert(update.to_owned(), set["spec"]["template"].clone());
        let is_on_delete = set["spec"]["updateStrategy"]["type"] == "OnDelete";
        let is_updated =
            |id| self.observed.pods.get(&id).is_some_and(|pod| pod.ready && pod.revision == update);
        let is_new = !self.observed.stateful_sets.contains_key(name);
        if !revisions.is_on || is_new || (!is_on_delete && ids(set).all(is_updated)) {
            revisions.current.insert(name.to_owned(), update.to_owned());
        }

        let current = revisions.current[name].clone();
        let next = if is_on_delete { update.to_owned() } else { current.clone() };
        let template = revisions.templates[&next].clone();
        (current, next, template)
    }

    /// Returns false if the template of the broker's pod is broken.
    pub(super) fn starts(&mut self, id: BrokerId) -> bool {
        if !self.revisions.is_on {
            return true;
        }
        let pod = self.observed.pods.get_mut(&id).unwrap();
        let template = &self.revisions.templates[&pod.revision];
        pod.is_waiting = template["spec"]["initContainers"][0]["name"] == "broken";
        pod.crashed = pod.image.ends_with("broken");
        pod.trouble = pod.crashed.then(|| "it ended with exit code 1".to_owned());
        if !pod.runs() {
            return false;
        }

        // Kubernetes can restart the container at any time, so this must also hold for a running broker.
        self.check_file(id, template);
        true
    }

    /// Such a broker has neither replicas nor a vote, and only waits for its StatefulSet to stop it.
    fn is_released(&self, id: BrokerId) -> bool {
        let observed = &self.observed;
        klamm_plan::cluster::effective_spec(&observed.cluster, observed.accepted.as_ref(), &observed.defaults)
            .is_some_and(|cluster| cluster.brokers().all(|(_, other)| other != id))
    }

    fn check_file(&self, id: BrokerId, template: &Value) {
        let settings = self.settings_of_pod(id);
        if settings.is_empty() && self.is_released(id) {
            return;
        }

        let container = template["spec"]["containers"][0].to_string();
        assert_eq!(settings.get("node.id"), Some(&id.to_string()), "broker {id} has no file of its own");
        for (key, value) in &settings {
            let listener = value.strip_prefix("/etc/klamm/").and_then(listener_of_file);
            let has_certificate =
                listener.is_none_or(|name| self.observed.certificates.listeners.contains_key(name));
            assert!(has_certificate, "broker {id} lacks the file of {key}: {value}");
            let has_variable = !value.contains("${pod:") || container.contains("KLAMM_NODE_IP");
            assert!(has_variable, "broker {id} lacks the variable of {key}: {value}");
            let has_mount = !value.starts_with("/run/klamm/") || is_mounted(template, value);
            assert!(has_mount, "broker {id} lacks the mount of {key}: {value}");
        }
        for listener in settings.get("advertised.listeners").into_iter().flat_map(|all| all.split(',')) {
            let (name, address) = listener.split_once("://").unwrap();
            assert!(
                settings["listeners"].contains(&format!("{name}://")),
                "broker {id} lacks the listener {name}"
            );
            let pod = address.split('.').next().unwrap();
            assert!(
                !address.contains(".shop.svc") || pod.ends_with(&format!("-{id}")),
                "broker {id}: {listener}"
            );
        }
    }

    /// Returns the settings with which the broker of the present pod would start again.
    pub(crate) fn settings_of_pod(&self, id: BrokerId) -> BTreeMap<String, String> {
        self.file(id, &self.observed.pods[&id].file_suffix)
    }

    /// Returns the settings with which a broker would start after the rollout.
    pub(crate) fn settings(&self, id: BrokerId) -> BTreeMap<String, String> {
        let Observed { cluster, accepted, defaults, .. } = &self.observed;
        let spec = &accepted.as_ref().unwrap().spec;
        let cluster = ValidatedCluster::new(cluster, spec, accepted.as_ref(), defaults).unwrap();
        let (pool, _) = cluster.brokers().find(|(_, other)| *other == id).unwrap();
        let own = self.file(id, &format!("-{}", template_hash(&cluster, pool)));
        if own.is_empty() { self.file(id, "") } else { own }
    }

    fn file(&self, id: BrokerId, suffix: &str) -> BTreeMap<String, String> {
        let text = self.observed.broker_files.get(&format!("broker-{id}{suffix}.yaml"));
        let pairs = text.into_iter().flat_map(|text| text.lines()).filter_map(|line| line.split_once(": "));
        pairs.map(|(key, value)| (key.to_owned(), serde_json::from_str(value).unwrap())).collect()
    }

    pub(super) fn has_file(&self, id: BrokerId) -> bool {
        let stem = format!("broker-{id}");
        self.observed
            .broker_files
            .keys()
            .any(|name| name.strip_prefix(&stem).is_some_and(|rest| rest.starts_with(['.', '-'])))
    }

    /// Returns the plan as the controller carries it out while Kubernetes refuses these writes.
    pub(crate) fn plan_refusing(&mut self, refuses: impl Fn(Kind, &str) -> bool) -> Plan {
        let mut plan = self.plan();
        let mut refused = Refused::default();
        plan.apply.retain(|object| {
            let is_tried = refused.permits_object(object.kind);
            let is_refused = is_tried && refuses(object.kind, &object.name);
            if is_refused {
                refused.add_object(object.kind);
            }
            is_tried && !is_refused
        });
        plan.steps.retain(|step| {
            let is_tried = refused.permits_step(step);
            let is_refused = is_tried
                && match step {
                    Step::Certificate(_) => refuses(Kind::Secret, ""),
                    Step::DeleteService { name, .. } => refuses(Kind::Service, name),
                    Step::DeleteStatefulSet { name, .. } => refuses(Kind::StatefulSet, name),
                    _ => false,
                };
            if is_refused {
                refused.add_step(step);
            }
            is_tried && !is_refused
        });
        plan
    }
}
