//! One entry of the timeline. Its JSON is stored in files and exchanged between versions.

use super::audit::AuditEvent;
use serde::{Deserialize, Serialize};

/// With this limit for each text, an event fits into a string of the protocol even if JSON escapes every byte.
const TEXT_BYTES_MAX: usize = 1000;

/// The most partitions that an event names.
pub const EXAMPLES_MAX: usize = 5;

/// Given once, by the node that records the event. Copies keep it. The order is that of the timeline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EventId {
    /// Milliseconds since 1970.
    pub at: i64,
    pub node: i32,
    /// A random number for each start of the node.
    pub run: u64,
    pub sequence: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Level {
    #[default]
    Info,
    Warning,
    Critical,
}

/// The permission that a reader needs besides Describe on the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Access {
    #[default]
    Cluster,
    ClusterConfigs,
    Topic(String),
    TopicConfigs(String),
    GroupConfigs(String),
    /// Alter on the cluster, with which a user can grant all other permissions.
    Admin,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Event {
    pub id: EventId,
    /// A name for scripts, such as `topic-created`. It is text, so that nodes pass on the kinds of later versions.
    pub kind: String,
    pub level: Level,
    pub text: String,
    /// Free text that may name any topic or group. It needs [`Access::Admin`].
    pub detail: Option<String>,
    /// The client that has requested the change. `None` for what the cluster does by itself.
    pub principal: Option<String>,
    pub access: Access,
    /// Some of the affected partitions, and the number of all.
    pub examples: Vec<(String, i32)>,
    pub partitions: usize,
    /// The fields of an audit event, except for its principal and its detail. Copies by earlier versions lack them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub audit: Option<Box<AuditEvent>>,
}

impl Event {
    pub fn new(kind: &str, level: Level, text: impl Into<String>) -> Self {
        Self { kind: kind.to_owned(), level, text: text.into(), ..Self::default() }
    }

    /// Returns the event without the parts that a reader may not see.
    pub fn visible(mut self, may: impl Fn(&Access) -> bool) -> Option<Self> {
        self.examples.retain(|(topic, _)| may(&Access::Topic(topic.clone())));
        self.detail.take_if(|_| !may(&Access::Admin));

        may(&self.access).then_some(self)
    }

    /// `user` is a principal, or the name of a `User`.
    #[must_use]
    pub fn is_by(&self, user: &str) -> bool {
        self.principal.as_deref().is_some_and(|own| own == user || own.strip_prefix("User:") == Some(user))
    }

    /// Returns the text with its detail and its partitions.
    #[must_use]
    pub fn message(&self) -> String {
        let mut message = self.text.clone();
        if let Some(detail) = &self.detail {
            message += &format!(": {detail}");
        }

        if !self.examples.is_empty() {
            let names: Vec<_> =
                self.examples.iter().map(|(topic, index)| format!("{topic}-{index}")).collect();
            let more = if self.partitions > names.len() { ", …" } else { "" };
            message += &format!(": {}{more}", names.join(", "));
        }
        message
    }

    pub(super) fn limit_size(&mut self) {
        for text in [&mut self.text].into_iter().chain(&mut self.detail).chain(&mut self.principal) {
            *text = shorten(text, TEXT_BYTES_MAX);
        }

        // A shortened name could match the ACLs of another group.
        if matches!(&self.access, Access::GroupConfigs(name) if name.len() > TEXT_BYTES_MAX) {
            self.access = Access::Admin;
        }
    }
}

/// Cuts a long text, and marks the cut.
#[must_use]
pub fn shorten(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }
    [&text[..text.floor_char_boundary(bytes_max)], "…"].concat()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_sees_only_permitted_names() {
        let event = Event {
            detail: Some("wages is offline".into()),
            examples: vec![("wages".into(), 0), ("orders".into(), 1)],
            partitions: 2,
            ..Event::new("k", Level::Info, "Text")
        };
        let may = |access: &Access| [Access::Cluster, Access::Topic("orders".into())].contains(access);

        assert_eq!(event.message(), "Text: wages is offline: wages-0, orders-1");
        assert_eq!(event.clone().visible(may).unwrap().message(), "Text: orders-1, …");
        assert_eq!(Event { access: Access::TopicConfigs("orders".into()), ..event }.visible(may), None);
    }

    #[test]
    fn the_largest_event_fits_into_a_string_of_the_protocol() {
        for length in [TEXT_BYTES_MAX, 40_000] {
            let text = "\u{1}".repeat(length);
            let mut event = Event {
                detail: Some(text.clone()),
                principal: Some(text.clone()),
                access: Access::GroupConfigs(text.clone()),
                examples: vec![("t".repeat(249), 0); EXAMPLES_MAX],
                ..Event::new("k", Level::Info, text)
            };

            event.limit_size();
            assert!(serde_json::to_string(&event).unwrap().len() < 32_000);
        }
    }
}
