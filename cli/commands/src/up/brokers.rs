//! All brokers of a cluster: their start, and the wait until they are in sync.

use super::{
    admin_settings,
    broker::{self, Broker},
    deployment::Deployment,
    retention,
};
use crate::{
    down::has_majority,
    local::{Folder, pause},
    output::{self, Format},
};
use anyhow::{Context, bail, ensure};
use futures::future::try_join_all;
use klamm_client::Settings;
use klamm_operator_api::Role;
use klamm_sdk::{Cluster, Partition};
use klamm_types::BrokerId;
use std::time::{Duration, Instant};

const WAIT_MAX: Duration = Duration::from_secs(120);
const INTERVAL: Duration = Duration::from_millis(200);
/// A member of the quorum fetches twice a second.
const BEHIND_MAX: Duration = Duration::from_secs(2);

/// Starts the brokers of the Cluster that do not run, with new settings.
pub async fn start_missing(deployment: &mut Deployment) -> anyhow::Result<Vec<Broker>> {
    let missing = deployment.folder.stopped();
    for id in &missing {
        configure(deployment, *id)?;
        if !deployment.record.options.is_temporary && !broker::is_formatted(&deployment.folder, *id) {
            broker::format(&deployment.folder, *id).await?;
        }
    }

    deployment.folder.write()?; // from here on, added brokers may get records
    missing.into_iter().map(|id| Broker::spawn(&mut deployment.folder, id)).collect()
}

/// Writes the settings for the next start of a broker.
pub fn configure(deployment: &Deployment, id: BrokerId) -> anyhow::Result<()> {
    let mut settings = deployment.broker_settings(id)?;
    retention::keep_defaults(&deployment.folder, id, &mut settings);
    broker::write_settings(&deployment.folder, id, &settings)
}

pub async fn wait_until_ready(brokers: &mut [Broker]) -> anyhow::Result<()> {
    try_join_all(brokers.iter_mut().map(Broker::wait_until_ready)).await.map(drop)
}

/// Starts the brokers that a running cluster has lost, with the settings of their last start.
pub async fn revive(folder: &mut Folder, format: Format) -> anyhow::Result<()> {
    let mut lost: Vec<BrokerId> = folder.stopped();
    lost.retain(|id| broker::is_formatted(folder, *id));
    if lost.is_empty() {
        return Ok(());
    }

    let mut brokers = lost.iter().map(|id| Broker::spawn(folder, *id)).collect::<anyhow::Result<Vec<_>>>()?;
    wait_until_ready(&mut brokers).await?;
    wait_until_in_sync(folder).await?;
    if format == Format::Json {
        return Ok(());
    }
    lost.iter().try_for_each(|id| output::line(format_args!("broker {id} has joined the running cluster")))
}

/// Starts one stopped broker, and waits for as much as the other stopped ones allow.
pub async fn revive_one(folder: &mut Folder, id: BrokerId) -> anyhow::Result<()> {
    folder.node(id)?;
    if !folder.stopped().contains(&id) {
        output::progress(format_args!("broker {id} is already running"));
        return Ok(());
    }

    let mut broker = Broker::spawn(folder, id)?;
    if !has_majority(folder) {
        output::progress(format_args!("broker {id} will be ready when the metadata quorum has a majority"));
        return Ok(());
    }

    broker.wait_until_ready().await?;
    if folder.stopped().is_empty() {
        wait_until_in_sync(folder).await?;
    }
    Ok(())
}

/// A broker that is ready may not know yet that the others are. A new topic would then get too few replicas.
pub async fn wait_until_all_known(folder: &Folder) -> anyhow::Result<()> {
    let admin = admin_settings(folder)?;
    let count = admin.bootstrap.len();

    for address in admin.bootstrap.iter().filter(|_| count > 1) {
        let settings = Settings { bootstrap: vec![address.clone()], ..admin.clone() };
        let client = Cluster::new(klamm_world::real::world(), settings);
        let check = async || {
            let known = client.metadata(Some(&[])).await?.brokers.len();
            ensure!(known >= count, "only {known} of {count} brokers have joined the cluster");
            Ok(())
        };
        retry(folder, check).await?;
    }
    Ok(())
}

/// Returns when any one broker can stop without taking the only current copy of records or metadata with it.
pub async fn wait_until_in_sync(folder: &Folder) -> anyhow::Result<()> {
    let admin = admin_settings(folder)?;
    // Each broker is asked, because one may not know yet that a replica has left the ISR.
    for id in folder.running().into_keys() {
        let node = folder.node(BrokerId(id))?;
        if !node.has(Role::Broker) {
            continue;
        }

        let bootstrap = vec![("127.0.0.1".to_owned(), node.ports.brokers)];
        let client = Cluster::new(klamm_world::real::world(), Settings { bootstrap, ..admin.clone() });
        retry(folder, async || check_in_sync(&client).await.context("the brokers run, but are not in sync"))
            .await?;
    }
    Ok(())
}

async fn check_in_sync(client: &Cluster) -> anyhow::Result<()> {
    let metadata = client.metadata(None).await?;
    let is_behind = |one: &Partition| one.leader.is_none() || one.has_replica_out_of_sync();
    if let Some(topic) = metadata.topics.iter().find(|topic| topic.partitions.iter().any(is_behind)) {
        bail!("replicas of topic {} are behind", topic.name);
    }

    let quorum = client.quorum().await?;
    match quorum.voters().find(|voter| voter.behind.is_none_or(|behind| behind > BEHIND_MAX)) {
        Some(voter) => bail!("voter {} is behind", voter.id),
        None => Ok(()),
    }
}

/// Repeats a step until it succeeds. Returns its last error after [`WAIT_MAX`].
pub async fn retry(folder: &Folder, mut step: impl AsyncFnMut() -> anyhow::Result<()>) -> anyhow::Result<()> {
    let began = Instant::now();
    unless_one_exits(folder, async {
        loop {
            match step().await {
                Err(_) if began.elapsed() < WAIT_MAX => tokio::time::sleep(pause(began)).await,
                outcome => return outcome,
            }
        }
    })
    .await
}

/// Ends a wait when a broker exits. Nobody else can start it, because this call has the lock.
pub async fn unless_one_exits(
    folder: &Folder,
    wait: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<()> {
    let mut wait = std::pin::pin!(wait);
    loop {
        for id in folder.stopped() {
            if folder.node(id)?.pid.is_some() && broker::is_formatted(folder, id) {
                return Err(broker::unexpected_exit(id, &folder.home(id)));
            }
        }
        if let Ok(outcome) = tokio::time::timeout(INTERVAL, &mut wait).await {
            return outcome;
        }
    }
}
