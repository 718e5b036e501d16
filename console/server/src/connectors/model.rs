//! The settings that a connector can have, as its worker defines them: those of its class, of its converters, and of
//! its transformations.

use super::{CLASS, hints};
use crate::{layout::Answer, workers::Worker};
use futures::future::join_all;
use klamm_connect_client::{Definition, Error, Plugin, Settings};
use klamm_console_core::draft;
use klamm_security::redaction::{Secrets, is_secret};
use std::collections::{BTreeMap, BTreeSet};

pub const CONVERTERS: [&str; 3] = ["value.converter", "key.converter", "header.converter"];

/// The settings that list steps, with the type of their plug-ins.
pub const STEPS: [(&str, &str); 2] = [("transforms", "transformation"), ("predicates", "predicate")];

#[derive(Clone, PartialEq, Eq)]
pub enum Role {
    Connector,
    Converter,
    Step { list: &'static str, alias: String },
}

/// A class that the settings name. The names of its definitions have its prefix.
pub struct Part {
    pub role: Role,
    /// The setting with the class.
    pub selector: String,
    pub definitions: Vec<Definition>,
}

pub struct Model {
    /// The connector comes first.
    pub parts: Vec<Part>,
    /// The values that a setting can have, if they are few.
    pub choices: BTreeMap<String, Vec<String>>,
    pub plugins: Vec<Plugin>,
}

impl Model {
    /// Loads the definitions alone, which say what is a password. A class that the worker lacks has none.
    pub async fn of_definitions(worker: &Worker, settings: &Settings) -> Answer<Self> {
        let mut wanted = vec![(Role::Connector, CLASS.to_owned(), String::new())];
        wanted.extend(CONVERTERS.map(|name| (Role::Converter, name.to_owned(), format!("{name}."))));
        for (list, _) in STEPS {
            for alias in draft::aliases(settings, list) {
                let role = Role::Step { list, alias: alias.to_owned() };
                wanted.push((role, format!("{list}.{alias}.type"), format!("{list}.{alias}.")));
            }
        }

        let parts = wanted.into_iter().map(|(role, selector, prefix)| async move {
            let class = settings.get(&selector).map_or("", |class| class.trim());
            definitions(worker, class, &prefix).await.map(|definitions| Part { role, selector, definitions })
        });
        let parts = join_all(parts).await.into_iter().collect::<Answer<_>>()?;
        Ok(Self { parts, choices: BTreeMap::new(), plugins: Vec::new() })
    }

    /// Loads all that a form needs.
    ///
    /// Only a validation has the choices, and in Java the settings that all connectors have. It gets none of the real
    /// settings, so that a look at a form waits for no database.
    pub async fn load(worker: &Worker, settings: &Settings) -> Answer<Self> {
        let class = settings.get(CLASS).map_or("", |class| class.trim());
        let blank = [(CLASS, class), ("name", "new"), ("topics", "new")];
        let blank = Settings::from(blank.map(|(name, value)| (name.to_owned(), value.to_owned())));
        let (model, plugins, validation) = tokio::join!(
            Self::of_definitions(worker, settings),
            worker.client.all_plugins(),
            worker.client.validate(class, &blank)
        );

        let mut model = model?;
        model.plugins = plugins.map_err(|error| worker.problem(error))?;
        // Some plug-ins throw an exception for blank settings.
        for checked in validation.map(|validation| validation.configs).unwrap_or_default() {
            let Some(definition) = checked.definition else { continue };
            if !matches!(definition.kind.as_str(), "LIST" | "CLASS") {
                model.choices.insert(definition.name.clone(), checked.value.recommended_values);
            }
            if model.definition(&definition.name).is_none() {
                model.parts[0].definitions.push(definition);
            }
        }

        let converters = model.classes("converter");
        let header_converters = model.classes("header_converter");
        let classes = [converters.clone(), converters, header_converters];
        model.choices.extend(CONVERTERS.map(str::to_owned).into_iter().zip(classes));
        Ok(model)
    }

    /// Returns the classes of one type of plug-in.
    pub fn classes(&self, kind: &str) -> Vec<String> {
        let plugins = self.plugins.iter().filter(|plugin| plugin.kind == kind);
        let classes = BTreeSet::from_iter(plugins.map(|plugin| (super::short(&plugin.class), &plugin.class)));
        classes.into_iter().map(|(_, class)| class.clone()).collect()
    }

    pub fn definition(&self, name: &str) -> Option<&Definition> {
        self.parts.iter().flat_map(|part| &part.definitions).find(|definition| definition.name == name)
    }

    pub fn is_password(&self, name: &str) -> bool {
        self.definition(name).is_some_and(|definition| definition.kind == "PASSWORD")
    }

    pub fn is_secret(&self, name: &str, value: &str) -> bool {
        self.is_password(name) || is_secret(name, value)
    }

    /// Returns the values that no message may repeat.
    pub fn secrets(&self, settings: &Settings) -> Secrets {
        let mut secrets = Secrets::default();
        for (name, value) in settings {
            secrets.learn(name, value);
            if self.is_password(name) {
                secrets.add(value);
            }
        }
        secrets
    }
}

async fn definitions(worker: &Worker, class: &str, prefix: &str) -> Answer<Vec<Definition>> {
    // Only a provider knows the class behind `${…}`.
    if class.is_empty() || class.contains("${") {
        return Ok(Vec::new());
    }
    let mut all = match worker.client.definitions(class).await {
        Err(Error::Refused { status: 400 | 404, .. }) => Vec::new(),
        answer => answer.map_err(|error| worker.problem(error))?,
    };

    all.retain(|definition| definition.name != "converter.type"); // the worker sets it
    if hints::needs_registry(class) {
        // Confluent's converters do not define their settings.
        all.retain(|definition| definition.name != hints::REGISTRY);
        let registry = Definition {
            name: hints::REGISTRY.to_owned(),
            importance: "HIGH".to_owned(),
            documentation: "The URLs of the schema registry, as the worker reaches it.".to_owned(),
            ..Definition::default()
        };
        all.insert(0, registry);
    }

    for definition in &mut all {
        definition.name.insert_str(0, prefix);
    }
    Ok(all)
}
