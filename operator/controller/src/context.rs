//! State that the reconciliations share. An operator that starts anew needs none of it.

use crate::{
    applied::Applied,
    broker_admin::BrokerAdmins,
    caches::Caches,
    connect::tables::Readings,
    error::Error,
    metrics::Metrics,
    reconcile::Retries,
    watch_state::{ALL, includes},
};
use futures::TryFutureExt;
use k8s_openapi::api::core::v1::ObjectReference;
use klamm_operator_api::ConnectStatus;
use klamm_plan::{
    cluster::{BROKERS_MAX, Defaults, Names, Tenure},
    connect::PoolNames,
    connector::Repetition,
};
use klamm_types::Mono;
use klamm_world::World;
use kube::{
    Client,
    runtime::events::{Event, EventType, Recorder, Reporter},
};
use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Duration,
};
use tokio::time::timeout;
use tracing::warn;

/// Longer than the time-outs of all requests of a healthy reconciliation. One that is ended loses no progress, because
/// its steps are stored in Kubernetes and Kafka, and the operator may be killed between any two of them.
const RECONCILIATION_MAX: Duration = Duration::from_secs(300);

/// The time at which a Service first led to a new pod, by the pod's uid.
pub(crate) type Routes = HashMap<String, Mono>;

pub(crate) struct Context {
    pub(crate) client: Client,
    /// Publishes Events.
    pub(crate) recorder: Recorder,
    /// Values for fields that a spec leaves out.
    pub(crate) defaults: Defaults,
    /// The scopes of the watches: a list of namespaces, or only [`ALL`].
    pub(crate) namespaces: Vec<String>,
    /// Clock, randomness and network.
    pub(crate) world: World,
    /// Kafka clients, one per Cluster.
    pub(crate) admins: BrokerAdmins,
    pub(crate) caches: Caches,
    pub(crate) metrics: Arc<Metrics>,
    reconciliation_max: Duration,
    retries: Mutex<Retries>,
    applied: Mutex<Applied>,
    /// Other operators, by namespace and name of the Cluster.
    tenures: Mutex<HashMap<(String, String), Tenure>>,
    /// By namespace and name of the Cluster.
    routes: Mutex<HashMap<(String, String), Routes>>,
    /// By namespace and name of the Cluster.
    readings: Mutex<HashMap<(String, String), Readings>>,
    /// The states of the tenants' pools, for their Connectors.
    pub(crate) tenant_pools: Mutex<BTreeMap<PoolNames, ConnectStatus>>,
    /// By namespace and name of the Connector.
    pub(crate) repetitions: Mutex<HashMap<(String, String), Repetition>>,
}

impl Context {
    pub(crate) fn new(
        client: Client,
        registry: String,
        namespace: String,
        identity: String,
        metrics: Arc<Metrics>,
    ) -> Self {
        let reporter = Reporter { controller: "klamm-operator".to_owned(), instance: Some(identity) };
        let world = klamm_world::real::world();
        Self {
            recorder: Recorder::new(client.clone(), reporter),
            defaults: Defaults {
                version: env!("CARGO_PKG_VERSION").to_owned(),
                registry,
                namespace,
                brokers_max: BROKERS_MAX,
                assigned_ids: false,
            },
            admins: BrokerAdmins::new(world.clone()),
            caches: Caches::default(),
            namespaces: vec![ALL.to_owned()],
            client,
            world,
            metrics,
            reconciliation_max: RECONCILIATION_MAX,
            retries: Mutex::default(),
            applied: Mutex::default(),
            tenures: Mutex::default(),
            routes: Mutex::default(),
            readings: Mutex::default(),
            tenant_pools: Mutex::default(),
            repetitions: Mutex::default(),
        }
    }

    pub(crate) fn watching(self, namespaces: Vec<String>) -> Self {
        Self { namespaces, ..self }
    }

    /// Returns true if the operator is configured for this namespace.
    pub(crate) fn lists(&self, namespace: &str) -> bool {
        self.namespaces.iter().any(|scope| includes(scope, namespace))
    }

    /// Returns true if the caches have the objects of this namespace.
    pub(crate) fn watches(&self, namespace: &str) -> bool {
        self.lists(namespace) && !self.caches.lack(namespace)
    }

    pub(crate) fn with_assigned_ids(mut self, assigned_ids: bool) -> Self {
        self.defaults.assigned_ids = assigned_ids;
        self
    }

    #[cfg(test)]
    pub(crate) fn with_reconciliation_max(self, reconciliation_max: Duration) -> Self {
        Self { reconciliation_max, ..self }
    }

    /// Ends a reconciliation that hangs. An object has one at a time, so it would otherwise never get another.
    pub(crate) fn in_time<T>(&self, work: impl Future<Output = T>) -> impl Future<Output = Result<T, Error>> {
        let limit = self.reconciliation_max;
        // The future is large, and each copy of it on the way would take as much of the stack.
        timeout(limit, Box::pin(work)).map_err(move |_| Error::Overdue(limit))
    }

    /// Publishes a normal Event. Nothing depends on one, so an error is only logged.
    pub(crate) async fn announce(&self, object: &ObjectReference, reason: &str, action: &str, note: String) {
        let (reason, action) = (reason.to_owned(), action.to_owned());
        let event = Event { type_: EventType::Normal, reason, note: Some(note), action, secondary: None };

        if let Err(error) = self.recorder.publish(&event, object).await {
            warn!(namespace = object.namespace, name = object.name, %error, "cannot publish an Event");
        }
    }

    pub(crate) fn now(&self) -> Mono {
        self.world.clock.now().mono
    }

    /// Returns the failures of previous reconciliations.
    pub(crate) fn retries(&self) -> MutexGuard<'_, Retries> {
        self.retries.lock()
    }

    /// Returns the objects that were applied last.
    pub(crate) fn applied(&self) -> MutexGuard<'_, Applied> {
        self.applied.lock()
    }

    /// Calls `decide` with what is known about other operators of the Cluster.
    pub(crate) fn tenure<T>(&self, names: &Names, decide: impl FnOnce(&mut Tenure) -> T) -> T {
        decide(self.tenures.lock().entry(key(names)).or_default())
    }

    /// Returns the previous routes.
    pub(crate) fn replace_routes(&self, names: &Names, routes: Routes) -> Routes {
        self.routes.lock().insert(key(names), routes).unwrap_or_default()
    }

    /// Returns the previous readings of the Cluster's tables.
    pub(crate) fn replace_readings(&self, names: &Names, readings: Readings) -> Readings {
        self.readings.lock().insert(key(names), readings).unwrap_or_default()
    }

    /// Forgets a deleted Cluster.
    pub(crate) async fn forget(&self, names: &Names) {
        self.admins.forget(names).await;
        self.applied().forget(names);
        self.metrics.rollouts.set(names, None);
        self.tenures.lock().remove(&key(names));
        self.routes.lock().remove(&key(names));
        self.readings.lock().remove(&key(names));
    }
}

fn key(names: &Names) -> (String, String) {
    (names.namespace.clone(), names.cluster.clone())
}
