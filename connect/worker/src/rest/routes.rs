//! The routes. In the actions, `w` is the worker and `r` the request.

use super::{
    Answer, Request, about, accept,
    action::Action::{Later, Now},
    connectors as to, health, level, no_route, offsets, plugins, reply, resync, set_level, verify,
    wrong_method,
};
use crate::worker::Worker;
use axum::{
    Router,
    routing::{any, delete, get, patch, post, put},
};
use futures::FutureExt;
use klamm_connect_state::Target;
use serde_json::json;

pub fn all() -> Router {
    let unknown = Now(|_, _| Err(no_route()));
    let not_allowed = Now(|_, _| Err(wrong_method()));

    Router::new()
        .route("/", get(Now(|w, _| about(w))))
        .route("/health", get(Now(|w, _| health(*w.health.borrow()))))
        .route("/connectors", get(Now(|w, r| to::list(w, &Vec::from_iter(r.values("expand"))))))
        .route("/connectors", post(Later(|w, r| async { to::create(w, &r.json()?).await }.boxed())))
        .nest("/connectors/{name}", of_connector())
        .route("/connector-plugins", get(Now(|w, r| plugins::list(w, !r.has("connectorsOnly", "false")))))
        .route(
            "/connector-plugins/{name}/config",
            get(Now(|w, r| plugins::definitions(w, &r.name))).fallback(unknown),
        )
        .route(
            "/connector-plugins/{name}/config/validate",
            put(Later(|w, r| async { plugins::validate(w, &r.name, &r.json()?).await }.boxed()))
                .fallback(unknown),
        )
        .route("/admin/loggers", get(Now(|w, _| reply(200, json!(w.loggers.levels())))))
        .route("/admin/loggers/{name}", get(Now(|w, r| level(w, &r.name))))
        .route("/admin/loggers/{name}", put(Later(|w, r| set_level(w, r, &r.name).boxed())))
        .route("/admin/loggers/{name}/{*rest}", any(not_allowed))
        .method_not_allowed_fallback(not_allowed)
        .fallback_service(any(unknown).get(Later(|w, r| ask_plugins(w, r).boxed())))
        .with_state(())
}

fn of_connector() -> Router {
    Router::new()
        .route("/", get(Now(|w, r| reply(200, to::info(w, &r.name)?))))
        .route("/", delete(Later(|w, r| to::delete(w, &r.name).boxed())))
        .route("/config", get(Now(|w, r| reply(200, json!(*to::config(w, &r.name)?)))))
        .route("/config", put(Later(|w, r| async { to::replace(w, &r.name, &r.json()?).await }.boxed())))
        .route("/config", patch(Later(|w, r| async { to::patch(w, &r.name, &r.json()?).await }.boxed())))
        .route("/status", get(Now(|w, r| reply(200, to::status(w, &r.name)?))))
        .route("/pause", put(Later(|w, r| to::set_target(w, &r.name, Target::Paused).boxed())))
        .route("/resume", put(Later(|w, r| to::set_target(w, &r.name, Target::Started).boxed())))
        .route("/stop", put(Later(|w, r| to::set_target(w, &r.name, Target::Stopped).boxed())))
        .route("/restart", post(Later(|w, r| restart(w, r).boxed())))
        .route("/tasks", get(Now(|w, r| to::tasks(w, &r.name))))
        .route("/tasks/{task}/status", get(Now(task_status)))
        .route("/tasks/{task}/restart", post(Later(|w, r| to::restart_task(w, &r.name, &r.task).boxed())))
        .route("/topics", get(Now(|w, r| to::topics(w, &r.name))))
        .route("/topics/reset", put(Later(|w, r| to::reset_topics(w, &r.name).boxed())))
        .route("/resync", get(Later(|w, r| resync::list(w, &r.name).boxed())))
        .route("/resync", post(Later(|w, r| async { resync::start(w, &r.name, r.json()?).await }.boxed())))
        .route("/verify", get(Later(|w, r| verify::list_verifications(w, &r.name).boxed())))
        .route("/verify", post(Later(|w, r| async { verify::verify(w, &r.name, r.json()?).await }.boxed())))
        .route("/repair", get(Later(|w, r| verify::list_repairs(w, &r.name).boxed())))
        .route("/repair", post(Later(|w, r| async { verify::repair(w, &r.name, r.json()?).await }.boxed())))
        .route("/accept", post(Later(|w, r| async { accept::accept(w, &r.name, r.json()?).await }.boxed())))
        .route("/offsets", get(Later(|w, r| offsets::get(w, &r.name).boxed())))
        .route(
            "/offsets",
            patch(Later(|w, r| async { offsets::alter(w, &r.name, &r.json()?).await }.boxed())),
        )
        .route("/offsets", delete(Later(|w, r| offsets::reset(w, &r.name).boxed())))
}

async fn restart(worker: &Worker, request: &Request) -> Answer {
    to::restart(worker, &request.name, request.has("includeTasks", "true"), request.has("onlyFailed", "true"))
        .await
}

fn task_status(worker: &Worker, request: &Request) -> Answer {
    reply(200, to::job_status(worker, &to::task(worker, &request.name, &request.task)?))
}

/// The query follows the path, as the segment `?` and one segment `name=value` for each parameter.
async fn ask_plugins(worker: &Worker, request: &Request) -> Answer {
    let query: Vec<String> = request.query.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let mut path: Vec<&str> = request.path.iter().map(String::as_str).collect();
    path.push("?");
    path.extend(query.iter().map(String::as_str));
    plugins::get(worker, &path).await.ok_or_else(no_route)
}
