//! What a change of each field of a Cluster can do. A test compares the table with the CRD.

use crate::{cluster::is_live, kafka_settings};
use serde_json::{Value, json};

/// A field that changes as a whole.
pub(super) struct Field {
    /// `*` stands for the name of a pool or of a setting.
    path: &'static str,
    harm: Harm,
    reach: Reach,
}

/// Whether a change can delete data or widen access.
#[derive(Clone, Copy)]
enum Harm {
    Never,
    Possible,
    /// The function returns true for the changes that cannot.
    Unless(fn(&Edit<'_>) -> bool),
}

/// Where a change takes effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reach {
    /// At once and without a restart. Such a field is no part of a canary.
    Live,
    /// In each broker when it restarts. Nothing else relies on the new value until a second broker has it.
    Pod,
    /// In each broker when it restarts, and at once in other objects, in stored data or in who is kept out.
    PodAndBeyond,
}

/// The change of one field.
pub(super) struct Edit<'a> {
    /// The last part of the field's path.
    pub(super) name: &'a str,
    pub(super) old: &'a Value,
    pub(super) new: &'a Value,
    /// The whole spec before the change.
    pub(super) spec: &'a Value,
}

const fn field(path: &'static str, harm: Harm, reach: Reach) -> Field {
    Field { path, harm, reach }
}

/// A row covers all fields inside of its field. A row with [`Harm::Never`] therefore names a field without inner ones.
const FIELDS: &[Field] = &[
    field("adopt", Harm::Possible, Reach::Live),
    field("authorization", Harm::Unless(is_stricter), Reach::PodAndBeyond),
    field("balance.bytesPerSecond", Harm::Never, Reach::Live),
    field("balance.mode", Harm::Never, Reach::Live),
    field("bucket", Harm::Possible, Reach::PodAndBeyond),
    field("certificates", Harm::Possible, Reach::Live),
    field("clusterDomain", Harm::Never, Reach::Live),
    field("config.*", Harm::Unless(is_harmless_setting), Reach::Pod),
    // The workers' plan validates this field by itself, and withholds its own harmful changes.
    field("connect", Harm::Never, Reach::Live),
    field("console", Harm::Unless(is_console_narrower), Reach::Live),
    field("image", Harm::Never, Reach::Pod),
    field("listeners", Harm::Unless(only_removes_listeners), Reach::PodAndBeyond),
    field("logLevel", Harm::Never, Reach::Pod),
    field("metrics.otlp.endpoint", Harm::Never, Reach::Pod),
    field("mtlsPrincipal", Harm::Possible, Reach::PodAndBeyond),
    field("networkPolicy", Harm::Possible, Reach::Live),
    field("pools.*.config.*", Harm::Unless(is_harmless_setting), Reach::Pod),
    field("pools.*.firstId", Harm::Never, Reach::Live),
    field("pools.*.name", Harm::Never, Reach::Live),
    field("pools.*.nodeIds", Harm::Never, Reach::Live),
    field("pools.*.replicas", Harm::Never, Reach::Live),
    field("pools.*.resources", Harm::Never, Reach::Pod),
    field("pools.*.roles", Harm::Possible, Reach::Live),
    field("pools.*.storage.annotations", Harm::Possible, Reach::Live),
    field("pools.*.storage.class", Harm::Never, Reach::Live),
    field("pools.*.storage.ephemeral", Harm::Possible, Reach::Live),
    field("pools.*.storage.maxSize", Harm::Never, Reach::Live),
    field("pools.*.storage.onDelete", Harm::Unless(|edit| edit.new != "Delete"), Reach::Live),
    field("pools.*.storage.replaceOnDrainAfter", Harm::Unless(|edit| edit.new == "Never"), Reach::Live),
    field("pools.*.storage.size", Harm::Never, Reach::Live),
    field("pools.*.storage.volumes", Harm::Possible, Reach::Live),
    field("pools.*.template", Harm::Unless(|edit| content(edit.new) == content(edit.old)), Reach::Pod),
    field("primary", Harm::Possible, Reach::Live),
    field("rackKey", Harm::Never, Reach::Pod),
    field("registry", Harm::Unless(|edit| edit.new.is_null()), Reach::PodAndBeyond),
    field("replicationBucket", Harm::Possible, Reach::Pod),
    field("restoreFrom", Harm::Possible, Reach::PodAndBeyond),
    field("rollout.pause", Harm::Never, Reach::Live),
    field("rollout.soak", Harm::Never, Reach::Live),
    field("rollout.strategy", Harm::Never, Reach::Live),
    field("sites", Harm::Possible, Reach::PodAndBeyond),
    field("standby", Harm::Possible, Reach::PodAndBeyond),
    field("tenants", Harm::Unless(|edit| edit.new.is_null() || is_subset(edit.new, edit.old)), Reach::Live),
    field("version", Harm::Never, Reach::Pod),
];

/// A pool that is added or removed. The partitions of a removed pool move to the others first.
pub(super) const POOL: Field = field("pools.*", Harm::Unless(is_plain_pool), Reach::Live);

/// A field without a row never changes by the operator's own decision.
pub(super) const UNKNOWN: Field = field("", Harm::Possible, Reach::Live);

/// The fields of a template's pod spec that only decide where and when a pod runs.
const SCHEDULING: &[&str] = &[
    "affinity",
    "imagePullSecrets",
    "nodeSelector",
    "preemptionPolicy",
    "priorityClassName",
    "runtimeClassName",
    "schedulerName",
    "tolerations",
    "topologySpreadConstraints",
];

/// Parts of the names of the settings that keep records or keep clients out. Even one broker must not lose them.
const PROTECTING: &[&str] = &[
    "acl",
    "authoriz",
    "backup",
    "cleaner",
    "cleanup",
    "delet",
    "expir",
    "principal",
    "retention",
    "sasl.",
    "ssl.",
    "super.users",
    "unclean",
];

/// Returns the row of exactly this path.
pub(super) fn find(path: &[String]) -> Option<&'static Field> {
    FIELDS.iter().find(|field| {
        let parts = field.path.split('.');
        parts.clone().count() == path.len() && parts.zip(path).all(|(part, name)| part == "*" || part == name)
    })
}

impl Field {
    pub(super) fn is_harmless(&self, edit: &Edit<'_>) -> bool {
        match self.harm {
            Harm::Never => true,
            Harm::Possible => false,
            Harm::Unless(is_harmless) => is_harmless(edit),
        }
    }

    /// `name` is the last part of the path. The reach of a setting depends on it.
    pub(super) fn reach(&self, name: &str) -> Reach {
        if !self.path.ends_with("config.*") {
            self.reach
        } else if is_live(name) {
            Reach::Live
        } else if PROTECTING.iter().any(|part| name.contains(part)) {
            Reach::PodAndBeyond
        } else {
            self.reach
        }
    }
}

fn is_harmless_setting(edit: &Edit<'_>) -> bool {
    kafka_settings::is_harmless(edit.name)
}

/// Returns the fields of a template that decide what runs in a pod and what it can read.
fn content(template: &Value) -> Vec<(&String, &Value)> {
    let fields = template["spec"].as_object().into_iter().flatten();
    let mut content: Vec<_> = fields.filter(|(name, _)| !SCHEDULING.contains(&name.as_str())).collect();
    content.sort_by_key(|(name, _)| *name);
    content
}

fn is_plain_pool(edit: &Edit<'_>) -> bool {
    let mut settings = edit.new["config"].as_object().into_iter().flatten();
    content(&edit.new["template"]).is_empty()
        && settings.all(|(key, _)| kafka_settings::is_harmless(key))
        && edit.new["storage"]["ephemeral"] != true
}

/// A console or a registry that names no listener falls back to another one, which may have no logins.
fn only_removes_listeners(edit: &Edit<'_>) -> bool {
    let default = json!([{"name": "plain", "port": 9092}]);
    let new = if edit.new.is_null() { &default } else { edit.new };
    let may_fall_back = ["console", "registry"].iter().any(|name| {
        let user = &edit.spec[name];
        !user.is_null() && user["listener"].is_null()
    });
    let keeps_logins = edit.old.as_array().into_iter().flatten().all(|old| {
        let is_open = old["authentication"]["type"].as_str().is_none_or(|kind| kind == "none");
        is_open || new.as_array().is_some_and(|new| new.contains(old))
    });
    is_subset(new, edit.old) && (!may_fall_back || keeps_logins)
}

fn is_console_narrower(edit: &Edit<'_>) -> bool {
    let mut read_only = edit.old.clone();
    read_only["readOnly"] = json!(true);
    edit.new.is_null() || (!edit.old.is_null() && *edit.new == read_only)
}

/// An absent list stands for a default, which is no subset.
fn is_subset(new: &Value, old: &Value) -> bool {
    new.as_array().zip(old.as_array()).is_some_and(|(new, old)| new.iter().all(|one| old.contains(one)))
}

/// Returns true if the authorization is enabled, has no new super user, and is the same otherwise.
fn is_stricter(edit: &Edit<'_>) -> bool {
    let Edit { old, new, .. } = edit;
    let old_users = if old["enabled"] == true { &old["superUsers"] } else { &Value::Null };
    let has_no_new_user = new["superUsers"].is_null() || is_subset(&new["superUsers"], old_users);
    let mut names = [old, new].into_iter().filter_map(|one| one.as_object()).flat_map(|one| one.keys());
    let is_rest_same = names.all(|name| name == "enabled" || name == "superUsers" || old[name] == new[name]);
    new["enabled"] == true && has_no_new_user && is_rest_same
}

#[cfg(test)]
mod tests {
    use super::*;

    /// These may gain inner fields without a look at this table.
    const HARMLESS_AS_A_WHOLE: [&str; 2] = ["connect", "pools.*.resources"];

    /// Adds the paths of the rows that cover `schema` to `found`, and those of fields without a row to `missing`.
    fn visit(schema: &Value, path: &[String], found: &mut Vec<&str>, missing: &mut Vec<String>) {
        let inner = |name: &str| [path, &[name.to_owned()]].concat();
        if let Some(field) = find(path) {
            let has_inner = schema["properties"].is_object() || schema["items"]["properties"].is_object();
            if matches!(field.harm, Harm::Never) && has_inner && !HARMLESS_AS_A_WHOLE.contains(&field.path) {
                missing.push(format!("{}.*", field.path));
            }
            found.push(field.path);
        } else if let Some(properties) = schema["properties"].as_object() {
            properties.iter().for_each(|(name, schema)| visit(schema, &inner(name), found, missing));
        } else if path == ["pools"] {
            visit(&schema["items"], &inner("*"), found, missing);
        } else if path.last().is_some_and(|name| name == "config") {
            visit(&Value::Null, &inner("*"), found, missing);
        } else {
            missing.push(path.join("."));
        }
    }

    fn spec_schema() -> Value {
        let definition = json!(klamm_operator_api::definitions()[0]);
        assert_eq!(definition["spec"]["names"]["kind"], "Cluster");
        definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"].clone()
    }

    fn missing(schema: &Value) -> Vec<String> {
        let mut missing = vec![];
        visit(schema, &[], &mut vec![], &mut missing);
        missing
    }

    #[test]
    fn each_field_of_the_crd_has_a_row() {
        assert_eq!(missing(&spec_schema()), [""; 0], "add a row to FIELDS for each of these");
    }

    #[test]
    fn a_new_field_is_noticed() {
        let mut schema = spec_schema();
        let fields = &mut schema["properties"];
        fields["pools"]["items"]["properties"]["storage"]["properties"]["wipe"] = json!({"type": "boolean"});
        fields["version"]["properties"] = json!({"tag": {"type": "string"}});
        assert_eq!(missing(&schema), ["pools.*.storage.wipe", "version.*"]);
    }
}
