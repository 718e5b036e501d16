//! The check of a connector's settings, for files and for requests.

use crate::{
    Plugins,
    settings::{WorkerSettings, clients},
    task,
};
use klamm_connect_api::{Direction, Plugin};
use klamm_connect_core::{Problem, Properties, Settings, Severity, common};
use klamm_connect_transforms::Chain;
use std::time::Duration;

const PROBE_MAX: Duration = Duration::from_secs(60);

/// Returns the settings with the values of the providers, and all problems.
pub async fn check_connector(
    worker: &WorkerSettings,
    plugins: &Plugins,
    config: &Properties,
) -> (Settings, Vec<Problem>) {
    let (settings, mut problems) = worker.providers.resolve(config);
    let plugin = match plugins.of(&settings.0) {
        Ok(plugin) => plugin,
        Err(problem) => return (settings, [problems, vec![problem]].concat()),
    };
    problems.extend(klamm_connect_converters::check_connector(plugin.about(), &settings));
    problems.extend(clients::check(&worker.values, Some(&settings)));
    if settings.given(&common::NAME).is_some_and(|name| name.is_empty() || name.contains(char::is_control)) {
        problems.push(Problem::error(common::NAME.name, "must not be empty or contain control characters"));
    }
    problems.extend(check_topics(plugin.about().direction, &settings));
    problems.extend(plugin.check(&settings));
    let silent =
        |_| vec![Problem::outage(common::CLASS.name, "the other system has not answered for a minute")];
    problems.extend(tokio::time::timeout(PROBE_MAX, plugin.probe(&settings)).await.unwrap_or_else(silent));
    // The other checks take a feature of Java for a wrong value or an unknown setting.
    let java = java_only(Some(plugin.as_ref()), &settings);
    problems.retain(|problem| java.iter().all(|need| need.key != problem.key));
    (settings, distinct([java, problems].concat()))
}

/// Settings of a connector that only Kafka's worker or the Java connector of the class has.
pub fn java_only(plugin: Option<&dyn Plugin>, settings: &Settings) -> Vec<Problem> {
    const OF_ALL_CLASSES: &[&str] =
        &["exactly.once.support=required", "offsets.storage.topic", "csfle.enabled"];
    let own = plugin.map(|plugin| plugin.java_only(settings)).unwrap_or_default();
    let patterns = java_patterns(plugin.map(|plugin| plugin.about().direction), settings);
    [settings.java_features(OF_ALL_CLASSES), clients::java_only(settings), own, patterns].concat()
}

fn java_patterns(direction: Option<Direction>, settings: &Settings) -> Vec<Problem> {
    let mut problems = Chain::check(settings);
    problems.extend(direction.and_then(|direction| check_topics(direction, settings)));
    problems.retain(Problem::is_java_only);
    problems
}

fn check_topics(direction: Direction, settings: &Settings) -> Option<Problem> {
    match direction {
        Direction::Source => task::TopicRules::of(settings).err(),
        Direction::Sink => task::Subscription::of(settings).err(),
    }
}

fn distinct(problems: Vec<Problem>) -> Vec<Problem> {
    let is_first = |(index, problem): &(usize, &Problem)| !problems[..*index].contains(problem);
    problems.iter().enumerate().filter(is_first).map(|(_, problem)| problem.clone()).collect()
}

pub fn is_error(problem: &Problem) -> bool {
    problem.severity == Severity::Error
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_settings_take_the_same_patterns() {
        for (pattern, refused, for_java) in [("(?!_).*", 0, 0), (r"\p{javaLowerCase}+", 3, 3), ("a)(b", 3, 0)]
        {
            let settings = Settings::from([
                ("topics.regex", pattern),
                ("topic.creation.groups", "g"),
                ("topic.creation.g.include", pattern),
                ("topic.creation.default.partitions", "1"),
                ("topic.creation.default.replication.factor", "1"),
                ("transforms", "t"),
                ("transforms.t.type", "org.apache.kafka.connect.transforms.RegexRouter"),
                ("transforms.t.regex", pattern),
                ("transforms.t.replacement", "x"),
                ("predicates", "p"),
                ("predicates.p.type", "org.apache.kafka.connect.transforms.predicates.TopicNameMatches"),
                ("predicates.p.pattern", pattern),
            ]);

            for direction in [Direction::Sink, Direction::Source] {
                let mut problems = Chain::check(&settings);
                problems.extend(check_topics(direction, &settings));
                assert_eq!(problems.len(), refused, "{problems:?}");
                assert_eq!(java_patterns(Some(direction), &settings).len(), for_java, "{problems:?}");
            }
        }
    }
}
