//! The records that a share group has discarded, on its page.

use crate::{
    layout::{Answer, Done},
    problem::Problem,
    rights::{Operation, Rights},
    ui::{self, Dialog},
    visit::Visit,
};
use axum::response::Redirect;
use klamm_console_core::{units, url};
use klamm_sdk::{DiscardAction, DiscardCause, DiscardedRecords};
use maud::{Html, html};

const ROWS_MAX: usize = 100;

/// It shows offsets, and links to the records in their topic. So it shows no record to somebody who may not read it.
pub fn section(visit: &Visit, rights: Rights, discards: &Answer<Vec<DiscardedRecords>>) -> Html {
    let discards = match discards {
        Ok(discards) if discards.is_empty() => return html! {},
        Ok(discards) => discards,
        Err(problem) => return html! { h2 { "Discarded records" } (problem) },
    };

    let rows = html! { @for one in discards.iter().take(ROWS_MAX) { tr {
        td.name { (ui::link("topics", &one.topic)) }
        td.number { (one.partition) }
        td { @if one.cause == DiscardCause::Rejected { "Rejected" } @else { "Delivery limit" } }
        td.number { (units::count(one.records)) }
        @for offset in [one.first, one.last] {
            @let query = format!("from=offset&partition={}&at={offset}", one.partition);
            td.number { a href={ (url::page("topics", &one.topic)) "/records?" (query) } { (units::count(offset)) } }
        }
    } } };
    let columns = ["Topic", ">Partition", "Cause", ">Records", ">First offset", ">Last offset"];
    let records = units::count(discards.iter().map(|one| one.records).sum::<i64>());

    html! {
        h2 { "Discarded records" }
        (ui::table("Discarded records", &columns, rows))
        p.muted {
            "No consumer has accepted these records, " (records) " in all. They stay until retention deletes them. "
            code { "klamm groups discarded" } " lists each of them."
        }
        @if rights.allow(Operation::Read) { div.bar { (dialogs(visit)) } }
    }
}

fn dialogs(visit: &Visit) -> Html {
    let action = format!("{}/discards", visit.path);
    let redeliver = Dialog { label: "Redeliver", class: "", action: &action, submit: "Redeliver" };
    let forget = Dialog { label: "Forget", class: "danger", action: &action, submit: "Forget" };

    html! {
        (redeliver.with(visit, html! {
            input type="hidden" name="do" value="redeliver";
            p { "This group gets all its discarded records again. No other group does. Consumers can keep running." }
        }))
        (forget.with(visit, html! {
            input type="hidden" name="do" value="forget";
            p { "This empties the list of discarded records. They stay in their topics, but cannot be redelivered." }
        }))
    }
}

pub async fn change(visit: Visit) -> Answer<Redirect> {
    let (action, done) = match visit.form.text("do") {
        "redeliver" => (DiscardAction::Redeliver, Done::Redelivered),
        "forget" => (DiscardAction::Forget, Done::Saved),
        _ => return Err(Problem::invalid("Discarded records can be redelivered or forgotten.")),
    };

    let mut rest = 0;
    for one in visit.cluster().discards(&visit.name, None).await? {
        rest += one.records;
        rest -= visit.cluster().change_discards(&visit.name, one, action).await?;
    }
    let done = if rest > 0 && action == DiscardAction::Redeliver { Done::RedeliveredInPart } else { done };
    done.at(&url::page("groups", &visit.name))
}
