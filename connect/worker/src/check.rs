//! The check of a connector's settings, for files and for requests.

use crate::{
    Plugins,
    settings::{WorkerSettings, clients},
    task,
};
use klamm_connect_api::{Direction, Plugin};
use klamm_connect_core::{Problem, Properties, Settings, Severity, common};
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
    problems.extend(match plugin.about().direction {
        Direction::Source => task::TopicRules::of(&settings).err(),
        Direction::Sink => task::Subscription::of(&settings).err(),
    });
    problems.extend(plugin.check(&settings));
    let silent =
        |_| vec![Problem::warning(common::CLASS.name, "the other system has not answered for a minute")];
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
    [settings.java_features(OF_ALL_CLASSES), clients::java_only(settings), own].concat()
}

fn distinct(problems: Vec<Problem>) -> Vec<Problem> {
    let is_first = |(index, problem): &(usize, &Problem)| !problems[..*index].contains(problem);
    problems.iter().enumerate().filter(is_first).map(|(_, problem)| problem.clone()).collect()
}

pub fn is_error(problem: &Problem) -> bool {
    problem.severity == Severity::Error
}
