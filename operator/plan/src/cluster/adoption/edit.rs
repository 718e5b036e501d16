//! Changes of Strimzi's objects that can be undone.
//!
//! An edit is a JSON merge patch (RFC 7386). The same patch stores its inverse in an annotation of the object. So the
//! way back needs no record beside the objects, and no crash can separate a change from its undo.

use super::{
    pruning,
    strimzi::{Object, StrimziKind, items},
};
use crate::cluster::INSTANCE_LABEL;
use serde_json::{Map, Value, json};

pub(super) const UNDO_ANNOTATION: &str = "klamm.dev/undo";

/// A change of one of Strimzi's objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Edit {
    pub kind: StrimziKind,
    pub name: String,
    /// A merge patch. Its preconditions are the uid and the version that were observed.
    pub patch: Value,
    /// The effect, for the log.
    pub purpose: &'static str,
}

/// Returns the edit that gives the object the result of `change`, or `None` if the object has it already.
pub(super) fn edit(object: &Object, purpose: &'static str, change: impl FnOnce(&mut Value)) -> Option<Edit> {
    let mut desired = object.json.clone();
    change(&mut desired);
    let mut patch = difference(&object.json, &desired)?;

    // An owner never comes back: if it has been deleted since, Kubernetes would delete the object at once. So the
    // protection that has taken its place stays too.
    let mut previous = object.json.clone();
    previous["metadata"]["ownerReferences"] = desired["metadata"]["ownerReferences"].clone();
    for key in pruning::keys() {
        previous["metadata"]["annotations"][key] = desired["metadata"]["annotations"][key].clone();
    }

    let mut undo = stored_undo(object).unwrap_or_else(|| json!({}));
    combine(&mut undo, &difference(&desired, &previous).unwrap_or_else(|| json!({})));
    patch["metadata"]["annotations"][UNDO_ANNOTATION] = json!(undo.to_string());
    Some(with_preconditions(object, purpose, patch))
}

/// Returns the edit that undoes all others of the object.
pub(super) fn undo(object: &Object) -> Option<Edit> {
    let mut patch = stored_undo(object)?;
    patch["metadata"]["annotations"][UNDO_ANNOTATION] = Value::Null;
    Some(with_preconditions(object, "gave it back to Strimzi", patch))
}

/// Like [`undo`], but the object keeps its present spec.
pub(super) fn undo_metadata(object: &Object) -> Option<Edit> {
    let mut edit = undo(object)?;
    edit.patch.as_object_mut()?.remove("spec");
    Some(edit)
}

/// Returns the pods of a StrimziPodSet, or those that it had before it was emptied.
pub(super) fn original_pods(set: &Object) -> Vec<Value> {
    let present: Vec<Value> = items(&set.json["spec"]["pods"]).cloned().collect();
    match stored_undo(set).filter(|_| present.is_empty()) {
        Some(undo) => items(&undo["spec"]["pods"]).cloned().collect(),
        None => present,
    }
}

/// Lets an object outlive Strimzi's resources. The write that removes its owners also protects it from pruning.
pub(super) fn detach(object: &mut Value) {
    let is_of_strimzi =
        |owner: &Value| owner["apiVersion"].as_str().is_some_and(|api| api.contains("strimzi.io/"));
    if let Some(owners) = object["metadata"].get_mut("ownerReferences").and_then(Value::as_array_mut) {
        owners.retain(|owner| !is_of_strimzi(owner));
    }
    object["metadata"]["labels"][INSTANCE_LABEL] = Value::Null;

    let present = object["metadata"]["annotations"].clone();
    for (key, value) in pruning::protection(|key| present[key].as_str()) {
        object["metadata"]["annotations"][key] = json!(value);
    }
}

fn stored_undo(object: &Object) -> Option<Value> {
    let undo: Value = serde_json::from_str(object.annotation(UNDO_ANNOTATION)?).ok()?;
    let is_map = |value: &Value| value.is_null() || value.is_object();
    let is_patch = undo.is_object() && is_map(&undo["metadata"]) && is_map(&undo["metadata"]["annotations"]);
    is_patch.then_some(undo)
}

fn with_preconditions(object: &Object, purpose: &'static str, mut patch: Value) -> Edit {
    for field in ["uid", "resourceVersion"] {
        patch["metadata"][field] = object.json["metadata"][field].clone();
    }
    Edit { kind: object.kind, name: object.name().to_owned(), patch, purpose }
}

/// Returns the merge patch from `old` to `new`, or `None` if they are equal. A null counts as an absent field.
fn difference(old: &Value, new: &Value) -> Option<Value> {
    let (Some(old_fields), Some(new_fields)) = (old.as_object(), new.as_object()) else {
        return (old != new).then(|| new.clone());
    };

    let names = old_fields.keys().chain(new_fields.keys());
    let changed = names.filter_map(|name| Some((name.clone(), difference(&old[name], &new[name])?)));
    Some(changed.collect::<Map<_, _>>()).filter(|patch| !patch.is_empty()).map(Value::Object)
}

/// Adds the fields of `later` to `patch`. They win, because a value that needs a second edit is a new one of Strimzi.
fn combine(patch: &mut Value, later: &Value) {
    match (patch, later) {
        (Value::Object(fields), Value::Object(later)) => {
            for (name, value) in later {
                combine(fields.entry(name.clone()).or_insert(Value::Null), value);
            }
        }
        (patch, later) => *patch = later.clone(),
    }
}
