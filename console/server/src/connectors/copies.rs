//! Resync, verify and repairs on the page of a connector.

use super::{CLASS, short};
use crate::{
    ui::{self, Dialog, Tone},
    visit::Visit,
    workers::Worker,
};
use klamm_connect_client::{
    Client, Error, Info, Resync, ResyncRequest, Verification, VerifyRequest, VerifyState,
};
use klamm_console_core::text::{self, Name};
use maud::{Html, html};
use std::time::Duration;

/// Without `Connector` at the end.
const SOURCES: [&str; 4] = ["Postgres", "MySql", "MariaDb", "JdbcSource"];
const SINKS: [&str; 2] = ["JdbcSink", "TableSink"];

const TABLES_SHOWN: usize = 100;
const ANSWER_MAX: Duration = Duration::from_secs(3);

/// It is empty for other classes, and in Java's worker.
pub async fn section(visit: &Visit, worker: &Worker, pool: usize, info: &Info) -> Html {
    let class = info.config.get(CLASS).map_or("", |class| short(class).trim_end_matches("Connector"));
    let is_source = SOURCES.contains(&class);
    if !worker.shows_details || !(is_source || SINKS.contains(&class)) {
        return html! {};
    }

    let (client, name) = (&worker.client, &visit.name);
    let all = futures::future::join3(client.resyncs(name), client.verifications(name), client.repairs(name));
    let Ok((Ok(mut resyncs), Ok(mut reports), repairs)) = tokio::time::timeout(ANSWER_MAX, all).await else {
        return html! {};
    };
    resyncs.sort_by_key(Resync::is_done);

    // A requested repair is in both lists.
    let mut repairs = repairs.unwrap_or_default();
    repairs.retain(|repair| reports.iter().all(|report| report.id != repair.id));
    reports.extend(repairs);
    reports.sort_by_key(|report| (report.state.is_clean(), std::cmp::Reverse(report.ended_ms)));

    let pool = &pool.to_string();
    let dialog = |label: &str, verb: &str, purpose: &str| {
        let fields = html! {
            p { (purpose) }
            label { span { "Tables, separated by commas" } input name="tables" required[verb == "resync"]; }
            input type="hidden" name="do" value=(verb);
            input type="hidden" name="pool" value=(pool);
        };
        Dialog { label, class: "", action: &visit.path, submit: "Start" }.with(visit, fields)
    };
    let resync = "The source sends all rows again. Copies that apply its deletes then lose the rows that it no longer \
                  has. The others show those rows here first.";

    html! {
        h2 { "Copies of database tables" }
        div.bar {
            (dialog("Verify", "verify", "This compares the copies with their source. Name no table to compare all."))
            @if is_source { (dialog("Resync", "resync", resync)) }
        }
        @if !resyncs.is_empty() {
            @let rows = html! { @for one in resyncs.iter().take(TABLES_SHOWN) { (resync_row(visit, pool, one)) } };
            (ui::table("Resyncs", &["Table", "Cause", "Progress"], rows))
        }
        @if !reports.is_empty() {
            @let rows = html! { @for report in reports.iter().take(TABLES_SHOWN) { (report_row(report)) } };
            @let columns = ["Table", "Sink", "Result", "Time", ">Rows", ">Missing", ">Extra", ">Changed", "Details"];
            (ui::table("Comparisons", &columns, rows))
        }
    }
}

fn resync_row(visit: &Visit, pool: &str, resync: &Resync) -> Html {
    let decide = |label: &str, verb: &str, sink: &str, question: &str| {
        let fields =
            [("do", verb), ("pool", pool), ("table", &resync.table), ("id", &resync.id), ("sink", sink)];
        ui::action(visit, label, &visit.path, &fields, question)
    };

    html! { tr {
        td.name { (Name(&resync.table)) }
        td { (text::line(&resync.cause)) }
        td {
            (text::line(&resync.progress()))
            @for copy in resync.copies.iter().filter(|copy| copy.state.holds_rows()) {
                @let question = format!("Delete {} rows in {}?", copy.unconfirmed, copy.sink);
                p.code { (Name(&copy.sink)) ": " (text::line(&copy.sample.join("; "))) }
                (decide("Delete rows", "delete-rows", &copy.sink, &question))
            }
            @if resync.copies.iter().any(|copy| copy.state.holds_rows()) { (decide("Keep rows", "keep-rows", "", "")) }
        }
    } }
}

fn report_row(report: &Verification) -> Html {
    let result = match report.state {
        VerifyState::Running => ui::badge(Tone::Plain, "Running"),
        VerifyState::Equal => ui::badge(Tone::Good, "Equal"),
        VerifyState::Repaired => ui::badge(Tone::Good, "Repaired"),
        VerifyState::Different => ui::badge(Tone::Warn, "Different"),
        VerifyState::Skipped => ui::badge(Tone::Plain, "Skipped"),
        VerifyState::Failed => ui::badge(Tone::Bad, "Failed"),
    };

    html! { tr {
        td.name { (Name(&report.table)) }
        td.name { (Name(&report.sink)) }
        td { (result) }
        td { (report.time()) }
        @for count in [report.rows, report.missing, report.extra, report.changed] { td.number { (count) } }
        td { @for line in report.details() { (text::line(&line)) br; } }
    } }
}

pub async fn act(visit: &Visit, client: &Client) -> Result<(), Error> {
    let form = &visit.form;
    let names = form.text("tables").split(',').map(str::trim).filter(|name| !name.is_empty());
    let tables = names.map(str::to_owned).collect();

    // A decision is about the resync that the page has shown.
    let decision = ResyncRequest {
        tables: vec![form.raw("table").to_owned()],
        id: Some(form.text("id").to_owned()),
        ..ResyncRequest::default()
    };
    let request = match form.text("do") {
        "verify" => return client.verify(&visit.name, &VerifyRequest { tables, rate: None }).await.map(drop),
        "resync" => ResyncRequest { tables, ..ResyncRequest::default() },
        "delete-rows" => ResyncRequest { delete_in: vec![form.raw("sink").to_owned()], ..decision },
        _ => ResyncRequest { keep: true, ..decision },
    };
    client.resync(&visit.name, &request).await.map(drop)
}
