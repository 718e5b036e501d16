//! Apache Kafka and Klamm on loopback, each with one player.

use super::difference::{self, Difference};
use super::peer::Peer;
use super::player::Player;
use super::request::Request;
use super::schema::{self, Api};
use crate::broker::Broker;
use anyhow::{Context, Result, anyhow, ensure};
use klamm_launcher::Kind;
use serde_json::{Value, json};
use std::path::Path;
use std::thread;
use std::time::{SystemTime, UNIX_EPOCH};

/// No answer may depend on the time since an earlier request.
const SETTINGS: &str = "num.partitions=1
group.consumer.assignment.interval.ms=0
group.streams.assignment.interval.ms=0
group.streams.initial.rebalance.delay.ms=0";

pub struct Brokers {
    kafka: Player,
    klamm: Player,
    /// The APIs and versions that both serve.
    pub apis: Vec<Api>,
    /// Number of sequences that were sent. Each has its own names.
    sent: u64,
    processes: [Broker; 2],
}

/// The answers of both brokers to a sequence.
pub struct Answers {
    pub kafka: Vec<Value>,
    pub klamm: Vec<Value>,
}

impl Brokers {
    /// Starts both brokers in `folder`, with the log directory `data`, and perhaps `data-2`.
    pub fn start(folder: &Path, kinds: [Kind; 2], apis: &[Api], has_two_dirs: bool) -> Result<Brokers> {
        let [kafka, klamm] = kinds.map(|kind| {
            let (folder, apis) = (folder.join(kind.name()), apis.to_vec());
            thread::spawn(move || -> Result<(Broker, Player)> {
                let path = folder.display().to_string();
                let dirs =
                    if has_two_dirs { format!("log.dirs={path}/data,{path}/data-2") } else { String::new() };
                // Otherwise a fetch could come between an answer to acks=1 and the sync.
                let durability = if kind.name() == "klamm" { "klamm.durability=replicated" } else { "" };
                let broker = Broker::start(kind, &folder, &format!("{SETTINGS}\n{dirs}\n{durability}"))?;
                let port = broker.bootstrap().rsplit_once(':').and_then(|(_, port)| port.parse().ok());
                let player = Player::new(Peer::new(port.context("an address has a port")?, apis), path)?;
                Ok((broker, player))
            })
        });
        let started =
            |thread: thread::JoinHandle<Result<_>>| thread.join().map_err(|_| anyhow!("a start panicked"))?;
        let (kafka, klamm) = (started(kafka), started(klamm));
        let ((kafka_process, mut kafka), (klamm_process, mut klamm)) = (kafka?, klamm?);
        let mut shared = apis.to_vec();
        for player in [&mut kafka, &mut klamm] {
            shared = schema::limit(shared, &player.peer.call("ApiVersions", 0, &json!({}))?);
        }
        ensure!(!shared.is_empty(), "the brokers serve no common API");
        Ok(Brokers { kafka, klamm, apis: shared, sent: 0, processes: [kafka_process, klamm_process] })
    }

    /// The addresses of Kafka and of Klamm.
    pub fn addresses(&self) -> [String; 2] {
        self.processes.each_ref().map(Broker::bootstrap)
    }

    /// Sends a sequence to both brokers.
    pub fn play(&mut self, sequence: &[Request]) -> Result<Answers> {
        self.sent += 1;
        let (number, now) = (self.sent, SystemTime::now().duration_since(UNIX_EPOCH)?.as_millis() as i64);
        let (kafka, klamm) = (&mut self.kafka, &mut self.klamm);
        thread::scope(|scope| {
            let kafka = scope.spawn(|| kafka.play(number, now, sequence));
            let klamm = klamm.play(number, now, sequence).context("Klamm")?;
            let kafka =
                kafka.join().map_err(|_| anyhow!("the thread for Kafka panicked"))?.context("Kafka")?;
            Ok(Answers { kafka, klamm })
        })
    }

    /// Returns the first difference between the answers to a sequence. It must appear twice, because a few answers depend on the time.
    /// Differences that resemble one of `ignored` do not count.
    pub fn compare(&mut self, sequence: &[Request], ignored: &[Difference]) -> Result<Option<Difference>> {
        let mut found: Option<Difference> = None;
        for _ in 0..2 {
            let answers = self.play(sequence)?;
            let difference = difference::first(sequence, &answers.kafka, &answers.klamm, ignored);
            let Some(difference) = difference else { return Ok(None) };
            if found.is_some_and(|earlier| !earlier.resembles(&difference)) {
                return Ok(None);
            }
            found = Some(difference);
        }
        Ok(found)
    }

    /// Sends a sequence once, and returns the difference that resembles this one, whatever else differs.
    pub fn find_similar(
        &mut self,
        sequence: &[Request],
        difference: &Difference,
    ) -> Result<Option<Difference>> {
        let answers = self.play(sequence)?;
        let all = difference::all(sequence, &answers.kafka, &answers.klamm);
        Ok(all.into_iter().find(|found| found.resembles(difference)))
    }
}
