//! The class.

use crate::{config::Config, keys, login::Login, receiver, task::HttpTask};
use async_trait::async_trait;
use klamm_connect_api::{About, Context, Direction, Plugin, Result, Task};
use klamm_connect_core::{Problem, Settings};
use std::sync::Arc;

const ABOUT: About = About {
    classes: &["io.confluent.connect.http.HttpSinkConnector"],
    direction: Direction::Sink,
    keys: keys::ALL,
    prefixes: keys::PREFIXES,
    takes_bytes: false,
    reads_committed: false,
};

const REPORTER: &str = "reporter.bootstrap.servers";

struct HttpSink;

#[must_use]
pub fn plugins() -> Vec<Arc<dyn Plugin>> {
    vec![Arc::new(HttpSink)]
}

#[async_trait]
impl Plugin for HttpSink {
    fn about(&self) -> &About {
        &ABOUT
    }

    fn check(&self, settings: &Settings) -> Vec<Problem> {
        let mut problems = Config::new(settings).err().unwrap_or_default();
        problems.retain(|problem| problem.key != keys::URL.name || settings.given(&keys::URL).is_some());
        problems.extend(Login::new(settings).err());

        if settings.choice(&keys::AUTH) == "NONE" {
            let unused =
                [keys::USER, keys::TOKEN_URL].into_iter().filter(|key| !settings.text(key).is_empty());
            problems.extend(unused.map(|key| Problem::warning(key.name, "has no effect without auth.type")));
        }
        problems
    }

    fn java_only(&self, settings: &Settings) -> Vec<Problem> {
        let mut problems = Config::new(settings).err().unwrap_or_default();
        problems.retain(Problem::is_java_only);
        problems.extend(settings.java_features(keys::JAVA_ONLY));
        problems.extend(reporter_topics(settings));
        problems
    }

    /// It does not call the receiver, because any request can have an effect there.
    async fn probe(&self, settings: &Settings) -> Vec<Problem> {
        match (receiver::connect(settings), Login::new(settings)) {
            (Err(problem), _) => vec![problem],
            (Ok(client), Ok(mut login)) => {
                let cause = login.refresh(&client).await.err();
                Vec::from_iter(cause.map(|cause| Problem::outage(keys::TOKEN_URL.name, cause)))
            }
            (Ok(_), Err(_)) => Vec::new(),
        }
    }

    async fn start(&self, settings: &Settings, context: &Context) -> Result<Task> {
        Ok(Task::Sink(Box::new(HttpTask::new(settings, &context.connector)?)))
    }
}

/// Confluent's reporter writes each answer to one of two topics, unless their names are empty. Somebody may read them.
fn reporter_topics(settings: &Settings) -> Option<Problem> {
    let is_set = |name: &str| settings.0.get(name).map(|value| !value.trim().is_empty());
    let cause = |name| match is_set(name) {
        Some(is_named) => is_named.then_some(name),
        None => (is_set(REPORTER) == Some(true)).then_some(REPORTER),
    };

    let feature = "remove the reporter.* settings, and use a dead-letter queue for rejected records. A topic with \
                   the receiver's answers";
    let name = ["reporter.result.topic.name", "reporter.error.topic.name"].into_iter().find_map(cause)?;
    Some(Problem::feature_needs_java(name, feature))
}
