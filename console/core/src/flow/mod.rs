//! The flow of records: from producers and sources through topics to groups, sinks and tables
//! (docs/internals/console.md).
//!
//! [`Graph::of`] turns the observations of one user into nodes and links. [`lay_out`] chooses those that a page has
//! room for, and draws the lines between them.

mod graph;
mod layout;
#[cfg(test)]
mod tests;
mod writers;

pub use layout::{Choice, Column, Folded, Lines, Picture, Point, lay_out};
pub use writers::rate_of;

use crate::amount::Amount;
use std::{collections::BTreeMap, time::Duration};

#[derive(Clone, Debug, Default)]
pub struct Graph {
    /// Producers and sources.
    pub writers: Vec<Node>,
    /// Without the internal topics.
    pub topics: BTreeMap<String, Node>,
    /// Groups, sinks and tables.
    pub readers: Vec<Node>,
    /// Sentences about what may be missing.
    pub gaps: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Producer,
    Source,
    Topic,
    Group,
    Sink,
    Table,
}

impl Kind {
    pub fn name(self) -> &'static str {
        match self {
            Kind::Producer => "producer",
            Kind::Source => "source",
            Kind::Topic => "topic",
            Kind::Group => "group",
            Kind::Sink => "sink",
            Kind::Table => "table",
        }
    }
}

#[derive(Clone, Debug)]
pub struct Node {
    pub kind: Kind,
    /// A client id, or the name of a topic, a group or a connector. It may contain anything.
    pub name: String,
    /// A topic has the records that arrive, and the lag of its slowest reader.
    pub figures: Figures,
    pub mark: Option<Mark>,
    /// By the name of the topic. Topics have none, and neither have the producers of brokers without a history.
    pub links: BTreeMap<String, Figures>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Figures {
    /// Records per second. Those of a reader are the offsets that it commits.
    pub rate: Amount,
    pub lag: Amount,
    /// The age of the oldest record in the lag, if that is known.
    pub age: Option<Duration>,
}

impl Figures {
    pub const UNKNOWN: Self = Self { rate: Amount::Unknown, lag: Amount::Unknown, age: None };
}

/// A state that people should see.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mark {
    pub level: Level,
    pub text: &'static str,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    #[default]
    Plain,
    Warn,
    Bad,
}

impl Node {
    pub fn level(&self) -> Level {
        self.mark.map_or(Level::Plain, |mark| mark.level)
    }

    /// The value of the field `focus` for this node.
    pub fn key(&self) -> String {
        format!("{}:{}", self.kind.name(), self.name)
    }
}

impl Graph {
    /// Returns the writers or readers of a topic, each with its link.
    pub fn linked<'a>(side: &'a [Node], topic: &str) -> impl Iterator<Item = (&'a Node, &'a Figures)> {
        side.iter().filter_map(move |node| Some((node, node.links.get(topic)?)))
    }
}
