//! `klamm connect resync`.

use super::{
    Query,
    verify::{self, Wait},
};
use crate::output::{self, Format};
use anyhow::{bail, ensure};
use clap::Args;
use klamm_connect_client::{
    Client, CopyState, Resync, ResyncRequest, SnapshotState, Verification, VerifyRequest,
};
use serde_json::json;
use std::collections::BTreeSet;

#[derive(Args)]
#[group(id = "resync")]
pub struct Arguments {
    /// Name of the source connector
    source: String,
    /// Tables of the source, such as public.orders; without any, the last resync of each is shown
    #[arg(value_name = "TABLE")]
    tables: Vec<String>,
    /// Send all rows again, and delete from the copies those that the source no longer has
    #[arg(long, requires = "tables")]
    execute: bool,
    /// Delete in this sink even if it is an archive or has other writers, or if the database is empty or another one
    #[arg(long, value_name = "SINK", requires = "tables")]
    delete_in: Vec<String>,
    /// End a resync that waits for consent or has failed, and keep the rows
    #[arg(long, requires = "tables", conflicts_with_all = ["execute", "delete_in"])]
    keep: bool,
    #[command(flatten)]
    query: Query,
}

pub async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let Arguments { source, tables, query, .. } = &arguments;
    let worker = query.worker_of(source).await?.client;
    let last = worker.resyncs(source).await?;
    if tables.is_empty() {
        return print(query.output, &last);
    }

    let waiting = find_waiting(&arguments, &last);
    if !arguments.execute && !arguments.keep {
        return preview(&worker, &arguments, waiting).await;
    }

    let request = ResyncRequest {
        tables: tables.clone(),
        delete_unknown: arguments.execute,
        delete_in: arguments.delete_in.clone(),
        keep: arguments.keep,
        ..ResyncRequest::default()
    };
    let mut begun = Vec::new();
    match waiting.filter(|_| !arguments.delete_in.is_empty()) {
        Some(waiting) => {
            for Resync { table, id, .. } in waiting {
                let consent = ResyncRequest { tables: vec![table], id: Some(id), ..request.clone() };
                begun.extend(worker.resync(source, &consent).await?);
            }
        }
        None => begun = worker.resync(source, &request).await?,
    }

    let ended = await_end(&worker, source, &begun).await?;
    print(query.output, &ended)?;
    if arguments.keep { Ok(()) } else { check_done(&ended) }
}

/// Returns the last resyncs of the tables if all wait for consent. They then need no new snapshot.
fn find_waiting(Arguments { tables, delete_in, .. }: &Arguments, last: &[Resync]) -> Option<Vec<Resync>> {
    let find = |name: &String| {
        let mut named =
            last.iter().filter(|one| one.table == *name || one.table.ends_with(&format!(".{name}")));
        let resync = named.next().filter(|_| named.next().is_none())?;

        let mut waiting = resync.copies.iter().filter(|copy| copy.state == CopyState::Waiting);
        waiting.any(|copy| delete_in.is_empty() || delete_in.contains(&copy.sink)).then(|| resync.clone())
    };
    tables.iter().map(find).collect()
}

async fn preview(worker: &Client, arguments: &Arguments, waiting: Option<Vec<Resync>>) -> anyhow::Result<()> {
    let Arguments { source, tables, delete_in, query, .. } = arguments;
    if let Some(waiting) = waiting {
        print(query.output, &waiting)?;
        output::progress("Add `--execute --delete-in SINK` to delete these rows, or `--keep` to keep them.");
        return Ok(());
    }

    let reports =
        verify::compare(worker, source, &VerifyRequest { tables: tables.clone(), rate: None }).await?;
    verify::print(query.output, &reports)?;
    verify::check_compared(&reports)?;

    tell_deletions(&reports, delete_in);
    output::progress("Nothing was changed. With --execute, all consumers of the topics get all rows again.");
    Ok(())
}

pub fn tell_deletions(reports: &[Verification], delete_in: &[String]) {
    for report in reports.iter().filter(|report| report.extra > 0) {
        let rows = output::counted(report.extra, "row");
        let is_held = !report.reasons.is_empty() && !delete_in.contains(&report.sink);
        let condition =
            if is_held { format!(" only with --delete-in {}", report.sink) } else { String::new() };
        output::progress(format_args!("{} would delete {rows} of {}{condition}.", report.sink, report.table));
    }
}

/// A snapshot that replaces one of them takes its place.
async fn await_end(worker: &Client, source: &str, begun: &[Resync]) -> anyhow::Result<Vec<Resync>> {
    let mut wait = Wait::default();
    loop {
        let mut resyncs = worker.resyncs(source).await?;
        resyncs.retain(|resync| begun.iter().any(|one| one.table == resync.table));
        ensure!(resyncs.len() == begun.len(), "the request was withdrawn");
        if !resyncs.iter().any(Resync::is_running) {
            return Ok(resyncs);
        }

        let mut needed = BTreeSet::new();
        for resync in resyncs.iter().filter(|resync| resync.is_running()) {
            wait.tell(format!("{}: {}", resync.table, resync.progress()));
            if resync.state == SnapshotState::Sent {
                let running = resync.copies.iter().filter(|copy| copy.state.is_running());
                needed.extend(running.map(|copy| (copy.sink.as_str(), resync.topic.as_str())));
            } else {
                needed.insert((source, resync.topic.as_str()));
            }
        }
        wait.pause(worker, needed).await?;
    }
}

fn check_done(resyncs: &[Resync]) -> anyhow::Result<()> {
    let Some(resync) = resyncs.iter().find(|resync| !resync.is_done()) else { return Ok(()) };

    match resync.copies.iter().find(|copy| copy.state.holds_rows()) {
        Some(copy) => {
            bail!("{0} has kept rows of {1}; add `--delete-in {0}` to delete them", copy.sink, resync.table)
        }
        None => bail!("the resync of {} is not complete: {}", resync.table, resync.progress()),
    }
}

fn print(format: Format, resyncs: &[Resync]) -> anyhow::Result<()> {
    if format == Format::Json {
        return output::json(&json!({"tables": resyncs}));
    }
    if resyncs.is_empty() {
        output::progress("No table has had a resync.");
    }

    for resync in resyncs {
        output::line(output::escape(&format!("{} ({}): {}", resync.table, resync.cause, resync.progress())))?;
        for copy in resync.copies.iter().filter(|copy| copy.state.holds_rows()) {
            let more = if copy.unconfirmed > copy.sample.len() as u64 { "; …" } else { "" };
            output::line(output::escape(&format!(
                "  only in {}: {}{more}",
                copy.sink,
                copy.sample.join("; ")
            )))?;
        }
    }
    Ok(())
}
