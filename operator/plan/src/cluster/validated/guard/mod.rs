//! The guard for the specs that the operator composes itself. Such a spec must neither delete data nor widen access,
//! because no user has asked for it. There are two:
//!
//! - **An edit with a refused part.** The refused field keeps its previous value. Other fields of the edit may rely on
//!   it: a new listener on the authorization, or the removal of a setting on its misspelled successor.
//! - **The way back of a failed canary.** The brokers get older values, although the spec has newer ones.
//!
//! Both split the difference of two specs into changes of single fields, and ask the table in `fields.rs` about each.

mod fields;

use crate::{Reason, Refusal};
use fields::{Edit, Field, Reach};
use klamm_operator_api::{ClusterSpec, Pool};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// A spec, and an error for each change that it does not contain.
pub(super) struct Merged {
    pub(super) spec: ClusterSpec,
    pub(super) refusals: Vec<Refusal>,
    /// Valid fields that keep their previous values too.
    pub(super) withheld: Vec<String>,
}

/// A changed field.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(in crate::cluster) struct Change {
    path: Vec<String>,
    /// `None` removes the field.
    value: Option<Value>,
}

impl Change {
    /// Returns the path as a user writes it.
    pub(in crate::cluster) fn field_name(&self) -> String {
        format!("spec.{}", self.path.join("."))
    }

    fn apply(&self, tree: &Value) -> Value {
        let mut changed = tree.clone();
        let is_pool_gone =
            matches!(&self.path[..], [pools, name, _, ..] if pools == "pools" && tree[pools][name].is_null());
        match &self.value {
            _ if is_pool_gone => {}
            Some(value) => *self.path.iter().fold(&mut changed, |at, key| &mut at[key]) = value.clone(),
            None => remove(&mut changed, &self.path),
        }
        changed
    }

    fn name(&self) -> &str {
        self.path.last().map_or("", String::as_str)
    }

    fn field(&self) -> &'static Field {
        match fields::find(&self.path) {
            Some(field) => field,
            None if is_pool(&self.path) => &fields::POOL,
            None => &fields::UNKNOWN,
        }
    }

    fn reach(&self) -> Reach {
        self.field().reach(self.name())
    }

    fn is_harmless(&self, spec: &Value) -> bool {
        let old = self.path.iter().fold(spec, |at, key| &at[key]);
        let new = self.value.as_ref().unwrap_or(&Value::Null);
        self.field().is_harmless(&Edit { name: self.name(), old, new, spec })
    }
}

fn is_pool(path: &[String]) -> bool {
    matches!(path, [pools, _] if pools == "pools")
}

/// Removes a field, and the parents that this leaves empty.
fn remove(tree: &mut Value, path: &[String]) {
    let (Some(fields), Some((name, rest))) = (tree.as_object_mut(), path.split_first()) else { return };
    let Some(inner) = fields.get_mut(name) else { return };
    remove(inner, rest);
    if rest.is_empty() || inner.as_object().is_some_and(Map::is_empty) {
        fields.remove(name);
    }
}

/// Applies those changes from `previous` to `desired` that are harmless and that `check` accepts.
pub(super) fn merge_harmless(
    previous: &ClusterSpec,
    desired: &ClusterSpec,
    check: impl Fn(&ClusterSpec) -> Result<(), Refusal>,
) -> Merged {
    let start = to_tree(previous);
    let changes = changes(&start, desired);
    let (mut tree, refusals) = apply_valid(&start, changes.clone(), &check);
    let (harmless, harmful): (Vec<_>, Vec<_>) = changes.into_iter().partition(|one| one.is_harmless(&start));
    let is_valid = |change: &&Change| change.apply(&tree) == tree;
    let withheld: Vec<String> = harmful.iter().filter(is_valid).map(Change::field_name).collect();
    if !withheld.is_empty() {
        (tree, _) = apply_valid(&start, harmless, &check);
    }
    Merged { spec: to_spec(&tree).unwrap_or_else(|_| previous.clone()), refusals, withheld }
}

/// Returns the changes from `from` to `to` that restart brokers.
pub(in crate::cluster) fn changes_of_pods(from: &ClusterSpec, to: &ClusterSpec) -> Vec<Change> {
    changes(&to_tree(from), to).into_iter().filter(|change| change.reach() != Reach::Live).collect()
}

/// Returns the changes toward `baseline` that a failed canary may cause, and that `check` accepts.
///
/// `is_canary_alone` is true if all other brokers still run with the baseline. A value that only acts inside of a pod
/// has then never been in effect for the Cluster, so it goes back whatever it is.
pub(in crate::cluster) fn way_back(
    failed: &ClusterSpec,
    baseline: &ClusterSpec,
    is_canary_alone: bool,
    check: impl Fn(&ClusterSpec) -> Result<(), Refusal>,
) -> Vec<Change> {
    let start = to_tree(failed);
    let mut changes = changes_of_pods(failed, baseline);
    changes.retain(|change| change.is_harmless(&start) || (is_canary_alone && change.reach() == Reach::Pod));

    let (tree, _) = apply_valid(&start, changes.clone(), check);
    changes.retain(|change| change.apply(&tree) == tree);
    changes
}

/// Returns `spec` with these changes.
pub(in crate::cluster) fn with_changes(spec: &ClusterSpec, changes: &[Change]) -> ClusterSpec {
    let start = to_tree(spec);
    let tree = changes.iter().fold(start.clone(), |tree, change| change.apply(&tree));
    to_spec(&tree).ok().filter(|_| tree != start).unwrap_or_else(|| spec.clone())
}

/// Applies the changes one after the other, and leaves out those that `check` refuses. A change that was refused is
/// tried again after others have been applied, because it may need them.
fn apply_valid(
    start: &Value,
    mut changes: Vec<Change>,
    check: impl Fn(&ClusterSpec) -> Result<(), Refusal>,
) -> (Value, Vec<Refusal>) {
    // Neither of these fields is valid without the others.
    let is_of_sites = |change: &Change| ["primary", "sites", "standby"].contains(&change.path[0].as_str());
    let of_sites = Vec::from_iter(changes.iter().filter(|change| is_of_sites(change)).cloned());

    let mut tree = start.clone();
    loop {
        let (mut refusals, count) = (vec![], changes.len());
        changes.retain(|change| {
            let together = if is_of_sites(change) { &of_sites[..] } else { std::slice::from_ref(change) };
            let changed = together.iter().fold(tree.clone(), |tree, one| one.apply(&tree));
            let refusal = to_spec(&changed).and_then(|spec| check(&spec)).err();
            if refusal.is_none() {
                tree = changed;
            }
            let is_refused = refusal.is_some();
            refusals.extend(refusal.filter(|one| !refusals.contains(one)));
            is_refused
        });
        if changes.len() == count || changes.is_empty() {
            return (tree, refusals);
        }
    }
}

/// Returns the spec with the previous values of the fields that only Kubernetes validates: image, resources and template. Pools that did
/// not exist are left out.
pub(super) fn with_previous_pods(spec: &ClusterSpec, previous: &ClusterSpec) -> ClusterSpec {
    let before = super::limits::pools_or_default(previous);
    let pools = super::limits::pools_or_default(spec).into_iter().filter_map(|pool| {
        let Pool { resources, template, .. } = before.iter().find(|other| other.name == pool.name)?.clone();
        Some(Pool { resources, template, ..pool })
    });
    ClusterSpec { image: previous.image.clone(), pools: Some(pools.collect()), ..spec.clone() }
}

fn changes(from: &Value, to: &ClusterSpec) -> Vec<Change> {
    let mut changes = vec![];
    collect(from, &to_tree(to), &[], &mut changes);
    changes
}

/// Adds the fields that differ to `changes`. An absent map counts as an empty one, except for pools.
fn collect(old: &Value, new: &Value, path: &[String], changes: &mut Vec<Change>) {
    let empty = Map::new();
    let (old, new) = (old.as_object().unwrap_or(&empty), new.as_object().unwrap_or(&empty));
    let added = new.keys().filter(|key| !old.contains_key(*key));
    for key in old.keys().chain(added) {
        let (before, after) = (old.get(key), new.get(key));
        if before == after {
            continue;
        }

        let path = [path, std::slice::from_ref(key)].concat();
        let are_maps = before.into_iter().chain(after).all(Value::is_object);
        let is_whole_pool = is_pool(&path) && (before.is_none() || after.is_none());
        if are_maps && !is_whole_pool && fields::find(&path).is_none() {
            collect(before.unwrap_or(&Value::Null), after.unwrap_or(&Value::Null), &path, changes);
        } else {
            changes.push(Change { path, value: after.cloned() });
        }
    }
}

/// Returns the spec as JSON, with a map of the pools by name.
fn to_tree(spec: &ClusterSpec) -> Value {
    let pools = super::limits::pools_or_default(spec);
    let mut tree = json!(spec);
    tree["pools"] =
        pools.into_iter().map(|pool| (pool.name.clone(), json!(pool))).collect::<Map<_, _>>().into();
    tree
}

fn to_spec(tree: &Value) -> Result<ClusterSpec, Refusal> {
    let mut tree = tree.clone();
    let pools: Vec<Value> =
        tree["pools"].as_object().into_iter().flatten().map(|(_, pool)| pool.clone()).collect();
    if pools.is_empty() {
        let message = "spec.pools: the last pool cannot be removed or renamed, because its brokers and their data would be lost";
        return Err(Refusal::new(Reason::ImmutableField, message)); // an empty list would mean the default pool
    }
    tree["pools"] = pools.into();
    let invalid = |error: serde_json::Error| Refusal::new(Reason::InvalidSpec, format!("spec: {error}"));
    let mut spec: ClusterSpec = serde_json::from_value(tree).map_err(invalid)?;
    // An unchanged spec stays the same text.
    let default = super::limits::pools_or_default(&ClusterSpec::default());
    spec.pools = spec.pools.filter(|pools: &Vec<Pool>| *pools != default);
    Ok(spec)
}
