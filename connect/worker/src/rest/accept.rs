//! The route `/connectors/NAME/accept`. It clears notices without a repair.

use super::{
    Answer,
    connectors::config,
    reply,
    resync::{invalid, parse},
};
use crate::{
    ledger::read_damage,
    task::resync::{
        Cause, Sinks,
        notes::{self, AcceptedRows, Note, Place},
    },
    worker::Worker,
};
use klamm_connect_api::DriftKind;
use klamm_connect_client::AcceptRequest;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// A task that has not run during more of them keeps some notices.
const ACCEPTANCES_KEPT: usize = 100;
const TEXT_BYTES_MAX: usize = 1000;
const KEPT: &str = "a user has accepted the rows that the copy had kept";

pub async fn accept(worker: &Worker, name: &str, body: Value) -> Answer {
    let AcceptRequest { notice } = parse(body)?;
    config(worker, name)?;
    if notice.len() > TEXT_BYTES_MAX {
        return Err(invalid(format!("The text has more than {TEXT_BYTES_MAX} bytes.")));
    }

    let is_named = |problem: &str| problem.to_lowercase().contains(&notice.to_lowercase());
    let mut damage = read_damage(worker, name).await?;
    let mut accepted = BTreeSet::from_iter(damage.iter_mut().flat_map(|damage| damage.accept(&notice)));
    let board = notes::read(worker);

    let mut all = board.acceptances.get(name).cloned().unwrap_or_default();
    all.push((all.last().map_or(0, |(number, _)| *number) + 1, notice.clone()));
    all.drain(..all.len().saturating_sub(ACCEPTANCES_KEPT));
    let mut news = vec![(Place::new(name, ""), Note::Acceptances(all))];

    for (copy, last) in board.repairs.iter().filter(|(copy, _)| copy.sink == name) {
        let waiting = last.upkeep.waiting(board.accepted_rows.get(copy));
        let Some((report, since)) = waiting.zip(last.upkeep.waiting_since.clone()) else { continue };

        let problem = report.describe_left(&copy.table);
        if is_named(&problem) {
            news.push((copy.clone(), Note::AcceptedRows(AcceptedRows { since, rows: report.left() })));
            accepted.insert(problem);
        }
    }

    // The rows that a manual copy keeps by this must also outlast a later repair.
    let sinks = Sinks::of(worker);
    for (place, cause) in board.all_drifts().filter(|(place, _)| place.sink.is_empty() || place.sink == name)
    {
        for sink in
            sinks.with_copy_of(&cause.topic).into_iter().filter(|sink| place.source == name || sink == name)
        {
            let copy = place.in_sink(&sink);
            let problem = board.describe_unrepaired(&copy, &cause.topic);
            let problem =
                problem.filter(|problem| sink == name && is_named(problem) && !sinks.repairs(worker, &copy));

            let has_notice =
                accepted.contains(&cause.text) && sinks.manual_copies(cause).any(|one| *one == sink);
            if (has_notice || problem.is_some()) && cause.kind != DriftKind::Values {
                let doubt = Cause::new(notes::new_id(worker), DriftKind::Archive, KEPT, &cause.topic);
                news.push((Place::new("", &cause.topic).in_sink(&sink), Note::Drift(doubt)));
            }
            if let Some(problem) = problem {
                let ids = board.causes(&copy, &cause.topic).map(|cause| cause.id.clone()).collect();
                news.push((copy, Note::AcceptedCauses(ids)));
                accepted.insert(problem);
            }
        }
    }

    notes::write(worker, &news).await?;
    reply(200, json!({"notices": accepted}))
}
