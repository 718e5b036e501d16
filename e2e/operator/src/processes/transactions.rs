//! Transactional writers of both protocols and read-committed consumers, on a topic of their own.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::client::{Client, Topic};
use crate::history::{Action, Operation, Outcome, transactions};

const PARTITIONS: usize = 3;
/// The program and the name of each writer.
const WRITERS: [(&str, &str); 2] =
    [("transaction-writer", "librdkafka"), ("java-transaction-writer", "java")];
/// The distance between the first transaction numbers of two writers.
const NUMBERS: u32 = 10_000_000;
/// Number of anomalies that are printed.
const SHOWN: usize = 10;
/// Java compiles its writer first, which is slow on a busy machine.
const START_LIMIT: Duration = Duration::from_secs(300);
const COMMITTED: Outcome = Outcome::Ok { offset: None };

pub struct Transactions {
    topic: Topic,
    folder: PathBuf,
    writers: Vec<Client>,
    readers: Vec<Client>,
}

impl Transactions {
    pub fn start(bootstrap: &str, folder: &Path) -> Result<Self> {
        let topic =
            Topic { bootstrap: bootstrap.into(), name: "transactions".into(), partitions: PARTITIONS };
        topic.run("create")?;
        let writer = |((program, name), index): ((&str, &str), u32)| {
            Client::start_program(program, &topic, folder, "write", name, index * NUMBERS)
        };
        let writers = WRITERS.into_iter().zip(1..).map(writer).collect::<Result<_>>()?;
        let readers = vec![Client::start(&topic, folder, "read", "committed", 0)?];
        let mut transactions = Self { topic, folder: folder.to_owned(), writers, readers };
        transactions.wait_for_commits(Instant::now() + START_LIMIT)?;
        Ok(transactions)
    }

    /// Waits until each writer has committed one more transaction.
    fn wait_for_commits(&mut self, deadline: Instant) -> Result<()> {
        for (writer, (_, name)) in self.writers.iter_mut().zip(WRITERS) {
            writer.update()?;
            let before = count(&writer.history, COMMITTED);
            while count(&writer.history, COMMITTED) == before {
                ensure!(Instant::now() < deadline, "{name} cannot commit a transaction");
                std::thread::sleep(Duration::from_millis(100));
                writer.update()?;
            }
        }
        Ok(())
    }

    /// Stops the writers, which leave a transaction open. The consumers must still get the records that follow it. Prints
    /// the anomalies and returns their number.
    pub fn finish(mut self, deadline: Instant) -> Result<usize> {
        self.wait_for_commits(deadline)?;
        self.writers.iter_mut().for_each(Client::stop);
        self.writers.iter_mut().try_for_each(|writer| writer.finish(deadline))?;
        self.readers.push(Client::start(&self.topic, &self.folder, "read", "committed-afterwards", 0)?);
        let mut last = Client::start(&self.topic, &self.folder, "produce", "produce/9", 5)?;
        while !self.readers.iter().all(|reader| has_read(reader, &last)) {
            if Instant::now() > deadline {
                println!(
                    "HangingTransaction: read-committed consumers do not reach the end of each partition"
                );
                return Ok(1);
            }
            std::thread::sleep(Duration::from_millis(200));
            self.readers.iter_mut().chain([&mut last]).try_for_each(Client::update)?;
        }
        self.writers.iter().zip(WRITERS).for_each(|(writer, (_, name))| summarize(name, &writer.history));
        let [writers, readers] = [&self.writers, &self.readers]
            .map(|clients| clients.iter().flat_map(|client| &client.history).collect::<Vec<_>>());
        let (found, mut counts) = (transactions::check(&writers, &readers), BTreeMap::new());
        found.iter().take(SHOWN).for_each(|anomaly| println!("{anomaly}"));
        found.iter().for_each(|anomaly| *counts.entry(anomaly.kind).or_insert(0) += 1);
        counts.iter().for_each(|(kind, count)| println!("{kind:?}: {count}"));
        Ok(found.len())
    }
}

/// Returns true if the reader has a record of the producer from each partition.
fn has_read(reader: &Client, producer: &Client) -> bool {
    let sent: BTreeSet<_> = producer.history.iter().filter_map(Operation::acknowledged).collect();
    let read = reader.history.iter().flat_map(Operation::read).filter(|record| sent.contains(record));
    read.map(|(place, _)| place.partition).collect::<BTreeSet<_>>().len() == PARTITIONS
}

fn count(history: &[Operation], wanted: Outcome) -> usize {
    let has =
        |one: &&Operation| matches!(one.action, Action::Transaction { outcome, .. } if outcome == wanted);
    history.iter().filter(has).count()
}

fn summarize(name: &str, history: &[Operation]) {
    let [committed, aborted, unknown] =
        [COMMITTED, Outcome::Fail, Outcome::Unknown].map(|one| count(history, one));
    println!("transactions of {name}: {committed} committed, {aborted} aborted, {unknown} without a result");
}
