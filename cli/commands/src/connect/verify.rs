//! `klamm connect verify`.

use super::Query;
use crate::output::{self, Format};
use anyhow::{Context, bail, ensure};
use clap::Args;
use klamm_connect_client::{Client, Verification, VerifyRequest, VerifyState};
use serde_json::json;
use std::{collections::BTreeSet, time::Duration};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const HEADERS: [&str; 8] = ["TABLE", "SINK", "RESULT", "ROWS", "MISSING", "EXTRA", "CHANGED", "TIME"];

#[derive(Args)]
#[group(id = "verify")]
pub struct Arguments {
    /// Name of the sink connector, or of a source for all its copies
    pub sink: String,
    /// Tables of the source, such as public.orders; all by default
    #[arg(value_name = "TABLE")]
    pub tables: Vec<String>,
    /// Rows that are read per second and table; by default 10000, and no limit for those that the databases hash
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    pub rate: Option<u32>,
    #[command(flatten)]
    pub query: Query,
}

pub async fn run(Arguments { sink, tables, rate, query }: Arguments) -> anyhow::Result<()> {
    let worker = query.worker_of(&sink).await?.client;
    let reports = compare(&worker, &sink, &VerifyRequest { tables, rate }).await?;
    print(query.output, &reports)?;

    if let Some(first) = reports.iter().find(|report| report.state == VerifyState::Different) {
        bail!("the copy differs from its source; {}", advise(first));
    }
    check_compared(&reports)
}

fn advise(report: &Verification) -> String {
    let command = format!("`klamm connect repair {} {} --execute`", report.sink, report.table);

    if report.missing + report.changed == 0 && !report.reasons.is_empty() {
        format!("its extra rows may be wanted, so {command} deletes them only with --delete-in")
    } else {
        format!("{command} repairs it, unless a setting of its connectors changes these values")
    }
}

pub fn check_compared(reports: &[Verification]) -> anyhow::Result<()> {
    let are_all_skipped = reports.iter().all(|report| report.state == VerifyState::Skipped);
    match reports.iter().find(|report| are_all_skipped || report.state == VerifyState::Failed) {
        Some(report) => bail!("{} is not compared: {}", report.table, report.reasons.join("; ")),
        None => Ok(()),
    }
}

/// Returns when all comparisons have ended.
pub async fn compare(
    worker: &Client,
    name: &str,
    request: &VerifyRequest,
) -> anyhow::Result<Vec<Verification>> {
    await_end(worker, name, &worker.verify(name, request).await?).await
}

pub async fn await_end(
    worker: &Client,
    name: &str,
    begun: &[Verification],
) -> anyhow::Result<Vec<Verification>> {
    let mut wait = Wait::default();

    loop {
        let mut reports = worker.verifications(name).await?;
        reports.retain(|report| begun.iter().any(|one| one.id == report.id));
        ensure!(reports.len() == begun.len(), "another request has replaced this comparison");

        let running = Vec::from_iter(reports.iter().filter(|report| report.state == VerifyState::Running));
        if running.is_empty() {
            return Ok(reports);
        }
        wait.tell(format!("comparing {}", output::counted(running.len(), "table")));

        let needed =
            running.iter().flat_map(|one| [&one.source, &one.sink].map(|name| (name.as_str(), &*one.topic)));
        wait.pause(worker, needed.collect()).await?;
    }
}

/// A wait for work that goes on in the worker, also if the command ends.
#[derive(Default)]
pub struct Wait {
    told: BTreeSet<String>,
}

impl Wait {
    pub fn tell(&mut self, line: String) {
        if self.told.insert(line.clone()) {
            output::progress(output::escape(&line));
        }
    }

    /// Fails if one of the connectors no longer works on its topic.
    pub async fn pause(&mut self, worker: &Client, needed: BTreeSet<(&str, &str)>) -> anyhow::Result<()> {
        tokio::time::sleep(POLL_INTERVAL).await;

        for name in BTreeSet::from_iter(needed.iter().map(|(name, _)| *name)) {
            let status =
                worker.status(name).await.context("the work goes on when the connectors run again")?;
            for job in status.tasks.iter().chain([&status.connector]) {
                // The table sink has a task for each topic.
                if job.facts.get("topic").is_some_and(|topic| !needed.contains(&(name, topic))) {
                    continue;
                }

                ensure!(
                    !matches!(job.state.as_str(), "FAILED" | "PAUSED" | "STOPPED"),
                    "{name} is {}; the work goes on when it runs again (see `klamm connect status`)",
                    job.state
                );
                job.error().into_iter().for_each(|cause| self.tell(format!("{name} waits: {cause}")));
            }
        }
        Ok(())
    }
}

pub fn print(format: Format, reports: &[Verification]) -> anyhow::Result<()> {
    if format == Format::Json {
        return output::json(&json!({"tables": reports}));
    }

    let rows = Vec::from_iter(reports.iter().map(|one| {
        let counts = [one.rows, one.missing, one.extra, one.changed].map(|count| json!(count));
        [json!(one.table), json!(one.sink), json!(one.state)]
            .into_iter()
            .chain(counts)
            .chain([json!(one.time())])
            .collect()
    }));
    output::rows(format, &HEADERS, &rows)?;

    for report in reports {
        for line in report.details() {
            output::line(output::escape(&format!("{} in {}: {line}", report.table, report.sink)))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advice_explains_extra_rows() {
        let mut report = Verification { extra: 1, ..Verification::default() };
        assert!(advise(&report).contains("repairs it"));

        report.reasons.push("the sink does not apply deletes".to_owned());
        assert!(advise(&report).contains("may be wanted"));
    }
}
