//! The routes `/connectors/NAME/verify` and `/connectors/NAME/repair`. They store requests, which tasks carry out.

use super::{
    Answer, Failure,
    connectors::config,
    reply,
    resync::{check_running, invalid, list_tables, parse, resolve, select},
};
use crate::{
    settings::clients::error,
    task::{
        Subscription,
        resync::{
            Consent, Sinks,
            notes::{self, Note, Place, Request, new_id},
        },
    },
    worker::{Resolved, Worker, now_ms},
};
use klamm_connect_api::{Direction, TableReader};
use klamm_connect_client::{RepairRequest, Verification, VerifyRequest, VerifyState};
use klamm_connect_transforms::Course;
use serde_json::{Value, json};
use std::collections::BTreeSet;

async fn has_rows(reader: &mut dyn TableReader, table: &str) -> Result<bool, Failure> {
    let mut page = reader.read(table, None, 1).await?;
    while page.rows.is_empty() && page.next.is_some() {
        page = reader.read(table, page.next.as_deref(), 1).await?;
    }
    Ok(!page.rows.is_empty())
}

/// Compares the copies of a sink, or all copies of a source.
pub async fn verify(worker: &Worker, name: &str, body: Value) -> Answer {
    let VerifyRequest { tables, rate } = parse(body)?;
    submit(worker, name, &tables, rate, None).await
}

pub async fn repair(worker: &Worker, name: &str, body: Value) -> Answer {
    let RepairRequest { tables, rate, delete_in } = parse(body)?;
    submit(worker, name, &tables, rate, Some(&delete_in)).await
}

/// Only a repair has `delete_in`.
async fn submit(
    worker: &Worker,
    name: &str,
    tables: &[String],
    rate: Option<u32>,
    delete_in: Option<&[String]>,
) -> Answer {
    if rate == Some(0) {
        return Err(invalid("The rate must be positive."));
    }

    let named = resolve(worker, name)?;
    let existing = named.context.cluster.metadata(None).await.map_err(error)?.topics;
    let existing = BTreeSet::from_iter(existing.iter().map(|topic| topic.name.to_string()));

    let mut found = find_copies(worker, name, &named, &existing, !tables.is_empty()).await?;
    if found.is_empty() {
        return Err(invalid(format!(
            "{name} has no copy to compare. That needs a CDC or JDBC source and a JDBC or table sink in this Connect \
             cluster, and a topic between them."
        )));
    }
    let names = select(tables, found.iter().map(|(copy, _)| &copy.table))?;
    found.retain(|(copy, _)| names.is_empty() || names.contains(&copy.table));

    if let Some(sink) =
        delete_in.into_iter().flatten().find(|sink| found.iter().all(|(copy, _)| copy.sink != **sink))
    {
        return Err(invalid(format!("{sink} is no sink with a copy of these tables.")));
    }

    let mut reports = Vec::new();
    let mut requests = Vec::new();
    for (copy, request) in found {
        check_running(worker, &copy.source).and(check_running(worker, &copy.sink))?;
        reports.push(verification(&copy, &request, None));
        if !existing.contains(&request.topic) {
            requests.push((copy.clone(), Note::Verification(without_topic(&copy, &request))));
        }
        let consent = delete_in
            .map(|sinks| if sinks.contains(&copy.sink) { Consent::Delete } else { Consent::DeleteUnknown });
        requests.push((copy, Note::Request(Request { rate, consent, ..request })));
    }
    notes::write(worker, &requests).await?;
    reply(202, json!({"tables": reports}))
}

/// No task has the topic, so none would answer.
fn without_topic(Place { source, table, .. }: &Place, request: &Request) -> Verification {
    let reason = request.table.obstacle.clone().unwrap_or_else(|| {
        format!("it has no topic; `klamm connect resync {source} {table} --execute` sends its rows")
    });
    Verification {
        id: request.id.clone(),
        state: VerifyState::Failed,
        ended_ms: Some(now_ms()),
        reasons: vec![reason],
        ..Verification::default()
    }
}

/// It leaves out the tables that have neither an `existing` topic nor rows to compare. A user who names tables learns
/// their obstacles all the same.
async fn find_copies(
    worker: &Worker,
    name: &str,
    named: &Resolved,
    existing: &BTreeSet<String>,
    has_names: bool,
) -> Result<Vec<(Place, Request)>, Failure> {
    let is_sink = named.plugin.about().direction == Direction::Sink;
    let mut sources = Vec::from_iter(worker.configs.read().connectors().keys().cloned());
    sources.retain(|source| (source == name) != is_sink);

    let sinks = Sinks::of(worker);
    let mut found = Vec::new();
    for source_name in sources {
        let listed = async {
            let source = resolve(worker, &source_name)?;
            Ok::<_, Failure>((list_tables(&source).await?, source.settings))
        };
        let (tables, settings) = match listed.await {
            Err(_) if is_sink && !may_feed(worker, &source_name, named) => continue,
            listed => {
                listed.map_err(|Failure(status, cause)| Failure(status, format!("{source_name}: {cause}")))?
            }
        };

        let Some((tables, mut reader)) = tables else { continue };
        for table in tables {
            let Ok(Course { topic, .. }) = Course::of(&settings, &table.topic) else { continue };
            for sink in sinks.with_copy_of(&topic) {
                if is_sink && sink != name {
                    continue;
                }
                // A table that cannot be read must not pass for an empty one.
                if existing.contains(&topic)
                    || (has_names && table.obstacle.is_some())
                    || (table.obstacle.is_none()
                        && !table.lacks_key
                        && has_rows(reader.as_mut(), &table.name).await.unwrap_or(true))
                {
                    let request = Request {
                        id: new_id(worker),
                        table: table.clone(),
                        topic: topic.clone(),
                        rate: None,
                        consent: None,
                    };
                    found.push((Place::new(&source_name, &table.name).in_sink(&sink), request));
                }
            }
        }
    }
    Ok(found)
}

/// A source that is down must not pass for one without tables, unless it is known to write only other topics.
fn may_feed(worker: &Worker, source: &str, sink: &Resolved) -> bool {
    let topics = worker.statuses.read().topics.get(source).cloned().unwrap_or_default();
    let Ok(subscription) = Subscription::of(&sink.settings) else { return false };

    topics.is_empty()
        || topics.iter().any(|topic| subscription.includes(&topic.as_str().into(), false) != Ok(false))
}

/// A stored report does not name its copy.
fn with_names(copy: &Place, topic: &str, report: Verification) -> Verification {
    let Place { source, table, sink } = copy.clone();
    Verification { source, table, sink, topic: topic.to_owned(), ..report }
}

fn verification(copy: &Place, request: &Request, report: Option<&Verification>) -> Verification {
    let report = Verification { id: request.id.clone(), ..report.cloned().unwrap_or_default() };
    with_names(copy, &request.topic, report)
}

pub async fn list_verifications(worker: &Worker, name: &str) -> Answer {
    config(worker, name)?;
    notes::catch_up(worker).await?;
    let board = notes::read(worker);

    let own = board
        .requests
        .iter()
        .filter(|(copy, _)| copy.sink == name || (copy.source == name && !copy.sink.is_empty()));
    let reports =
        Vec::from_iter(own.map(|(copy, request)| verification(copy, request, board.verification(copy))));
    reply(200, json!({"tables": reports}))
}

/// A repair that nobody has asked for has no request.
pub async fn list_repairs(worker: &Worker, name: &str) -> Answer {
    config(worker, name)?;
    notes::catch_up(worker).await?;
    let board = notes::read(worker);

    let own = board.repairs.iter().filter(|(copy, _)| copy.sink == name || copy.source == name);
    let reports = own
        .filter_map(|(copy, last)| Some(with_names(copy, &last.upkeep.topic, last.upkeep.report.clone()?)));
    reply(200, json!({"tables": Vec::from_iter(reports)}))
}
