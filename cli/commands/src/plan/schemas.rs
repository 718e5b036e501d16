//! The effects of the Schemas in a file. The verdicts are computed here, so a Schema can reference a version that only
//! the same file will add.

use super::{Kubectl, manifest::Manifest, placement};
use crate::output;
use anyhow::{Context, bail};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use klamm_operator_api::{Cluster, Schema};
use klamm_plan::{
    schema::{Wanted, conflicts, in_order, title},
    tenancy::Tenancy,
};
use klamm_registry_client::{Definition, Error, LATEST, Registered, Registry, Reply, Transport};
use klamm_registry_formats::{self as formats, Level};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const DEFAULT_LEVEL: &str = "BACKWARD";

pub struct Effect {
    pub action: &'static str,
    pub detail: String,
}

/// Returns each effect with the name of its Cluster.
pub(super) async fn of_manifest(
    manifest: &Manifest,
    kubectl: &Kubectl,
) -> anyhow::Result<Vec<(String, Effect)>> {
    let namespace =
        |object: &ObjectMeta| anyhow::Ok(kubectl.in_namespace_of(object)?.namespace().map(str::to_owned));
    let mut placed = manifest.schemas.clone();
    for schema in &mut placed {
        schema.metadata.namespace = namespace(&schema.metadata)?;
    }

    let mut by_cluster: BTreeMap<_, Vec<&Schema>> = BTreeMap::new();
    for schema in &placed {
        let reference = &schema.spec.cluster_ref;
        let within = reference.namespace.clone().or(namespace(&schema.metadata)?);
        by_cluster.entry((within, &reference.name)).or_default().push(schema);
    }
    let mut all = Vec::new();
    for ((within, name), schemas) in by_cluster {
        let mut named = manifest.clusters.iter().filter(|one| one.metadata.name.as_ref() == Some(name));
        let desired = named.find(|one| namespace(&one.metadata).is_ok_and(|own| own == within));
        let beside_cluster =
            within.as_deref().map_or_else(|| kubectl.clone(), |one| kubectl.in_namespace(one));
        let homes: BTreeSet<_> =
            schemas.iter().map(|schema| namespace(&schema.metadata)).collect::<anyhow::Result<_>>()?;

        let found = if desired.is_none() && !homes.contains(&within) && !beside_cluster.may_exec()? {
            effects_for_tenant(&schemas, &homes, kubectl).await
        } else {
            effects(&schemas, desired, &beside_cluster).await
        };
        let found = found.with_context(|| format!("the Schemas of Cluster {name}"))?;
        all.extend(found.into_iter().map(|effect| (name.clone(), effect)));
    }
    Ok(all)
}

/// `schemas` belong to one Cluster. `desired` is that Cluster, if the file has it.
async fn effects(
    schemas: &[&Schema],
    desired: Option<&Cluster>,
    kubectl: &Kubectl,
) -> anyhow::Result<Vec<Effect>> {
    let name = &schemas[0].spec.cluster_ref.name;
    let current: Option<Cluster> = crate::resources::from_json(&kubectl.get("clusters.klamm.dev", name)?)?;
    let refusal = |detail| Ok(vec![Effect { action: "refuse", detail }]);
    match desired.or(current.as_ref()) {
        None => return refusal(format!("the Schemas name the Cluster {name}, which does not exist")),
        Some(cluster) if cluster.spec.registry.is_none() => {
            return refusal("the Schemas need spec.registry".into());
        }
        Some(_) => {}
    }

    let tenancy = desired.or(current.as_ref()).map(|cluster| Tenancy::new(&cluster.spec));
    for schema in schemas {
        if let Some(Err(refused)) = tenancy.as_ref().map(|tenancy| tenancy.admit_schema(schema)) {
            return refusal(format!(
                "Schema {}: {}",
                schema.metadata.name.as_deref().unwrap_or_default(),
                refused.message
            ));
        }
    }

    let running = current.filter(|cluster| cluster.spec.registry.is_some());
    compare(schemas, Registry(Preview { kubectl, running, answers: BTreeMap::new(), tenant: None })).await
}

/// A tenant cannot reach the registry through a broker's pod. Its applied Schemas tell the latest versions instead.
async fn effects_for_tenant(
    schemas: &[&Schema],
    namespaces: &BTreeSet<Option<String>>,
    kubectl: &Kubectl,
) -> anyhow::Result<Vec<Effect>> {
    let mut applied: Vec<Schema> = Vec::new();
    for namespace in namespaces {
        let within = namespace.as_deref().map_or_else(|| kubectl.clone(), |one| kubectl.in_namespace(one));
        let list = within.json(&["get", "schemas.klamm.dev", "--output=json"])?;
        applied.extend(crate::resources::from_json::<Vec<Schema>>(&list["items"])?);
    }
    applied.retain(|one| one.spec.cluster_ref == schemas[0].spec.cluster_ref);

    let mut registry = Registry(Preview { kubectl, running: None, answers: BTreeMap::new(), tenant: None });
    let mut histories = BTreeMap::new();
    for schema in in_order(&Vec::from_iter(&applied)) {
        let Some(status) = schema.status.as_ref() else { continue };
        let Some(version) = status.version else { continue };
        let Wanted { subject, definition, level } = Wanted::of(schema);

        // After a refusal, the spec is not the registered version.
        let is_registered = status.observed_generation == schema.metadata.generation
            && status.conditions.iter().flatten().any(|one| one.type_ == "Ready" && one.status == "True");
        let pinned = registry.pin(subject, serde_json::from_value(definition)?).await;
        let Some(definition) = pinned.ok().filter(|_| is_registered) else {
            histories.insert(subject.to_owned(), None);
            continue;
        };

        let latest = Registered { subject: subject.to_owned(), version, id: 0, guid: None, definition };
        registry.0.add(&latest)?;
        let level = level.unwrap_or(DEFAULT_LEVEL).to_owned();
        histories.insert(
            subject.to_owned(),
            Some(SubjectHistory { level, versions: vec![latest], last: version }),
        );
    }
    registry.0.tenant = Some(histories);

    let mut effects = compare(schemas, registry).await?;
    if !effects.is_empty() {
        let detail = format!(
            "you cannot read the registry, so each Schema is compared only with its applied version, and without \
             spec.compatibility as {DEFAULT_LEVEL}; the Cluster's name and your prefix are not checked"
        );
        effects.push(Effect { action: "warn", detail });
    }
    Ok(effects)
}

async fn compare(schemas: &[&Schema], mut registry: Registry<Preview<'_>>) -> anyhow::Result<Vec<Effect>> {
    let (mut conflicts, mut effects) = (conflicts(schemas), Vec::new());
    for schema in in_order(schemas) {
        let name = schema.metadata.name.as_deref().unwrap_or_default();
        let found = match conflicts.remove(&title(schema)) {
            Some(conflict) => Err(conflict.into()),
            None => effects_of(&mut registry, Wanted::of(schema)).await,
        };
        match found {
            Ok(found) => effects.extend(found),
            Err(error)
                if registry.0.tenant.is_some()
                    && matches!(error.downcast_ref(), Some(Error::Reference(_))) =>
            {
                let detail =
                    format!("Schema {name} is not checked: no Schema has a version that it references");
                effects.push(Effect { action: "warn", detail });
            }
            Err(error)
                if matches!(
                    error.downcast_ref::<Error>(),
                    Some(Error::Unusable(_) | Error::Refused { .. })
                ) =>
            {
                return Err(error);
            }
            Err(error) => {
                effects.push(Effect { action: "refuse", detail: format!("Schema {name}: {error:#}") })
            }
        }
    }
    Ok(effects)
}

async fn effects_of(registry: &mut Registry<Preview<'_>>, wanted: Wanted<'_>) -> anyhow::Result<Vec<Effect>> {
    let Wanted { subject, definition, level } = wanted;
    let effect = |action, text: String| Effect { action, detail: format!("subject {subject}: {text}") };
    let definition = registry.pin(subject, serde_json::from_value(definition)?).await?;
    let new = registry.parse(subject, &definition).await?;
    let Some(SubjectHistory { level: before, versions, last }) = history(registry, subject).await? else {
        return Ok(vec![effect(
            "warn",
            "not checked, because its applied Schema does not show its version".into(),
        )]);
    };
    let changed_level = level.filter(|level| *level != before);
    let mut effects =
        Vec::from_iter(changed_level.map(|level| effect("configure", format!("{level}, was {before}"))));
    let mut earlier = Vec::new();
    for one in versions {
        let schema = registry.parse(subject, &one.definition).await?;
        let references = |definition: &Definition| definition.references.clone().unwrap_or_default();
        if [new.text(), new.normalized()].contains(&schema.text())
            && references(&one.definition) == references(&definition)
        {
            return Ok(effects);
        }
        earlier.push((one.version, schema));
    }
    earlier.sort_by_key(|(version, _)| *version);
    let earlier: Vec<_> = earlier.iter().map(|(version, schema)| (*version, schema)).collect();
    let refusals = formats::refusals(level.unwrap_or(&before).parse::<Level>()?, &new, &earlier);
    effects.extend(refusals.iter().map(|refusal| effect("refuse", refusal.to_string())));
    if refusals.is_empty() {
        let version = last + 1;
        let changes = earlier.last().map(|(_, old)| formats::changes(old, &new)).unwrap_or_default();
        let changes: String =
            changes.iter().map(|change| format!(", {} {}", change.path, change.kind.name())).collect();
        effects.push(effect("register", format!("version {version}{changes}")));
        registry.0.add(&Registered {
            subject: subject.to_owned(),
            version,
            id: 0,
            guid: None,
            definition,
        })?;
    }
    Ok(effects)
}

#[derive(Clone)]
struct SubjectHistory {
    level: String,
    versions: Vec<Registered>,
    /// The highest number of a version, also of a deleted one.
    last: i32,
}

/// Returns `None` if it is not known.
async fn history(
    registry: &mut Registry<Preview<'_>>,
    subject: &str,
) -> anyhow::Result<Option<SubjectHistory>> {
    if let Some(known) = registry.0.tenant.as_ref().and_then(|all| all.get(subject)) {
        return Ok(known.clone());
    }

    let level = registry.level(subject).await?;
    let mut versions = registry.schemas(subject, false).await?;
    versions.retain(|one| one.subject == subject);
    let last = registry.versions(subject, true).await?.into_iter().max().unwrap_or(0);

    Ok(Some(SubjectHistory { level, versions, last }))
}

/// The registry as it will be: the running one, if there is one, and the versions that the file adds.
struct Preview<'a> {
    kubectl: &'a Kubectl,
    running: Option<Cluster>,
    /// By the targets of their requests.
    answers: BTreeMap<String, Answer>,
    /// For a user who cannot read the registry: what the applied Schemas tell, by subject.
    tenant: Option<BTreeMap<String, Option<SubjectHistory>>>,
}

/// The output of `klamm read-registry`. Other versions of `klamm plan` read it.
#[derive(Clone, Serialize, Deserialize)]
struct Answer {
    status: u16,
    body: String,
}

impl Preview<'_> {
    fn add(&mut self, version: &Registered) -> anyhow::Result<()> {
        let answer = Answer { status: 200, body: serde_json::to_string(version)? };
        for number in [version.version, LATEST] {
            self.answers
                .insert(klamm_registry_client::version_target(&version.subject, number), answer.clone());
        }
        Ok(())
    }

    fn read(&self, target: &str) -> anyhow::Result<Answer> {
        let Some(cluster) = &self.running else {
            let is_list = target.starts_with("/schemas?");
            return Ok(Answer { status: if is_list { 200 } else { 404 }, body: "[]".to_owned() });
        };
        let (pod, id, host) = placement::ready_broker(self.kubectl, cluster)?;
        let command = ["exec", &pod, "--", "klamm", "read-registry", &id, &host, target];
        Ok(serde_json::from_value(self.kubectl.json(&command)?)?)
    }
}

impl Transport for Preview<'_> {
    async fn send(&mut self, method: &str, target: &str, _: Vec<u8>) -> Result<Reply, Error> {
        debug_assert_eq!(method, "GET", "a plan changes nothing");
        if !self.answers.contains_key(target) {
            let answer = self.read(target).map_err(|error| Error::Unusable(format!("{error:#}")))?;
            self.answers.insert(target.to_owned(), answer);
        }
        let Answer { status, body } = &self.answers[target];
        Ok(Reply { status: *status, body: body.clone().into_bytes() })
    }
}

#[derive(clap::Args)]
#[group(id = "read")]
pub struct Arguments {
    #[command(flatten)]
    broker: placement::Arguments,
    target: String,
}

/// Runs in a broker's pod.
pub async fn read_registry(Arguments { broker, target }: Arguments) -> anyhow::Result<()> {
    let reply = placement::client(broker)?.call_registry("GET", &target, &[]).await?;
    let Ok(body) = String::from_utf8(reply.body.into()) else { bail!("the registry's answer is not UTF-8") };
    output::line(serde_json::to_string(&Answer { status: reply.status, body })?)
}
