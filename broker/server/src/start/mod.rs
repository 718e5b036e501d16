//! The start of a broker: from the settings to a broker that serves clients.

#[cfg(feature = "program")]
pub(crate) mod check;
mod directories;
pub mod error;
mod namespace;
#[cfg(test)]
mod quorum_tests;
#[cfg(test)]
mod replication_tests;
pub mod running;

use crate::{
    api::{ClientService, HttpProducer, QUORUM, RefusalService, SERVED, Scope, TopicRequests},
    background::{self, certificates, compaction, peer_clocks},
    listeners::{self, BoundListener, dynamic as dynamic_listeners},
    membership::registration::{self, NodeRegistrations},
    operator_service::{self, ControlService},
    publish::Publisher,
    replicate::{self, isr_changes},
    state::{Broker, CheckMemory, ClusterClock, Node, host_info::HostInfo},
    status::{
        health::BrokerHealth,
        http,
        process_status::{ProcessStatus, Stage},
    },
};
use error::StartError;
use klamm_auth::tls::{self, Members};
use klamm_broker_controller::{self as controller, Controller, ControllerChannel, Peers, leader_balancing};
use klamm_metadata::{
    FeatureRange,
    decide::{
        BUCKET_FEATURE, LATE_PARTITIONS_LEVEL, Registration, STEPS_FEATURE, TRANSIT_FEATURE,
        UNDELETE_FEATURE, allows_periodic_flush, broker_feature, join_feature,
    },
};
use klamm_net::{Budget, Service, ShutdownSignal, serve};
use klamm_partition::{LogDirs, Shards, trace::FirstBytes};
use klamm_settings::{Key, Settings, keys};
use klamm_storage::LogDir;
use klamm_tiering::Stores;
use klamm_types::{BrokerEpoch, Str};
use klamm_world::World;
use running::Running;
use std::{sync::Arc, time::Duration};
use tokio::sync::{Notify, mpsc};

/// The default of `klamm.memory.budget.bytes` is one part in this many of the process's memory.
const BUDGET_SHARE: u64 = 4;

/// The maximum of the default budget.
const BUDGET_BYTES_MAX: u64 = 1 << 30;

/// The longest wait for the controller's response to ISR changes. Leaders propose them again afterwards.
const ALTER_MAX: Duration = Duration::from_secs(2);

/// Starts a broker on formatted log directories. Returns when it serves clients.
///
/// # Errors
/// See [`StartError`].
pub async fn start(world: World, settings: Settings, host_info: &HostInfo) -> Result<Running, StartError> {
    start_with_stores(world, settings, host_info, Stores::default()).await
}

/// Like [`start`], for a broker with a bucket or a restore.
///
/// # Errors
/// See [`StartError`].
pub async fn start_with_stores(
    world: World,
    settings: Settings,
    host_info: &HostInfo,
    stores: Stores,
) -> Result<Running, StartError> {
    crate::standby::check_settings(&settings).map_err(|error| StartError::Failed(error.to_string()))?;
    let clock = ClusterClock::new(Arc::clone(&world.clock));
    let world = World { clock: clock.clone(), ..world };
    let (shutdown, admin_shutdown) = (ShutdownSignal::default(), ShutdownSignal::default());
    let status = ProcessStatus::new(settings.node_id());
    if let Some(listener) = bind_admin_listener(&world, &settings, keys::KLAMM_HTTP_LISTENER).await? {
        let health = Arc::new(BrokerHealth::new(Arc::clone(&status)));
        let serving = http::serve(world.clone(), listener, health, admin_shutdown.clone());
        world.spawn.spawn("http", Box::pin(serving));
    }
    let members = Members::of_certificate(world.disk.as_ref(), &settings)?;
    namespace::check(world.disk.as_ref(), &settings, host_info, members.as_ref())?;
    certificates::start_for_node(&world, &settings, &status, &admin_shutdown);
    wait_for_format(&world, &settings, &status, members.clone(), &admin_shutdown).await?;
    let budget = Budget::new(budget_bytes(&settings, host_info));
    let bound = listeners::bind(&world, &settings, &budget, host_info, &shutdown).await?;
    let registry_socket = bind_admin_listener(&world, &settings, keys::KLAMM_REGISTRY_LISTENER).await?;

    // a broker that is alone works all the same
    if let Err(error) = tls::check_own_certificates(world.disk.as_ref(), &settings) {
        tracing::error!(%error, "other brokers with the same truststore cannot replicate from this one");
    }
    // this can refuse the start, so it comes before the directories lose their mark of a clean shutdown
    let peers = Peers::new(&world, &settings)?;
    let dirs = directories::open(&world, &settings)?;
    let keeps_flushes =
        allows_periodic_flush(&settings) && controller::last_ran_kafka(world.disk.as_ref(), &settings);
    let metadata = controller::metadata_directory(&settings);
    let metadata_dir = dirs.iter().find(|dir| dir.device().path() == metadata).expect("directories() has it");
    let for_members = bound.iter().filter(|one| one.for_members).filter_map(|one| one.context.tls.clone());
    status.node_certificate.register(for_members, peers.connectors_with_node_certificate());
    status.node_certificate.update(world.disk.as_ref(), &settings);
    let (controller, driver) =
        Controller::open(world.clone(), metadata_dir, &settings, peers.clone(), quorum_endpoints(&bound))
            .await?;
    let for_partitions = directories::count_for_partitions(&settings, &dirs);
    let mut registrations = node_registrations(&world, &settings, &bound, &dirs[..for_partitions]);
    if stores.own.is_some() {
        registrations.broker.features.push(FeatureRange { name: UNDELETE_FEATURE.into(), min: 0, max: 1 });
        registrations.broker.features.push(FeatureRange {
            name: BUCKET_FEATURE.into(),
            min: 0,
            max: LATE_PARTITIONS_LEVEL,
        });
    }
    if stores.transit.is_some() {
        registrations.broker.features.push(FeatureRange { name: TRANSIT_FEATURE.into(), min: 0, max: 1 });
    }
    dirs.iter().for_each(|dir| {
        let leftovers = dir.leftovers();
        world.spawn.spawn("leftovers", world.spawn.blocking(Box::new(move || leftovers.run())));
    });
    let dirs = LogDirs::new(dirs)
        .with_partitions_in_first(for_partitions)
        .with_lazy_threshold(settings.read(keys::KLAMM_LOG_LAZY_OPEN_THRESHOLD));
    let shards = Shards::start(&world, settings.node_id(), dirs, world.spawn.cores());
    shards.outbox().has_bucket.store(stores.own.is_some(), std::sync::atomic::Ordering::Relaxed);
    status.set_logs(Arc::clone(shards.dirs()));
    let heartbeats = ControllerChannel::new(world.clone(), &settings, controller.clone(), peers.clone());
    let cluster_id = Str::from(controller.meta().cluster_id.as_str());
    let apis = SERVED.iter().chain(QUORUM).map(|(key, _)| *key);
    let node = Node::new(world.clone(), clock, settings, cluster_id, peers, apis);
    let contexts = bound.iter().map(|one| Arc::clone(&one.context)).collect();
    let broker =
        Arc::new(Broker::new(node, controller, shards, budget, contexts, &TopicRequests).with_stores(stores));
    status.set_broker(Arc::clone(&broker));
    let monitored: Arc<dyn klamm_monitor::Host> = broker.clone();
    klamm_monitor::history::start(&monitored, &shutdown, &admin_shutdown);

    let (fail, mut failed) = mpsc::channel(1);
    let (publisher, new_fetchers) = Publisher::new(Arc::clone(&broker));
    let publisher = Arc::new(publisher);
    let driver_publisher = Arc::clone(&publisher);
    let driver_failed = fail.clone();
    let driving = async move {
        if let Err(error) = driver.run(driver_publisher).await {
            let _ = driver_failed.try_send(format!("the metadata log: {error}")); // the broker may be stopping
        }
    };
    start_metadata_thread(&world, driving);
    let addresses = bound.iter().map(|one| (one.context.name.clone(), one.address)).collect();
    // Voters must reach each other before there is an active controller to register with.
    let (for_controllers, for_clients): (Vec<_>, Vec<_>) = bound.into_iter().partition(|one| one.controller);
    serve_listeners(&broker, for_controllers, members.clone());
    peer_clocks::start(&broker, &shutdown);
    klamm_monitor::checks::start(&monitored, status.clone(), &shutdown);
    let controller = &broker.controller;
    let fencing = Arc::clone(controller.broker_sessions()).run(controller.clone(), shutdown.clone());
    world.spawn.spawn("fencing", Box::pin(fencing));
    let settings = broker.node.settings.clone();
    let balancing = leader_balancing::run(world.clone(), settings, controller.clone(), shutdown.clone());
    world.spawn.spawn("leader_balancing", Box::pin(balancing));
    broker.spawn_until("voters", &shutdown, crate::membership::voters::run);
    let mut registration = registration::start(&broker, heartbeats, registrations, &shutdown, fail);
    tokio::select! {
        biased;
        // Without its controller the broker is never unfenced. So a failed disk ends the process here too.
        Some(reason) = failed.recv() => return Err(StartError::Failed(reason)),
        unfenced = registration.unfenced() => unfenced.map_err(StartError::Registration)?,
    }
    if broker.shards.is_opening() {
        broker.spawn_until("open logs", &shutdown, |_| publisher.open_remaining_logs());
    }
    if keeps_flushes {
        broker.spawn_until("keep periodic flush", &shutdown, crate::membership::periodic_flush::keep);
    }
    Box::pin(peer_clocks::check_before_serving(&broker)).await;
    if broker.node.settings.is_broker() {
        tokio::select! {
            biased;
            Some(reason) = failed.recv() => return Err(StartError::Failed(reason)),
            checked = Box::pin(async {
                klamm_tiering::import(&*broker).await;
                crate::standby::begin(&broker).await?;
                crate::state::protection::check_inherited(&broker.node.settings, &broker.metadata.image())
            }) => checked.map_err(StartError::Failed)?,
        }
    }
    replicate::start(&broker, new_fetchers, &shutdown);
    crate::transit::cleanup::start(&broker, &shutdown);
    start_isr_changes(&broker, &shutdown);
    background::start(&broker, &shutdown);
    crate::membership::isolation::start(&broker, &shutdown);
    compaction::start(&broker, &shutdown);
    klamm_monitor::lag::start_sampling(&monitored, &shutdown);
    crate::repair::start(&broker, &shutdown);
    start_bucket(&broker, &shutdown);
    crate::undelete::start(&broker, &shutdown);
    crate::standby::start(&broker, &shutdown);
    certificates::start(&broker, &shutdown).await;
    let producer = Arc::new(HttpProducer::new(Arc::clone(&broker)));
    crate::registry::start(&broker, registry_socket, &for_clients, members.as_ref(), producer, &shutdown);
    serve_listeners(&broker, for_clients, members);
    crate::demotion::start(&broker, &shutdown);
    klamm_monitor::checks::start_probes(&monitored, status.clone(), &shutdown);
    start_dynamic_listeners(&broker, host_info, &shutdown);
    status.set_stage(Stage::Serving);
    Ok(Running { broker, addresses, failed, shutdown, admin_shutdown, status, registration })
}

/// A node that is only a controller is ready before it has imported a backup. It has no clients to keep out, and the
/// import needs brokers, which are usually started after their controllers are ready.
fn start_bucket(broker: &Arc<Broker>, shutdown: &ShutdownSignal) {
    if broker.node.settings.is_broker() {
        return klamm_tiering::start(broker.clone(), shutdown);
    }

    let signal = shutdown.clone();
    broker.spawn_until("import", shutdown, |broker| async move {
        klamm_tiering::import(&*broker).await;
        klamm_tiering::start(broker, &signal);
    });
}

/// The driver of the metadata log blocks if its disk hangs, so it has a thread. It ends with the runtime, whose timers
/// it uses.
fn start_metadata_thread(world: &World, driving: impl Future<Output = ()> + Send + 'static) {
    let (mut alive, runtime_ended) = tokio::sync::oneshot::channel::<()>();
    world.spawn.spawn("metadata thread", Box::pin(async move { alive.closed().await }));

    let task = async move {
        tokio::select! {
            biased;
            _ = runtime_ended => {}
            () = driving => {}
        }
    };
    world.spawn.thread("klamm-metadata".to_owned(), Box::pin(task));
}

fn start_dynamic_listeners(broker: &Arc<Broker>, host_info: &HostInfo, shutdown: &ShutdownSignal) {
    let shared = Arc::clone(broker);
    let serve = move |listener| serve_listeners(&shared, vec![listener], None);
    let running = dynamic_listeners::run(Arc::clone(broker), host_info.clone(), shutdown.clone(), serve);
    broker.node.world.spawn.spawn("dynamic listeners", Box::pin(running));
}

/// Starts the task that sends the ISR changes of this broker's leaders to the active controller.
fn start_isr_changes(broker: &Arc<Broker>, shutdown: &ShutdownSignal) {
    let sender = Arc::clone(broker);
    isr_changes::start(broker, shutdown, move |request| {
        let broker = Arc::clone(&sender);
        async move {
            let deadline = broker.node.now().plus(broker.controller.stretch(ALTER_MAX));
            let response = broker.channel.request(&request, deadline).await;
            response.inspect_err(|error| tracing::warn!(%error, "ISRs cannot be changed now")).ok()
        }
    });
}

/// The part of the budget in which requests are read.
fn budget_bytes(settings: &Settings, host_info: &HostInfo) -> usize {
    let configured = Some(settings.read(keys::KLAMM_MEMORY_BUDGET_BYTES)).filter(|bytes| *bytes > 0);
    let bytes = configured.unwrap_or_else(|| (host_info.memory_bytes / BUDGET_SHARE).min(BUDGET_BYTES_MAX));
    CheckMemory::leaves_of(usize::try_from(bytes).unwrap_or(usize::MAX))
}

/// Binds the listener of HTTP, of the control service or of the registry. Returns `None` if it is not configured.
async fn bind_admin_listener(
    world: &World,
    settings: &Settings,
    key: Key<Option<Str>>,
) -> Result<Option<Box<dyn klamm_world::Listener>>, StartError> {
    let Some(text) = settings.read(key) else { return Ok(None) };
    let setting = key.name;
    let (host, port) = text.rsplit_once(':').unwrap_or((text.as_str(), ""));
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let address = world.network.resolve(host, port.parse().unwrap_or_default()).await;
    let address = address.map_err(|error| StartError::Address { setting, value: text.to_string(), error })?;
    let listener = world.network.listen_as(host, address);
    listener.map(Some).map_err(|error| StartError::Bind { setting, address, error })
}

/// Serves the control service if it is configured. If the log directory is empty, waits until the operator has formatted it.
async fn wait_for_format(
    world: &World,
    settings: &Settings,
    status: &Arc<ProcessStatus>,
    members: Option<Members>,
    shutdown: &ShutdownSignal,
) -> Result<(), StartError> {
    let Some(listener) = bind_admin_listener(world, settings, keys::KLAMM_CONTROL_LISTENER).await? else {
        return Ok(());
    };
    let members = members.ok_or(StartError::NoIdentity)?;
    if settings.read(keys::KLAMM_TLS_TRUST_FILE).is_none() {
        return Err(StartError::NoIdentity);
    }
    let acceptor = tls::acceptor(world.disk.as_ref(), settings)?;
    status.node_certificate.register([acceptor.clone()], []);
    let formatted = Arc::new(Notify::new());
    let service =
        ControlService::new(world.clone(), settings.clone(), Arc::clone(status), Arc::clone(&formatted));
    let serving = operator_service::serve(listener, acceptor, members, service, shutdown.clone());
    world.spawn.spawn("control", Box::pin(serving));
    let (disk, metadata) = (world.disk.as_ref(), controller::metadata_directory(settings));
    if LogDir::identity(disk, &metadata)?.is_none() {
        status.set_stage(Stage::Unformatted);
        match LogDir::check_empty(disk, &metadata) {
            Ok(()) => tracing::info!("the log directory is empty: waiting for the operator to format it"),
            Err(error) => tracing::error!(%error, "the log directory is neither empty nor formatted"),
        }
        formatted.notified().await;
        status.set_stage(Stage::Starting);
    }
    directories::format_empty(world, settings)
}

fn node_registrations(
    world: &World,
    settings: &Settings,
    bound: &[BoundListener],
    dirs: &[LogDir],
) -> NodeRegistrations {
    let endpoints = |controller: bool| {
        let listeners = bound.iter().filter(|one| one.controller == controller);
        listeners.map(|one| one.endpoint.clone()).collect()
    };
    let incarnation = controller::random_id(world);
    let unregistered = dirs.iter().position(LogDir::is_unregistered);
    let mut broker = Registration {
        id: settings.node_id(),
        incarnation,
        endpoints: endpoints(false),
        rack: settings.read(keys::BROKER_RACK).filter(|rack| !rack.is_empty()),
        directories: dirs.iter().map(|dir| dir.meta().directory_id).collect(),
        previous_epoch: unregistered.map_or_else(|| clean_shutdown_epoch(dirs), Registration::epoch_of_empty),
        ..Registration::of(settings.release)
    };
    broker.features.push(FeatureRange { name: STEPS_FEATURE.into(), min: 0, max: 1 });

    let mut controller =
        Registration { endpoints: endpoints(true), directories: Vec::new(), ..broker.clone() };
    controller.features.extend(broker_feature(settings));
    controller.features.extend(join_feature(settings));
    NodeRegistrations { broker, controller }
}

/// The broker epoch of the last clean shutdown. It is −1 unless all log directories have the same (KIP-966).
fn clean_shutdown_epoch(dirs: &[LogDir]) -> BrokerEpoch {
    let mut epochs = dirs.iter().map(LogDir::clean_epoch);
    let first = epochs.next().flatten();
    first.filter(|first| epochs.all(|other| other == Some(*first))).unwrap_or(BrokerEpoch(-1))
}

/// The addresses at which other controllers reach this node.
pub(crate) fn quorum_endpoints(bound: &[BoundListener]) -> Vec<klamm_quorum::Endpoint> {
    let endpoint = |one: &BoundListener| klamm_quorum::Endpoint {
        listener: one.endpoint.listener.clone(),
        host: one.endpoint.host.clone(),
        port: one.endpoint.port,
    };
    bound.iter().filter(|one| one.controller).map(endpoint).collect()
}

/// Accepts connections on bound listeners.
pub(crate) fn serve_listeners(broker: &Arc<Broker>, listeners: Vec<BoundListener>, members: Option<Members>) {
    for listener in listeners {
        broker.monitor.add_listener(&listener.context, listener.address, &listener.authentication);
        let scope = if listener.controller { Scope::Controller } else { Scope::Broker };
        let members = members.clone().filter(|_| listener.for_members);
        let authentication = listener.authentication;
        background::revocation::watch_sessions(broker, &authentication, &listener.context.shutdown);
        let certificates = background::revocation::watch_certificates(broker, &listener.context);
        let (shared, world) = (Arc::clone(broker), broker.node.world.clone());
        let (socket, first_bytes) = FirstBytes::watch(listener.socket, &broker.node.tracer, &world.clock);
        let service = move |peer: klamm_net::Peer| -> Box<dyn Service> {
            // Members must stay connected, or nobody could delete a wrong revocation.
            if members.is_none()
                && let Err(error) = klamm_auth::tls::check_certificate(&*shared, &peer)
            {
                return Box::new(RefusalService::new(error.to_string()));
            }
            match &members {
                Some(members) if !members.contains(peer.identity.as_ref()) => {
                    Box::new(RefusalService::non_member(&peer))
                }
                members => match authentication.session(&peer, members.is_some()) {
                    Ok(session) => {
                        let first_byte = first_bytes.claim(peer.address);
                        let certificate = members.is_none().then(|| certificates.register(&peer)).flatten();
                        let service = ClientService::new(Arc::clone(&shared), peer, session, scope);
                        Box::new(service.with_first_byte(first_byte).with_certificate(certificate))
                    }
                    Err(error) => Box::new(RefusalService::new(error.to_string())),
                },
            }
        };
        let serving = serve(world.clone(), socket, listener.context, service);
        world.spawn.spawn("listener", Box::pin(serving));
    }
}
