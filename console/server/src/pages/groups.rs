//! Groups of all kinds, with their members and their lag.

use crate::{
    layout::{Answer, Done, Page},
    problem::{Problem, soon},
    rights::{self, Operation},
    ui::{self, Dialog, Listing, Tone},
    visit::Visit,
};
use axum::response::Redirect;
use klamm_client::MemberInfo;
use klamm_console_core::{text::Name, units, url};
use klamm_observer::Waiting;
use klamm_sdk::GroupLag;
use klamm_types::Str;
use maud::{Markup, html};
use std::collections::{BTreeMap, BTreeSet};

const TOPICS_SHOWN: usize = 3;

pub async fn list(visit: Visit) -> Answer {
    let (groups, silent) = visit.cluster().groups_and_silent_brokers().await?;
    let listing = Listing::new(&visit, groups, |group| group.id.clone());
    let ids: Vec<Str> = listing.rows.iter().map(|group| group.id.clone()).collect();
    let lags = soon(klamm_observer::lags(visit.cluster(), &ids)).await;
    let rows = html! { @for group in &listing.rows {
        @let lag = lags.as_ref().ok().and_then(|lags| lags.get(&group.id)?.as_ref().ok());
        @let topics = lag.map(|waiting| topics(&waiting.lag)).unwrap_or_default();
        tr {
            td.name { (ui::link("groups", &group.id)) }
            td { (state(&group.state)) (obstacle(lag)) }
            td { (Name(&group.kind.to_lowercase())) }
            td.name.mixed[topics.len() > 1] {
                @for (index, topic) in topics.iter().take(TOPICS_SHOWN).enumerate() {
                    @if index > 0 { ", " }
                    (ui::link("topics", topic))
                }
                @if topics.len() > TOPICS_SHOWN { " and " (topics.len() - TOPICS_SHOWN) " more" }
            }
            td.number { (records(lag)) }
            td.number { (age(lag)) }
        }
    } };
    let columns = ["Group", "State", "Type", "Topics", ">Lag in records", ">Lag in time"];
    let hint = "A group appears with its first consumer, for example `klamm consume TOPIC --group NAME`.";
    let body = html! {
        (ui::heading(None, "Groups", html! {}))
        @for id in silent { p.notice.warn { "Broker " (id.0) " does not answer, so its groups are missing." } }
        @if let Err(problem) = &lags { (problem) }
        (listing.show(&visit, "Groups", &columns, rows, ui::empty("No groups", ui::with_code(hint))))
    };
    Ok(Page::new("Groups", body))
}

pub fn topics(lag: &GroupLag) -> BTreeSet<&Str> {
    lag.partitions.iter().map(|one| &one.topic).chain(lag.unknown.iter().map(|(topic, _)| topic)).collect()
}

/// The lag of a group that has never committed is unknown.
fn committed(waiting: Option<&Waiting>) -> Option<&GroupLag> {
    waiting.filter(|waiting| waiting.uncommitted.is_empty()).map(|waiting| &waiting.lag)
}

fn records(waiting: Option<&Waiting>) -> String {
    let least = |lag: &GroupLag| if lag.unknown.is_empty() { "" } else { "≥ " };
    ui::or_unknown(committed(waiting).map(|lag| format!("{}{}", least(lag), units::count(lag.messages()))))
}

fn age(waiting: Option<&Waiting>) -> String {
    let complete = committed(waiting).filter(|lag| lag.unknown.is_empty());
    ui::or_unknown(complete.and_then(GroupLag::age).map(units::duration))
}

fn obstacle(waiting: Option<&Waiting>) -> Markup {
    html! {
        @if let Some(waiting) = waiting {
            @if !waiting.uncommitted.is_empty() { " " (ui::badge(Tone::Warn, "Never committed")) }
            @if waiting.blocked().is_some() { " " (ui::badge(Tone::Warn, "Behind a transaction")) }
        }
    }
}

fn state(state: &str) -> Markup {
    let tone = match state {
        "Stable" => Tone::Good,
        "Empty" | "Dead" => Tone::Plain,
        _ => Tone::Warn,
    };
    ui::badge(tone, state)
}

pub async fn lag_of(visit: &Visit) -> Answer<Waiting> {
    let mut lags = klamm_observer::lags(visit.cluster(), std::slice::from_ref(&visit.name)).await?;
    Ok(lags.remove(&visit.name).ok_or_else(|| Problem::not_found("There is no such group."))??)
}

pub async fn page(visit: Visit) -> Answer {
    let mut client = visit.cluster().client();
    let (group, lag, rights) = tokio::join!(
        client.describe_group(&visit.name),
        soon(lag_of(&visit)),
        rights::on_group(&visit, &visit.name)
    );
    let (group, delete) = (group?, format!("{}/delete", visit.path));
    let actions = html! {
        a.button href={ (visit.path) "/reset" } {
            @if visit.may_change() && rights.allow(Operation::Read) { "Reset offsets" } @else { "Preview a reset" }
        }
        @if rights.allow(Operation::Delete) {
            (Dialog { label: "Delete group", class: "danger", action: &delete, submit: "Delete" }.with(&visit, html! {
                p { "This deletes " b { (Name(&visit.name)) } " with its offsets. Its members must have stopped." }
            }))
        }
    };
    let body = html! {
        (ui::heading(Some(("Groups", "/groups")), &visit.name, actions))
        dl.card.stats {
            (ui::stat("State", html! { (state(&group.state)) (obstacle(lag.as_ref().ok())) }))
            (ui::stat("Members", units::count(group.members.len())))
            (ui::stat("Lag in records", records(lag.as_ref().ok())))
            (ui::stat("Lag in time", age(lag.as_ref().ok())))
        }
        h2 { "Members" }
        (members(&group.members))
        h2 { "Partitions" }
        @match &lag {
            Ok(waiting) => (partitions(&visit, &waiting.lag, &group.members)),
            Err(problem) => (problem),
        }
    };
    Ok(Page::new(&visit.name, body))
}

fn members(members: &[MemberInfo]) -> Markup {
    if members.is_empty() {
        return html! { p.card.note { "No consumer of this group is running." } };
    }
    let rows = html! { @for member in members { tr {
        td.name { (Name(&member.client_id)) }
        td.name.code { (Name(member.instance.as_ref().unwrap_or(&member.id))) }
        td { (Name(member.host.trim_start_matches('/'))) }
        td { (member.protocol) }
        td.name.mixed {
            @for (topic, indexes) in &member.assignment {
                div {
                    @if member.protocol == "streams" {
                        "subtopology " (Name(topic))
                    } @else { (ui::link("topics", topic)) }
                    ": " (Name(&indexes.iter().map(i32::to_string).collect::<Vec<_>>().join(", ")))
                }
            }
            @if member.assignment.iter().all(|(_, indexes)| indexes.is_empty()) { (ui::badge(Tone::Warn, "Idle")) }
        }
    } } };
    ui::table("Members", &["Client", "Member", "Host", "Protocol", "Partitions"], rows)
}

fn partitions(visit: &Visit, lag: &GroupLag, members: &[MemberInfo]) -> Markup {
    let mut owners: BTreeMap<(&str, i32), Vec<&str>> = BTreeMap::new();
    for member in members.iter().filter(|member| member.protocol != "streams") {
        for (topic, indexes) in &member.assignment {
            indexes
                .iter()
                .for_each(|index| owners.entry((topic, *index)).or_default().push(&member.client_id));
        }
    }
    let known = lag.partitions.iter().map(|one| ((one.topic.as_str(), one.partition.0), Some(one)));
    let unknown = lag.unknown.iter().map(|(topic, index)| ((topic.as_str(), index.0), None));
    let all: BTreeMap<_, _> = known.chain(unknown).collect();
    if all.is_empty() {
        return html! { p.card.note { "The group has not committed an offset yet." } };
    }
    let largest = lag.partitions.iter().map(|one| one.messages).max().unwrap_or(0).max(1);
    let listing = Listing::new(visit, all, |((topic, _), _)| *topic);
    let rows = html! { @for ((topic, index), lag) in &listing.rows { tr {
        td.name { (ui::link("topics", topic)) }
        td.number { (index) }
        td.name { (Name(&ui::or_unknown(owners.get(&(*topic, *index)).map(|owners| owners.join(", "))))) }
        @if let Some(lag) = lag {
            td.number {
                @if lag.committed.0 < 0 { (ui::UNKNOWN) } @else {
                    @let query = format!("from=offset&partition={index}&at={}", lag.committed);
                    a href={ (url::page("topics", topic)) "/records?" (query) } {
                        (units::count(lag.committed.0))
                    }
                }
            }
            td.number { (units::count(lag.end.0)) }
            td.number { (units::count(lag.messages)) progress aria-hidden="true" max=(largest) value=(lag.messages) {} }
            td.number { (ui::or_unknown(lag.age.map(units::duration))) }
        } @else { td.number colspan="4" { (ui::badge(Tone::Bad, "No leader answers")) } }
    } } };
    let columns =
        ["Topic", ">Partition", "Client", ">Committed", ">End offset", ">Lag in records", ">Lag in time"];
    html! { (ui::table("Partitions", &columns, rows)) (listing.pager(visit)) }
}

pub async fn delete(visit: Visit) -> Answer<Redirect> {
    visit.cluster().delete_group(&visit.name).await?;
    Done::Deleted.at("/groups")
}
