//! The suite `beside`: clusters with brokers of Klamm and of Apache Kafka, first under Kafka's controller, then under Klamm's.

use super::mixed::{Mixed, Role};
use super::{Run, Summary};
use anyhow::{Context, Result, ensure};
use klamm_launcher::{Kind, Signal};
use std::path::Path;
use std::time::{Duration, Instant};

const CONTROLLER: i32 = 100;
const KAFKA: i32 = 1;
const KLAMM: i32 = 2;

/// Runs the suite. `klamm` is the path of `klamm-broker`, `jars` the class path of Apache Kafka.
pub fn run(run: &mut Run, klamm: &Path, jars: &str) -> Result<()> {
    let (klamm, kafka) = (Kind::Klamm(klamm.to_owned()), Kind::Kafka(jars.to_owned()));
    for (controller, name) in [(&kafka, "Kafka's controller"), (&klamm, "Klamm's controller")] {
        let began = Instant::now();
        let folder = run.folder.join("beside").join(controller.name());
        // Klamm has no controller-only nodes.
        let (id, role) = match controller {
            Kind::Kafka(_) => (CONTROLLER, Role::Controller),
            Kind::Klamm(_) => (KLAMM, Role::Both),
        };
        let mut nodes = vec![(id, controller.clone(), role), (KAFKA, kafka.clone(), Role::Broker)];
        if id != KLAMM {
            nodes.push((KLAMM, klamm.clone(), Role::Broker));
        }
        let bin = run.folder.join("bin");
        let started = Mixed::start(&folder, &bin, nodes).and_then(|cluster| {
            cluster.until("both brokers are told by each", || {
                Ok([KAFKA, KLAMM].iter().all(|id| cluster.lists(*id, &[KAFKA, KLAMM])))
            })?;
            Ok(cluster)
        });
        let summary = &mut run.summary;
        let Some(cluster) = summary.note(&format!("{name}: brokers of both kinds register"), began, started)
        else {
            continue;
        };
        let mut checks = Checks { cluster, name, summary, written: 0 };
        checks.all(id == CONTROLLER);
    }
    Ok(())
}

/// The checks of one cluster.
struct Checks<'a> {
    cluster: Mixed,
    name: &'a str,
    summary: &'a mut Summary,
    /// The last number written to [`TOPIC`]. All numbers from 1 on are acknowledged.
    written: u32,
}

/// A topic with two partitions, one led by each broker.
const TOPIC: &str = "shared";

impl Checks<'_> {
    /// Runs all checks. `outside` is true if the controller is a node of its own, so that both brokers may stop.
    fn all(&mut self, outside: bool) {
        self.check("what either takes is read through both", Self::write_and_read);
        self.check("groups have their coordinators", Self::groups);
        self.check("transactions have their coordinators", Self::transactions);
        self.check("Kafka's tools move a partition and delete its topic", Self::moves);
        self.check("Kafka's broker is killed and comes back", |this| this.goes(KAFKA, KLAMM, Signal::KILL));
        self.check("Kafka's broker hands over and comes back", |this| this.goes(KAFKA, KLAMM, Signal::TERM));
        if outside {
            self.check("Klamm's broker is killed and comes back", |this| {
                this.goes(KLAMM, KAFKA, Signal::KILL)
            });
            self.check("Klamm's broker hands over and comes back", |this| {
                this.goes(KLAMM, KAFKA, Signal::TERM)
            });
            self.check("Klamm's broker truncates what only it had", |this| this.truncates(KLAMM, KAFKA));
            self.check("Kafka's broker truncates what only it had", |this| this.truncates(KAFKA, KLAMM));
        }
    }

    fn check(&mut self, what: &str, check: impl FnOnce(&mut Self) -> Result<()>) {
        let began = Instant::now();
        let outcome = check(self);
        self.summary.note(&format!("{}: {what}", self.name), began, outcome);
    }

    fn write_and_read(&mut self) -> Result<()> {
        self.cluster.create(KLAMM, TOPIC, "1:2,2:1", &[KAFKA, KLAMM])?;
        self.write(KAFKA)?;
        self.write(KLAMM)?;
        self.read(KAFKA)?;
        self.read(KLAMM)
    }

    /// The hashes of the two group names differ in parity, so the groups are in different partitions of `__consumer_offsets`.
    fn groups(&mut self) -> Result<()> {
        for (group, through) in [("a", KAFKA), ("b", KLAMM)] {
            let script = format!(
                "kafka-console-consumer --bootstrap-server {} --topic {TOPIC} --group {group} --from-beginning \
                 --max-messages {} --timeout-ms 15000 | sort -u | wc -l",
                self.cluster.nodes.address(through),
                self.written
            );
            let count = self.cluster.shell(&script)?;
            ensure!(count.trim() == self.written.to_string(), "group {group} has read {count}");
        }
        for through in [KAFKA, KLAMM] {
            let script = format!(
                "kafka-consumer-groups --bootstrap-server {} --describe --group a --group b",
                self.cluster.nodes.address(through)
            );
            let told = self.cluster.shell(&script)?;
            // GROUP TOPIC PARTITION CURRENT-OFFSET LOG-END-OFFSET LAG …
            let committed: u32 = told
                .lines()
                .map(|line| line.split_whitespace().collect::<Vec<_>>())
                .filter(|words| words.get(1) == Some(&TOPIC))
                .filter_map(|words| words.get(3)?.parse::<u32>().ok())
                .sum();
            ensure!(committed == 2 * self.written, "two groups have committed {committed}:\n{told}");
        }
        Ok(())
    }

    /// Each broker coordinates one of the ids, and leads one of the partitions. kcat adds its partitions itself, and the
    /// leaders add those of the Java client (KIP-890).
    fn transactions(&mut self) -> Result<()> {
        let (topic, address) = ("in-transactions", self.cluster.nodes.address(KLAMM));
        self.cluster.create(KLAMM, topic, "1:2,2:1", &[KAFKA, KLAMM])?;
        for id in ["a", "b"] {
            self.cluster.shell(&format!(
                "seq 100 | sed 's/.*/&:&/' | kcat -P -b {address} -t {topic} -K: -X transactional.id={id} && \
                 kafka-producer-perf-test --bootstrap-server {address} --topic {topic} --num-records 100 \
                 --throughput 100 --payload-monotonic --transactional-id {id} --transaction-duration-ms 1"
            ))?;
        }
        self.cluster
            .until("400 records are committed", || Ok(self.cluster.read(KAFKA, topic)?.len() == 400))?;
        let script =
            format!("kafka-transactions --bootstrap-server {address} list | grep CompleteCommit | cut -f 2");
        let mut coordinators: Vec<_> =
            self.cluster.shell(&script)?.split_whitespace().map(str::to_owned).collect();
        coordinators.sort();
        ensure!(coordinators == ["1", "2"], "the coordinators are {coordinators:?}");
        self.cluster.same_files(topic, &[KAFKA, KLAMM], 2)
    }

    /// Moves a partition from Kafka's broker to Klamm's and back, with a throttle.
    fn moves(&mut self) -> Result<()> {
        let topic = "moved";
        self.cluster.create(KLAMM, topic, "1", &[KAFKA])?;
        self.cluster.write(KAFKA, topic, 1..=1_000, "all")?;
        for to in [KLAMM, KAFKA] {
            let plan = format!(
                r#"{{"version":1,"partitions":[{{"topic":"{topic}","partition":0,"replicas":[{to}]}}]}}"#
            );
            let tool = format!(
                "kafka-reassign-partitions --bootstrap-server {} --reassignment-json-file <(echo '{plan}')",
                self.cluster.nodes.address(KLAMM)
            );
            self.cluster.shell(&format!("{tool} --execute --throttle 50000000"))?;
            self.cluster.until("the tool calls the move complete", || {
                Ok(self.cluster.shell(&format!("{tool} --verify"))?.contains("is completed"))
            })?;
            self.cluster.until_in_sync(to, topic, &[to])?;
            ensure!(
                self.cluster.read(to, topic)? == (1..=1_000).collect::<Vec<_>>(),
                "records are missing on {to}"
            );
        }
        let topics = format!("kafka-topics --bootstrap-server {}", self.cluster.nodes.address(KLAMM));
        self.cluster.shell(&format!("{topics} --delete --topic {topic}"))?;
        self.cluster.until("the topic is gone", || {
            Ok(!self.cluster.shell(&format!("{topics} --list"))?.contains(topic))
        })
    }

    /// Stops and restarts one broker while the other leads.
    fn goes(&mut self, who: i32, other: i32, signal: Signal) -> Result<()> {
        self.cluster.nodes[who].stop(signal)?;
        self.cluster.until_in_sync(other, TOPIC, &[other])?;
        self.write(other)?;
        self.cluster.nodes[who].start()?;
        self.cluster.until_in_sync(other, TOPIC, &[KAFKA, KLAMM])?;
        self.read(who)?;
        self.cluster.same_files(TOPIC, &[KAFKA, KLAMM], 2)
    }

    /// Freezes the follower, writes records with acks=1 that only the leader has, kills the leader, and checks that it truncates them.
    fn truncates(&mut self, leader: i32, follower: i32) -> Result<()> {
        let topic = format!("cut-{leader}");
        self.cluster.create(leader, &topic, &format!("{leader}:{follower}"), &[KAFKA, KLAMM])?;
        self.cluster.write(leader, &topic, 1..=100, "all")?;
        self.cluster.nodes[follower].signal(Signal::STOP)?;
        // The first batch answers the follower's waiting fetch and may still reach it. The second stays on the leader.
        let lonely = self
            .cluster
            .write(leader, &topic, 101..=101, "1")
            .and_then(|()| self.cluster.write(leader, &topic, 102..=200, "1"))
            .and_then(|()| self.cluster.nodes[leader].stop(Signal::KILL));
        self.cluster.nodes[follower].signal(Signal::CONT)?;
        lonely?;
        self.cluster.until_in_sync(follower, &topic, &[follower])?;
        self.cluster.write(follower, &topic, 201..=300, "all")?;
        self.cluster.nodes[leader].start()?;
        self.cluster.until_in_sync(follower, &topic, &[KAFKA, KLAMM])?;
        let read = self.cluster.read(leader, &topic)?;
        let acknowledged = (1..=100).chain(201..=300);
        let missing: Vec<u32> = acknowledged.filter(|one| !read.contains(one)).collect();
        ensure!(missing.is_empty(), "acknowledged records are missing: {missing:?}");
        let lonely = read.iter().filter(|one| (102..=200).contains(*one)).count();
        ensure!(lonely == 0, "{lonely} records are there that only the dead leader had");
        self.cluster.same_files(&topic, &[KAFKA, KLAMM], 1)
    }

    fn write(&mut self, through: i32) -> Result<()> {
        let next = self.written + 1;
        self.written += 1_000;
        self.cluster.write(through, TOPIC, next..=self.written, "all")
    }

    /// Checks that the topic has each acknowledged record once.
    fn read(&self, through: i32) -> Result<()> {
        let read = self.cluster.read(through, TOPIC).context("reading")?;
        let expected: Vec<u32> = (1..=self.written).collect();
        ensure!(
            read == expected,
            "{} records were acknowledged, and {} are there, from {:?} to {:?}",
            expected.len(),
            read.len(),
            read.first(),
            read.last()
        );
        Ok(())
    }
}

/// Time limit for each state of the cluster. Two JVMs may have to start first.
pub const PATIENCE: Duration = Duration::from_secs(180);
