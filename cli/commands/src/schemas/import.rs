//! `klamm schemas import`: copies another registry. It only reads the source, and a second run adds what is missing.

use super::{Registry, access, answer};
use crate::output::Format;
use anyhow::{Context, bail, ensure};
use klamm_registry_client::{Registered, context_of};
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    time::Duration,
};

#[derive(clap::Args)]
#[group(id = "imported")]
pub struct Arguments {
    /// URL of the other registry
    url: String,
    /// File with its client settings: basic.auth.user.info, bearer.auth.token and ssl.*
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    /// Also copy the settings of this subject, which has no versions and is thus in no list. May be repeated
    #[arg(long, value_name = "SUBJECT")]
    settings_of: Vec<String>,
}

/// Its settings are the defaults of all contexts. No list of contexts has it.
const GLOBAL_CONTEXT: &str = ":.__GLOBAL:";

const STILL_IMPORTING: &str = "the registry stays in the mode IMPORT, so that no new schema takes a missing id; \
                               run the import again, or set the mode READWRITE with PUT /mode";

/// A subject and a version.
type Key = (String, i32);

/// The content of a registry.
#[derive(Default)]
struct Content {
    versions: BTreeMap<Key, Registered>,
    /// Records can still have the ids of deleted versions, so those are copied too.
    deleted: BTreeSet<Key>,
    /// By subject, context, or "" for the whole registry.
    configs: BTreeMap<String, Value>,
}

pub async fn run(
    target: &mut Registry,
    arguments: &Arguments,
    timeout: Duration,
    format: Format,
) -> anyhow::Result<()> {
    let properties = arguments
        .source_config
        .as_deref()
        .map(crate::connection::read_properties)
        .transpose()?
        .unwrap_or_default();
    let source =
        read(&mut access::over_http(&arguments.url, &properties, None, timeout)?, &arguments.settings_of)
            .await;
    let source = source.context("cannot read the other registry")?;
    let present = read(target, &arguments.settings_of).await?;
    check_conflicts(&source, &present)?;
    let missing: Vec<&Registered> =
        in_order(&source).into_iter().filter(|one| !present.versions.contains_key(&key(one))).collect();
    let refused = add_in_import_mode(target, &source, &missing).await?;
    // A version is deleted before those that it references.
    for one in in_order(&source).into_iter().rev().filter(|one| !refused.contains_key(&key(one))) {
        if source.deleted.contains(&key(one)) && !present.deleted.contains(&key(one)) {
            target.delete(&one.subject, Some(one.version), false).await.with_context(|| describe(one))?;
        }
    }

    let mut problems = copy_settings(target, &source, &present).await?;
    problems.extend(refused.values().cloned());
    problems.extend((!refused.is_empty()).then(|| STILL_IMPORTING.to_owned()));
    ensure!(problems.is_empty(), "everything else is imported, but:\n- {}", problems.join("\n- "));

    let subjects = source.versions.keys().map(|(subject, _)| subject).collect::<BTreeSet<_>>().len();
    let (imported, versions) = (missing.len(), source.versions.len());
    let text = format!(
        "{imported} versions imported; all {versions} versions of {subjects} subjects are here with their ids\n\
         Subjects without versions are in no list; --settings-of copies their settings."
    );
    answer(format, &text, &json!({ "imported": imported, "versions": versions, "subjects": subjects }))
}

/// Returns the reasons for those that the target refuses. Each is sent alone, so that the others arrive.
async fn copy_settings(
    target: &mut Registry,
    source: &Content,
    present: &Content,
) -> anyhow::Result<Vec<String>> {
    let mut refusals = Vec::new();
    for (subject, config) in
        source.configs.iter().filter(|(subject, config)| present.configs.get(*subject) != Some(*config))
    {
        for (name, value) in config.as_object().into_iter().flatten() {
            // The level has another name in a request than in an answer.
            let name = if name == "compatibilityLevel" { "compatibility" } else { name };
            match target.set_config(subject, json!({ name: value })).await {
                Err(error) if error.status() == Some(422) => {
                    refusals.push(format!("the settings of {subject:?}: {error}"))
                }
                other => other.with_context(|| format!("the settings of {subject:?}"))?,
            }
        }
    }
    Ok(refusals)
}

async fn read(registry: &mut Registry, without_versions: &[String]) -> anyhow::Result<Content> {
    let mut content = Content::default();
    let mut unlisted = without_versions.to_vec();
    for context in registry.contexts().await? {
        unlisted.extend(registry.aliases(&context).await?);
        content
            .configs
            .extend(registry.config(&context, false).await?.map(|config| (context.clone(), config)));
        // Without a prefix, some registries list the subjects of all contexts.
        for subject in
            registry.subjects(&context, true).await?.into_iter().filter(|one| context_of(one) == context)
        {
            content
                .configs
                .extend(registry.config(&subject, false).await?.map(|config| (subject.clone(), config)));
            let live: BTreeSet<i32> = registry.versions(&subject, false).await?.into_iter().collect();
            for number in registry.versions(&subject, true).await? {
                let version = registry.version(&subject, number).await?;
                let version = version.with_context(|| {
                    format!("version {number} of {subject} is gone; run the import again")
                })?;
                content.deleted.extend((!live.contains(&number)).then(|| (subject.clone(), number)));
                content
                    .versions
                    .insert((subject.clone(), number), Registered { subject: subject.clone(), ..version });
            }
        }
    }

    for name in unlisted {
        content.configs.extend(registry.config(&name, false).await?.map(|config| (name, config)));
    }
    match registry.config(GLOBAL_CONTEXT, false).await {
        // A registry without contexts may take the name as invalid.
        Err(error) if matches!(error.status(), Some(400 | 422)) => {}
        config => content.configs.extend(config?.map(|config| (GLOBAL_CONTEXT.to_owned(), config))),
    }
    Ok(content)
}

/// Fails before anything is written if the target has given an id or a version to another schema.
fn check_conflicts(source: &Content, present: &Content) -> anyhow::Result<()> {
    let id = |one: &Registered| (context_of(&one.subject).to_owned(), one.id);
    let by_id: BTreeMap<_, &Registered> = present.versions.values().map(|one| (id(one), one)).collect();
    for one in source.versions.values() {
        let other_version = present.versions.get(&key(one)).filter(|other| other.id != one.id);
        let other_schema = by_id.get(&id(one)).copied().filter(|other| !has_same_schema(one, other));
        if let Some(other) = other_version.or(other_schema) {
            let remedy = "import into a registry that has no schemas of its own";
            bail!(
                "{} conflicts with {} here, so nothing was imported; {remedy}",
                describe(one),
                describe(other)
            );
        }
    }
    Ok(())
}

/// Registries space their texts differently. Texts with references are compared by the registry, when it imports one.
fn has_same_schema(one: &Registered, other: &Registered) -> bool {
    let references = |version: &Registered| version.definition.references.clone().unwrap_or_default();
    let schemas = [one, other].map(|version| version.definition.parse(&BTreeMap::new()));
    let is_alike = match &schemas {
        [Ok(one), Ok(other)] => one.likeness(other, false).is_some(),
        [Err(_), Err(_)] => !references(one).is_empty() || one.definition.schema == other.definition.schema,
        _ => false,
    };
    is_alike && references(one) == references(other)
}

/// Returns each version after those that it references, and after the earlier ones of its subject where it can.
fn in_order(content: &Content) -> Vec<&Registered> {
    let (mut ordered, mut seen) = (Vec::new(), BTreeSet::new());
    let mut open: Vec<(&Registered, bool)> =
        content.versions.values().rev().map(|one| (one, false)).collect();
    while let Some((one, is_ready)) = open.pop() {
        if is_ready {
            ordered.push(one);
        } else if seen.insert(key(one)) {
            open.push((one, true));
            let earlier = content
                .versions
                .range((one.subject.clone(), i32::MIN)..key(one))
                .next_back()
                .map(|(_, other)| other);
            let references = one.definition.references.iter().flatten();
            let referenced = references
                .filter_map(|to| content.versions.get(&(to.subject_from(&one.subject), to.version)));
            open.extend(referenced.chain(earlier).map(|other| (other, false)));
        }
    }
    ordered
}

/// Returns the reasons for the versions that the target refuses. A context gets its mode back only if it is complete:
/// old records have the missing ids, and a writable registry would give those to other schemas.
async fn add_in_import_mode(
    target: &mut Registry,
    source: &Content,
    versions: &[&Registered],
) -> anyhow::Result<BTreeMap<Key, String>> {
    let mut contexts: BTreeSet<&str> = versions.iter().map(|one| context_of(&one.subject)).collect();
    // An earlier import may have completed some contexts before it stopped.
    for context in BTreeSet::from_iter(source.versions.keys().map(|(subject, _)| context_of(subject))) {
        if target.mode(context).await?.as_deref() == Some("IMPORT") {
            contexts.insert(context);
        }
    }

    let mut modes = Vec::new();
    for context in contexts {
        // The mode IMPORT is left by an import that did not finish.
        let before = target.mode(context).await?.filter(|mode| mode != "IMPORT");
        modes.push((context, before.or_else(|| context.is_empty().then(|| "READWRITE".to_owned()))));
        target.set_mode(context, Some("IMPORT")).await?;
    }

    let mut refused = BTreeMap::new();
    let adding = async {
        for one in versions {
            match target.import(one).await {
                Err(error) if matches!(error.status(), Some(413 | 422)) => {
                    refused.insert(key(one), format!("{}: {error}", describe(one)));
                }
                other => other.with_context(|| describe(one))?,
            }
        }
        anyhow::Ok(())
    };
    tokio::select! {
        outcome = adding => outcome.context(STILL_IMPORTING)?,
        _ = tokio::signal::ctrl_c() => bail!("the import was interrupted; {STILL_IMPORTING}"),
    }

    for (context, mode) in modes {
        if refused.keys().all(|(subject, _)| context_of(subject) != context) {
            let restored = target.set_mode(context, mode.as_deref()).await;
            restored.context("the registry is still in the mode IMPORT; set its mode with PUT /mode")?;
        }
    }
    Ok(refused)
}

fn key(one: &Registered) -> Key {
    (one.subject.clone(), one.version)
}

fn describe(one: &Registered) -> String {
    format!("version {} of {} with the id {}", one.version, one.subject, one.id)
}
