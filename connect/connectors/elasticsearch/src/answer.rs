//! The meaning of the answer to `_bulk`. Its status is 200 also if all items have failed.

use crate::action::{Action, Operation};
use serde::Deserialize;
use std::collections::{BTreeMap, HashSet};

#[derive(Deserialize)]
pub struct BulkAnswer {
    /// Each has one entry, named after the operation.
    pub items: Vec<BTreeMap<String, Item>>,
}

#[derive(Deserialize)]
pub struct Item {
    status: u16,
    #[serde(default)]
    error: serde_json::Value,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Outcome {
    Done,
    /// The document exists, with this version or a higher one.
    Outdated(Conflict),
    /// Another record has the id in a data stream.
    Taken,
    /// The version of the document is no offset of the record's partition.
    Foreign,
    Later(String),
    /// An error of the server that is not known to pass.
    Unexplained(String),
    /// It follows an action for the same document that is repeated.
    Again,
    Malformed(String),
    Forbidden(String),
}

#[derive(Debug, PartialEq, Eq)]
pub struct Conflict {
    /// In a data stream, the index that has the document.
    pub index: String,
    pub version: Option<i64>,
}

impl Conflict {
    fn of(error: &serde_json::Value) -> Self {
        let rest = error["reason"].as_str().and_then(|reason| reason.rsplit_once("current version ["));
        let version = rest.and_then(|(_, rest)| rest.split(']').next()?.parse().ok());
        Self { index: error["index"].as_str().unwrap_or_default().to_owned(), version }
    }
}

/// The type and the reason of an error of the server.
pub fn describe(error: &serde_json::Value) -> String {
    let part = |error: &serde_json::Value| {
        Some(format!("{}: {}", error["type"].as_str()?, error["reason"].as_str()?))
    };
    let text = match (part(error), part(&error["caused_by"])) {
        (Some(error), Some(cause)) => format!("{error} ({cause})"),
        (error_text, _) => error_text.unwrap_or_else(|| error.as_str().unwrap_or_default().to_owned()),
    };
    text.chars().take(600).collect()
}

/// These errors concern the index, and end without a change of the record: a full disk, a closed index, no free shard.
pub fn is_passing(error: &serde_json::Value) -> bool {
    let kind = error["type"].as_str().unwrap_or_default();
    // The reason of a parsing error quotes the document, so these words count only with these types.
    let lacks_shards = matches!(kind, "validation_exception" | "illegal_argument_exception")
        && describe(error).contains("shards open");
    kind.ends_with("_block_exception") || kind == "index_closed_exception" || lacks_shards
}

/// These errors have the status 400, but hit every document of the index. As malformed documents, all would be skipped.
fn is_wrong_index(error: &serde_json::Value) -> bool {
    const REASONS: [&str; 4] = [
        "pipeline with id",
        "only write ops with an op_type of create",
        "no write index is defined",
        "number of documents in the",
    ];
    let kind = error["type"].as_str().unwrap_or_default();
    let reason = error["reason"].as_str().unwrap_or_default().to_lowercase();
    kind == "invalid_index_name_exception"
        || (kind == "illegal_argument_exception" && REASONS.iter().any(|start| reason.starts_with(*start)))
}

/// The server has the status 500 for each exception without one of its own, so only the type tells its cause.
fn internal_error(error: &serde_json::Value, cause: String) -> Outcome {
    const OF_DOCUMENTS: [&str; 3] = ["processor", "script", "pars"];
    const OF_NODES: [&str; 7] = ["node", "transport", "shard", "closed", "timeout", "i_o", "engine"];

    let errors = std::iter::successors(Some(error), |error| error.get("caused_by"));
    let kinds: String = errors.filter_map(|error| error["type"].as_str()).collect();
    if OF_NODES.iter().any(|word| kinds.contains(word)) {
        Outcome::Later(cause)
    } else if OF_DOCUMENTS.iter().any(|word| kinds.contains(word))
        || !error["header"]["processor_type"].is_null()
    {
        Outcome::Malformed(cause)
    } else {
        Outcome::Unexplained(cause)
    }
}

fn outcome(operation: Operation, item: &Item) -> Outcome {
    let cause = || format!("{} {}", item.status, describe(&item.error));
    match (item.status, operation) {
        (200..=299, _) | (404, Operation::Delete) => Outcome::Done,
        (500, _) => internal_error(&item.error, cause()),
        (409, Operation::Update) | (408 | 429 | 501.., _) => Outcome::Later(cause()),
        (409, _) => Outcome::Outdated(Conflict::of(&item.error)),
        _ if is_passing(&item.error) => Outcome::Later(cause()),
        (400 | 413, _) if !is_wrong_index(&item.error) => Outcome::Malformed(cause()),
        _ => Outcome::Forbidden(cause()),
    }
}

/// An action that is repeated would undo the later ones for its document, so these are repeated after it.
pub fn outcomes<'a>(actions: impl Iterator<Item = &'a Action>, answer: &BulkAnswer) -> Vec<Outcome> {
    let mut repeated = HashSet::new();
    let judge = |(action, item): (&'a Action, &BTreeMap<String, Item>)| {
        let no_status = || Outcome::Later("the answer has an item without a status".to_owned());
        let outcome = item.values().next().map_or_else(no_status, |item| outcome(action.operation, item));
        let Some(id) = &action.id else { return outcome };
        match outcome {
            Outcome::Later(_) | Outcome::Unexplained(_) => drop(repeated.insert((&action.index, id))),
            Outcome::Done if repeated.contains(&(&action.index, id)) => return Outcome::Again,
            _ => {}
        }
        outcome
    };
    actions.zip(&answer.items).map(judge).collect()
}

#[cfg(test)]
mod tests {
    use super::{Operation::*, *};
    use serde_json::json;

    #[test]
    fn each_item_has_its_own_outcome() {
        let cases = [
            (Index, "a", 201, "", "Done"),
            (Index, "a", 409, "version_conflict_engine_exception", "Outdated"),
            (Update, "b", 429, "es_rejected_execution_exception", "Later"),
            (Update, "b", 200, "", "Again"),
            (Update, "c", 409, "version_conflict_engine_exception", "Later"),
            (Delete, "d", 404, "", "Done"),
            (Index, "e", 400, "mapper_parsing_exception", "Malformed"),
            (Index, "f", 400, "index_closed_exception", "Later"),
            (Index, "g", 403, "cluster_block_exception", "Later"),
            (Index, "h", 403, "security_exception", "Forbidden"),
            (Index, "i", 404, "index_not_found_exception", "Forbidden"),
            (Index, "k", 500, "fail_processor_exception", "Malformed"),
            (Index, "l", 500, "node_closed_exception", "Later"),
            (Index, "m", 500, "null_pointer_exception", "Unexplained"),
            (Index, "j", 400, "invalid_index_name_exception", "Forbidden"),
        ];
        let actions = cases.map(|(operation, id, ..)| Action {
            position: 0,
            operation,
            index: "t".to_owned(),
            id: Some(id.to_owned()),
            is_renamed: false,
            lines: Vec::new(),
        });
        let items =
            cases.map(|case| json!({"any": {"status": case.2, "error": {"type": case.3, "reason": ""}}}));
        let outcomes = outcomes(actions.iter(), &serde_json::from_value(json!({"items": items})).unwrap());
        assert_eq!(outcomes.len(), cases.len());
        for (case, outcome) in cases.iter().zip(outcomes) {
            assert!(format!("{outcome:?}").starts_with(case.4), "{case:?}: {outcome:?}");
        }
    }

    #[test]
    fn an_error_of_the_index_is_no_malformed_document() {
        let argument = "illegal_argument_exception";
        for (kind, reason, expected) in [
            ("validation_exception", "[1000]/[1000] maximum normal shards open;", "Later"),
            ("mapper_parsing_exception", "Preview of field's value: 'shards open'", "Malformed"),
            (argument, "only write ops with an op_type of create are allowed in data streams", "Forbidden"),
            (argument, "pipeline with id [p] does not exist", "Forbidden"),
            (argument, "no write index is defined for alias [a]", "Forbidden"),
            (argument, "Number of documents in the shard cannot exceed [2147483519]", "Forbidden"),
            (argument, "mapper [n] cannot be changed from type [long] to [text]", "Malformed"),
        ] {
            let found = outcome(Index, &Item { status: 400, error: json!({"type": kind, "reason": reason}) });
            assert!(format!("{found:?}").starts_with(expected), "{reason}: {found:?}");
        }
    }
}
