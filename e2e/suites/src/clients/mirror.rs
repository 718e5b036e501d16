//! The suite `mirror`: MirrorMaker 2 copies a topic with old records to Klamm, from Apache Kafka and from Klamm.

use super::{Installed, Run};
use crate::broker::Broker;
use anyhow::{Context, Result, ensure};
use klamm_launcher::{Kind, Process};
use std::fs::{self, File};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

const RECORDS: u32 = 20_000;

/// The default of `retention.ms` would delete records of this age, with `klamm.retention.from=timestamp`.
const AGE: &str = "30 days ago";

/// Two brokers and MirrorMaker start and exchange records within this time, also on a busy machine.
const PATIENCE: Duration = Duration::from_secs(240);

/// Runs the suite. `klamm` is the path of `klamm-broker`.
pub fn run(run: &mut Run, klamm: &Path, installed: &Installed) -> Result<()> {
    let class_path = installed.mirror_maker()?;
    for source in [Kind::Kafka(installed.jars()), Kind::Klamm(klamm.to_owned())] {
        let (began, name) = (Instant::now(), source.name());
        let outcome = copy(run, source, Kind::Klamm(klamm.to_owned()), &class_path);
        run.summary.note(&format!("MirrorMaker copies old records from {name}"), began, outcome);
    }
    Ok(())
}

fn copy(run: &Run, source: Kind, target: Kind, class_path: &str) -> Result<()> {
    let folder = run.folder.join("mirror").join(source.name());
    let often = "log.retention.check.interval.ms=500";
    let source = Broker::start(source, &folder.join("source"), often)?;
    let target =
        Broker::start(target, &folder.join("target"), &format!("{often}\nklamm.retention.from=timestamp"))?;
    let (from, to) = (source.bootstrap(), target.bootstrap());
    let topic = "--topic ledger --partitions 3 --config retention.ms=-1 --config flush.ms=1000";
    shell(run, &format!("kafka-topics --bootstrap-server {from} --create {topic}"))?;
    write(run, &from, "ledger")?;

    let mut mirror = MirrorMaker::start(&folder, class_path, &from, &to)?;
    let is_whole = format!(
        "diff <(kcat -C -b {to} -t source.ledger -e -q | sort -n) <(seq 0 {}) > /dev/null && echo whole || true",
        RECORDS - 1
    );
    until("all records are copied", || {
        mirror.check()?;
        Ok(shell(run, &is_whole)?.contains("whole"))
    })?;
    let settings = "--entity-type topics --entity-name source.ledger --describe";
    let settings = shell(run, &format!("kafka-configs --bootstrap-server {to} {settings}"))?;
    ensure!(settings.contains("retention.ms=-1") && settings.contains("flush.ms=1000"), "{settings}");

    // Retention has also seen the copy once it has deleted the records of a topic with the default retention.
    write(run, &to, "expiring")?;
    until("retention deletes old records", || {
        Ok(shell(run, &format!("kcat -C -b {to} -t expiring -e -q | wc -l"))?.trim() == "0")
    })?;
    ensure!(shell(run, &is_whole)?.contains("whole"), "copied records are missing");
    Ok(())
}

/// Writes the numbers from 0 on, with old timestamps.
fn write(run: &Run, to: &str, topic: &str) -> Result<()> {
    let tool = format!("kafka-verifiable-producer --bootstrap-server {to} --topic {topic}");
    let written = shell(
        run,
        &format!("{tool} --max-messages {RECORDS} --message-create-time $(date -d '{AGE}' +%s000) | tail -1"),
    )?;
    ensure!(written.contains(&format!("\"acked\":{RECORDS}")), "{written}");
    Ok(())
}

fn shell(run: &Run, script: &str) -> Result<String> {
    let output = run.shell(super::CHECK_SECONDS, &format!("set -o pipefail; {script}")).output()?;
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "$ {script}\n{text}{errors}");
    Ok(text)
}

fn until(what: &str, mut condition: impl FnMut() -> Result<bool>) -> Result<()> {
    let deadline = Instant::now() + PATIENCE;
    while !condition().with_context(|| format!("waiting until {what}"))? {
        ensure!(Instant::now() < deadline, "{what}: not within {} s", PATIENCE.as_secs());
        std::thread::sleep(Duration::from_millis(300));
    }
    Ok(())
}

/// A running MirrorMaker. Dropping it ends the process.
struct MirrorMaker(Process);

impl MirrorMaker {
    fn start(folder: &Path, class_path: &str, from: &str, to: &str) -> Result<Self> {
        let config = folder.join("mirror.properties");
        fs::write(&config, configuration(from, to))?;
        let log = File::create(folder.join("mirror.log"))?;
        let mut command = Command::new("java");
        command.args(["-Xmx512M", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", class_path]);
        command.arg("org.apache.kafka.connect.mirror.MirrorMaker").arg(&config);
        Process::spawn(command.stdout(log.try_clone()?).stderr(log)).map(Self)
    }

    /// Fails if the process has ended.
    fn check(&mut self) -> Result<()> {
        let ended = self.0.ended()?;
        ensure!(ended.is_none(), "MirrorMaker ended; see mirror.log");
        Ok(())
    }
}

/// Kafka's defaults, except for single brokers and a short test.
fn configuration(from: &str, to: &str) -> String {
    let internal = ["checkpoints.topic", "heartbeats.topic", "offset-syncs.topic"];
    let storage = ["offset.storage", "status.storage", "config.storage"];
    let replicas: String =
        internal.iter().chain(&storage).map(|prefix| format!("{prefix}.replication.factor=1\n")).collect();
    format!(
        "clusters=source,target
source.bootstrap.servers={from}
target.bootstrap.servers={to}
source->target.enabled=true
target->source.enabled=false
topics=ledger
replication.factor=1
refresh.topics.interval.seconds=2
sync.topic.configs.interval.seconds=2
{replicas}"
    )
}
