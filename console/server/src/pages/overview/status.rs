//! Brokers, disks, quorum and partitions.

use crate::{
    layout::Answer,
    pages::topics::is_internal,
    problem::soon,
    ui::{self, Tone},
    visit::Visit,
};
use hyper::StatusCode;
use klamm_console_core::{text::Name, units};
use klamm_sdk::{Broker, LogDir, Quorum};
use klamm_types::BrokerId;
use maud::{Markup, html};
use std::{collections::BTreeMap, time::Duration};

/// A voter that has been behind for longer does not count as following.
const BEHIND_MAX: Duration = Duration::from_secs(5);

pub struct Status {
    brokers: Vec<Broker>,
    quorum: Answer<Quorum>,
    directories: Answer<Vec<LogDir>>,
    topics: usize,
    partitions: usize,
    offline: usize,
    under_replicated: usize,
    /// The numbers of leaders and of replicas.
    load: BTreeMap<BrokerId, (usize, usize)>,
}

impl Status {
    pub async fn load(visit: &Visit) -> Answer<Self> {
        let cluster = visit.cluster();
        let (metadata, brokers, quorum, directories) = tokio::join!(
            cluster.metadata(None),
            cluster.brokers(),
            soon(cluster.quorum()),
            soon(cluster.log_dirs())
        );
        let (metadata, mut load) = (metadata?, BTreeMap::<_, (usize, usize)>::new());
        let partitions = || metadata.partitions().map(|(_, partition)| partition);
        for partition in partitions() {
            partition.leader.iter().for_each(|id| load.entry(*id).or_default().0 += 1);
            partition.replicas.iter().for_each(|id| load.entry(*id).or_default().1 += 1);
        }
        Ok(Self {
            brokers: brokers?,
            quorum,
            directories,
            topics: metadata.topics.iter().filter(|topic| !is_internal(topic)).count(),
            partitions: partitions().count(),
            offline: partitions().filter(|one| one.leader.is_none()).count(),
            under_replicated: partitions().filter(|one| one.isr.len() < one.replicas.len()).count(),
            load,
        })
    }

    fn directories_of(&self, broker: &Broker) -> Vec<&LogDir> {
        self.directories.iter().flatten().filter(|directory| directory.broker == broker.id).collect()
    }

    fn state(&self, broker: &Broker) -> (Tone, &'static str) {
        let directories = self.directories_of(broker);
        if broker.fenced {
            (Tone::Bad, "Down")
        } else if directories.iter().any(|directory| directory.error.is_some()) {
            (Tone::Bad, "Disk failed")
        } else if directories.is_empty() && self.directories.as_ref().is_ok_and(|all| !all.is_empty()) {
            (Tone::Warn, "No answer")
        } else {
            (Tone::Good, "Up")
        }
    }

    fn up(&self) -> usize {
        self.brokers.iter().filter(|broker| self.state(broker).0 == Tone::Good).count()
    }

    fn health(&self) -> Markup {
        let is_silent =
            |status: StatusCode| matches!(status, StatusCode::BAD_GATEWAY | StatusCode::GATEWAY_TIMEOUT);
        let mut problems =
            [self.quorum.as_ref().err(), self.directories.as_ref().err()].into_iter().flatten();
        if self.offline > 0 {
            ui::badge(Tone::Bad, "Partitions offline")
        } else if self.under_replicated > 0
            || self.up() < self.brokers.len()
            || problems.any(|one| is_silent(one.status))
        {
            ui::badge(Tone::Warn, "Degraded")
        } else {
            ui::badge(Tone::Good, "Healthy")
        }
    }

    fn role(&self, id: BrokerId) -> Markup {
        let found = self
            .quorum
            .iter()
            .find_map(|quorum| Some((quorum, quorum.members.iter().find(|one| one.id == id)?)));
        let Some((quorum, member)) = found else { return html! { (ui::UNKNOWN) } };
        html! {
            @if quorum.leader == id { b { "Leader" } } @else if member.is_voter { "Voter" } @else { "Observer" }
            @if member.behind.is_none_or(|behind| behind > BEHIND_MAX) { " " (ui::badge(Tone::Warn, "Behind")) }
        }
    }
}

pub fn summary(status: &Answer<Status>) -> Markup {
    let status = match status {
        Ok(status) => status,
        Err(problem) => return html! { div #summary { (problem) } },
    };
    let voters = status.quorum.as_ref().ok().map(|quorum| {
        let voters = || quorum.members.iter().filter(|member| member.is_voter);
        let following = voters().filter(|voter| voter.behind.is_some_and(|behind| behind <= BEHIND_MAX));
        format!("{} of {}", following.count(), voters().count())
    });
    html! {
        dl #summary .card.stats {
            (ui::stat("Health", status.health()))
            (ui::stat("Brokers up", format!("{} of {}", status.up(), status.brokers.len())))
            (ui::stat("Voters in sync", ui::or_unknown(voters)))
            (ui::stat("Topics", units::count(status.topics)))
            (ui::stat("Partitions", units::count(status.partitions)))
            (ui::stat("Under-replicated", units::count(status.under_replicated)))
            (ui::stat("Offline", units::count(status.offline)))
        }
    }
}

pub fn brokers(status: &Answer<Status>) -> Markup {
    let Ok(status) = status else { return html! { div #brokers {} } };
    let members = status.quorum.iter().flat_map(|quorum| &quorum.members);
    let controllers = members.filter(|member| status.brokers.iter().all(|broker| broker.id != member.id));
    let rows = html! {
        @for broker in &status.brokers { (row(status, broker)) }
        @for controller in controllers { tr {
            td { (controller.id.0) } td.muted colspan="2" { "No broker" }
            td { (status.role(controller.id)) } td colspan="4" {}
        } }
    };
    let columns = ["Broker", "State", "Address", "Quorum", ">Leaders", ">Replicas", ">Data", ">Disk"];
    html! {
        div #brokers {
            h2 { "Brokers" }
            (ui::table("Brokers", &columns, rows))
            @if let Err(problem) = &status.quorum {
                @if problem.status == StatusCode::FORBIDDEN {
                    p.muted { "Quorum and disks need the permission Describe on the cluster." }
                } @else { (problem) }
            }
        }
    }
}

fn row(status: &Status, broker: &Broker) -> Markup {
    let ((tone, state), directories) = (status.state(broker), status.directories_of(broker));
    let (leaders, replicas) = status.load.get(&broker.id).copied().unwrap_or_default();
    let data: u64 = directories.iter().flat_map(|directory| directory.replicas.values()).sum();
    let disks = directories.iter().filter_map(|one| Some((&one.path, one.total_bytes?, one.free_bytes?)));
    html! { tr {
        td { a href={ "/brokers/" (broker.id.0) } { (broker.id.0) } }
        td { (ui::badge(tone, state)) }
        td {
            (Name(&broker.host)) ":" (broker.port) @if let Some(rack) = &broker.rack {
                " " (ui::badge(Tone::Plain, rack))
            }
        }
        td { (status.role(broker.id)) }
        td.number { (units::count(leaders)) }
        td.number { (units::count(replicas)) }
        td.number { (ui::or_unknown((!directories.is_empty()).then(|| units::bytes(data as f64)))) }
        td.number {
            @for (path, total, free) in disks {
                div title=(Name(path)) {
                    (units::bytes(free as f64)) " of " (units::bytes(total as f64)) " free"
                    progress.full[free < total / 10] aria-hidden="true"
                        max=(total) value=(total.saturating_sub(free)) {}
                }
            }
            @if directories.is_empty() { (ui::UNKNOWN) }
        }
    } }
}
