//! The protocol of a group, and the topics that its members are subscribed to.

use super::{ClassicGroup, State};
use klamm_types::{Buf, Bytes, Str};
use std::collections::{BTreeMap, BTreeSet};

/// Protocol type of consumers. Their subscriptions can be decoded (KIP-496).
const CONSUMER: &str = "consumer";

impl ClassicGroup {
    /// A member with this protocol type and these protocols is compatible with the present members.
    pub(crate) fn supports_protocols<'a>(
        &self,
        protocol_type: &str,
        mut protocols: impl Iterator<Item = &'a str>,
    ) -> bool {
        if matches!(self.state, State::Empty) {
            return !protocol_type.is_empty() && protocols.next().is_some();
        }
        self.protocol_type.as_ref().is_some_and(|mine| *mine == *protocol_type)
            && protocols.any(|name| self.members.values().all(|member| member.supports(name)))
    }

    /// The protocol that all members support and most of them prefer. Ties are resolved by name.
    pub(crate) fn select_protocol(&self) -> Option<Str> {
        let common = |name: &Str| self.members.values().all(|member| member.supports(name));
        let first = self.members.values().next()?;
        let candidates: BTreeSet<&Str> =
            first.protocols.iter().map(|protocol| &protocol.name).filter(|name| common(name)).collect();
        let mut votes: BTreeMap<&Str, usize> = BTreeMap::new();
        for member in self.members.values() {
            if let Some(choice) = member.protocols.iter().find(|protocol| candidates.contains(&protocol.name))
            {
                *votes.entry(&choice.name).or_default() += 1;
            }
        }
        let most = votes.values().max().copied()?;
        votes.into_iter().find(|(_, count)| *count == most).map(|(name, _)| name.clone())
    }

    pub(crate) fn is_of_consumers(&self) -> bool {
        self.protocol_type.as_ref().is_some_and(|mine| *mine == *CONSUMER)
    }

    /// The topics that the members are subscribed to. `None` if this is no group of consumers or a subscription cannot be
    /// decoded.
    pub(crate) fn subscription(&self) -> Option<BTreeSet<Str>> {
        if !self.is_of_consumers() {
            return None;
        }
        let mut topics = BTreeSet::new();
        for member in self.members.values() {
            topics.extend(subscribed_topics(member.metadata(self.protocol.as_ref()?))?);
        }
        Some(topics)
    }

    /// The members may read the topic, so its offsets must not be deleted (KIP-496).
    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        self.subscribed.as_ref().map_or(self.is_of_consumers(), |topics| topics.contains(topic))
    }
}

/// Decodes the topics of a consumer's subscription: version (2 bytes), then an array of strings. Later versions only append
/// fields.
#[must_use]
pub fn subscribed_topics(mut metadata: Bytes) -> Option<Vec<Str>> {
    let _version = metadata.try_get_i16().ok()?;
    let count = usize::try_from(metadata.try_get_i32().ok()?).ok()?;
    let mut topics = Vec::with_capacity(count.min(metadata.remaining() / 2));
    for _ in 0..count {
        let length = usize::try_from(metadata.try_get_i16().ok()?).ok()?;
        if length > metadata.remaining() {
            return None;
        }
        topics.push(Str::from_utf8(metadata.split_to(length)).ok()?);
    }
    Some(topics)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_subscriptions_and_rejects_other_data() {
        let check = |bytes: &'static [u8], expected: Option<&[&str]>| {
            let topics = subscribed_topics(Bytes::from_static(bytes));
            let topics = topics.as_ref().map(|topics| topics.iter().map(Str::as_str).collect::<Vec<_>>());
            assert_eq!(topics.as_deref(), expected, "{bytes:?}");
        };
        check(b"\0\0\0\0\0\x02\0\x01a\0\x02bc", Some(&["a", "bc"]));
        check(b"\0\x03\0\0\0\x01\0\x01a\xff\xff\xff\xff\0\0\0\0", Some(&["a"]));
        check(b"\0\0\0\0\0\0", Some(&[]));
        check(b"", None);
        check(b"\0\0\x7f\xff\xff\xff\0\x01a", None);
        check(b"\0\0\xff\xff\xff\xff", None);
        check(b"\0\0\0\0\0\x01\0\x05a", None);
        check(b"\0\0\0\0\0\x01\0\x01\xff", None);
    }
}
