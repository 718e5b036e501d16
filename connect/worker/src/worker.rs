//! The state that the parts of a worker share.

use crate::{
    Loggers,
    check::java_only,
    metrics::Metrics,
    rest::Callers,
    settings::{CONFIG_STORAGE, OFFSET_FILE, OFFSET_STORAGE, STATUS_STORAGE, WorkerSettings, clients},
    status::Reports,
    store::{ConnectorOffsets, InternalTopic, OffsetStore, Store},
    task::{Clients, ClusterOrigin, ConverterSchemas, KafkaClients, resync::notes::Resyncs},
};
use klamm_connect_api::{Context, Direction, Error, MemoryBudget, Notes, Plugin, Remarks, Reread, Result};
use klamm_connect_core::{Problem, Properties, Settings, common, misspelled_class, nearest, resolve_class};
use klamm_connect_state::{Configs, Statuses};
use klamm_sdk::Cluster;
use klamm_types::Backoff;
use klamm_world::Entropy;
use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::sync::{Mutex, watch};

pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The classes of connectors.
#[derive(Clone)]
pub struct Plugins(pub Vec<Arc<dyn Plugin>>);

impl Plugins {
    pub(crate) fn find(&self, class: &str) -> Option<&Arc<dyn Plugin>> {
        self.0.iter().find(|plugin| resolve_class(class.trim(), plugin.about().classes, "Connector"))
    }

    /// The class of which `class` is a misspelling. Another package means another class.
    pub(crate) fn meant(&self, class: &str) -> Option<&'static str> {
        let classes = || self.0.iter().flat_map(|plugin| plugin.about().classes).copied();
        let package = |class: &str| class.rsplit_once('.').map(|(package, _)| package.to_lowercase());
        nearest(class, classes().filter(|known| package(known) == package(class)))
            .filter(|known| known.len().abs_diff(class.len()) <= 1)
            .or_else(|| misspelled_class(class, classes(), "Connector"))
    }

    /// Programs look for the first words of the message, which are Kafka's.
    pub(crate) fn of(&self, config: &Properties) -> Result<&Arc<dyn Plugin>, Problem> {
        let key = common::CLASS.name;
        let class = config.get(key).ok_or_else(|| Problem::error(key, "is missing"))?;
        self.find(class).ok_or_else(|| {
            let known: Vec<_> = self.0.iter().map(|plugin| plugin.about().classes[0]).collect();
            let message =
                format!("Failed to find any class that implements Connector and which name matches {class}");
            let hint = self.meant(class).map(|meant| format!("did you mean {meant}?"));
            let hint = hint.unwrap_or_else(|| format!("the native worker has {}", known.join(", ")));
            Problem::error(key, format!("{message}; {hint}"))
        })
    }
}

pub struct Worker {
    pub id: String,
    pub settings: WorkerSettings,
    pub plugins: Plugins,
    pub cluster: Cluster,
    pub clients: Box<dyn Clients>,
    pub entropy: Arc<dyn Entropy>,
    pub cluster_id: OnceLock<String>,
    pub origin: OnceLock<ClusterOrigin>,
    pub configs: Store<Configs>,
    pub statuses: Store<Statuses>,
    pub offsets: Arc<OffsetStore>,
    pub reports: watch::Sender<Reports>,
    pub metrics: Metrics,
    pub memory: MemoryBudget,
    pub loggers: Loggers,
    pub callers: Callers,
    pub resyncs: Resyncs,
    pub health: watch::Sender<Health>,
    /// A request holds it from its look at `configs` to its write.
    pub editing: Mutex<()>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    Starting,
    Healthy,
    /// A distributed worker has not reached its group for a session timeout.
    Isolated,
}

/// A connector or a task, with the values of the providers.
pub struct Resolved {
    pub plugin: Arc<dyn Plugin>,
    pub settings: Settings,
    pub context: Context,
}

impl Worker {
    pub fn new(
        id: String,
        settings: WorkerSettings,
        plugins: Plugins,
        loggers: Loggers,
    ) -> Result<Self, String> {
        let cluster =
            clients::connect_following(&settings.values, &format!("connect-{id}"), settings.reread.clone())?;
        let file = settings.group().is_none().then(|| settings.values.text(&OFFSET_FILE));
        let topic = |prefix| InternalTopic::of(&settings, prefix, &cluster);
        Ok(Self {
            configs: Store::new(topic(CONFIG_STORAGE)),
            statuses: Store::new(topic(STATUS_STORAGE)),
            offsets: Arc::new(OffsetStore::new(topic(OFFSET_STORAGE), file)),
            clients: Box::new(KafkaClients),
            entropy: klamm_world::real::world().entropy,
            cluster_id: OnceLock::new(),
            origin: OnceLock::new(),
            reports: watch::Sender::default(),
            metrics: Metrics::default(),
            memory: MemoryBudget::new(settings.memory_bytes()),
            health: watch::Sender::new(Health::Starting),
            editing: Mutex::default(),
            callers: Callers::default(),
            resyncs: Resyncs::default(),
            id,
            settings,
            plugins,
            cluster,
            loggers,
        })
    }

    /// `user` names the connector or the task in the ids of its clients.
    pub fn resolve(&self, connector: &str, user: &str, config: &Properties) -> Result<Resolved> {
        let (settings, problems) = self.settings.providers.resolve(config);
        if !problems.is_empty() {
            return Err(problems.into());
        }
        let plugin = self.plugins.of(&settings.0)?.clone();
        // A Java worker may have stored the settings, so that they have passed no check of ours.
        let problems = java_only(Some(plugin.as_ref()), &settings);
        if !problems.is_empty() {
            return Err(problems.into());
        }
        let client =
            if plugin.about().direction == Direction::Sink { clients::CONSUMER } else { clients::PRODUCER };
        let offsets_of = |name: &str| {
            Arc::new(ConnectorOffsets { store: self.offsets.clone(), connector: name.to_owned() })
        };
        let schemas = Arc::new(ConverterSchemas::new(&self.settings.values, &settings));
        let (providers, config) = (self.settings.providers.clone(), config.clone());
        let reread: Reread = Arc::new(move || providers.resolve_logins(&config));
        let context = Context {
            connector: connector.to_owned(),
            cluster: self.connect(&settings, &reread, client, user)?,
            memory: self.memory.clone(),
            offsets: offsets_of(connector),
            notes: Notes::new(offsets_of(Notes::OWNER)),
            schemas,
            remarks: Remarks::default(),
            reread,
        };
        Ok(Resolved { plugin, settings, context })
    }

    pub fn client_settings(&self, connector: &Settings, client: &str) -> Settings {
        clients::of(&self.settings.values, connector, client)
    }

    /// `reread` belongs to the connector.
    pub fn connect(
        &self,
        connector: &Settings,
        reread: &Reread,
        client: &'static str,
        user: &str,
    ) -> Result<Cluster> {
        let (of_worker, of_connector) = (self.settings.reread.clone(), reread.clone());
        let reread = Arc::new(move || Some(clients::of(&of_worker()?, &of_connector()?, client)));

        let settings = self.client_settings(connector, client);
        clients::connect_following(&settings, &format!("connector-{client}-{user}"), reread)
            .map_err(Error::Fatal)
    }

    /// Shortens the pause by up to a half, so that tasks which have met the same outage do not return together.
    pub fn next_pause(&self, backoff: &mut Backoff) -> Duration {
        let mut random = [0];
        self.entropy.fill(&mut random);
        backoff.next_pause().mul_f64(1.0 - f64::from(random[0]) / 512.0)
    }

    /// The consumer group of a sink.
    pub fn group_of(&self, name: &str, connector: &Settings) -> klamm_types::Str {
        clients::group_of(name, &self.client_settings(connector, clients::CONSUMER))
    }
}

pub fn now_ms() -> i64 {
    std::time::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_millis() as i64)
}
