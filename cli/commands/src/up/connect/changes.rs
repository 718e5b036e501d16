//! Creates, changes and removes the connectors of the file, and no others. A worker keeps their offsets by name.

use super::{
    JAVA, NATIVE,
    definition::{Definition, Entry},
    rest::Rest,
    status::announce,
    worker::{Process, Worker},
};
use crate::{output, up::deployment::Deployment};
use anyhow::{Context, anyhow, ensure};
use klamm_plan::connector::{Goal, Instance, Step};
use std::collections::BTreeMap;

/// Fails if a name of the files is that of somebody else's connector in either worker. A move would take its offsets.
pub async fn check_owners(deployment: &Deployment, entries: &[Entry]) -> anyhow::Result<()> {
    for name in [NATIVE, JAVA] {
        let Some(process) = Process::running(deployment, name) else { continue };
        let all = process.rest(deployment)?.connectors().await?;
        let sent = &deployment.record.applied.connect[name].connectors;
        for entry in entries.iter().filter(|entry| entry.is_new) {
            check_owner(entry, all.get(&entry.name), sent.get(&entry.name))
                .with_context(|| entry.title.clone())?;
        }
    }
    Ok(())
}

/// Fails for a connector that the worker would refuse.
pub async fn check(deployment: &Deployment, worker: &Worker, rest: &Rest) -> anyhow::Result<()> {
    let all = rest.connectors().await?;
    let applied = deployment.record.applied.connect.get(worker.name);
    for entry in &worker.entries {
        let found = all.get(&entry.name);
        let last = applied.and_then(|applied| applied.connectors.get(&entry.name));
        check_owner(entry, found, last).with_context(|| entry.title.clone())?;

        let is_changed = found.is_none_or(|found| !found.has_settings(&entry.definition.config));
        // New settings of the worker may be what makes the connector valid.
        if is_changed && !worker.must_start(deployment) {
            announce(&entry.title, rest.validate(&entry.definition.config)).await.map_err(|error| {
                anyhow!("{}: {}", entry.title, entry.without_secrets(explain(entry, error)))
            })?;
        }
    }
    Ok(())
}

/// Kafka's message for a missing class lists all others, and no remedy.
fn explain(entry: &Entry, error: anyhow::Error) -> anyhow::Error {
    if !error.to_string().contains("Failed to find any class") {
        return error;
    }
    anyhow!(
        "its worker has no class {}; a plug-in needs Java's worker, and a directory in plugin.path of spec.connect.config",
        entry.definition.class()
    )
}

fn check_owner(entry: &Entry, found: Option<&Instance>, last: Option<&Definition>) -> anyhow::Result<()> {
    ensure!(
        last.is_some() || found.is_none_or(|found| found.has_settings(&entry.definition.config)),
        "the worker has a connector {} that is not from `klamm up`; delete it there, or take another name",
        entry.name
    );
    Ok(())
}

/// Returns a message for each connector whose change has failed, by its name.
pub async fn apply(
    deployment: &mut Deployment,
    worker: &Worker,
    rest: &Rest,
) -> anyhow::Result<BTreeMap<String, String>> {
    restore(deployment, worker, rest).await?;
    let mut failures = BTreeMap::new();
    let all = rest.connectors().await?;

    // Removals come first, so that a renamed connector never runs twice.
    let mut removed = worker.applied(deployment).connectors.clone();
    for entry in Entry::all(deployment) {
        removed.remove(&entry.name);
    }
    for (name, last) in removed {
        match remove(rest, &name, all.get(&name), &last).await {
            Ok(()) => drop(worker.applied(deployment).connectors.remove(&name)),
            Err(error) => {
                drop(failures.insert(name.clone(), format!("connector {name} is not removed: {error:#}")))
            }
        }
    }

    for entry in &worker.entries {
        let sent = &mut worker.applied(deployment).connectors;
        match announce(&entry.title, send(rest, entry, all.get(&entry.name), sent.get(&entry.name))).await {
            Ok(()) => drop(sent.insert(entry.name.clone(), entry.definition.clone())),
            Err(error) => drop(failures.insert(entry.name.clone(), entry.failure(explain(entry, error)))),
        }
    }
    deployment.save()?;
    Ok(failures)
}

/// Returns a message for each annotation that the worker has refused. It ignores those that have acted before.
pub async fn resync(rest: &Rest, entries: &[&Entry]) -> Vec<String> {
    let mut failures = Vec::new();
    for Entry { name, title, resync, .. } in entries {
        let Some(value) = resync else { continue };
        match rest.send(name, &Step::Resync(value.clone())).await {
            Ok(()) => {
                output::progress(format_args!("{title}: `klamm connect resync {name}` shows its resyncs"))
            }
            Err(error) => failures.push(format!("{title}: klamm.dev/resync: {error:#}")),
        }
    }
    failures
}

/// Gives a restarted worker its connectors again. One that it refuses stays in the record for the next call.
async fn restore(deployment: &mut Deployment, worker: &Worker, rest: &Rest) -> anyhow::Result<()> {
    let applied = worker.applied(deployment);
    let existing = rest.connectors().await?;

    for (name, definition) in std::mem::take(&mut applied.carried) {
        // What the new file replaces or removes must not run again in between.
        let entry = worker.entries.iter().find(|entry| entry.name == name);
        let last = applied.connectors.get(&name);
        let is_outdated =
            last.is_some_and(|last| entry.map_or(last.config == definition.config, |entry| entry.is_new));
        if existing.contains_key(&name) || is_outdated {
            continue;
        }
        if let Err(error) = announce(&format!("connector {name}"), rest.create(&name, &definition)).await {
            output::progress(format_args!(
                "warning: connector {name} does not run on the restarted worker: {error:#}; each `klamm up` tries \
                 again, until it finds a connector with that name"
            ));
            applied.carried.insert(name, definition);
        }
    }
    Ok(())
}

async fn remove(rest: &Rest, name: &str, found: Option<&Instance>, last: &Definition) -> anyhow::Result<()> {
    match found {
        Some(found) if found.has_settings(&last.config) => {
            rest.delete(name).await?;
            output::progress(format_args!("connector {name} removed; its offsets and its data stay"));
        }
        Some(_) => output::progress(format_args!(
            "connector {name} is not in the file, but stays, because it was changed through the REST API"
        )),
        None => {}
    }
    Ok(())
}

async fn send(
    rest: &Rest,
    entry: &Entry,
    found: Option<&Instance>,
    last: Option<&Definition>,
) -> anyhow::Result<()> {
    check_owner(entry, found, last)?;
    let Entry { name, definition: wanted, .. } = entry;
    let Some(found) = found else { return rest.create(name, wanted).await };

    // Without its file, only what `klamm up` itself adds can be new, such as the registry of a further broker.
    let is_untouched = last.is_some_and(|last| found.has_settings(&last.config));
    let must_restart = entry.is_new && found.has_settings(&wanted.config) && found.first_failure().is_some();
    let steps = found.steps(Goal {
        settings: (entry.is_new || is_untouched).then_some(&wanted.config),
        state: wanted.state,
        must_send_state: entry.is_new, // a failed connector does not show its state
        restart: must_restart.then_some(Step::Restart { only_failed: true, state: None }),
        offsets: None,
    });
    for step in &steps {
        rest.send(name, step).await?;
    }
    Ok(())
}
