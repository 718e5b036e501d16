//! Watches of Kubernetes objects. They fill the caches, and a change triggers the reconciliation of the Cluster or Topic that it concerns.

mod connect;

use crate::{
    cache::{Cache, PAGE_SIZE},
    caches::{APPLIED, Caches, api_resource},
    context::Context,
    error::Error,
    groups::{self, GroupWorker},
    lenient, observe, reconcile,
    schemas::{self, SchemaWorker},
    standby::StandbyWorker,
    topics::TopicWorker,
    users::{self, UserWorker},
    watch_state::ALL,
    workers,
};
use futures::{
    FutureExt, Stream, StreamExt,
    channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded},
    future::{BoxFuture, join_all, join3, join5},
};
use k8s_openapi::api::core::v1::Secret;
use klamm_operator_api::{Cluster, ConsumerGroup, Schema, User};
use klamm_plan::cluster::{Names, names};
use kube::{
    Api, Resource, ResourceExt,
    api::DynamicObject,
    core::PartialObjectMeta,
    runtime::{
        applier,
        controller::{self, Action},
        reflector::ObjectRef,
        watcher,
    },
};
use std::{convert::Infallible, fmt::Debug, hash::Hash, sync::Arc, time::Duration};
use tokio::{sync::watch, task::JoinSet};
use tracing::debug;

const CLUSTER_LABEL: &str = "klamm.dev/cluster";

/// Time for which changes are collected into one reconciliation.
const DEBOUNCE: Duration = Duration::from_millis(50);

/// The objects to reconcile.
#[derive(Clone)]
struct Queues {
    clusters: UnboundedSender<ObjectRef<Cluster>>,
    /// Clusters whose Topics have to be reconciled.
    topics: UnboundedSender<Names>,
    connect: connect::Queues,
    /// Clusters whose Users have to be reconciled.
    users: UnboundedSender<Names>,
    /// Clusters whose Schemas have to be reconciled.
    schemas: UnboundedSender<Names>,
    /// Clusters whose ConsumerGroups have to be reconciled.
    groups: UnboundedSender<Names>,
    standbys: UnboundedSender<Names>,
}

/// Reconciles the Clusters and Topics of the watched namespaces until the shutdown.
pub(crate) async fn run(context: Arc<Context>, stopping: watch::Receiver<bool>) {
    let ((clusters, changed_clusters), (topics, changed_topics)) = (unbounded(), unbounded());
    let ((users, changed_users), (schemas, changed_schemas)) = (unbounded(), unbounded());
    let (groups, changed_groups) = unbounded();
    let (standbys, changed_standbys) = unbounded();
    let (connect, connect_controllers) = connect::controllers(&context, stopping.clone());
    let queues = Queues { clusters, topics, connect, users, schemas, groups, standbys };

    // A Cluster at rest reads the nodes with its next reconciliation.
    let nodes = || watcher(Api::all(context.client.clone()), watcher::Config::default().page_size(PAGE_SIZE));
    let mut all = vec![follow(&context.caches.nodes, ALL, nodes, |_| {})];
    for namespace in &context.namespaces {
        all.extend(watches(&context, namespace, &queues));
    }
    let watches = join_all(all);

    let controllers = async {
        context.caches.loaded().await;
        join5(
            connect_controllers,
            reconcile_clusters(Arc::clone(&context), changed_clusters, stopping.clone()),
            workers::run::<TopicWorker>(&context, changed_topics, stopping.clone()),
            join3(
                workers::run::<SchemaWorker>(&context, changed_schemas, stopping.clone()),
                workers::run::<GroupWorker>(&context, changed_groups, stopping.clone()),
                workers::run::<StandbyWorker>(&context, changed_standbys, stopping.clone()),
            ),
            workers::run::<UserWorker>(&context, changed_users, stopping),
        )
        .await;
    };
    tokio::select! {
        _ = watches => {} // they never end
        () = controllers => {}
    }
}

/// Kubernetes checks the rights of a watch only at its start. So the watch of Clusters resumes this often, which shows
/// that the Role of a namespace is gone.
const RIGHTS_CHECK_SECONDS: u32 = 20;

/// Returns the watches of all kinds. Each fills its cache and adds what it concerns to the queues.
fn watches<'a>(context: &'a Context, namespace: &'a str, queues: &Queues) -> Vec<BoxFuture<'a, ()>> {
    let caches = &context.caches;
    let ours = || watcher::Config::default().labels("app.kubernetes.io/managed-by=klamm-operator");
    let labelled = || watcher::Config::default().labels(CLUSTER_LABEL);
    let all = || watcher::Config::default().page_size(PAGE_SIZE);

    let clusters = move || lenient::watch(api(context, namespace), all().timeout(RIGHTS_CHECK_SECONDS));
    let topics = move || lenient::watch(api(context, namespace), all());
    let connectors = move || lenient::watch(api(context, namespace), all());
    let schemas = move || lenient::watch(api(context, namespace), all());
    let users = move || lenient::watch(api(context, namespace), all());
    let groups = move || lenient::watch(api(context, namespace), all());
    let pods = move || watcher(api(context, namespace), labelled());
    let claims = move || watcher(api(context, namespace), labelled());
    let secrets = move || watcher(api(context, namespace), all());
    let mut watches = vec![
        follow(&caches.clusters, namespace, clusters, cluster_changed(caches, queues)),
        caches.topics.follow(namespace, topics, topics_changed(caches, queues)).boxed(),
        follow(&caches.connectors, namespace, connectors, queues.connect.connector_changed(caches)),
        follow(&caches.schemas, namespace, schemas, schema_changed(queues)),
        follow(&caches.users, namespace, users, user_changed(queues)),
        follow(&caches.groups, namespace, groups, group_changed(queues)),
        follow(&caches.pods, namespace, pods, part_changed(queues)),
        follow(&caches.claims, namespace, claims, part_changed(queues)),
        follow(&caches.secrets, namespace, secrets, secret_changed(caches, queues)),
    ];

    for kind in APPLIED {
        let Some(cache) = caches.objects(kind) else { continue };
        let resource = api_resource(kind);
        let api: Api<DynamicObject> = match namespace {
            ALL => Api::all_with(context.client.clone(), &resource),
            name => Api::namespaced_with(context.client.clone(), name, &resource),
        };
        watches.push(follow(cache, namespace, move || watcher(api.clone(), ours()), part_changed(queues)));
    }
    watches
}

fn follow<'a, K, S>(
    cache: &'a Cache<K>,
    scope: &'a str,
    start: impl Fn() -> S + Send + Sync + 'a,
    changed: impl Fn(&K) + Send + Sync + 'a,
) -> BoxFuture<'a, ()>
where
    K: Resource + Clone + Send + Sync + 'static,
    K::DynamicType: Clone + Eq + Hash + Send + Sync,
    S: Stream<Item = watcher::Result<watcher::Event<K>>> + Send + 'a,
{
    cache.follow(scope, start, changed).boxed()
}

/// Topics and Users wait for their Cluster to become ready, so changes of its status trigger them too.
fn cluster_changed<'a>(caches: &'a Caches, queues: &Queues) -> impl Fn(&Cluster) + use<'a> {
    let Queues { clusters, topics, users, schemas, groups, standbys, connect } = queues.clone();
    move |cluster| {
        let _ = clusters.unbounded_send(ObjectRef::from_obj(cluster)); // fails only during the shutdown
        let _ = users.unbounded_send(names(cluster));
        let _ = schemas.unbounded_send(names(cluster));
        let _ = groups.unbounded_send(names(cluster));
        let _ = standbys.unbounded_send(names(cluster));
        connect.cluster_changed(caches, &names(cluster));
        let _ = topics.unbounded_send(names(cluster));
    }
}

fn topics_changed<'a>(caches: &'a Caches, queues: &Queues) -> impl Fn(Names) + use<'a> {
    let Queues { topics, users, connect, .. } = queues.clone();
    move |cluster| {
        if caches.topics.take_has_other_readers(&cluster) {
            let _ = users.unbounded_send(cluster.clone());
            connect.cluster_changed(caches, &cluster);
        }
        connect.add_tables(&cluster.namespace, &cluster.cluster);
        drop(topics.unbounded_send(cluster));
    }
}

fn schema_changed(queues: &Queues) -> impl Fn(&Schema) + use<> {
    let queue = queues.schemas.clone();
    move |schema| drop(queue.unbounded_send(schemas::cluster_of(schema)))
}

fn group_changed(queues: &Queues) -> impl Fn(&ConsumerGroup) + use<> {
    let queue = queues.groups.clone();
    move |group| drop(queue.unbounded_send(groups::cluster_of(group)))
}

fn user_changed(queues: &Queues) -> impl Fn(&User) + use<> {
    let users = queues.users.clone();
    move |user| drop(users.unbounded_send(users::cluster_of(user)))
}

/// A Secret concerns the Clusters and Users that own it or refer to it.
fn secret_changed<'a>(caches: &'a Caches, queues: &Queues) -> impl Fn(&PartialObjectMeta<Secret>) + use<'a> {
    let (Queues { clusters, users, connect, .. }, user_changed) = (queues.clone(), user_changed(queues));
    move |secret| {
        let (namespace, name) = (&secret.metadata.namespace, secret.name_any());
        caches.forget_outdated_secret(namespace.as_deref().unwrap_or_default(), &name);
        connect.secret_changed(caches, namespace.as_ref(), &name);
        let owns = |cluster: &Cluster| {
            secret.labels().get(CLUSTER_LABEL) == cluster.metadata.name.as_ref()
                || secret
                    .owner_references()
                    .iter()
                    .any(|owner| Some(&owner.uid) == cluster.metadata.uid.as_ref())
        };
        let is_concerned = |one: &Cluster| {
            one.metadata.namespace == *namespace && (owns(one) || observe::refers_to_secret(one, &name))
        };
        for cluster in caches.clusters.store().state_filter(is_concerned) {
            let _ = clusters.unbounded_send(ObjectRef::from_obj(&*cluster));
            let _ = users.unbounded_send(names(&cluster));
        }
        let is_concerned =
            |user: &User| user.metadata.namespace == *namespace && users::uses_secret(user, &name);
        caches.users.store().state_filter(is_concerned).iter().for_each(|user| user_changed(user));
    }
}

/// An object belongs to the Cluster in its label.
fn part_changed<K: ResourceExt>(queues: &Queues) -> impl Fn(&K) + use<K> {
    let Queues { clusters, connect, .. } = queues.clone();
    move |object| {
        let (Some(name), Some(namespace)) = (object.labels().get(CLUSTER_LABEL), object.namespace()) else {
            return;
        };
        let _ = clusters.unbounded_send(ObjectRef::new(name).within(&namespace));
        connect.part_changed(&namespace, name);
    }
}

async fn reconcile_clusters(
    context: Arc<Context>,
    changed: UnboundedReceiver<ObjectRef<Cluster>>,
    stopping: watch::Receiver<bool>,
) {
    let store = context.caches.clusters.store().clone();
    let config = controller::Config::default().debounce(DEBOUNCE).concurrency(16);
    let reconcile = |cluster, context| in_own_task(reconcile::cluster(cluster, context)).boxed();
    let queue = until_stopped(changed, stopping);
    applier(reconcile, reconcile::cluster_failed, Arc::clone(&context), store, queue, config)
        .for_each(|done| async {
            debug!(?done, "Cluster reconciled");
            if let Some(names) = deleted(done) {
                context.forget(&names).await;
            }
        })
        .await;
}

/// Runs a reconciliation in its own task, so that it delays nothing else. The task ends when the future is dropped.
async fn in_own_task<T: Send + 'static>(reconciliation: impl Future<Output = T> + Send + 'static) -> T {
    let mut task = JoinSet::new();
    task.spawn(reconciliation);
    match task.join_next().await {
        Some(Ok(outcome)) => outcome,
        Some(Err(error)) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        _ => std::future::pending().await, // the runtime is shutting down
    }
}

/// Ends the queue at the shutdown. Running reconciliations then finish.
fn until_stopped<K: Resource<DynamicType = ()>>(
    queue: UnboundedReceiver<ObjectRef<K>>,
    mut stopping: watch::Receiver<bool>,
) -> impl Stream<Item = Result<ObjectRef<K>, Infallible>> {
    queue.map(Ok).take_until(async move { drop(stopping.wait_for(|stop| *stop).await) })
}

/// Returns the names of the Cluster if it does not exist any more.
fn deleted(
    done: Result<(ObjectRef<Cluster>, Action), controller::Error<Error, Infallible>>,
) -> Option<Names> {
    let Err(controller::Error::ObjectNotFound(cluster)) = done else { return None };
    Some(Names { namespace: cluster.namespace.unwrap_or_default(), cluster: cluster.name })
}

fn api<K>(context: &Context, namespace: &str) -> Api<K>
where
    K: Resource<Scope = k8s_openapi::NamespaceResourceScope, DynamicType = ()> + Clone + Debug,
{
    match namespace {
        ALL => Api::all(context.client.clone()),
        name => Api::namespaced(context.client.clone(), name),
    }
}
