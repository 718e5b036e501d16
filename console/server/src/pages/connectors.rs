//! The connectors of Kafka Connect, with their tasks and errors.

use super::settle;
use crate::{
    connect,
    connectors::{CHANGE, Found, address, copies, edit, find, model::Model},
    drafts,
    layout::{Answer, Done, Page},
    managed,
    problem::Problem,
    ui::{self, Dialog, Listing, Tone},
    visit::Visit,
    workers::Worker,
};
use axum::response::Redirect;
use futures::future::join_all;
use klamm_advice::{Activity, Losses};
use klamm_connect_client::{Connector, Expand, Info, State, Status, Table, Target, optional};
use klamm_console_core::{
    text::{self, Name},
    units,
};
use klamm_security::{
    acl::Operation,
    redaction::{Secrets, shown_value},
};
use maud::{Html, html};
use std::time::Duration;

const TRACE_BYTES_MAX: usize = 8 << 10;

/// The worker reads a table's figures from its bucket, which may be down.
const TABLE_MAX: Duration = Duration::from_secs(1);

pub async fn list(visit: Visit) -> Answer {
    let workers = match connect::open(&visit, Operation::Describe).await {
        Err(problem) if problem.status.is_server_error() => return Ok(without_worker(&problem)),
        workers => workers?,
    };

    let lists = join_all(workers.iter().map(|worker| worker.client.list(Expand::Both))).await;
    let mut all = Vec::new();
    let mut failures = Vec::new();
    for (pool, (worker, listed)) in workers.iter().zip(lists).enumerate() {
        match listed {
            Ok(listed) => all.extend(listed.into_iter().map(|(name, connector)| (name, pool, connector))),
            Err(error) => failures.push((worker.is_absent(&error), worker.problem(error))),
        }
    }
    if failures.len() == workers.len() {
        let (_, problem) = failures.swap_remove(0);
        return if problem.status.is_server_error() { Ok(without_worker(&problem)) } else { Err(problem) };
    }

    all.sort_by(|one, other| one.0.cmp(&other.0));
    let has_pools = workers.len() - failures.len() > 1;
    let listing = Listing::new(&visit, all, |(name, ..)| name.clone());
    let rows = html! { @for (name, pool, Connector { status, info }) in &listing.rows {
        @let count = |wanted: Activity| status.tasks.iter().filter(|task| task.activity() == wanted).count();
        @let retrying = count(Activity::Retrying);
        @let failed = count(Activity::Failed);
        tr {
            td.name { a href=(address(&visit, name, *pool, "")) { (Name(name)) } }
            td { (badge(status.activity(), status.losses())) }
            td {
                (count(Activity::Running)) " of " (status.tasks.len()) " running "
                @if retrying > 0 { (ui::badge(Tone::Warn, &format!("{retrying} retrying"))) " " }
                @if failed > 0 { (ui::badge(Tone::Bad, &format!("{failed} failed"))) }
            }
            td { (Name(&status.kind)) }
            td.name { (Name(class(info))) }
            @if has_pools { td.muted { (visit.settings().connect[*pool].url.to_string()) } }
        }
    } };
    let columns = ["Connector", "State", "Tasks", "Type", "Class", "Pool"];
    let columns = &columns[..if has_pools { 6 } else { 5 }];
    let empty =
        ui::empty("No connectors", html! { "A connector copies records between Kafka and another system." });
    let actions = html! {
        @if visit.may_change() && workers.iter().all(|worker| worker.shows_details) {
            a.button.primary href="/new-connector" { "Create connector" }
        }
    };
    let body = html! {
        (ui::heading(None, "Connectors", actions))
        @for (is_absent, problem) in &failures { @if !is_absent { (problem) } }
        (listing.show(&visit, "Connectors", columns, rows, empty))
    };
    Ok(Page::new("Connectors", body))
}

fn without_worker(problem: &Problem) -> Page {
    let hint = html! {
        (text::line(&problem.message)) br;
        (ui::with_code("`klamm connect` runs a worker, and `klamm console --connect URL` names one."))
    };
    let heading = ui::heading(None, "Connectors", html! {});
    Page::new("Connectors", html! { (heading) (ui::empty("No worker of Kafka Connect", hint)) })
}

fn class(info: &Info) -> &str {
    let class = info.config.get("connector.class");
    class.and_then(|class| class.rsplit('.').next()).unwrap_or(ui::UNKNOWN)
}

fn badge<'a>(activity: Activity, losses: impl Iterator<Item = &'a Losses>) -> Html {
    let faults: Vec<_> = losses.filter(|task| task.trace().is_some()).collect();

    match activity {
        Activity::Failed => ui::badge(Tone::Bad, "Failed"),
        Activity::Retrying => ui::badge(Tone::Warn, "Retrying"),
        Activity::Starting => ui::badge(Tone::Warn, "Starting"),
        Activity::Stopped => ui::badge(Tone::Plain, "Stopped"),
        Activity::Paused => ui::badge(Tone::Plain, "Paused"),
        Activity::Running if faults.iter().any(|task| task.drops_records()) => {
            ui::badge(Tone::Warn, "Dropping records")
        }
        Activity::Running if !faults.is_empty() => ui::badge(Tone::Warn, "Needs attention"),
        Activity::Running => ui::badge(Tone::Good, "Running"),
    }
}

pub async fn page(visit: Visit) -> Answer {
    let Found { pool, worker, info } = find(&visit, Operation::Describe).await?;
    let model = async {
        if worker.shows_details { Some(Model::of_definitions(&worker, &info.config).await) } else { None }
    };
    let (status, model, table) =
        tokio::join!(worker.client.status(&visit.name), model, table(&visit, &worker, &info));
    // a new connector has no status yet
    let status = optional(status).map_err(|error| worker.problem(error))?.unwrap_or_default();

    let copies = copies::section(&visit, &worker, pool, &info).await;

    let pool_field = pool.to_string();
    let act = |label, verb, task: &str| {
        let fields = [("do", verb), ("task", task), ("pool", pool_field.as_str())];
        html! { @if worker.shows_details { (ui::action(&visit, label, &visit.path, &fields, "")) } }
    };
    let is_halted = matches!(status.connector.state.as_str(), "PAUSED" | "STOPPED");
    let actions = html! {
        @if is_halted { (act("Resume", "resume", "")) } @else { (act("Pause", "pause", "")) }
        (act("Restart all", "restart", ""))
        @if worker.shows_details && status.losses().any(|one| !one.notices.is_empty() || !one.misfits.is_empty()) {
            @let question = "Clear the notices of past events and the counts of changed values? This repairs nothing.";
            (ui::action(&visit, "Accept notices", &visit.path, &[("do", "accept"), ("pool", &pool_field)], question))
        }
        @if worker.shows_details && visit.may_change() {
            a.button href=(address(&visit, &visit.name, pool, "/edit")) { "Edit" }
            (deletion(&visit, pool, &info))
        }
    };
    let tasks = html! { @for task in &status.tasks { tr {
        td { (task.id) }
        td { (badge(task.activity(), task.losses.iter())) }
        td.name { (Name(task.worker_id.as_deref().unwrap_or(ui::UNKNOWN))) }
        td.buttons { (act("Restart", "restart", &task.id.to_string())) }
    } } };
    let body = html! {
        (ui::heading(Some(("Connectors", "/connectors")), &visit.name, actions))
        (managed::connector(&visit, &visit.name))
        dl.card.stats {
            (ui::stat("State", badge(status.activity(), status.losses())))
            (ui::stat("Type", Name(&status.kind)))
            (ui::stat("Tasks", status.tasks.len()))
            (ui::stat("Class", Name(class(&info))))
            @if let Some(table) = &table {
                (ui::stat("Rows", units::count(table.rows)))
                (ui::stat("Rejected records", units::count(table.bad_records)))
            }
        }
        @if let Some(table) = table.as_ref().filter(|_| worker.shows_details) {
            p.card.note { "The table is in " code { (Name(&shown_value("location", &table.location))) } "." }
        }
        h2 { "Tasks" }
        @if status.tasks.is_empty() { p.card.note { "The connector has no task." } }
        @else { (ui::table("Tasks", &["Task", "State", "Worker", "_Actions"], tasks)) }
        (copies)
        @match &model {
            Some(Ok(model)) => (details(&info, &status, model)),
            Some(Err(problem)) => (problem),
            None => {
                h2 { "Settings and errors" }
                p.card.note { "They can contain passwords and records, and need the permission Alter on the cluster." }
            }
        }
    };
    Ok(Page::new(&visit.name, body))
}

async fn table(visit: &Visit, worker: &Worker, info: &Info) -> Option<Table> {
    if class(info) != "TableSink" {
        return None;
    }
    tokio::time::timeout(TABLE_MAX, worker.client.table(&visit.name)).await.ok()?.ok()
}

fn deletion(visit: &Visit, pool: usize, info: &Info) -> Html {
    let fields = html! {
        p {
            "This deletes " b { (Name(&visit.name)) } " with its settings. What it has written stays, and so do its "
            "offsets: a new connector of this name continues from them."
        }
        input type="hidden" name="do" value="delete";
        input type="hidden" name="pool" value=(pool);
        input type="hidden" name="stamp" value=(drafts::stamp(&info.config));
    };
    Dialog { label: "Delete connector", class: "danger", action: &visit.path, submit: "Delete" }
        .with(visit, fields)
}

/// Hides passwords and what looks like a secret, against a glance at the screen. That is no guard: no list of names is
/// complete.
fn details(info: &Info, status: &Status, model: &Model) -> Html {
    let settings = html! { @for (name, value) in &info.config {
        tr {
            td.code { (Name(name)) }
            td.name {
                @if model.is_secret(name, value) { span.muted { "hidden" } } @else { span.code { (Name(value)) } }
            }
        }
    } };
    let secrets = model.secrets(&info.config);
    html! {
        (error("Error of the connector", &status.connector, &secrets))
        @for task in &status.tasks { (error(&format!("Error of task {}", task.id), task, &secrets)) }
        (accounts(status))
        h2 { "Settings" }
        (ui::table("Settings", &["Setting", "Value"], settings))
    }
}

/// What the tasks of a native worker have rejected, changed and decided.
fn accounts(status: &Status) -> Html {
    let mut counts = Vec::new();
    for task in &status.tasks {
        let Some(Losses { rejections, misfits, .. }) = &task.losses else { continue };
        counts
            .extend(rejections.iter().map(|one| (task.id, "Rejected", &one.cause, &one.field, one.records)));
        counts.extend(misfits.iter().map(|one| (task.id, "Changed", &one.cause, &one.field, one.values)));
    }
    let rows = html! { @for (task, outcome, cause, field, count) in &counts {
        tr { td { (task) } td { (outcome) } td.code { (Name(cause)) } td.name { (Name(field)) } td { (count) } }
    } };

    html! {
        @if !counts.is_empty() {
            h2 { "Rejected records and changed values" }
            (ui::table("Rejected records and changed values", &["Task", "Outcome", "Cause", "Field", "Count"], rows))
        }
        @for task in status.tasks.iter().filter(|task| !task.facts.is_empty()) {
            h2 { "Details of task " (task.id) }
            p.card.note { @for (name, value) in &task.facts { (Name(name)) ": " (Name(value)) br; } }
        }
    }
}

fn error(title: &str, state: &State, secrets: &Secrets) -> Html {
    let Some(trace) = &state.trace else { return html! {} };
    let trace = secrets.hide_all(trace);
    let shown = &trace[..trace.floor_char_boundary(TRACE_BYTES_MAX)];
    html! { h2 { (title) } pre.card.trace tabindex="0" { (text::block(shown)) } }
}

pub async fn act(visit: Visit) -> Answer<Redirect> {
    let Found { pool, worker, .. } = find(&visit, Operation::Alter).await?;
    let client = &worker.client;
    let outcome = match (visit.form.text("do"), visit.form.number::<u32>("task")?) {
        ("restart", Some(task)) => client.restart_task(&visit.name, task).await,
        ("restart", None) => client.restart(&visit.name, false).await,
        ("pause", None) => client.set_target(&visit.name, Target::Paused).await,
        ("resume", None) => client.set_target(&visit.name, Target::Running).await,
        ("accept", None) => client.accept(&visit.name, &Default::default()).await.map(drop),
        ("verify" | "resync" | "delete-rows" | "keep-rows", None) => copies::act(&visit, client).await,
        ("delete", None) => return delete(&visit, &worker).await,
        _ => {
            return Err(Problem::invalid(
                "A connector can be restarted, paused, resumed, verified, resynced and deleted.",
            ));
        }
    };

    outcome.map_err(|error| worker.problem(error))?;
    Done::Requested.at(&address(&visit, &visit.name, pool, ""))
}

async fn delete(visit: &Visit, worker: &Worker) -> Answer<Redirect> {
    let client = &worker.client;
    let _turn = CHANGE.lock().await;
    let info = client.info(&visit.name).await.map_err(|error| worker.problem(error))?;
    edit::check_stamp(visit, &info.config)?;

    client.delete(&visit.name).await.map_err(|error| worker.problem(error))?;
    settle(|| async { Ok(client.info(&visit.name).await.is_err()) }).await;
    Done::Deleted.at("/connectors")
}
