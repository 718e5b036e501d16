//! Which topics are copied, and their names in the target.

use crate::keys;
use klamm_connect_core::{Problem, Settings, pattern::Patterns};
use klamm_types::Str;

pub const HEARTBEATS: &str = "heartbeats";

pub struct Names {
    pub source: String,
    pub target: String,
    pub is_identity: bool,
    separator: String,
    internal_separator: String,
    included: Patterns,
    excluded: Patterns,
    copies_heartbeats: bool,
    has_syncs_in_source: bool,
}

impl Names {
    pub fn of(settings: &Settings) -> Result<Self, Problem> {
        let separator = settings.text(&keys::SEPARATOR).to_owned();
        let internal = if settings.flag(&keys::INTERNAL_SEPARATOR) { &separator } else { "." };
        Ok(Self {
            source: settings.text(&keys::SOURCE_ALIAS).to_owned(),
            target: settings.text(&keys::TARGET_ALIAS).to_owned(),
            is_identity: settings.choice(&keys::POLICY) == keys::IDENTITY,
            internal_separator: internal.to_owned(),
            separator,
            included: Patterns::of(settings, &keys::TOPICS)?,
            excluded: Patterns::of(settings, &keys::TOPICS_EXCLUDE)?,
            copies_heartbeats: settings.flag(&keys::COPY_HEARTBEATS),
            has_syncs_in_source: settings.choice(&keys::SYNCS_LOCATION) == "source",
        })
    }

    pub fn remote(&self, topic: &str) -> Str {
        if self.keeps_name(topic) {
            topic.into()
        } else {
            format!("{}{}{topic}", self.source, self.separator).into()
        }
    }

    pub fn is_copied(&self, topic: &str) -> Result<bool, Problem> {
        // The clusters through which it has come, and its first name.
        let mut path: Vec<&str> = match self.keeps_name(topic) || self.separator.is_empty() {
            true => vec![topic],
            false => topic.split(&self.separator).collect(),
        };
        let is_heartbeats = path.pop() == Some(HEARTBEATS) && self.copies_heartbeats;
        let is_wanted = is_heartbeats || (self.included.matches(topic)? && !self.excluded.matches(topic)?);
        Ok(is_wanted && !self.is_internal(topic) && !path.contains(&self.target.as_str()))
    }

    pub fn syncs(&self) -> Str {
        let other = if self.has_syncs_in_source { &self.target } else { &self.source };
        ["mm2-offset-syncs", other, "internal"].join(&self.internal_separator).into()
    }

    pub fn checkpoints(&self) -> Str {
        [&self.source, "checkpoints", "internal"].join(&self.internal_separator).into()
    }

    /// Heartbeats always show their path.
    fn keeps_name(&self, topic: &str) -> bool {
        self.is_identity && !topic.ends_with(HEARTBEATS)
    }

    fn is_internal(&self, topic: &str) -> bool {
        let ends_with = |parts: &[&str]| topic.ends_with(&parts.join(&self.internal_separator));
        topic.starts_with("__")
            || topic.starts_with('.')
            || (topic.starts_with("mm2") && ends_with(&["", "internal"]))
            || ends_with(&["", "checkpoints", "internal"])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(settings: Settings, cases: &[(&str, Option<&str>)]) {
        let names = Names::of(&settings).unwrap();
        for (topic, expected) in cases {
            assert_eq!(
                names.is_copied(topic).unwrap().then(|| names.remote(topic)).as_deref(),
                *expected,
                "{topic}"
            );
        }
    }

    #[test]
    fn patterns_can_look_ahead() {
        check(Settings::from([("topics", "(?!_).*")]), &[("a", Some("source.a")), ("_schemas", None)]);
    }

    #[test]
    fn topics_do_not_return_to_their_cluster() {
        let internal =
            [("__consumer_offsets", None), ("a.checkpoints.internal", None), ("mm2-x.internal", None)];
        check(Settings::default(), &internal);
        check(
            Settings::default(),
            &[("target.a", None), ("b.target.a", None), ("b.target", Some("source.b.target"))],
        );
        check(
            Settings::from([("replication.policy.class", keys::IDENTITY), ("topics", "a, target.*")]),
            &[
                ("a", Some("a")),
                ("ab", None),
                ("target.a", Some("target.a")),
                ("heartbeats", Some("source.heartbeats")),
                ("target.heartbeats", None),
            ],
        );
    }
}
