//! Startup and shutdown of the process.

use crate::{
    Options,
    autoscaling::Autoscaling,
    context::Context,
    health::{self, Health},
    lease::Lease,
    metrics::Metrics,
    watch,
};
use anyhow::{Context as _, Result, bail};
use futures::{FutureExt, future::join};
use hyper::Request;
use kube::{
    Client, Config,
    client::{Body, ClientBuilder},
};
use std::{sync::Arc, time::Duration};
use tokio::{
    signal::unix::{SignalKind, signal},
    sync::watch as channel,
};
use tower::util::MapRequestLayer;
use tracing::info;

/// Time after which a silent connection to the API server is closed, so that the list of a watch cannot hang. The
/// server ends each watch before it, after 290 s.
const SILENCE_MAX: Duration = Duration::from_secs(330);

/// Runs the operator until SIGTERM, SIGINT or the loss of the Lease.
///
/// # Errors
/// Fails if Kubernetes cannot be reached, the HTTP port is in use, or the Lease is lost.
pub async fn run(options: Options) -> Result<()> {
    let metrics = Arc::new(Metrics::default());
    let (client, namespace, identity) = kubernetes(&options, &metrics).await?;

    let listener = klamm_world::real::listen(options.http_listener)
        .with_context(|| format!("cannot listen on {}", options.http_listener))?;
    let health = Arc::new(Health { metrics, contexts: Default::default() });
    let http = tokio::spawn(health::serve(listener, Arc::clone(&health)));

    let (stop, stopping) = channel::channel(false);
    tokio::spawn(signals(stop.clone()));
    let lease = Lease::new(client.clone(), namespace.clone(), identity.clone());
    let outcome = tokio::select! {
        outcome = lead(&options, &namespace, client.clone(), identity, &lease, &health, stopping.clone()) => outcome,
        () = shutdown_deadline(stopping) => Ok(()), // it has no Lease yet, or its controllers are still stopping
    };
    lease.release().await;
    http.abort();
    info!("stopped");
    outcome
}

/// Returns a client, the operator's namespace and its name in the Lease.
async fn kubernetes(options: &Options, metrics: &Arc<Metrics>) -> Result<(Client, String, String)> {
    let mut config = Config::infer().await.context("found neither a KUBECONFIG nor a service account")?;
    (config.read_timeout, config.reset_reader_on_write) = (Some(SILENCE_MAX), true);
    let namespace = options.namespace.clone().unwrap_or_else(|| config.default_namespace.clone());
    let identity = options.identity.clone().or_else(|| std::env::var("HOSTNAME").ok());
    let metrics = Arc::clone(metrics);
    let count = MapRequestLayer::new(move |request: Request<Body>| {
        metrics.requested(request.method(), request.uri());
        request
    });
    let client = ClientBuilder::try_from(config)?.with_layer(&count).build();
    Ok((client, namespace, identity.unwrap_or_else(|| "klamm-operator".to_owned())))
}

/// Waits for the Lease, then reconciles until the shutdown.
async fn lead(
    options: &Options,
    namespace: &str,
    client: Client,
    identity: String,
    lease: &Lease,
    health: &Health,
    stopping: channel::Receiver<bool>,
) -> Result<()> {
    let autoscaling = Autoscaling::bind(options, client.clone(), namespace, &identity).await?;
    let since = lease.acquire().await;
    let metrics = &health.metrics;
    metrics.lead();
    let namespaces = options.namespaces(namespace);
    info!(?namespaces, version = env!("CARGO_PKG_VERSION"), "holding the Lease; reconciling");
    let registry = options.image_registry.clone();
    let context = Context::new(client, registry, namespace.to_owned(), identity, Arc::clone(metrics));
    let context = Arc::new(context.watching(namespaces).with_assigned_ids(options.assigned_user_id));
    health.contexts.get_or_init(|| vec![Arc::clone(&context)]);
    let watched = watch::run(Arc::clone(&context), stopping.clone());
    let controllers = join(watched, autoscaling.run(context, stopping.clone())).map(drop);
    tokio::select! {
        () = controllers => Ok(()),
        holder = lease.keep(since) => bail!("lost the Lease to {holder}"),
    }
}

async fn signals(stop: channel::Sender<bool>) {
    let (Ok(mut terminate), Ok(mut interrupt)) =
        (signal(SignalKind::terminate()), signal(SignalKind::interrupt()))
    else {
        return; // Only SIGKILL stops the process then, which is safe at any time.
    };
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    info!("stopping");
    let _ = stop.send(true);
}

/// Resolves [`SHUTDOWN_MAX`] after the shutdown was requested.
async fn shutdown_deadline(mut stopping: channel::Receiver<bool>) {
    if stopping.wait_for(|stop| *stop).await.is_err() {
        std::future::pending::<()>().await; // the sender is gone, so no shutdown can be requested
    }
    tokio::time::sleep(SHUTDOWN_MAX).await;
}

/// Time for running reconciliations to finish after a shutdown request. They can be interrupted at any time.
const SHUTDOWN_MAX: Duration = Duration::from_secs(5);
