//! The processes of a cluster with nodes of Klamm and of Apache Kafka, on loopback, each in its own folder.

use super::beside::PATIENCE;
use anyhow::{Context, Result, bail, ensure};
use klamm_launcher::{Cluster, Kind, Member, Topology, unused_address};
use std::collections::BTreeMap;
use std::fs;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const SETTINGS: &str = "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=6000
replica.lag.time.max.ms=7000
default.replication.factor=2
min.insync.replicas=1
offsets.topic.replication.factor=2
offsets.topic.num.partitions=2
transaction.state.log.replication.factor=2
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=2
group.initial.rebalance.delay.ms=0";

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Role {
    /// The only voter, without partitions.
    Controller,
    /// A broker that observes the quorum.
    Broker,
    /// The only voter, also a broker.
    Both,
}

/// A running cluster. Dropping it stops the processes.
pub struct Mixed {
    bin: PathBuf,
    pub nodes: Cluster,
}

impl Mixed {
    /// Formats and starts the nodes, of which one votes. `bin` has Kafka's tools.
    pub fn start(folder: &Path, bin: &Path, nodes: Vec<(i32, Kind, Role)>) -> Result<Mixed> {
        let mut topology = Topology { members: Vec::new(), static_quorum: false };
        for (id, _, role) in &nodes {
            let votes = *role != Role::Broker;
            let clients = (*role != Role::Controller).then(unused_address).transpose()?;
            let controllers = votes.then(unused_address).transpose()?;
            topology.members.push(Member { id: *id, clients, controllers, votes });
        }
        let kinds: BTreeMap<i32, Kind> = nodes.into_iter().map(|(id, kind, _)| (id, kind)).collect();

        let mut nodes = Cluster::new(folder, topology, |id| kinds[&id].clone())?;
        nodes.format(&["--release-version", "4.3"], |_| SETTINGS.to_owned())?;
        nodes.start()?;
        Ok(Mixed { bin: bin.to_owned(), nodes })
    }

    /// Polls until the condition holds.
    pub fn until(&self, what: &str, mut so: impl FnMut() -> Result<bool>) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        while !so()? {
            ensure!(Instant::now() < deadline, "not within {} s: {what}", PATIENCE.as_secs());
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok(())
    }

    /// Returns true if the metadata of node `id` lists these brokers.
    pub fn lists(&self, id: i32, brokers: &[i32]) -> bool {
        let told = self.shell(&format!("kcat -L -m 2 -b {}", self.nodes.address(id))).unwrap_or_default();
        brokers.iter().all(|one| told.contains(&format!("broker {one} at")))
    }

    /// Waits until the metadata of node `through` shows exactly `members` in the ISR of all partitions of a topic, and one of them as leader.
    pub fn until_in_sync(&self, through: i32, topic: &str, members: &[i32]) -> Result<()> {
        let mut told = String::new();
        let settled = self.until("the in-sync replicas", || {
            let script = format!("kcat -L -m 2 -t {topic} -b {}", self.nodes.address(through));
            told = self.shell(&script).unwrap_or_default();
            // partition 0, leader 1, replicas: 1,2, isrs: 1,2
            let partitions: Vec<&str> =
                told.lines().map(str::trim).filter(|line| line.starts_with("partition ")).collect();
            let in_sync = |line: &&str| {
                let isr = line.split_once("isrs: ").map_or("", |(_, isr)| isr);
                let mut isr: Vec<i32> = isr.split(',').filter_map(|id| id.trim().parse().ok()).collect();
                isr.sort_unstable();
                isr == members && !line.contains("leader -1")
            };
            Ok(!partitions.is_empty() && partitions.iter().all(in_sync))
        });
        settled.with_context(|| format!("{topic} is to have the in-sync replicas {members:?}\n{told}"))
    }

    /// Creates a topic with a replica assignment such as `1:2,2:1`, and waits until its partitions are in sync.
    pub fn create(&self, through: i32, topic: &str, assignment: &str, brokers: &[i32]) -> Result<()> {
        let address = self.nodes.address(through);
        self.shell(&format!(
            "kafka-topics --bootstrap-server {address} --create --topic {topic} --replica-assignment {assignment}"
        ))?;
        self.until_in_sync(through, topic, brokers)
    }

    /// Writes each number once. An error if one is not acknowledged.
    pub fn write(&self, through: i32, topic: &str, numbers: RangeInclusive<u32>, acks: &str) -> Result<()> {
        let (first, last) = numbers.into_inner();
        self.shell(&format!(
            "seq {first} {last} | sed 's/.*/&:&/' | kcat -P -b {} -t {topic} -K: -X acks={acks} \
             -X enable.idempotence={} -X topic.partitioner=murmur2_random",
            self.nodes.address(through),
            acks == "all"
        ))?;
        Ok(())
    }

    /// Returns the numbers in a topic, sorted.
    pub fn read(&self, through: i32, topic: &str) -> Result<Vec<u32>> {
        let script = format!("kcat -C -b {} -t {topic} -o beginning -e -q", self.nodes.address(through));
        let mut numbers: Vec<u32> = self.shell(&script)?.lines().map(str::parse).collect::<Result<_, _>>()?;
        numbers.sort_unstable();
        Ok(numbers)
    }

    /// Waits until the first segments of a topic's partitions are equal on these nodes, byte by byte, and not empty.
    pub fn same_files(&self, topic: &str, nodes: &[i32], partitions: u32) -> Result<()> {
        for partition in 0..partitions {
            let file = format!("data/{topic}-{partition}/00000000000000000000.log");
            self.until(&format!("{file} is equal on {nodes:?}"), || {
                let logs = nodes.iter().map(|id| Ok(fs::read(self.nodes[*id].folder().join(&file))?));
                let logs: Vec<Vec<u8>> = logs.collect::<Result<_>>()?;
                Ok(!logs[0].is_empty() && logs.windows(2).all(|pair| pair[0] == pair[1]))
            })?;
        }
        Ok(())
    }

    /// Runs a shell script with Kafka's tools on the path and returns its output.
    pub fn shell(&self, script: &str) -> Result<String> {
        let path = std::env::var("PATH").unwrap_or_default();
        let output = Command::new("timeout")
            .args(["-k", "1", "120", "bash", "-c", &format!("set -o pipefail; {script}")])
            .env("PATH", format!("{}:{path}", self.bin.display()))
            .stdin(Stdio::null())
            .output()?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        if !output.status.success() {
            bail!("$ {script}\n{text}{}", String::from_utf8_lossy(&output.stderr));
        }
        Ok(text)
    }
}
