//! Chooses new replicas with the algorithms of the operator and the controller. This file does no I/O.

use anyhow::{Context, bail};
use klamm_balance::{Goal, Placement};
use klamm_sdk::{LogDir, Metadata, PartitionKey};
use klamm_types::BrokerId;
use std::collections::BTreeMap;

/// Each goal takes one round, and a full disk some more.
const ROUNDS_MAX: usize = 32;

pub type Replicas = BTreeMap<PartitionKey, Vec<BrokerId>>;

pub struct Layout {
    pub replicas: Replicas,
    /// The size of each partition's largest replica.
    pub sizes: BTreeMap<PartitionKey, u64>,
    /// The running brokers.
    brokers: Vec<klamm_balance::Broker>,
}

pub fn largest_replicas(directories: &[LogDir]) -> BTreeMap<PartitionKey, u64> {
    let mut sizes = BTreeMap::new();
    for (key, size) in directories.iter().flat_map(|directory| &directory.replicas) {
        let largest = sizes.entry(key.clone()).or_default();
        *largest = (*size).max(*largest);
    }
    sizes
}

impl Layout {
    pub fn new(metadata: &Metadata, directories: &[LogDir]) -> Self {
        let broker = |one: &klamm_sdk::Broker| {
            let own = directories.iter().filter(|directory| directory.broker == one.id);
            let free_bytes = own.filter_map(|directory| directory.free_bytes).max().unwrap_or(0);
            let rack = one.rack.as_deref().map(str::to_owned);
            klamm_balance::Broker { id: one.id, rack, free_bytes, is_leaving: false }
        };
        let replicas =
            metadata.partitions().map(|(topic, one)| ((topic.name.clone(), one.index), one.replicas.clone()));
        let brokers = metadata.brokers.iter().map(broker).collect();
        Self { replicas: replicas.collect(), sizes: largest_replicas(directories), brokers }
    }

    /// Gives each of these partitions `count` replicas, and keeps as many as possible.
    pub fn resize(&self, partitions: &[PartitionKey], count: usize) -> anyhow::Result<Replicas> {
        let mut placement = Placement::default();
        self.brokers.iter().for_each(|broker| placement.add_broker(broker.id, broker.rack.as_deref(), true));
        self.replicas.values().for_each(|replicas| placement.add_partition(replicas));
        let mut targets = Replicas::new();
        for (key, replicas) in partitions.iter().filter_map(|key| self.replicas.get_key_value(key)) {
            let resized = match replicas.len() <= count {
                true => placement.extend(replicas, count),
                false => placement.resize(replicas, replicas, count),
            };
            let too_few = || format!("{count} replicas need {count} brokers, and {} run", self.brokers.len());
            targets.insert(key.clone(), resized.with_context(too_few)?);
        }
        Ok(targets)
    }

    /// Returns rounds of moves. Those of one round fit on the disks at the same time.
    pub fn solve(&self, leaving: &[BrokerId], goal: Goal) -> anyhow::Result<Vec<Replicas>> {
        let mut brokers = self.brokers.clone();
        for id in leaving {
            if brokers.iter().all(|broker| broker.id != *id) {
                if !self.replicas.values().any(|replicas| replicas.contains(id)) {
                    bail!("broker {id} does not run and has no replica; `klamm cluster` lists the brokers");
                }
                brokers.push(klamm_balance::Broker { id: *id, ..Default::default() });
            }
        }
        brokers.iter_mut().for_each(|broker| broker.is_leaving = leaving.contains(&broker.id));
        let keys: Vec<&PartitionKey> = self.replicas.keys().collect();
        let partition = |(key, replicas): (&PartitionKey, &Vec<BrokerId>)| klamm_balance::Partition {
            replicas: replicas.clone(),
            bytes: self.sizes.get(key).copied().unwrap_or(0),
            ..Default::default()
        };
        let mut partitions: Vec<_> = self.replicas.iter().map(partition).collect();
        let mut rounds = Vec::new();
        while rounds.len() < ROUNDS_MAX {
            let mut round = Replicas::new();
            for next in klamm_balance::solve(&brokers, &partitions, goal) {
                let moved = &mut partitions[next.partition];
                for broker in &mut brokers {
                    let size_in =
                        |replicas: &[BrokerId]| u64::from(replicas.contains(&broker.id)) * moved.bytes;
                    let freed = broker.free_bytes.saturating_add(size_in(&moved.replicas));
                    broker.free_bytes = freed.saturating_sub(size_in(&next.replicas));
                }
                moved.replicas.clone_from(&next.replicas);
                round.insert(keys[next.partition].clone(), next.replicas);
            }
            if round.is_empty() {
                break;
            }
            rounds.push(round);
        }
        if let Some(stuck) =
            partitions.iter().position(|one| one.replicas.iter().any(|id| leaving.contains(id)))
        {
            let (topic, index) = keys[stuck];
            bail!(
                "no other broker can take the replica of {topic}-{index}; start or add a broker, add space, or \
                 run `klamm cluster reassign {topic} --replicas N` with a lower number"
            );
        }
        Ok(rounds)
    }
}
