//! The route `/connectors/SOURCE/resync`. It stores requests, which tasks carry out.

use super::{Answer, Failure, connectors::config, reply};
use crate::{
    task::resync::{
        Consent, Sinks, course_of,
        notes::{self, Board, Note, Place, Request},
    },
    worker::{Resolved, Worker},
};
use klamm_connect_api::{SourceTable, TableReader};
use klamm_connect_client::{CopyResync, CopyState, Resync, ResyncRequest, ResyncSummary, SnapshotState};
use klamm_connect_state::Target;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::collections::BTreeSet;

const ANNOTATIONS_KEPT: usize = 50;
const ANNOTATION_BYTES_MAX: usize = 10_000;
const SUMMARY_LINES: usize = 20;

pub fn invalid(message: impl Into<String>) -> Failure {
    Failure(400, message.into())
}

pub fn parse<T: DeserializeOwned>(body: Value) -> Result<T, Failure> {
    serde_json::from_value(body).map_err(|error| invalid(format!("The body is invalid: {error}")))
}

pub fn resolve(worker: &Worker, name: &str) -> Result<Resolved, Failure> {
    Ok(worker.resolve(name, name, &*config(worker, name)?)?)
}

pub fn check_running(worker: &Worker, name: &str) -> Result<(), Failure> {
    let is_running = worker.configs.read().target(name) == Target::Started;
    if is_running { Ok(()) } else { Err(invalid(format!("{name} is paused or stopped. Resume it first."))) }
}

/// Returns `None` for a connector that reads no tables.
pub async fn list_tables(
    source: &Resolved,
) -> Result<Option<(Vec<SourceTable>, Box<dyn TableReader>)>, Failure> {
    let Some(mut reader) = source.plugin.table_reader(&source.settings, &source.context).await? else {
        return Ok(None);
    };
    Ok(Some((reader.list().await?, reader)))
}

/// A table can be named without its schema, if that is unambiguous.
pub fn select<'a>(
    wanted: &[String],
    known: impl Iterator<Item = &'a String>,
) -> Result<BTreeSet<String>, Failure> {
    let known = BTreeSet::from_iter(known.map(String::as_str));
    let find = |wanted: &String| {
        let suffix = format!(".{wanted}");
        let found = Vec::from_iter(known.iter().copied().filter(|name| name.ends_with(&suffix)));

        match found[..] {
            _ if known.contains(wanted.as_str()) => Ok(wanted.clone()),
            [name] => Ok(name.to_owned()),
            [] => {
                let some = Vec::from_iter(known.iter().copied().take(SUMMARY_LINES)).join(", ");
                Err(invalid(format!("There is no table {wanted} among these: [{some}].")))
            }
            _ => Err(invalid(format!("{wanted} can be any of {}.", found.join(", ")))),
        }
    };
    wanted.iter().map(find).collect()
}

/// An annotation stays in Git, and may meet another database one day. So its consent is only for one named resync.
fn parse_annotation(value: &str) -> Result<ResyncRequest, Failure> {
    if value.len() > ANNOTATION_BYTES_MAX {
        return Err(invalid(format!("The annotation has more than {ANNOTATION_BYTES_MAX} bytes.")));
    }

    let mut request = ResyncRequest::default();
    for word in value.split(',').flat_map(str::split_whitespace) {
        match word.split_once('=') {
            None => request.tables.push(word.to_owned()),
            Some(("at", _)) => {}
            Some(("id", id)) => request.id = Some(id.to_owned()),
            Some(("delete-in", sink)) => request.delete_in.push(sink.to_owned()),
            Some(("keep", "true")) => request.keep = true,
            _ => {
                return Err(invalid(format!(
                    "{word} is none of TABLE, at=TEXT, id=ID, delete-in=SINK, keep=true."
                )));
            }
        }
    }
    if request.id.is_none() && !request.delete_in.is_empty() {
        return Err(invalid("delete-in needs the id of the resync that waits, from status.resync."));
    }
    Ok(request)
}

pub async fn start(worker: &Worker, source: &str, body: Value) -> Answer {
    let mut request: ResyncRequest = parse(body)?;
    config(worker, source)?;
    notes::catch_up(worker).await?;
    let board = notes::read(worker);

    let Some(value) = request.annotation.take() else {
        return submit(worker, &board, source, &request).await;
    };
    let mut values = board.annotations.get(source).cloned().unwrap_or_default();
    let answer = if values.contains(&value) {
        reply(200, json!({"tables": []}))?
    } else {
        submit(worker, &board, source, &parse_annotation(&value)?).await?
    };

    values.retain(|earlier| *earlier != value);
    values.push(value);
    values.drain(..values.len().saturating_sub(ANNOTATIONS_KEPT));
    notes::write(worker, &[(Place::new(source, ""), Note::Annotations(values))]).await?;
    Ok(answer)
}

async fn submit(worker: &Worker, board: &Board, source: &str, request: &ResyncRequest) -> Answer {
    if request.tables.is_empty() {
        return Err(invalid("Name at least one table."));
    }

    let sinks = Sinks::of(worker);
    let mut requests = Vec::new();
    let mut resyncs = Vec::new();
    if request.id.is_some() || request.keep {
        resyncs = find_resyncs(board, &sinks, source, request)?;
    } else {
        for one in new_requests(worker, source, &request.tables).await? {
            resyncs.push(requested(&sinks, &one));
            requests.push((Place::new(source, &one.table.name), Note::Request(one)));
        }
    }

    // The consent comes first, so that no sink decides without it.
    notes::write(worker, &consents(source, request, &resyncs)?).await?;
    notes::write(worker, &requests).await?;
    reply(202, json!({"tables": resyncs}))
}

fn find_resyncs(
    board: &Board,
    sinks: &Sinks,
    source: &str,
    request: &ResyncRequest,
) -> Result<Vec<Resync>, Failure> {
    let mut resyncs = describe(board, sinks, source);
    let names = select(&request.tables, resyncs.iter().map(|resync| &resync.table))?;
    resyncs.retain(|resync| names.contains(&resync.table));

    match resyncs.iter().find(|resync| request.id.as_ref().is_some_and(|id| *id != resync.id)) {
        Some(other) => {
            Err(invalid(format!("The last resync of {} has another id: {}.", other.table, other.id)))
        }
        None => Ok(resyncs),
    }
}

async fn new_requests(worker: &Worker, name: &str, wanted: &[String]) -> Result<Vec<Request>, Failure> {
    check_running(worker, name)?;
    let source = resolve(worker, name)?;
    let (tables, _) =
        list_tables(&source).await?.ok_or_else(|| invalid(format!("{name} is no CDC or JDBC source.")))?;
    let names = select(wanted, tables.iter().map(|table| &table.name))?;

    let request = |table: SourceTable| match course_of(&source.settings, &table) {
        Ok(course) => {
            Ok(Request { id: notes::new_id(worker), table, topic: course.topic, rate: None, consent: None })
        }
        Err(obstacle) => Err(invalid(format!("{} cannot be resynced: {obstacle}.", table.name))),
    };
    tables.into_iter().filter(|table| names.contains(&table.name)).map(request).collect()
}

fn consents(
    source: &str,
    request: &ResyncRequest,
    resyncs: &[Resync],
) -> Result<Vec<(Place, Note)>, Failure> {
    let copies = || resyncs.iter().flat_map(|resync| resync.copies.iter().map(move |copy| (resync, copy)));
    if let Some(sink) = request.delete_in.iter().find(|sink| copies().all(|(_, copy)| copy.sink != **sink)) {
        return Err(invalid(format!("{sink} is no sink with a copy of these tables.")));
    }

    let consents = copies().filter_map(|(resync, copy)| {
        let consent = match copy.state {
            CopyState::Done | CopyState::Skipped => return None,
            _ if request.delete_in.contains(&copy.sink) => Consent::Delete,
            _ if request.keep => Consent::Keep,
            _ if request.delete_unknown => Consent::DeleteUnknown,
            _ => return None,
        };
        Some((
            Place::new(source, &resync.table).in_sink(&copy.sink),
            Note::Consent { id: resync.id.clone(), consent },
        ))
    });
    Ok(consents.collect())
}

fn requested(sinks: &Sinks, request: &Request) -> Resync {
    let copies = sinks.with_copy_of(&request.topic).into_iter();
    Resync {
        table: request.table.name.clone(),
        topic: request.topic.clone(),
        id: request.id.clone(),
        cause: "it was requested".to_owned(),
        copies: copies.map(|sink| CopyResync { sink, ..CopyResync::default() }).collect(),
        ..Resync::default()
    }
}

fn describe(board: &Board, sinks: &Sinks, source: &str) -> Vec<Resync> {
    let describe_table = |place: &Place| {
        if let Some(request) = board.open_request(place) {
            return Some(requested(sinks, request));
        }

        let snapshot = board.snapshots.get(place)?;
        let (state, has_copies) = match (&snapshot.failure, &snapshot.to) {
            (Some(_), _) => (SnapshotState::Failed, false),
            (None, Some(to)) => (SnapshotState::Sent, to.has_topic()),
            (None, None) => (SnapshotState::Snapshot, true),
        };
        let copy = |sink: String| {
            let report = board.report(&place.in_sink(&sink), &snapshot.id).cloned();
            CopyResync { sink, ..report.unwrap_or_default() }
        };

        Some(Resync {
            table: place.table.clone(),
            topic: snapshot.topic.clone(),
            id: snapshot.id.clone(),
            cause: snapshot.cause.clone(),
            state,
            failure: snapshot.failure.clone(),
            copies: sinks
                .with_copy_of(&snapshot.topic)
                .into_iter()
                .filter(|_| has_copies)
                .map(copy)
                .collect(),
        })
    };
    board.tables_of(source).into_iter().filter_map(describe_table).collect()
}

pub async fn list(worker: &Worker, source: &str) -> Answer {
    config(worker, source)?;
    notes::catch_up(worker).await?;
    reply(200, json!({"tables": describe(&notes::read(worker), &Sinks::of(worker), source)}))
}

/// Returns `None` for a connector that has had no resync.
pub fn summary(worker: &Worker, source: &str) -> Option<ResyncSummary> {
    let board = notes::read(worker);
    let annotation = board.annotations.get(source).and_then(|values| values.last().cloned());
    if annotation.is_none() && board.tables_of(source).is_empty() {
        return None;
    }

    let mut resyncs = describe(&board, &Sinks::of(worker), source);
    resyncs.sort_by_key(Resync::is_done);
    let lines = resyncs.iter().map(|one| format!("{} id={}: {}", one.table, one.id, one.progress()));
    Some(ResyncSummary { annotation, progress: lines.take(SUMMARY_LINES).collect() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_annotation_consents_only_to_a_named_resync() {
        let request = parse_annotation("public.a, b\nat=2026-05-01").ok().unwrap();
        assert_eq!(
            request,
            ResyncRequest { tables: vec!["public.a".into(), "b".into()], ..Default::default() }
        );

        assert_eq!(parse_annotation("a id=7 delete-in=copy").ok().unwrap().delete_in, ["copy"]);
        assert!(parse_annotation("a delete-in=copy").is_err());
        assert!(parse_annotation("a keep=false").is_err());
    }

    #[test]
    fn a_short_name_must_be_unambiguous() {
        let known = ["a.orders", "b.orders", "a.items"].map(String::from);
        let find = |name: &str| select(&[name.to_owned()], known.iter()).ok()?.pop_first();

        assert_eq!(find("items").as_deref(), Some("a.items"));
        assert_eq!(find("b.orders").as_deref(), Some("b.orders"));
        assert_eq!([find("orders"), find("tems")], [None, None]);
    }
}
