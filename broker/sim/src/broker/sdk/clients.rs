//! The clients of the scenario, each with connections of its own.
//!
//! The topic has one producer, which numbers the records of each partition from 0. So the records are written once and
//! in order exactly if each has its number as its offset.

use super::{GROUP, MEMBERS, PARTITIONS, RETRY, TOPIC, ledger::Ledger, settings};
use crate::{
    Violation,
    broker::{shared_state::SharedState, workload::Workload},
};
use klamm_client::ClientError;
use klamm_sdk::{
    Cluster, GroupMember, NewRecord, Offsets, Producer, ProducerSettings, Reader, ReaderSettings,
};
use klamm_types::{Offset, PartitionIndex};
use klamm_world::World;
use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

/// A few records, so that a partition has several batches in flight.
const BATCH_BYTES: usize = 128;

/// The shortest that brokers allow, so that faults end sessions.
const SESSION_TIMEOUT: Duration = Duration::from_secs(6);

/// A member leaves after one of this many commits.
const COMMITS_PER_LEAVE: u64 = 15;

#[derive(Clone)]
pub struct Clients {
    world: World,
    shared: SharedState,
    ledger: Arc<Mutex<Ledger>>,
    progress: Arc<Mutex<Progress>>,
}

#[derive(Default)]
struct Progress {
    /// The ends of the partitions, once the producer has ended.
    ends: Option<Offsets>,
    /// The positions of each reader.
    readers: Vec<Offsets>,
}

impl Clients {
    pub fn start(workload: &Workload) -> Self {
        let clients = Self {
            world: workload.world().clone(),
            shared: workload.shared().clone(),
            ledger: Arc::default(),
            progress: Arc::default(),
        };

        clients.spawn("sdk-producer", clients.clone().produce());
        clients.start_reader();
        for number in 0..MEMBERS {
            clients.spawn("sdk-member", clients.clone().take_part(number));
        }
        clients
    }

    pub fn start_reader(&self) {
        let readers = &mut self.progress.lock().readers;
        self.spawn("sdk-reader", self.clone().read(readers.len()));
        readers.push(starts());
    }

    /// Names a client that is not at the end of the topic.
    pub fn unfinished(&self) -> Option<String> {
        let progress = self.progress.lock();
        let Some(ends) = &progress.ends else { return Some("the producer still waits".to_owned()) };
        if let Some(positions) = progress.readers.iter().find(|positions| *positions != ends) {
            return Some(format!("a reader is at {positions:?} instead of {ends:?}"));
        }

        let committed = self.ledger.lock().committed();
        (committed != *ends).then(|| format!("the group is at {committed:?} instead of {ends:?}"))
    }

    fn spawn(
        &self,
        name: &'static str,
        client: impl Future<Output = Result<(), Violation>> + Send + 'static,
    ) {
        let shared = self.shared.clone();
        let task = async move {
            if let Err(violation) = client.await {
                shared.report_violation(&format!("{name}: {violation}"));
            }
        };
        self.world.spawn.spawn(name, Box::pin(task));
    }

    fn connect(&self) -> Cluster {
        let first = self.random(self.shared.brokers.len() as u64) as usize;
        Cluster::new(self.world.clone(), settings(&self.shared.brokers, first))
    }

    fn random(&self, below: u64) -> u64 {
        self.world.random_u64() % below
    }

    /// Faults may last longer than the timeout, but they must not cause an error that ends a client.
    async fn tolerate(&self, error: ClientError) -> Result<(), Violation> {
        if !GroupMember::must_join(&error) {
            return Err(fatal(error));
        }
        self.shared.note(&format!("sdk: {error}"));
        self.world.sleep(RETRY).await;
        Ok(())
    }

    async fn produce(self) -> Result<(), Violation> {
        let settings = ProducerSettings { batch_bytes: BATCH_BYTES, ..ProducerSettings::default() };
        let mut producer = Producer::new(&self.connect(), settings).retrying_forever().keeping_offsets();
        let topic = loop {
            match producer.topic(&TOPIC).await {
                Ok(topic) => break topic,
                Err(error) => self.tolerate(error).await?,
            }
        };

        let mut ends = starts();
        while !self.shared.stopping() {
            for ((_, partition), end) in &mut ends {
                for _ in 0..self.random(8) {
                    let value = end.0.to_be_bytes();
                    let record = NewRecord {
                        partition: Some(*partition),
                        value: Some(&value),
                        ..NewRecord::default()
                    };
                    producer.push_numbered(topic, &record, end.0 as u64).map_err(fatal)?;
                    end.0 += 1;
                }
            }

            producer.send().await.map_err(fatal)?;
            if self.random(4) == 0 {
                self.flush(&mut producer, &ends).await?;
            }
            self.world.sleep(Duration::from_millis(self.random(500))).await;
        }

        self.flush(&mut producer, &ends).await?;
        self.progress.lock().ends = Some(ends);
        Ok(())
    }

    async fn flush(&self, producer: &mut Producer, ends: &Offsets) -> Result<(), Violation> {
        producer.flush().await.map_err(fatal)?;
        for (number, offset) in producer.take_offsets() {
            if number != offset.0 as u64 {
                return Err(Violation(format!("record {number} is acknowledged at offset {offset}")));
            }
            self.shared.count_reached("sdk: record acknowledged");
        }

        let pushed: u64 = ends.values().map(|end| end.0 as u64).sum();
        match producer.acknowledged() {
            count if count == pushed => Ok(()),
            count => Err(Violation(format!("{count} of {pushed} records are acknowledged after a flush"))),
        }
    }

    async fn read(self, number: usize) -> Result<(), Violation> {
        let mut positions = starts();
        let mut reader = reader_at(&self.connect(), &positions);
        loop {
            // Some calls are cancelled, which must lose no record.
            let patience = Duration::from_millis(self.random(2000));
            self.read_for(patience, &mut reader, &mut positions).await?;
            self.progress.lock().readers[number].clone_from(&positions);
        }
    }

    async fn read_for(
        &self,
        time: Duration,
        reader: &mut Reader,
        positions: &mut Offsets,
    ) -> Result<(), Violation> {
        let deadline = self.world.clock.now().mono.plus(time);
        while let Ok(outcome) = self.world.deadline(deadline, reader.next()).await {
            match outcome {
                Ok(Some(fetched)) => check_records(&fetched, positions)?,
                Ok(None) if reader.is_finished() => self.world.sleep(RETRY).await,
                Ok(None) => {}
                Err(error) => self.tolerate(error).await?,
            }
            if self.world.clock.now().mono >= deadline {
                break;
            }
        }
        Ok(())
    }

    async fn take_part(self, number: u32) -> Result<(), Violation> {
        let cluster = self.connect();
        let mut member =
            GroupMember::new(&cluster, GROUP, vec![TOPIC]).with_timeouts(SESSION_TIMEOUT, SESSION_TIMEOUT);
        loop {
            let mut positions = self.join(&mut member, number).await?;
            let mut reader = reader_at(&cluster, &positions);
            let error = loop {
                self.read_for(Duration::from_millis(self.random(1500)), &mut reader, &mut positions).await?;
                if let Err(error) = self.commit(&member, &positions).await {
                    break error;
                }
            };
            self.tolerate(error).await?;
        }
    }

    async fn join(&self, member: &mut GroupMember, number: u32) -> Result<Offsets, Violation> {
        let asked = self.ledger.lock().tick();
        let assigned = loop {
            match member.join().await {
                Ok(assigned) => break assigned,
                Err(error) => self.tolerate(error).await?,
            }
        };
        self.shared.count_reached("sdk: member joined");

        let mut ledger = self.ledger.lock();
        let mut positions = Offsets::new();
        for (key, offset) in assigned {
            ledger.check_owner(member.generation(), &key, number)?;
            ledger.check_offset(asked, &key, offset)?;
            positions.insert(key, offset.unwrap_or(Offset(0)));
        }
        Ok(positions)
    }

    async fn commit(&self, member: &GroupMember, positions: &Offsets) -> Result<(), ClientError> {
        let sent = self.ledger.lock().send_commit(positions.clone());
        member.commit(positions).await?;
        self.ledger.lock().acknowledge_commit(sent);
        self.shared.count_reached("sdk: commit acknowledged");
        member.heartbeat().await?;

        // It reads on, like a member that does not know that its session has ended.
        if self.random(COMMITS_PER_LEAVE) == 0 {
            member.clone().leave().await?;
        }
        Ok(())
    }
}

fn starts() -> Offsets {
    (0..PARTITIONS).map(|index| ((TOPIC, PartitionIndex(index)), Offset(0))).collect()
}

fn reader_at(cluster: &Cluster, positions: &Offsets) -> Reader {
    // A backlog takes several fetches, and their limit falls within a batch.
    // In clusters with racks, it reads from the first broker.
    let rack = crate::broker::node::rack(1).into();
    let mut reader =
        Reader::new(cluster, ReaderSettings { partition_bytes: 2000, rack, ..ReaderSettings::default() });
    for (key, offset) in positions {
        reader.assign(key.clone(), *offset, None);
    }
    reader
}

/// Checks that the records continue at the position of their partition, and moves it.
fn check_records(fetched: &klamm_sdk::Fetched, positions: &mut Offsets) -> Result<(), Violation> {
    let index = fetched.partition.1;
    let Some(position) = positions.get_mut(&fetched.partition) else {
        return Err(Violation(format!("partition {index} is not assigned")));
    };

    for record in fetched.records() {
        let record = record.map_err(fatal)?;
        let number = record.value.as_deref().and_then(|value| value.try_into().ok()).map(i64::from_be_bytes);
        let offset = record.offset;
        if offset != *position || number != Some(offset.0) {
            return Err(Violation(format!(
                "partition {index}: record {number:?} at {offset}, expected {position}"
            )));
        }
        position.0 += 1;
    }

    if fetched.next != *position {
        return Err(Violation(format!("partition {index}: a jump from {position} to {}", fetched.next)));
    }
    Ok(())
}

pub(super) fn fatal(error: ClientError) -> Violation {
    Violation(error.to_string())
}
