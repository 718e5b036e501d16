//! The routes under `/connectors`, without those of offsets.

use super::{Answer, Failure, plugins::kind, reply, secrets};
use crate::{
    check::is_error,
    ledger::forget_damage,
    settings::{TOPIC_RESET, TOPIC_TRACKING},
    store::copy_connectors,
    task::resync::notes,
    worker::Worker,
};
use klamm_connect_core::{Properties, common};
use klamm_connect_state::{Configs, Job, State, Target};
use serde_json::{Value, json};
use std::sync::Arc;

pub fn config(worker: &Worker, name: &str) -> Result<Arc<Properties>, Failure> {
    worker
        .configs
        .read()
        .connectors()
        .get(name)
        .cloned()
        .ok_or_else(|| Failure(404, format!("Connector {name} not found")))
}

fn task_ids(worker: &Worker, name: &str) -> std::ops::Range<u32> {
    0..worker.configs.read().tasks(name).len() as u32
}

fn type_of(worker: &Worker, config: &Properties) -> &'static str {
    worker.plugins.of(config).map_or("unknown", |plugin| kind(plugin.about()))
}

pub fn list(worker: &Worker, expansions: &[&str]) -> Answer {
    let names: Vec<String> = worker.configs.read().connectors().keys().cloned().collect();
    if expansions.is_empty() {
        return reply(200, json!(names));
    }
    let expand = |name: String| {
        let parts = [("status", status(worker, &name).ok()?), ("info", info(worker, &name).ok()?)];
        Some((name, parts.into_iter().filter(|(part, _)| expansions.contains(part)).collect::<Value>()))
    };
    reply(200, names.into_iter().filter_map(expand).collect())
}

pub fn info(worker: &Worker, name: &str) -> Result<Value, Failure> {
    let config = config(worker, name)?;
    let tasks: Vec<_> = task_ids(worker, name).map(|task| json!({"connector": name, "task": task})).collect();
    Ok(json!({"name": name, "config": *config, "tasks": tasks, "type": type_of(worker, &config)}))
}

pub fn status(worker: &Worker, name: &str) -> Result<Value, Failure> {
    let config =
        config(worker, name).map_err(|_| Failure(404, format!("No status found for connector {name}")))?;
    let tasks: Vec<_> =
        task_ids(worker, name).map(|task| job_status(worker, &Job::new(name, Some(task)))).collect();
    let connector = job_status(worker, &Job::new(name, None));

    let mut status =
        json!({"name": name, "connector": connector, "tasks": tasks, "type": type_of(worker, &config)});
    if let Some(summary) = super::resync::summary(worker, name) {
        status["resync"] = json!(summary);
    }
    Ok(status)
}

pub fn job_status(worker: &Worker, job: &Job) -> Value {
    let own = worker.reports.borrow().jobs.get(job).cloned();
    let mut body = match own.or_else(|| worker.statuses.read().jobs.get(job).cloned()) {
        Some(status) => {
            // Kafka has no status of a task that has not started.
            let state = if status.state == State::Restarting { State::Unassigned } else { status.state };
            let trace = status.trace.or_else(|| status.losses.as_ref()?.trace());
            json!({
                "id": job.task, "state": state, "worker_id": status.worker_id,
                "version": status.version, "trace": trace, "losses": status.losses,
                "facts": (!status.facts.is_empty()).then_some(&status.facts),
            })
        }
        None => json!({"state": State::Unassigned, "worker_id": "", "id": job.task}),
    };
    body.as_object_mut().into_iter().for_each(|fields| fields.retain(|_, value| !value.is_null()));
    body
}

pub fn tasks(worker: &Worker, name: &str) -> Answer {
    config(worker, name)?;
    let task = |(task, config): (usize, &Arc<Properties>)| {
        let id = json!({"connector": name, "task": task});
        json!({"id": id, "config": **config})
    };
    reply(200, worker.configs.read().tasks(name).iter().enumerate().map(task).collect())
}

pub fn task(worker: &Worker, name: &str, id: &str) -> Result<Job, Failure> {
    config(worker, name)?;
    let task = id.parse().ok().filter(|task| task_ids(worker, name).contains(task));
    task.map(|task| Job::new(name, Some(task)))
        .ok_or_else(|| Failure(404, format!("Task {name}-{id} not found")))
}

pub async fn restart_task(worker: &Worker, name: &str, id: &str) -> Answer {
    worker.configs.write(&[Configs::restart_task(&task(worker, name, id)?)]).await?;
    reply(204, Value::Null)
}

pub fn initial_state(state: &Value) -> Result<Option<Target>, String> {
    let invalid = |_| "must be RUNNING, PAUSED or STOPPED".to_owned();
    match state {
        Value::String(state) => serde_json::from_value(state.to_uppercase().into()).map_err(invalid),
        other => serde_json::from_value(other.clone()).map_err(invalid),
    }
}

/// As in Kafka, numbers and booleans become text.
pub fn properties(body: &Value) -> Result<Properties, Failure> {
    let pair = |(name, value): (&String, &Value)| match value {
        Value::String(text) => Ok((name.clone(), text.clone())),
        Value::Number(_) | Value::Bool(_) => Ok((name.clone(), value.to_string())),
        _ => Err(Failure(400, format!("The value of {name} must be a string, a number or a boolean."))),
    };
    body.as_object()
        .ok_or_else(|| Failure(400, "The settings must be a JSON object.".to_owned()))?
        .iter()
        .map(pair)
        .collect()
}

pub async fn create(worker: &Worker, body: &Value) -> Answer {
    // The last two are in the answer of a GET, which people send to another worker.
    let known = ["name", "config", "initial_state", "tasks", "type"];
    if let Some((field, _)) =
        body.as_object().into_iter().flatten().find(|(field, _)| !known.contains(&field.as_str()))
    {
        return Err(Failure(
            400,
            format!("The field {field} is unknown; the body has name, config and initial_state."),
        ));
    }

    let name = body["name"].as_str().unwrap_or_default().trim();
    let target = initial_state(&body["initial_state"])
        .map_err(|reason| Failure(400, format!("initial_state {reason}")))?;
    put(worker, name, properties(&body["config"])?, Some(target.unwrap_or_default())).await
}

pub async fn replace(worker: &Worker, name: &str, body: &Value) -> Answer {
    put(worker, name, properties(body)?, None).await
}

/// Null removes a setting.
pub async fn patch(worker: &Worker, name: &str, body: &Value) -> Answer {
    let mut patched = json!(*config(worker, name)?);
    let (Some(fields), Some(changes)) = (patched.as_object_mut(), body.as_object()) else {
        return replace(worker, name, body).await;
    };
    fields.extend(changes.clone());
    fields.retain(|_, value| !value.is_null());
    replace(worker, name, &patched).await
}

/// With `initial`, the connector must be new.
async fn put(worker: &Worker, name: &str, mut config: Properties, initial: Option<Target>) -> Answer {
    let named = config.entry(common::NAME.name.to_owned()).or_insert_with(|| name.to_owned());
    if named != name {
        return Err(Failure(
            400,
            format!("The setting name ({named}) differs from the name of the connector ({name})"),
        ));
    }
    secrets::unmask(worker, name, &mut config)?;
    let (_, problems) = secrets::check(worker, &config).await;
    let (errors, warnings): (Vec<_>, Vec<_>) = problems.into_iter().partition(is_error);
    // Kafka's answer has no place for them.
    for warning in warnings {
        tracing::warn!(connector = name, "{warning}");
    }
    if !errors.is_empty() {
        let lines: String = errors.iter().map(|error| format!("\n{error}")).collect();
        return Err(Failure(
            400,
            format!(
                "Connector configuration is invalid and contains the following {} error(s):{lines}",
                errors.len()
            ),
        ));
    }
    let _editing = worker.editing.lock().await;
    worker.configs.catch_up().await?;
    let is_new = !worker.configs.read().connectors().contains_key(name);
    if initial.is_some() && !is_new {
        return Err(Failure(409, format!("Connector {name} already exists")));
    }
    let target = is_new.then(|| Configs::put_target(name, initial.unwrap_or_default()));
    worker
        .configs
        .write(&Vec::from_iter(target.into_iter().chain([Configs::put_connector(name, &config)])))
        .await?;
    copy_connectors(worker).await?;
    reply(if is_new { 201 } else { 200 }, info(worker, name)?)
}

pub async fn delete(worker: &Worker, name: &str) -> Answer {
    let _editing = worker.editing.lock().await;
    config(worker, name)?;
    worker.configs.write(&Configs::delete_connector(name)).await?;
    copy_connectors(worker).await?;
    forget_topics(worker, name).await?;
    forget_damage(worker, name).await?;
    notes::forget(worker, name).await?;
    reply(204, Value::Null)
}

pub async fn set_target(worker: &Worker, name: &str, target: Target) -> Answer {
    let _editing = worker.editing.lock().await;
    config(worker, name)?;
    worker.configs.write(&[Configs::put_target(name, target)]).await?;
    copy_connectors(worker).await?;
    reply(if target == Target::Stopped { 204 } else { 202 }, Value::Null)
}

pub async fn restart(worker: &Worker, name: &str, include_tasks: bool, only_failed: bool) -> Answer {
    config(worker, name)?;
    let mut plan = status(worker, name)?;
    worker.configs.write(&[Configs::restart_connector(name, include_tasks, only_failed)]).await?;
    if !include_tasks && !only_failed {
        return reply(204, Value::Null);
    }
    let mark = |job: &mut Value| {
        if !only_failed || job["state"] == json!(State::Failed) {
            job["state"] = json!(State::Restarting);
        }
    };
    mark(&mut plan["connector"]);
    plan["tasks"].as_array_mut().filter(|_| include_tasks).into_iter().flatten().for_each(mark);
    reply(202, plan)
}

pub fn topics(worker: &Worker, name: &str) -> Answer {
    if !worker.settings.values.read(&TOPIC_TRACKING) {
        return Err(Failure(403, "Topic tracking is disabled.".to_owned()));
    }
    reply(
        200,
        json!({name: {"topics": worker.statuses.read().topics.get(name).cloned().unwrap_or_default()}}),
    )
}

pub async fn reset_topics(worker: &Worker, name: &str) -> Answer {
    topics(worker, name)?;
    if !worker.settings.values.read(&TOPIC_RESET) {
        return Err(Failure(403, "Topic tracking reset is disabled.".to_owned()));
    }
    forget_topics(worker, name).await?;
    reply(202, Value::Null)
}

async fn forget_topics(worker: &Worker, name: &str) -> Result<(), Failure> {
    let entries = worker.statuses.read().forget_topics(name);
    Ok(worker.statuses.write(&entries).await?)
}
