//! The topics that a sink reads, and those that a source creates.

use klamm_client::NewTopic;
use klamm_connect_core::{Problem, Properties, Settings, common};
use klamm_sdk::Cluster;
use klamm_types::Str;
use regex::Regex;

/// As in Java, a pattern must match the whole name.
fn pattern(setting: &str, text: &str) -> Result<Regex, Problem> {
    Regex::new(&format!("^(?:{text})$")).map_err(|_| {
        Problem::error(setting, "is no regular expression, or uses look-around or back references")
    })
}

pub enum Subscription {
    Names(Vec<Str>),
    /// A sink never reads its own dead letters.
    Pattern {
        pattern: Regex,
        dead_letters: String,
    },
}

impl Subscription {
    pub fn of(settings: &Settings) -> Result<Self, Problem> {
        Ok(match settings.text(&common::TOPICS_REGEX) {
            "" => Self::Names(settings.list(&common::TOPICS).into_iter().map(Str::from).collect()),
            text => Self::Pattern {
                pattern: pattern(common::TOPICS_REGEX.name, text)?,
                dead_letters: settings.text(&common::DEAD_LETTER_TOPIC).to_owned(),
            },
        })
    }

    /// Returns the topics that exist, each with its number of partitions.
    pub async fn look_up(&self, cluster: &Cluster) -> klamm_sdk::Result<Vec<(Str, usize)>> {
        let topics = match self {
            Self::Names(names) => cluster.metadata(Some(names)).await?.topics,
            Self::Pattern { pattern, dead_letters } => {
                let mut topics = cluster.metadata(None).await?.topics;
                topics.retain(|topic| {
                    !topic.internal && pattern.is_match(&topic.name) && topic.name != dead_letters.as_str()
                });
                topics
            }
        };
        Ok(topics.into_iter().map(|topic| (topic.name, topic.partitions.len())).collect())
    }

    /// Returns a named topic that is not among `found`.
    pub fn missing(&self, found: &[(Str, usize)]) -> Option<&Str> {
        let Self::Names(names) = self else { return None };
        names.iter().find(|name| found.iter().all(|(topic, _)| topic != *name))
    }
}

const PREFIX: &str = "topic.creation.";

struct Rule {
    include: Vec<Regex>,
    exclude: Vec<Regex>,
    partitions: i32,
    replicas: i16,
    config: Properties,
}

/// The groups of `topic.creation.groups` in their order, and then the default. Empty if the source creates no topics.
pub struct TopicRules(Vec<Rule>);

impl TopicRules {
    pub fn of(settings: &Settings) -> Result<Self, Problem> {
        let own = settings.below(PREFIX);
        let groups = own.0.get("groups").map_or("", String::as_str).split(',').map(str::trim);
        let groups: Vec<_> = groups.filter(|group| !["", "default"].contains(group)).collect();
        if groups.is_empty() && own.below("default.").0.is_empty() {
            return Ok(Self(Vec::new()));
        }
        let default = Rule::of(&own, "default", None)?;
        let mut rules = groups
            .iter()
            .map(|group| Rule::of(&own, group, Some(&default)))
            .collect::<Result<Vec<_>, _>>()?;
        rules.push(default);
        Ok(Self(rules))
    }

    pub fn definition(&self, topic: &str) -> Option<NewTopic> {
        let matches = |patterns: &[Regex]| patterns.iter().any(|pattern| pattern.is_match(topic));
        let rule =
            self.0.iter().find(|rule| matches(&rule.include) && !matches(&rule.exclude)).or(self.0.last())?;
        Some(NewTopic {
            name: topic.into(),
            partitions: rule.partitions,
            replicas: rule.replicas,
            config: rule.config.clone(),
        })
    }
}

impl Rule {
    fn of(settings: &Settings, group: &str, default: Option<&Rule>) -> Result<Self, Problem> {
        let (mut config, setting) =
            (settings.below(&format!("{group}.")).0, |name: &str| format!("{PREFIX}{group}.{name}"));
        let mut patterns = |name: &str| {
            let list = config.remove(name).unwrap_or_default();
            list.split(',').map(|text| pattern(&setting(name), text.trim())).collect::<Result<Vec<_>, _>>()
        };
        let (include, exclude) = (patterns("include")?, patterns("exclude")?);
        let mut count = |name: &str, default: Option<i32>| {
            let count = config.remove(name).map_or(default, |text| text.trim().parse().ok());
            let invalid = || {
                Problem::error(
                    setting(name),
                    "must be a positive number, or -1 for the default of the brokers",
                )
            };
            count.filter(|count| *count == -1 || *count > 0).ok_or_else(invalid)
        };
        let partitions = count("partitions", default.map(|rule| rule.partitions))?;
        let replicas = count("replication.factor", default.map(|rule| rule.replicas.into()))?
            .min(i16::MAX.into()) as i16;
        let config = default.into_iter().flat_map(|rule| rule.config.clone()).chain(config).collect();
        Ok(Self { include, exclude, partitions, replicas, config })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_matching_group_defines_a_topic() {
        let rules = TopicRules::of(&Settings::from([
            ("topic.creation.groups", "wide"),
            ("topic.creation.default.partitions", "1"),
            ("topic.creation.default.replication.factor", "-1"),
            ("topic.creation.wide.include", "a.*, b"),
            ("topic.creation.wide.exclude", "ax"),
            ("topic.creation.wide.partitions", "7"),
            ("topic.creation.wide.cleanup.policy", "compact"),
        ]))
        .unwrap();
        let found = ["ab", "b", "ax", "bb"]
            .map(|topic| rules.definition(topic).map(|one| (one.partitions, one.replicas, one.config.len())));
        assert_eq!(found, [(7, -1, 1), (7, -1, 1), (1, -1, 0), (1, -1, 0)].map(Some));
        assert!(TopicRules::of(&Settings::default()).unwrap().definition("a").is_none());
    }
}
