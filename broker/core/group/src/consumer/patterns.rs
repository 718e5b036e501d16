//! Subscriptions by pattern. A pattern has the syntax of RE2, and must match the whole name of a topic.

use super::{ConsumerGroup, re2};
use crate::modern::{KEY_TEXT_MAX, Step, TopicFilter};
use klamm_protocol::{
    ErrorCode, Refused, consumer_group_regular_expression_key::ConsumerGroupRegularExpressionKey,
    consumer_group_regular_expression_value::ConsumerGroupRegularExpressionValue,
};
use klamm_types::{Mono, Str};
use regex::{Regex, RegexBuilder};
use std::collections::BTreeSet;

/// The largest compiled pattern. The time of a match is linear in it.
const COMPILED_BYTES_MAX: usize = 1 << 20;

pub(super) struct Pattern(Regex);

/// The topics of a pattern.
#[derive(Debug)]
pub(super) struct Matches {
    pub(super) topics: BTreeSet<Str>,
    /// They hold for this version of the cluster, and until this time. `None` after a load.
    pub(super) valid: Option<(i64, Mono)>,
}

pub(super) fn compile(text: &str) -> Result<Pattern, Refused> {
    let invalid = |why: &str| {
        let message =
            format!("SubscribedTopicRegex `{text:.1000}` is not a valid regular expression: {why}.");
        Refused::new(ErrorCode::InvalidRegularExpression, message)
    };
    if text.len() > KEY_TEXT_MAX {
        return Err(invalid(&format!("it has more than {KEY_TEXT_MAX} bytes")));
    }

    let translated = re2::translate(text).map_err(|error| invalid(error.0))?;
    let built = RegexBuilder::new(&translated).size_limit(COMPILED_BYTES_MAX).build();
    built.map(Pattern).map_err(|error| {
        invalid(error.to_string().lines().last().unwrap_or_default().trim_start_matches("error: "))
    })
}

impl ConsumerGroup {
    /// Matches the pattern of a member again if its topics may be outdated. Returns true if they have changed.
    ///
    /// The rights of that member filter them, so a member without the pattern never decides what it matches.
    pub(super) fn match_pattern(
        &mut self,
        step: &mut Step<'_>,
        text: &Str,
        compiled: Option<Pattern>,
        may_describe: &TopicFilter,
    ) -> bool {
        let (version, known) = (step.cluster.version(), self.patterns.get(text));
        let is_valid = |(seen, until): (i64, Mono)| seen == version && step.now.mono < until;
        if text.is_empty() || known.and_then(|known| known.valid).is_some_and(is_valid) {
            return false;
        }
        // a pattern that only Kafka's coordinator can compile keeps the topics that it had there
        let Some(Pattern(regex)) = compiled.or_else(|| compile(text).ok()) else { return false };
        let names = step.cluster.topic_names().into_iter();
        let topics: BTreeSet<Str> =
            names.filter(|name| regex.is_match(name) && (may_describe.0)(name)).collect();
        let has_changed = known.is_none_or(|known| known.topics != topics);
        if has_changed {
            let (topics, timestamp) = (topics.iter().cloned().collect(), step.now.wall.0);
            step.write(
                &key(step.group, text),
                &ConsumerGroupRegularExpressionValue { topics, version, timestamp },
            );
        }
        let valid = Some((version, step.now.mono.plus(step.config.pattern_refresh_interval)));
        self.patterns.insert(text.clone(), Matches { topics, valid });
        has_changed
    }

    pub(super) fn drop_unused_patterns(&mut self, step: &mut Step<'_>) {
        let used: BTreeSet<&Str> =
            self.roster.members.values().map(|member| &member.profile.pattern).collect();
        self.patterns.retain(|text, _| {
            let is_used = used.contains(text);
            if !is_used {
                step.erase(&key(step.group, text));
            }
            is_used
        });
    }
}

pub(super) fn key(group: &Str, text: &Str) -> ConsumerGroupRegularExpressionKey {
    ConsumerGroupRegularExpressionKey { group_id: group.clone(), regular_expression: text.clone() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_have_the_syntax_of_re2_and_match_whole_names() {
        let check = |text: &str, expected: Option<&[&str]>| {
            let names = ["a", "ab", "a.b", "a-1", "B"].into_iter();
            let found =
                compile(text).ok().map(|one| names.filter(|name| one.0.is_match(name)).collect::<Vec<_>>());
            assert_eq!(found.as_deref(), expected, "{text}");
        };
        check("a", Some(&["a"]));
        check("a|ab", Some(&["a", "ab"]));
        check("(^a\\..*)|(^B$)", Some(&["a.b", "B"]));
        check("\\Qa.\\E.*", Some(&["a.b"]));
        check("(?i)b", Some(&["B"]));
        check("[\\w-]{1,249}\\d", Some(&["a-1"]));
        check("[^\\W]+", Some(&["a", "ab", "B"]));
        for invalid in ["[", "a)|(b", "(?=a)", "a\\", "((a{1000}){1000}){1000}", &"a".repeat(40_000)] {
            check(invalid, None);
        }
    }

    #[test]
    fn patterns_match_what_they_match_in_kafka() {
        let mut lines = include_str!("re2/answers.txt").lines().filter(|line| !line.starts_with('#'));
        let names: Vec<&str> = lines.next().unwrap().split(' ').collect();

        let differs = |line: &&str| {
            let (expected, text) = line.split_once(' ').unwrap();
            let found = match compile(text) {
                Ok(one) => names.iter().map(|name| if one.0.is_match(name) { '1' } else { '0' }).collect(),
                Err(_) => "invalid".to_owned(),
            };
            found != expected
        };
        assert_eq!(lines.filter(differs).collect::<Vec<_>>(), [""; 0]);
    }
}
