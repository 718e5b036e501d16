//! `klamm schemas import`: copies another registry. It only reads the source, and a second run adds what is missing.

use super::{Registry, access, answer};
use crate::output::Format;
use anyhow::{Context, bail};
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
}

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
    let source = read(&mut access::over_http(&arguments.url, &properties, timeout)?).await;
    let source = source.context("cannot read the other registry")?;
    let present = read(target).await?;
    check_conflicts(&source, &present)?;
    let missing: Vec<&Registered> =
        in_order(&source).into_iter().filter(|one| !present.versions.contains_key(&key(one))).collect();
    add_in_import_mode(target, &missing).await?;
    // A version is deleted before those that it references.
    for one in in_order(&source).into_iter().rev() {
        if source.deleted.contains(&key(one)) && !present.deleted.contains(&key(one)) {
            target.delete(&one.subject, Some(one.version), false).await.with_context(|| describe(one))?;
        }
    }
    for (subject, config) in
        source.configs.iter().filter(|(subject, config)| present.configs.get(*subject) != Some(*config))
    {
        // The level has another name in a request than in an answer.
        let mut config = config.as_object().cloned().unwrap_or_default();
        let level = config.remove("compatibilityLevel");
        config.extend(level.map(|level| ("compatibility".to_owned(), level)));
        target
            .set_config(subject, config.into())
            .await
            .with_context(|| format!("the settings of {subject:?}"))?;
    }
    let subjects = source.versions.keys().map(|(subject, _)| subject).collect::<BTreeSet<_>>().len();
    let (imported, versions) = (missing.len(), source.versions.len());
    let text = format!(
        "{imported} versions imported; all {versions} versions of {subjects} subjects are here with their ids"
    );
    answer(format, &text, &json!({ "imported": imported, "versions": versions, "subjects": subjects }))
}

async fn read(registry: &mut Registry) -> anyhow::Result<Content> {
    let mut content = Content::default();
    for context in registry.contexts().await? {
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
    let text = |version: &Registered| {
        access::parse_with(&version.definition, &BTreeMap::new()).ok().map(|schema| schema.text().to_owned())
    };
    references(one) == references(other)
        && (one.definition.schema == other.definition.schema || text(one) == text(other))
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

/// Puts the modes back afterwards, also after an error or Ctrl-C, since clients cannot register during an import.
async fn add_in_import_mode(target: &mut Registry, versions: &[&Registered]) -> anyhow::Result<()> {
    let mut modes = Vec::new();
    let adding = async {
        for context in versions.iter().map(|one| context_of(&one.subject)).collect::<BTreeSet<_>>() {
            // The mode IMPORT is left by an import that was killed.
            let before = target.mode(context).await?.filter(|mode| mode != "IMPORT");
            modes.push((context, before.or_else(|| context.is_empty().then(|| "READWRITE".to_owned()))));
            target.set_mode(context, Some("IMPORT")).await?;
        }
        for one in versions {
            target.import(one).await.with_context(|| describe(one))?;
        }
        anyhow::Ok(())
    };
    let mut outcome = tokio::select! {
        outcome = adding => outcome,
        _ = tokio::signal::ctrl_c() => Err(anyhow::anyhow!("the import was interrupted; run it again to continue")),
    };
    for (context, mode) in modes {
        let restored = target.set_mode(context, mode.as_deref()).await;
        outcome = outcome
            .and(restored.context("the registry is still in the mode IMPORT; set its mode with PUT /mode"));
    }
    outcome
}

fn key(one: &Registered) -> Key {
    (one.subject.clone(), one.version)
}

fn describe(one: &Registered) -> String {
    format!("version {} of {} with the id {}", one.version, one.subject, one.id)
}
