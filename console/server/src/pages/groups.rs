//! Groups of all kinds, with their members and their lag.

use super::{
    discards,
    flow::cells,
    group_history, max_lag,
    overview::look::{self, Look},
};
use crate::{
    layout::{Answer, Done, Page},
    problem::{Problem, soon},
    rights::{self, Operation},
    ui::{self, Dialog, Listing, Tone},
    visit::Visit,
};
use axum::response::{Redirect, Response};
use klamm_client::ClientError;
use klamm_console_core::{
    amount::{Amount, sort_descending},
    max_lag::print as print_limit,
    text::Name,
    units, url,
};
use klamm_observer::Waiting;
use klamm_sdk::{GroupInfo, GroupLag, MemberInfo};
use klamm_types::{BrokerId, Str};
use maud::{Html, html};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const TOPICS_SHOWN: usize = 3;

type Lags = Answer<BTreeMap<Str, Result<Waiting, ClientError>>>;

/// The rows of one page, with what their order has needed.
struct Selected {
    listing: Listing<GroupInfo>,
    silent: Vec<BrokerId>,
    lags: Option<Lags>,
    look: Option<Look>,
}

/// Sorts all groups, and then takes the page.
async fn select(visit: &Visit) -> Answer<Selected> {
    let (mut groups, silent) = visit.cluster().groups_and_silent_brokers().await?;

    let mut lags = None;
    let mut look = None;
    match visit.form.text("sort") {
        "" => {}
        "lag" => {
            let lags = lags.insert(load_lags(visit, &groups).await);
            sort_descending(&mut groups, |group| lag_in_records(waiting(lags, group)));
        }
        "age" => {
            let lags = lags.insert(load_lags(visit, &groups).await);
            sort_descending(&mut groups, |group| {
                lag_in_time(waiting(lags, group)).map(|age| age.as_secs_f64()).into()
            });
        }
        "size" => {
            look = Some(look::shared(visit).await?);
            sort_descending(&mut groups, |group| size(group, look.as_ref()));
        }
        "traffic" => {
            look = Some(look::rated(visit).await?);
            sort_descending(&mut groups, |group| traffic(group, look.as_ref()));
        }
        _ => return Err(Problem::invalid("Groups sort by lag, age, size or traffic.")),
    }
    Ok(Selected { listing: Listing::new(visit, groups, |group| group.id.clone()), silent, lags, look })
}

async fn load_lags(visit: &Visit, groups: &[GroupInfo]) -> Lags {
    let ids: Vec<Str> = groups.iter().map(|group| group.id.clone()).collect();
    soon(klamm_observer::lags_of_listed(visit.cluster(), &ids)).await
}

fn waiting<'a>(lags: &'a Lags, group: &GroupInfo) -> Option<&'a Waiting> {
    lags.as_ref().ok()?.get(&group.id)?.as_ref().ok()
}

/// A group that could not be described has no members in the look either.
fn size(group: &GroupInfo, look: Option<&Look>) -> Amount {
    let seen = look.and_then(|look| look.state.groups.get(group.id.as_str()));
    let described = seen.filter(|seen| seen.state == "Empty" || !seen.members.is_empty());
    described.map(|seen| seen.members.len() as f64).into()
}

/// Returns the records per second that arrive in the group's topics. Its commits are too rare for a quick rate.
fn traffic(group: &GroupInfo, look: Option<&Look>) -> Amount {
    let Some(look) = look else { return Amount::Unknown };
    let Some(seen) = look.state.groups.get(group.id.as_str()) else { return Amount::Unknown };

    let topics: BTreeSet<_> = seen.partitions().into_iter().map(|(topic, _)| topic).collect();
    if topics.is_empty() && look.state.groups_missing.is_some() {
        return Amount::Unknown;
    }
    let nodes = topics.into_iter().map(|topic| look.graph.topics.get(topic));
    nodes.map(|node| node.map_or(Amount::Unknown, |node| node.figures.rate)).sum()
}

fn flow_cells(group: &GroupInfo, look: Option<&Look>) -> Html {
    html! {
        (cells::cell("size", &group.id, size(group, look), cells::count))
        (cells::cell("rate", &group.id, traffic(group, look), cells::rate))
    }
}

pub async fn stream(visit: Visit) -> Response {
    cells::stream(visit, |visit, look| async move {
        let rows = select(&visit).await?.listing.rows;
        Ok(html! { @for group in &rows { (flow_cells(group, Some(&look))) } })
    })
}

pub async fn list(visit: Visit) -> Answer {
    let Selected { listing, silent, lags, look } = select(&visit).await?;
    let lags = async {
        match lags {
            Some(lags) => lags,
            None => load_lags(&visit, &listing.rows).await,
        }
    };
    let (lags, look, trends) = tokio::join!(
        lags,
        cells::look_or_recent(&visit, look),
        klamm_observer::group_trends(visit.cluster())
    );

    let rows = html! { @for group in &listing.rows {
        @let lag = waiting(&lags, group);
        @let trend = trends.get(group.id.as_str());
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
            td.number { (age(lag)) (allowed(trend.and_then(|trend| trend.max_lag))) }
            (flow_cells(group, look.as_ref()))
            td { (group_history::badge(trend)) }
        }
    } };
    let columns = [
        "Group=",
        "State",
        "Type",
        "Topics",
        ">Lag in records=lag",
        ">Lag in time=age",
        ">Members=size",
        ">In per second=traffic",
        "Trend",
    ];
    let hint = "A group appears with its first consumer, for example `klamm consume TOPIC --group NAME`.";
    let list = listing.show(&visit, "Groups", &columns, rows, ui::empty("No groups", ui::with_code(hint)));
    let body = html! {
        (ui::heading(None, "Groups", html! {}))
        @for id in silent { p.notice.warn { "Broker " (id.0) " does not answer, so its groups are missing." } }
        @if let Err(problem) = &lags { (problem) }
        div.groups { (cells::filled_by(&visit, "/flow/groups/stream", look.as_ref(), list)) }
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

fn lag_in_records(waiting: Option<&Waiting>) -> Amount {
    let Some(lag) = committed(waiting) else { return Amount::Unknown };
    let rest = if lag.unknown.is_empty() { Amount::Absent } else { Amount::Unknown };
    Amount::Exact(lag.messages() as f64).plus(rest)
}

fn lag_in_time(waiting: Option<&Waiting>) -> Option<Duration> {
    committed(waiting).filter(|lag| lag.unknown.is_empty())?.age()
}

fn records(waiting: Option<&Waiting>) -> String {
    cells::count(lag_in_records(waiting))
}

fn age(waiting: Option<&Waiting>) -> String {
    ui::or_unknown(lag_in_time(waiting).map(units::duration))
}

fn allowed(limit: Option<Duration>) -> Html {
    html! { @if let Some(limit) = limit { " " span.muted { "of " (print_limit(limit)) " allowed" } } }
}

fn obstacle(waiting: Option<&Waiting>) -> Html {
    html! {
        @if let Some(waiting) = waiting {
            @if !waiting.uncommitted.is_empty() { " " (ui::badge(Tone::Warn, "Never committed")) }
            @if waiting.blocked().is_some() { " " (ui::badge(Tone::Warn, "Behind a transaction")) }
        }
    }
}

fn state(state: &str) -> Html {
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
    let (group, lag, discarded, history, rights) = tokio::join!(
        visit.cluster().describe_group(&visit.name),
        soon(lag_of(&visit)),
        soon(visit.cluster().discards(&visit.name, None)),
        klamm_observer::group_history(visit.cluster(), &visit.name),
        rights::on_group(&visit, &visit.name)
    );
    let trend = history.as_ref().map(|history| &history.trend);
    let (group, delete) = (group?, format!("{}/delete", visit.path));
    let limit = max_lag::read(&visit, rights, trend).await;
    let actions = html! {
        @if rights.allow(Operation::AlterConfigs) { (max_lag::dialog(&visit, limit)) }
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
        (group_history::notice(trend))
        dl.card.stats {
            (ui::stat("State", html! { (state(&group.state)) (obstacle(lag.as_ref().ok())) }))
            (ui::stat("Members", units::count(group.members.len())))
            (ui::stat("Lag in records", records(lag.as_ref().ok())))
            (ui::stat("Lag in time", age(lag.as_ref().ok())))
            (ui::stat("Allowed lag", ui::or_unknown(limit.map(print_limit))))
            (ui::stat("Trend", group_history::badge(trend)))
            (group_history::expired(trend))
        }
        @if let Some(history) = &history { (group_history::charts(&visit, history)) }
        (discards::section(&visit, rights, &discarded))
        h2 { "Members" }
        (members(&group.members))
        h2 { "Partitions" }
        @match &lag {
            Ok(waiting) => (partitions(&visit, &waiting.lag, &group.members)),
            Err(problem) => (problem),
        }
        @if let Some(history) = &history { (group_history::rebalances(history)) }
    };
    Ok(Page::new(&visit.name, body))
}

fn members(members: &[MemberInfo]) -> Html {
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

fn partitions(visit: &Visit, lag: &GroupLag, members: &[MemberInfo]) -> Html {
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
        td.buttons {
            a.button.small href={ (visit.path) "/reset?topic=" (url::escape(topic)) "&partition=" (index) } {
                "Reset" span.unseen { " partition " (index) }
            }
        }
    } } };
    let columns = [
        "Topic",
        ">Partition",
        "Client",
        ">Committed",
        ">End offset",
        ">Lag in records",
        ">Lag in time",
        "_Actions",
    ];
    html! { div.lags { (ui::table("Partitions", &columns, rows)) } (listing.pager(visit)) }
}

pub async fn delete(visit: Visit) -> Answer<Redirect> {
    visit.cluster().delete_group(&visit.name).await?;
    Done::Deleted.at("/groups")
}
