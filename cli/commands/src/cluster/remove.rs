//! `klamm cluster remove`. It takes the operator's steps, and each only if it is still missing, so that a second call
//! completes one that was interrupted.
//!
//! 1. The replicas move to other brokers.
//! 2. The node loses its vote while it still runs, because the quorum may need it to commit that.
//! 3. The user stops a broker. One that runs would register again, and it still gets replicas of new topics.
//! 4. The node is unregistered.

use super::{
    moves::{Layout, Replicas},
    nodes::{self, Attempt, repeat},
    progress, reassign,
};
use crate::output::{self, Format};
use anyhow::{bail, ensure};
use clap::Args;
use klamm_balance::Goal;
use klamm_client::ClientError;
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, ConfigResource, Reassignment};
use klamm_settings::keys;
use klamm_types::BrokerId;
use serde_json::json;
use std::collections::BTreeSet;

#[derive(Args)]
pub struct Arguments {
    /// Id of the node
    node: i32,
    /// Limit the bytes per second that each broker copies, until the moves are complete
    #[arg(long, value_name = "BYTES", value_parser = clap::value_parser!(i64).range(1..))]
    throttle: Option<i64>,
    /// Exit when the node can be stopped; a second call then unregisters it
    #[arg(long)]
    no_wait: bool,
}

struct Removal<'a> {
    cluster: &'a Cluster,
    node: BrokerId,
    throttle: Option<i64>,
}

pub async fn run(cluster: &Cluster, arguments: &Arguments, format: Format) -> anyhow::Result<()> {
    let node = BrokerId(arguments.node);
    let removal = Removal { cluster, node, throttle: arguments.throttle };

    let voters = repeat(cluster, async || removal.check().await).await?;
    repeat(cluster, async || removal.drain().await).await?;
    repeat(cluster, async || removal.take_vote().await).await?;
    if voters.contains(&node) && voters.len() == 3 {
        output::progress(
            "The two voters that remain tolerate no failure. \
             A controller becomes the third with controller.quorum.auto.join.enable=true.",
        );
    }

    if arguments.no_wait && removal.is_running().await? {
        let text = format!(
            "node {node} has no replicas and no vote: stop it, keep its disk, and run this command again"
        );
        return output::done(format, text, &json!({"node": node.0, "removed": false}));
    }

    repeat(cluster, async || removal.await_stop().await).await?;
    repeat(cluster, async || removal.take_vote().await).await?; // a restart meanwhile may have given it back
    repeat(cluster, async || removal.unregister().await).await?;
    output::done(format, format_args!("node {node} removed"), &json!({"node": node.0, "removed": true}))
}

impl Removal<'_> {
    /// Refuses what cannot succeed, before any replica moves. Returns the voters.
    async fn check(&self) -> anyhow::Result<Attempt<Vec<BrokerId>>> {
        let node = self.node;
        let voters: Vec<_> = self.cluster.quorum().await?.voters().map(|voter| voter.id).collect();
        ensure!(
            voters != [node],
            "node {node} is the only voter: first start a controller with controller.quorum.auto.join.enable=true"
        );

        let metadata = nodes::all_topics(self.cluster).await?;
        if let Some(broker) = metadata.brokers.first() {
            let settings = self.cluster.configs(&ConfigResource::Broker(broker.id)).await?;
            let control = settings.iter().find(|entry| entry.name == keys::KLAMM_CONTROL_LISTENER.name);
            ensure!(
                control.and_then(|entry| entry.value.as_deref()).is_none_or(str::is_empty),
                "the operator runs this cluster, and would undo the removal: lower the replicas of the Cluster instead"
            );
        }

        // Nothing lists a stopped controller without a vote, or the replicas of a broker that was unregistered.
        let exists = metadata.partitions().any(|(_, partition)| partition.replicas.contains(&node))
            || nodes::is_known(self.cluster, node).await?
            || self.unregister_controller().await?;
        ensure!(exists, nodes::unknown(node));

        Ok(Attempt::Done(voters))
    }

    async fn drain(&self) -> anyhow::Result<Attempt<()>> {
        let (cluster, node) = (self.cluster, self.node);
        let running = cluster.reassignments().await?;
        let metadata = nodes::all_topics(cluster).await?;

        let mut own = metadata.partitions().filter(|(_, one)| one.replicas.contains(&node)).peekable();
        if own.peek().is_none() {
            return Ok(Attempt::Done(()));
        }
        if let Some((topic, partition)) = own.find(|(_, one)| one.leader.is_none()) {
            bail!(
                "{}-{} has no leader, so its records cannot be copied: start its brokers, or delete the topic",
                topic.name,
                partition.index
            );
        }

        // A partition that moves has its old and its new replicas, so a plan would rest on wrong ones.
        let mut moving = Replicas::new();
        for (key, Reassignment { mut replicas, adding, removing }) in running {
            ensure!(
                !adding.contains(&node) || self.is_running().await?,
                "{}-{} is moving to node {node}, which is down: use `klamm cluster reassignments --cancel`",
                key.0,
                key.1
            );
            if replicas.contains(&node) {
                replicas.retain(|id| !removing.contains(id));
                moving.insert(key, replicas);
            }
        }
        if !moving.is_empty() {
            output::progress(format_args!("Waiting for {}.", output::counted(moving.len(), "reassignment")));
            progress::wait(cluster, &moving).await?;
            return Ok(Attempt::Again);
        }

        let layout = Layout::new(&metadata, &cluster.log_dirs().await?);
        let rounds = layout.solve(&[node], Goal::Drain)?;
        let moved: BTreeSet<_> = rounds.iter().flat_map(Replicas::keys).collect();
        output::progress(format_args!("Moving {} off node {node}.", output::counted(moved.len(), "replica")));

        reassign::execute(cluster, &layout, &rounds, self.throttle).await?;
        Ok(Attempt::Again)
    }

    /// Also ends the node's registration as a controller. Without that it does not join again by itself.
    async fn take_vote(&self) -> anyhow::Result<Attempt<()>> {
        let node = self.node;
        let quorum = self.cluster.quorum().await?;

        if let Some(voter) = quorum.voters().find(|voter| voter.id == node) {
            let members = nodes::members(&quorum);
            if let Some(awaited) = members.awaited_before_removal(node, |voter| members.is_replaced(voter)) {
                return Ok(Attempt::Wait(format!(
                    "Waiting for voter {awaited}, which the metadata quorum needs."
                )));
            }

            match self.cluster.remove_voter(node, voter.directory).await {
                Err(error) if error.code() == Some(ErrorCode::VoterNotFound) => return Ok(Attempt::Again),
                removed => removed?,
            }
            output::progress(format_args!("Node {node} is no longer a voter."));
        }

        match self.unregister_controller().await {
            Err(error) if error.code() == Some(ErrorCode::InvalidRequest) => Ok(Attempt::Again), // it votes again
            unregistered => Ok(unregistered.map(|_| Attempt::Done(()))?),
        }
    }

    /// Returns true if it was registered. Beside Apache Kafka before 4.4, that registration stays for ever.
    async fn unregister_controller(&self) -> Result<bool, ClientError> {
        let harmless = [ErrorCode::ControllerIdNotRegistered, ErrorCode::UnsupportedVersion];

        match self.cluster.unregister_controller(self.node).await {
            Err(ClientError::NotServed { .. }) => Ok(false),
            Err(error) if error.code().is_some_and(|code| harmless.contains(&code)) => Ok(false),
            unregistered => unregistered.map(|()| true),
        }
    }

    async fn await_stop(&self) -> anyhow::Result<Attempt<()>> {
        // first, so that the drain also sees the last topic that the broker got
        let is_running = self.is_running().await?;

        Ok(match self.drain().await? {
            Attempt::Done(()) if is_running => {
                Attempt::Wait(format!("Stop node {} now, and keep its disk until it is removed.", self.node))
            }
            attempt => attempt,
        })
    }

    async fn unregister(&self) -> anyhow::Result<Attempt<()>> {
        ensure!(!self.is_running().await?, "node {} runs again: stop it, and repeat this command", self.node);

        match self.cluster.unregister_broker(self.node).await {
            // A new topic gets a replica on a stopped broker if the others are too few.
            Err(error) if error.code() == Some(ErrorCode::BrokerIdNotRegistered) => self.drain().await,
            unregistered => Ok(unregistered.map(|()| Attempt::Again)?),
        }
    }

    /// Returns true if the node serves as a broker.
    async fn is_running(&self) -> anyhow::Result<bool> {
        Ok(self.cluster.brokers().await?.iter().any(|broker| broker.id == self.node && !broker.fenced))
    }
}
