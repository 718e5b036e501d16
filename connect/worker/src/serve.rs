//! The start and the stop of a worker.

use crate::{
    Checked, Loggers,
    files::NewConnector,
    group::Group,
    rest::{self, Routes},
    settings::{Address, clients},
    status::{self, Publisher},
    supervisor::{Share, supervise},
    worker::{Health, Worker},
};
use klamm_connect_api::{Error, Result};
use klamm_connect_state::Configs;
use klamm_types::Backoff;
use std::{future::pending, sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

/// The worker ends if it reaches no broker in this time after its start.
const START_MAX: Duration = Duration::from_secs(60);
/// The time for the last statuses, and the time to leave the group.
const FAREWELL_MAX: Duration = Duration::from_secs(3);

/// Runs a worker until `stop` is cancelled and its tasks have stored their offsets.
pub async fn serve(checked: Checked, loggers: Loggers, stop: CancellationToken) -> Result<(), String> {
    let Checked { settings, plugins, connectors } = checked;
    let mut listeners = Vec::new();
    let addresses = settings.listeners().into_iter().map(|address| (address, Routes::All));
    for (address, routes) in
        addresses.chain(settings.metrics_listener().map(|address| (address, Routes::Metrics)))
    {
        let (listener, port) = rest::bind(&address).await?;
        listeners.push((listener, routes, Address { port, ..address }));
    }
    let worker = Arc::new(Worker::new(settings.id(&listeners[0].2), settings, plugins, loggers)?);
    for (listener, routes, _) in listeners {
        tokio::spawn(rest::listen(listener, routes, worker.clone()));
    }
    match stop.run_until_cancelled(start(&worker, &connectors)).await {
        Some(started) => started.map_err(|error| error.to_string())?,
        None => return Ok(()),
    }
    tokio::spawn(crate::loggers::follow(worker.clone()));
    run(&worker, &stop).await
}

async fn start(worker: &Worker, connectors: &[NewConnector]) -> Result<()> {
    let (began, mut last) = (Instant::now(), String::new());
    let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_millis(500));
    loop {
        match open(worker, connectors).await {
            Err(Error::Retriable(cause))
                if worker.cluster_id.get().is_some() || began.elapsed() < START_MAX =>
            {
                if cause != last {
                    tracing::warn!(cause, "the worker waits for the brokers of bootstrap.servers");
                }
                last = cause;
                sleep(worker.next_pause(&mut backoff)).await;
            }
            outcome => return outcome,
        }
    }
}

async fn open(worker: &Worker, connectors: &[NewConnector]) -> Result<()> {
    let metadata = worker.cluster.metadata(Some(&[])).await.map_err(clients::error)?;
    worker.cluster_id.get_or_init(|| metadata.cluster_id.unwrap_or_default().to_string());
    worker.check_is_no_standby().await?;
    tokio::try_join!(worker.configs.open(), worker.statuses.open(), worker.offsets.open())?;
    worker.learn_of_restore().await?;

    for NewConnector { name, config, target } in connectors {
        let is_new = !worker.configs.read().connectors().contains_key(name);
        let target = is_new.then(|| Configs::put_target(name, target.unwrap_or_default()));
        worker
            .configs
            .write(&Vec::from_iter(target.into_iter().chain([Configs::put_connector(name, config)])))
            .await?;
    }
    Ok(())
}

/// The supervisor and the group run in one task. So the group never sees a job that is started but not yet listed.
async fn run(worker: &Arc<Worker>, stop: &CancellationToken) -> Result<(), String> {
    let (share, running) = (watch::Sender::new(Share::none()), watch::Sender::default());
    let (mut group, mut publisher, mut outcome) = (Group::of(worker), Publisher::default(), Ok(()));
    let take_part = async {
        if let Some(group) = &mut group {
            outcome = Err(group.take_part(&share, &running).await);
            stop.cancel();
        } else {
            share.send_replace(Share::All);
            status::set_health(worker, Health::Healthy);
        }
        pending::<()>().await;
    };
    tokio::select! {
        () = supervise(worker, share.subscribe(), &running, stop) => {}
        () = take_part => {}
        () = publisher.run(worker) => {}
    }
    // The other workers notice the end without these, only later.
    let _ = timeout(FAREWELL_MAX, publisher.publish(worker)).await;
    if let Some(group) = group {
        let _ = timeout(FAREWELL_MAX, group.leave()).await;
    }
    tracing::info!("the worker has stopped");
    outcome
}
