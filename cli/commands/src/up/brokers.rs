//! All brokers of the cluster: start, supervision and stop.

use super::{broker::Broker, settings::Access};
use crate::{
    local::{Folder, stop_brokers, stop_companions},
    output,
};
use futures::future::{join_all, select_all, try_join_all};
use klamm_plan::cluster::ValidatedCluster;
use klamm_types::BrokerId;
use std::{process::ExitStatus, time::Duration};

/// A start can take long: a broker that was killed recovers its logs first.
const START_MAX: Duration = Duration::from_secs(120);

/// A broker that fails sooner after its start is not started again.
const LIFETIME_MIN: Duration = Duration::from_secs(5);

pub struct Brokers {
    folder: Folder,
    access: Access,
    running: Vec<Broker>,
}

impl Brokers {
    pub fn new(folder: Folder, access: Access) -> Self {
        Self { folder, access, running: Vec::new() }
    }

    pub async fn start(&mut self, cluster: &ValidatedCluster) -> anyhow::Result<()> {
        stop_companions(&self.folder)?; // of a run whose brokers were killed
        for (_, id) in cluster.brokers() {
            self.running.push(Broker::start(&mut self.folder, cluster, id, &self.access).await?);
        }
        Ok(())
    }

    pub async fn wait_until_ready(&mut self) -> anyhow::Result<()> {
        try_join_all(self.running.iter_mut().map(|broker| broker.wait_until_ready(START_MAX))).await.map(drop)
    }

    /// Starts brokers again that have crashed while others run, as Kubernetes would. Returns once all brokers have been stopped.
    pub async fn supervise(&mut self, cluster: &ValidatedCluster) -> anyhow::Result<()> {
        while !self.running.is_empty() {
            let (status, index, _) =
                select_all(self.running.iter_mut().map(|broker| Box::pin(broker.wait()))).await;
            let broker = self.running.remove(index);
            self.folder.set_pid(broker.id, None)?;
            let status = status?;
            if status.success() {
                output::progress(format_args!("broker {} was stopped", broker.id));
            } else {
                self.restart(&broker, status, cluster).await?;
            }
        }
        Ok(())
    }

    async fn restart(
        &mut self,
        broker: &Broker,
        status: ExitStatus,
        cluster: &ValidatedCluster,
    ) -> anyhow::Result<()> {
        let error = broker.unexpected_exit(status);
        let was_killed = status.code().is_none();
        if self.running.is_empty() || (!was_killed && broker.age() < LIFETIME_MIN) {
            return Err(error);
        }
        output::progress(format_args!("{error}; starting it again"));
        self.running.push(Broker::start(&mut self.folder, cluster, broker.id, &self.access).await?);
        Ok(())
    }

    pub async fn stop(mut self) -> anyhow::Result<()> {
        if !self.running.is_empty() {
            output::progress("\nstopping the cluster");
        }
        let companions = stop_companions(&self.folder);
        self.running.iter().for_each(Broker::send_terminate);
        let ids: Vec<_> = self.running.iter().map(|broker| broker.id).collect();
        let stopped = join_all(self.running.into_iter().map(Broker::wait_until_stopped)).await;
        ids.into_iter().try_for_each(|id| self.folder.set_pid(id, None))?;
        self.folder.reload()?;
        stop_brokers(&self.folder).and(companions)?; // those that `revive` has started
        stopped.into_iter().collect()
    }
}

/// Starts the brokers that a running cluster has lost, and leaves them running.
pub async fn revive(mut folder: Folder, lost: &[BrokerId]) -> anyhow::Result<()> {
    folder.path = folder.path.canonicalize()?;
    let mut brokers =
        lost.iter().map(|id| Broker::spawn(&mut folder, *id)).collect::<anyhow::Result<Vec<_>>>()?;
    for broker in &mut brokers {
        broker.wait_until_ready(START_MAX).await?;
        output::line(format_args!(
            "broker {} has joined the running cluster, with its earlier settings",
            broker.id
        ))?;
    }
    Ok(())
}
