//! Runs the schema registry of `registry/server` in this broker, if `klamm.registry.listener` is set.

mod anonymous;
mod host;

use crate::{
    listeners::{BoundListener, is_internal},
    state::{Broker, Node},
};
use klamm_auth::tls::Members;
use klamm_net::ShutdownSignal;
use klamm_registry_server::{
    Frontend, Registry, State,
    produce::{ProduceAccess, ProduceHost},
};
use klamm_settings::keys;
use klamm_types::Mono;
use klamm_world::Listener;
use std::sync::Arc;

pub fn new_state(node: &Node) -> Option<Arc<State>> {
    // A separate controller has the setting only to protect the registry's topic.
    let is_on = node.settings.is_broker() && node.settings.read(keys::KLAMM_REGISTRY_LISTENER).is_some();
    is_on.then(|| Arc::new(State::new(node.world.clone(), node.metrics.registry_metrics.clone())))
}

pub fn of(broker: &Arc<Broker>) -> Option<Registry> {
    Some(Registry::new(Arc::clone(broker.registry.as_ref()?), broker.clone()))
}

/// `listeners` are those that are not for controllers.
pub fn start(
    broker: &Arc<Broker>,
    socket: Option<Box<dyn Listener>>,
    listeners: &[BoundListener],
    members: Option<&Members>,
    producer: Arc<dyn ProduceHost>,
    shutdown: &ShutdownSignal,
) {
    let Node { world, settings, .. } = &broker.node;
    let produces = settings.read(keys::KLAMM_HTTP_PRODUCE_ENABLE);
    if produces && socket.is_none() && settings.is_broker() {
        tracing::warn!("klamm.http.produce.enable opens no port without klamm.registry.listener");
    }

    let Some((registry, socket)) = of(broker).zip(socket) else { return };
    let names: Vec<&str> = listeners.iter().map(|one| one.context.name.as_str()).collect();
    let named = settings.read(keys::KLAMM_REGISTRY_SECURITY_LISTENER).filter(|name| !name.trim().is_empty());
    let listener = listeners.iter().find(|one| match &named {
        Some(name) => one.context.name.eq_ignore_ascii_case(name.trim()),
        None => !is_internal(settings, &names, &one.context.name),
    });
    let listener = listener.expect("the settings have a listener for clients, and the one that they name");
    let (address, secured_like) = (socket.local_address().ok(), &listener.context.name);
    let produce = produces.then(|| {
        let mut for_clients =
            listeners.iter().filter(|one| !is_internal(settings, &names, &one.context.name));
        let is_ambiguous = named.is_none() && for_clients.any(|one| anonymous::has_login(settings, one));
        let anonymous_refusal = anonymous::refusal(secured_like, listener.address, address, is_ambiguous);
        ProduceAccess { host: producer, anonymous_refusal }
    });
    let frontend = Frontend {
        produce,
        context: Arc::clone(&listener.context),
        authentication: listener.authentication.clone(),
        members: members.filter(|_| listener.for_members).cloned(),
        allowed_hosts: settings
            .read(keys::KLAMM_REGISTRY_ALLOWED_HOSTS)
            .filter(|list| !list.trim().is_empty()),
    };
    tracing::info!(address = address.map(tracing::field::display), %secured_like, "the schema registry serves");
    world.spawn.spawn("registry log", Box::pin(registry.clone().follow(shutdown.clone())));
    world.spawn.spawn("registry", Box::pin(registry.listen(socket, frontend)));
}

/// Keeps a broker that has handed over its partitions, until the operator's Service no longer leads to its registry.
pub async fn drain(broker: &Broker, shutdown_began: Mono) {
    let has_operator = broker.node.settings.read(keys::KLAMM_CONTROL_LISTENER).is_some();
    if let Some(state) = broker.registry.as_ref().filter(|_| has_operator) {
        tracing::info!("the broker stays until the schema registry gets no new connections");
        broker.linger.begin();
        state.drain(shutdown_began).await;
    }
}
