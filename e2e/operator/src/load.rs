//! Load during faults: an idempotent producer and a consumer group. At the end, all records are checked.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

use crate::clients::Clients;
use crate::poll;

/// The topic of the load.
pub const EVENTS: &str = "
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: events}
spec: {clusterRef: {name: orders}, partitions: 6, replicas: 3}
";

/// Interval between two records.
const EVERY: Duration = Duration::from_millis(5);
/// Limit for the clients to finish after the last fault.
const WITHIN: Duration = Duration::from_secs(120);
/// Limit for an unresponsive broker. The default of librdkafka is one minute.
const SOCKET_TIMEOUT: &str = "socket.timeout.ms=6000";
/// Output format of kcat: partition, offset and record.
const FORMAT: &str = "%p %o %s\\n";

/// A running producer and a running consumer group.
pub struct Load {
    topic: String,
    producer: Child,
    reader: Child,
    read: PathBuf,
    /// Standard error of both clients.
    log: PathBuf,
    written: Arc<AtomicU32>,
    stop: Arc<AtomicBool>,
    feeder: Option<JoinHandle<std::io::Result<()>>>,
}

/// Result of a load without lost or duplicated records.
#[derive(Debug)]
pub struct LoadResult {
    /// Number of records.
    pub records: u32,
    /// Number of records that the group read again after a rebalance or a change of its coordinator. It commits every second.
    pub redelivered: usize,
}

impl Load {
    /// Starts the producer and the consumer group.
    pub fn start(clients: &Clients, topic: &str) -> Result<Load> {
        let read = std::env::temp_dir().join(format!("klamm-load-{}-{topic}", std::process::id()));
        let log = read.with_extension("log");
        let errors = File::create(&log)?;
        let timeout = format!("message.timeout.ms={}", WITHIN.as_millis());
        let idempotent = ["-X", "enable.idempotence=true", "-X", "acks=all", "-X", &timeout];
        let mut producer = clients.kcat_command(&["-P", "-E", "-t", topic, "-X", SOCKET_TIMEOUT]);
        let mut producer =
            producer.args(idempotent).stdin(Stdio::piped()).stderr(errors.try_clone()?).spawn()?;
        let mut reader = clients.kcat_command(&["-u", "-E", "-q", "-f", FORMAT, "-X", SOCKET_TIMEOUT]);
        reader.args(["-X", "auto.offset.reset=earliest", "-X", "auto.commit.interval.ms=1000"]);
        reader.args(["-X", "session.timeout.ms=10000", "-G", "load", topic]).stdout(File::create(&read)?);
        let reader = reader.stderr(errors).spawn()?;
        let (written, stop) = (Arc::new(AtomicU32::new(0)), Arc::new(AtomicBool::new(false)));
        let mut input = producer.stdin.take().context("the producer has no input")?;
        let feeder = {
            let (written, stop) = (Arc::clone(&written), Arc::clone(&stop));
            std::thread::spawn(move || {
                while !stop.load(Ordering::Relaxed) {
                    writeln!(input, "{}", written.load(Ordering::Relaxed))?;
                    written.fetch_add(1, Ordering::Relaxed);
                    std::thread::sleep(EVERY);
                }
                Ok(()) // closes the input of kcat, which then waits for all acknowledgements and ends
            })
        };
        Ok(Load { topic: topic.to_owned(), producer, reader, read, log, written, stop, feeder: Some(feeder) })
    }

    /// Number of records written so far, including those without an acknowledgement.
    pub fn written(&self) -> u32 {
        self.written.load(Ordering::Relaxed)
    }

    /// Returns the errors and warnings of both clients so far, including those after which they try again.
    pub fn log(&self) -> Result<String> {
        Ok(std::fs::read_to_string(&self.log)?)
    }

    /// Waits until the group has read a record that is written after this call.
    pub async fn wait_for_progress(&self) -> Result<()> {
        let written = self.written();
        poll::until("the group reads new records", async || {
            Ok(parse(&std::fs::read_to_string(&self.read)?)?.iter().any(|one| one.record > written))
        })
        .await
    }

    /// Stops the producer, waits until all records are acknowledged and the group has read them, and checks them: the topic has every record
    /// once and in order, and the group has read the same records at the same offsets.
    pub async fn finish(mut self, clients: &Clients) -> Result<LoadResult> {
        self.stop.store(true, Ordering::Relaxed);
        let feeder = self.feeder.take().context("the load was finished before")?;
        feeder.join().map_err(|_| anyhow::anyhow!("the feeder panicked"))?.context("kcat ended early")?;
        let written = self.written();
        let deadline = tokio::time::Instant::now() + WITHIN;
        while self.producer.try_wait()?.is_none() {
            ensure!(tokio::time::Instant::now() < deadline, "not all of {written} records are acknowledged");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        let status = self.producer.wait()?;
        ensure!(status.success(), "the producer failed to deliver records: {status}");
        let stored = check_topic(read_topic(clients, &self.topic, written, deadline).await?, written)?;
        loop {
            let group = parse(&std::fs::read_to_string(&self.read)?)?;
            let seen: BTreeSet<u32> = group.iter().map(|one| one.record).collect();
            if seen.len() as u32 == written {
                let redelivered = group.len() - seen.len();
                check_group(&group, &stored)?;
                return Ok(LoadResult { records: written, redelivered });
            }
            if tokio::time::Instant::now() > deadline {
                bail!("the group has read {} of {written} records", seen.len());
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        for child in [&mut self.producer, &mut self.reader] {
            let pid = i32::try_from(child.id()).ok().and_then(Pid::from_raw);
            if let (Ok(None), Some(pid)) = (child.try_wait(), pid) {
                let _ = kill_process(pid, Signal::TERM); // fails if it has ended meanwhile
                let _ = child.wait();
            }
        }
        eprint!("{}", self.log().unwrap_or_default());
        let _ = std::fs::remove_file(&self.read);
        let _ = std::fs::remove_file(&self.log);
    }
}

/// A record that a client has read.
struct ReadRecord {
    partition: i32,
    offset: i64,
    record: u32,
}

/// Parses the output of kcat. An incomplete last line is skipped.
fn parse(text: &str) -> Result<Vec<ReadRecord>> {
    let complete = text.rsplit_once('\n').map_or("", |(complete, _)| complete);
    let record = |line: &str| {
        let mut words = line.split(' ');
        let mut word = || words.next().with_context(|| format!("invalid line of kcat: {line:?}"));
        Ok(ReadRecord { partition: word()?.parse()?, offset: word()?.parse()?, record: word()?.parse()? })
    };
    complete.lines().map(record).collect()
}

/// Reads the topic until it shows `written` records, or until the deadline. kcat stops at the high watermark, and that of a new leader is
/// behind the acknowledged records until its followers have fetched (KIP-207).
async fn read_topic(
    clients: &Clients,
    topic: &str,
    written: u32,
    deadline: tokio::time::Instant,
) -> Result<Vec<ReadRecord>> {
    loop {
        let all = parse(&clients.dump(topic, FORMAT).await?)?;
        if all.len() >= written as usize || tokio::time::Instant::now() > deadline {
            return Ok(all);
        }
    }
}

/// Checks that the topic has every record of `0..written` once and in order. Returns the records by partition and offset.
fn check_topic(all: Vec<ReadRecord>, written: u32) -> Result<BTreeMap<(i32, i64), u32>> {
    let mut last: BTreeMap<i32, u32> = BTreeMap::new();
    let mut seen = BTreeSet::new();
    for ReadRecord { partition, offset, record } in &all {
        ensure!(seen.insert(*record), "record {record} is duplicated at {partition}:{offset}");
        if let Some(before) = last.insert(*partition, *record) {
            ensure!(before < *record, "record {record} follows record {before} at {partition}:{offset}");
        }
    }
    let lost: Vec<u32> = (0..written).filter(|record| !seen.contains(record)).collect();
    ensure!(
        lost.is_empty(),
        "{} acknowledged records are lost: {:?} …",
        lost.len(),
        &lost[..lost.len().min(10)]
    );
    ensure!(seen.len() as u32 == written, "the topic has {} records, but {written} were written", seen.len());
    Ok(all.into_iter().map(|one| ((one.partition, one.offset), one.record)).collect())
}

fn check_group(group: &[ReadRecord], stored: &BTreeMap<(i32, i64), u32>) -> Result<()> {
    for ReadRecord { partition, offset, record } in group {
        let found = stored.get(&(*partition, *offset));
        ensure!(
            found == Some(record),
            "the group read record {record} at {partition}:{offset}, but the topic has {found:?} there"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{check_group, parse};

    #[test]
    fn group_must_read_the_stored_records() {
        let group = parse("0 0 7\n1 5 8\n1 6").unwrap();
        assert_eq!(group.len(), 2, "the incomplete line is skipped");
        let stored = [((0, 0), 7), ((1, 5), 8)].into();
        assert!(check_group(&group, &stored).is_ok());
        let other = [((0, 0), 7), ((1, 5), 9)].into();
        assert!(check_group(&group, &other).unwrap_err().to_string().contains("read record 8 at 1:5"));
        assert!(parse("0 0 x\n").is_err());
    }
}
