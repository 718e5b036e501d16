//! The routes under `/connector-plugins`, and those that plug-ins add.

use super::{Answer, Failure, connectors::properties, reply, secrets};
use crate::{
    check::is_error,
    sample,
    worker::{VERSION, Worker},
};
use klamm_connect_api::{About, Context, Direction, Plugin, Reply};
use klamm_connect_converters::{CONVERTERS, HEADER_CONVERTERS};
use klamm_connect_core::{Fallback, Key, Properties, Settings, Severity, Type, common, resolve_class};
use klamm_connect_transforms::{PREDICATES, TRANSFORMATIONS};
use klamm_security::redaction::HIDDEN;
use serde_json::{Value, json};
use std::{collections::BTreeSet, sync::Arc};

struct Class {
    name: &'static str,
    kind: &'static str,
    keys: &'static [Key],
}

pub fn kind(about: &About) -> &'static str {
    if about.direction == Direction::Source { "source" } else { "sink" }
}

fn classes(worker: &Worker, connectors_only: bool) -> Vec<Class> {
    let mut classes = Vec::new();
    for about in worker.plugins.0.iter().map(|plugin| plugin.about()) {
        classes.extend(about.classes.iter().map(|name| Class { name, kind: kind(about), keys: about.keys }));
    }
    if !connectors_only {
        for (kind, all) in [("transformation", TRANSFORMATIONS), ("predicate", PREDICATES)] {
            classes.extend(all.iter().map(|class| Class { name: class.name, kind, keys: class.keys }));
        }
        for (kind, all) in [("converter", CONVERTERS), ("header_converter", HEADER_CONVERTERS)] {
            classes.extend(all.iter().flat_map(|class| {
                class.names.iter().map(move |name| Class { name, kind, keys: class.keys })
            }));
        }
    }
    classes
}

pub fn list(worker: &Worker, connectors_only: bool) -> Answer {
    let element = |class: Class| json!({"class": class.name, "type": class.kind, "version": VERSION});
    reply(200, classes(worker, connectors_only).into_iter().map(element).collect())
}

/// The settings of a connector's class with those that all connectors have, each with its group.
fn keys_of(about: &About) -> Vec<(&'static Key, &'static str)> {
    let shared = common::ALL.iter().chain(if about.direction == Direction::Source {
        common::SOURCE
    } else {
        common::SINK
    });
    let shared = shared.filter(|key| about.keys.iter().all(|own| own.name != key.name));
    shared.map(|key| (key, "Common")).chain(about.keys.iter().map(|key| (key, "Connector"))).collect()
}

pub fn definitions(worker: &Worker, name: &str) -> Answer {
    let keys = match worker.plugins.find(name) {
        Some(plugin) => keys_of(plugin.about()),
        None => {
            let class = classes(worker, false)
                .into_iter()
                .find(|class| resolve_class(name, &[class.name], "Converter"));
            class
                .ok_or_else(|| Failure(404, format!("Unknown plugin {name}.")))?
                .keys
                .iter()
                .map(|key| (key, "Common"))
                .collect()
        }
    };
    reply(
        200,
        keys.into_iter().enumerate().map(|(order, (key, group))| definition(key, group, order)).collect(),
    )
}

/// Returns the type of a setting that the connector's class has, or that all connectors have.
pub fn own_type(worker: &Worker, config: &Properties, name: &str) -> Option<Type> {
    let keys = keys_of(worker.plugins.of(config).ok()?.about());
    keys.iter().find(|(key, _)| key.name == name).map(|(key, _)| key.kind)
}

/// Returns the type of a setting that a transformation, a predicate or a converter has.
pub fn nested_type(name: &str) -> Option<Type> {
    let (family, rest) = name.split_once('.')?;
    let (alias, own) = rest.split_once('.')?;
    let among = |keys: &[Key]| keys.iter().find(|key| key.name == own).map(|key| key.kind);

    match (family, alias, own) {
        ("transforms" | "predicates", _, "type" | "predicate" | "negate") => Some(Type::String),
        ("transforms", ..) => TRANSFORMATIONS.iter().find_map(|class| among(class.keys)),
        ("predicates", ..) => PREDICATES.iter().find_map(|class| among(class.keys)),
        // It is declared as a password only because it can contain one.
        (_, "converter", "schema.registry.url") => Some(Type::String),
        (_, "converter", _) => CONVERTERS.iter().chain(HEADER_CONVERTERS).find_map(|class| among(class.keys)),
        _ => None,
    }
}

fn definition(key: &Key, group: &str, order: usize) -> Value {
    let kind = match key.kind {
        Type::Boolean => "BOOLEAN",
        Type::Int(..) => "INT",
        Type::Long(..) => "LONG",
        Type::Double => "DOUBLE",
        Type::String | Type::Choice(_) => "STRING",
        Type::List => "LIST",
        Type::Class => "CLASS",
        Type::Password => "PASSWORD",
    };
    let required = key.default == Fallback::Required;
    let default = if let Fallback::Value(value) = key.default { Some(value) } else { None };
    json!({
        "name": key.name, "type": kind, "required": required, "default_value": default,
        "importance": if required { "HIGH" } else { "MEDIUM" }, "documentation": key.doc, "group": group,
        "order_in_group": order, "width": "NONE", "display_name": key.name, "dependents": [],
    })
}

pub async fn validate(worker: &Worker, class: &str, body: &Value) -> Answer {
    let mut config = properties(body)?;
    secrets::unmask(worker, body["name"].as_str().unwrap_or_default(), &mut config)?;
    let plugin = worker.plugins.of(&config).map_err(|problem| Failure(400, problem.to_string()))?;
    if !worker.plugins.find(class).is_some_and(|named| Arc::ptr_eq(named, plugin)) {
        return Err(Failure(400, format!("connector.class differs from the class in the path, {class}")));
    }
    let (settings, mut problems) = secrets::check(worker, &config).await;
    if !problems.iter().any(is_error) {
        problems.extend(sample::check_converters(&worker.settings, &worker.plugins, &settings).await);
    }
    let outages = problems.iter().filter(|problem| problem.severity == Severity::Outage);
    let outages: Vec<String> = outages.map(ToString::to_string).collect();
    let warnings = problems.iter().filter(|problem| problem.severity == Severity::Warning);
    let warnings: Vec<String> = warnings.map(ToString::to_string).collect();

    problems.retain(is_error);
    let value = |name: &str, value: Option<&str>, recommended: &[&str]| {
        let errors: Vec<_> =
            problems.iter().filter(|problem| problem.key == name).map(|problem| &problem.message).collect();
        json!({"name": name, "value": value, "recommended_values": recommended, "errors": errors, "visible": true})
    };
    let keys = keys_of(plugin.about());
    let defined = keys.iter().enumerate().map(|(order, (key, group))| {
        let unresolved = config.get(key.name).map(String::as_str).filter(|text| text.contains("${"));
        let given = unresolved.or_else(|| settings.get(key)).map(|text| {
            let is_secret = key.kind == Type::Password || secrets::is_secret(worker, &config, key.name, text);
            if is_secret { HIDDEN } else { text }
        });
        let words = if let Type::Choice(words) = key.kind { words } else { &[] };
        json!({"definition": definition(key, group, order), "value": value(key.name, given, words)})
    });
    let others: BTreeSet<_> = problems
        .iter()
        .map(|problem| problem.key.as_str())
        .filter(|name| keys.iter().all(|(key, _)| key.name != *name))
        .collect();
    let configs: Vec<_> = defined
        .chain(others.into_iter().map(|name| json!({"definition": null, "value": value(name, None, &[])})))
        .collect();
    reply(
        200,
        json!({
            "name": plugin.about().classes[0], "error_count": problems.len(),
            "groups": ["Common", "Connector"], "configs": configs, "outages": outages, "warnings": warnings,
        }),
    )
}

/// Offers a path that Connect's API does not have to each plug-in.
pub async fn get(worker: &Worker, path: &[&str]) -> Option<Reply> {
    for plugin in &worker.plugins.0 {
        if let Some(reply) = plugin.get(path, &connectors_of(worker, plugin)).await {
            return Some(reply);
        }
    }
    None
}

fn connectors_of(worker: &Worker, plugin: &Arc<dyn Plugin>) -> Vec<(Settings, Context)> {
    let configs = worker.configs.read().connectors().clone();
    let own = configs
        .iter()
        .filter(|(_, config)| worker.plugins.of(config).is_ok_and(|other| Arc::ptr_eq(other, plugin)));
    let resolved = own.filter_map(|(name, config)| worker.resolve(name, name, config).ok());
    resolved.map(|one| (one.settings, one.context)).collect()
}
