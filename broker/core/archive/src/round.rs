//! The messages with which the active controller and the brokers take a restore point. The brokers poll, because a
//! controller may have no way to connect to them.

use crate::{
    Delay, Point, Rank,
    codec::{Field, fields, sealed},
};
use klamm_types::{BrokerId, Bytes, Offset, Str, TopicIdPartition};
use std::collections::{BTreeMap, BTreeSet};

/// The steps of a round, in their order. Each begins when all leaders have answered the one before.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Order {
    /// No round runs.
    #[default]
    Rest,
    /// Reach this end of the metadata log, and check that nothing would make the next steps wait.
    Check(Offset),
    /// Hold new commits back, and wait for the markers of the others.
    Hold,
    /// All brokers stop. Accept no more records, so that this point has all that was ever acknowledged.
    Close,
    Sample(Rank),
    /// Let commits go on, upload what was sampled, and say how far that is.
    Report(ReportRequest),
    /// The same for all partitions or none, while a node does not know late partitions. It has the first period.
    Store(u32),
    /// The point of the round is in the history, with late partitions.
    Lagging,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReportRequest {
    /// Journal objects before this period do not count.
    pub first_period: u32,
    /// The earlier rounds whose uploads go on.
    pub unfinished: Vec<u64>,
    /// A transaction coordinator has not taken part, so each partition with transactions is unconfirmed.
    pub lacks_coordinator: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// By the round.
    pub uploads: BTreeMap<u64, Uploads>,
    /// The partitions that may have got the marker of a commit during the sample, or still lacked one.
    pub unconfirmed: BTreeSet<TopicIdPartition>,
    /// A transaction coordinator of this broker could not list its commits.
    pub lacks_coordinator: bool,
}

/// A broker's marks of one round.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Uploads {
    pub stored: Point,
    pub delays: BTreeMap<TopicIdPartition, Delay>,
}

impl Report {
    /// The answer to [`Order::Store`]. A controller that sends it notices by itself that a mark is missing.
    #[must_use]
    pub fn into_all_or_nothing(mut self, round: u64, first_period: u32) -> Answer {
        let Uploads { stored, delays } = self.uploads.remove(&round).unwrap_or_default();

        if self.lacks_coordinator || !self.unconfirmed.is_empty() {
            Answer::Failed(Delay::Commit.to_string().into())
        } else if let Some(delay) = delays.values().find(|delay| **delay != Delay::Uploading) {
            Answer::Failed(delay.to_string().into())
        } else if stored.journals.iter().any(|journal| journal.period < first_period) {
            Answer::Failed("its journal is older than the last point".into())
        } else if delays.is_empty() {
            Answer::Stored(stored)
        } else {
            Answer::Waiting
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    Done,
    /// With the broker's defaults for topics.
    Checked(BTreeMap<Str, Str>),
    Reported(Report),
    /// The broker's part of the point.
    Stored(Point),
    /// The uploads go on.
    Waiting,
    /// This round cannot give a point, for this reason.
    Failed(Str),
}

/// A broker's request. The controller answers when it has another notice, or after some seconds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Poll {
    pub node: BrokerId,
    /// The notice to which this is the answer.
    pub notice: u64,
    pub answer: Answer,
    /// `None` unless the broker stops.
    pub stop: Option<Stop>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Stop {
    /// The broker waits for a round.
    pub lacks_point: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Notice {
    /// Random, like the numbers of the rounds.
    pub id: u64,
    pub round: u64,
    pub order: Order,
    /// The last round whose exact point is in the history.
    pub completed: u64,
}

fields! {
    Poll { node, notice, answer, stop }
    ReportRequest { first_period, unfinished, lacks_coordinator }
    Report { uploads, unconfirmed, lacks_coordinator }
    Uploads { stored, delays }
    Stop { lacks_point }
    Notice { id, round, order, completed }
}
sealed!(Poll, Notice);

fn tagged(tag: u8, value: &impl Field, out: &mut Vec<u8>) {
    out.push(tag);
    value.write(out);
}

impl Field for Order {
    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Self::Rest => out.push(0),
            Self::Check(position) => tagged(1, position, out),
            Self::Hold => out.push(2),
            Self::Sample(rank) => tagged(3, &rank.0, out),
            Self::Store(period) => tagged(4, period, out),
            Self::Close => out.push(5),
            Self::Report(request) => tagged(6, request, out),
            Self::Lagging => out.push(7),
        }
    }

    fn read(bytes: &mut Bytes) -> Option<Self> {
        match u8::read(bytes)? {
            0 => Some(Self::Rest),
            1 => Field::read(bytes).map(Self::Check),
            2 => Some(Self::Hold),
            3 => Field::read(bytes).map(Rank).map(Self::Sample),
            4 => Field::read(bytes).map(Self::Store),
            5 => Some(Self::Close),
            6 => Field::read(bytes).map(Self::Report),
            7 => Some(Self::Lagging),
            _ => None,
        }
    }
}

impl Field for Answer {
    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Self::Done => out.push(0),
            Self::Checked(defaults) => tagged(1, defaults, out),
            Self::Stored(part) => tagged(2, part, out),
            Self::Waiting => out.push(3),
            Self::Failed(reason) => tagged(4, reason, out),
            Self::Reported(report) => tagged(5, report, out),
        }
    }

    fn read(bytes: &mut Bytes) -> Option<Self> {
        match u8::read(bytes)? {
            0 => Some(Self::Done),
            1 => Field::read(bytes).map(Self::Checked),
            2 => Field::read(bytes).map(Self::Stored),
            3 => Some(Self::Waiting),
            4 => Field::read(bytes).map(Self::Failed),
            5 => Field::read(bytes).map(Self::Reported),
            _ => None,
        }
    }
}
