//! The names and prefixes that a standby has promoted. Such topics are this cluster's, whether or not they exist.

use crate::{
    Image, Record, Resource,
    decide::{Refused, hidden, is_legal},
};
use klamm_protocol::ErrorCode;
use klamm_security::acl::{Pattern, PatternType, ResourceType, WILDCARD};
use klamm_types::Str;
use std::fmt;

/// A name, or a prefix with `*` at its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicPattern(Str);

impl TopicPattern {
    /// # Errors
    /// `INVALID_REQUEST`.
    pub fn parse(text: &str) -> Result<Self, Refused> {
        if is_legal(text) || text.strip_suffix('*').is_some_and(|prefix| is_legal(&format!("{prefix}a"))) {
            return Ok(Self(text.into()));
        }

        let text =
            format!("{text:?} is neither the name of a topic nor a prefix with * at its end, such as shop.*");
        Err(Refused::new(ErrorCode::InvalidRequest, text))
    }

    #[must_use]
    pub fn prefix(&self) -> Option<&str> {
        self.0.strip_suffix('*')
    }

    #[must_use]
    pub fn matches(&self, topic: &str) -> bool {
        self.prefix().map_or(self.0 == topic, |prefix| topic.starts_with(prefix))
    }

    /// Returns true if an ACL with this pattern can apply to one of the topics.
    #[must_use]
    pub fn overlaps(&self, acl: &Pattern) -> bool {
        let is_within = match acl.pattern_type {
            PatternType::Prefixed => self.0.starts_with(acl.name.as_str()),
            PatternType::Literal => acl.name == WILDCARD,
        };
        acl.resource_type == ResourceType::Topic && (is_within || self.matches(&acl.name))
    }

    pub fn promoted(image: &Image) -> impl Iterator<Item = Self> {
        hidden::PROMOTED.all(image.config(&Resource::all_brokers())).map(|(text, _)| Self(text.into()))
    }

    #[must_use]
    pub fn is_promoted(image: &Image, topic: &str) -> bool {
        Self::promoted(image).any(|pattern| pattern.matches(topic))
    }

    #[must_use]
    pub fn record(&self) -> Record {
        hidden::PROMOTED.at(self).set(Some(&true))
    }

    /// The patterns end with the role, because a cluster that becomes a standby again follows with all topics.
    pub fn removals(image: &Image) -> impl Iterator<Item = Record> {
        Self::promoted(image).map(|pattern| hidden::PROMOTED.at(pattern).set(None))
    }
}

impl fmt::Display for TopicPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_is_a_name_or_a_prefix() {
        let matches = |pattern, topic| TopicPattern::parse(pattern).unwrap().matches(topic);
        assert!(matches("shop.*", "shop.orders") && matches("a.b", "a.b") && matches("*", "a"));
        assert!(!matches("shop.*", "shop-orders") && !matches("a.b", "a.bc"));
        assert!([r"shop\..*", "*.orders", "a**", ""].iter().all(|text| TopicPattern::parse(text).is_err()));
    }

    #[test]
    fn an_acl_overlaps_if_one_name_can_match_both() {
        let overlaps = |pattern, pattern_type, name: &str| {
            let acl = Pattern { resource_type: ResourceType::Topic, pattern_type, name: name.into() };
            TopicPattern::parse(pattern).unwrap().overlaps(&acl)
        };
        use PatternType::{Literal, Prefixed};

        assert!(overlaps("shop.*", Prefixed, "sh") && overlaps("shop.*", Prefixed, "shop.eu."));
        assert!(
            overlaps("shop.*", Literal, "shop.a")
                && overlaps("a", Literal, "*")
                && overlaps("ab", Prefixed, "a")
        );
        assert!(!overlaps("shop.*", Literal, "sh") && !overlaps("a", Prefixed, "ab"));
    }
}
