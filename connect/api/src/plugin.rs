//! A class of connectors.

use crate::{
    MemoryBudget, Notes, Notice, Remarks, Result, SinkTask, SourceOffsets, SourceTask, TableReader,
    TopicSchemas,
};
use async_trait::async_trait;
use klamm_connect_core::{Key, Problem, Properties, Settings};
use klamm_sdk::Cluster;
use std::{sync::Arc, time::Duration};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    Source,
    Sink,
}

#[derive(Clone, Copy, Debug)]
pub struct About {
    /// The values of `connector.class` that select it. Lists show the first. The worker also accepts the last part of
    /// each, with and without `Connector`.
    pub classes: &'static [&'static str],
    pub direction: Direction,
    /// Without the settings that all connectors have.
    pub keys: &'static [Key],
    /// Settings with these prefixes need no definition.
    pub prefixes: &'static [&'static str],
    /// It works on the bytes of records. The worker takes `ByteArrayConverter` for keys, values and headers unless the
    /// connector itself names another.
    pub takes_bytes: bool,
    /// A sink that reads only committed records, whatever the worker's settings say.
    pub reads_committed: bool,
}

/// The worker's services for a connector and its tasks.
#[derive(Clone)]
pub struct Context {
    /// Its name. With the [`LogId`](crate::LogId) of a topic it identifies the owner of what a sink writes.
    pub connector: String,
    /// The worker's cluster, with the connector's login.
    pub cluster: Cluster,
    pub memory: MemoryBudget,
    pub offsets: Arc<dyn SourceOffsets>,
    pub notes: Notes,
    pub schemas: Arc<dyn TopicSchemas>,
    /// Only those of a task are shown.
    pub remarks: Remarks,
    /// The connector's settings with the present values of their providers, for a password that is rotated.
    pub reread: Reread,
}

/// Returns settings as their files have them now. It may block, and returns `None` if they cannot be read.
pub type Reread = Arc<dyn Fn() -> Option<Settings> + Send + Sync>;

pub enum Task {
    Source(Box<dyn SourceTask>),
    Sink(Box<dyn SinkTask>),
}

/// An answer of the worker's REST API.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    pub status: u16,
    pub body: serde_json::Value,
}

/// All settings arrive with the values of their `config.providers`.
#[async_trait]
pub trait Plugin: Send + Sync {
    fn about(&self) -> &About;

    /// Reports what is wrong between the settings. The caller has checked types, missing and unknown settings, and
    /// calls this also if it found problems, so that users see all at once.
    fn check(&self, settings: &Settings) -> Vec<Problem>;

    /// Reports the settings that only the Java connector of this class has. `klamm connect` then takes Java's worker.
    fn java_only(&self, _settings: &Settings) -> Vec<Problem> {
        Vec::new()
    }

    /// Reports what the other system says about the settings: a wrong password, a missing table. It changes nothing
    /// there. It too runs in spite of other problems, and leaves out what it cannot try. A system that it cannot
    /// reach is a [`Problem::outage`].
    async fn probe(&self, settings: &Settings) -> Vec<Problem>;

    /// True for a sink that cannot write a value without fields, such as a string.
    fn needs_fields(&self) -> bool {
        false
    }

    /// Returns the reason why a sink cannot write this topic as plain JSON, with the remedy.
    async fn probe_plain_json(&self, _settings: &Settings, _topic: &str) -> Option<String> {
        None
    }

    /// Divides the work among at most `most` tasks. Each element has what a task gets in addition to the connector's
    /// settings. It is stored in a topic, so it contains no secret.
    async fn tasks(&self, _settings: &Settings, _context: &Context, most: usize) -> Result<Vec<Properties>> {
        Ok(vec![Properties::new(); most])
    }

    /// The interval at which the worker calls [`Plugin::tasks`] again. It restarts the tasks if the result differs.
    fn refresh_interval(&self, _settings: &Settings) -> Option<Duration> {
        None
    }

    /// Reports the harm that a paused or stopped connector does to the other system. The worker calls it regularly.
    async fn check_idle(&self, _settings: &Settings) -> Option<Notice> {
        None
    }

    async fn start(&self, settings: &Settings, context: &Context) -> Result<Task>;

    /// For a source whose copies can be resynced and verified. It gets the settings of the connector.
    async fn table_reader(
        &self,
        _settings: &Settings,
        _context: &Context,
    ) -> Result<Option<Box<dyn TableReader>>> {
        Ok(None)
    }

    /// True for a sink whose tasks have [`SinkTask::copies`].
    fn keeps_copies(&self) -> bool {
        false
    }

    /// True if these settings make certain what [`SinkTask::replaces_rows`] says.
    fn replaces_rows(&self, _settings: &Settings) -> bool {
        false
    }

    /// Answers a GET or HEAD for a path that Connect's API does not have. `connectors` are all of this class.
    async fn get(&self, _path: &[&str], _connectors: &[(Settings, Context)]) -> Option<Reply> {
        None
    }
}
