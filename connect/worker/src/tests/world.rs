//! All that outlasts a task: the logs, the offsets and the other system.
//!
//! Each record has a number of its own as its value, so that a check can tell it from others with the same offset.

use crate::{heartbeat::Standing, task::Bookmarks};
use klamm_connect_api::{Error, LogId, Result, TopicPartition};
use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::time::sleep;

pub const TOPIC: &str = "t";

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Kind {
    /// A sink that stores each call's records, as a database does.
    #[default]
    Direct,
    /// A sink that holds records, and relies on the group's offsets.
    Buffered,
    /// A sink that stores its bookmarks with its records, as a table does.
    Positioned,
    Source,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    pub number: i64,
    pub epoch: i32,
}

#[derive(Default)]
pub struct Log {
    /// By offset. It keeps the expired ones.
    pub entries: Vec<Entry>,
    pub start: i64,
    pub epoch: i32,
}

impl Log {
    pub fn end(&self) -> i64 {
        self.entries.len() as i64
    }

    pub fn epoch_end(&self, epoch: i32) -> i64 {
        self.start.max(self.entries.partition_point(|entry| entry.epoch <= epoch) as i64)
    }
}

/// A lasting fault of the calls with one name.
#[derive(Clone)]
pub enum Defect {
    Fails(Error),
    Hangs,
}

#[derive(Default)]
pub struct World {
    pub kind: Kind,
    pub random: u64,
    /// The share of calls that meet an outage, and of those that lose the task, in percent.
    pub outages: u64,
    pub losses: u64,
    pub defects: BTreeMap<&'static str, Defect>,
    /// With it, some records are bad for the converter and some for the sink.
    pub has_bad_records: bool,

    pub topic_id: u32,
    /// Of the topic, or of the source's other system.
    pub logs: [Log; 2],
    pub records: i64,
    pub standing: Option<Standing>,
    pub committed: Bookmarks,

    /// The records that the sink has stored, or the brokers have acknowledged to the source, in their order.
    pub delivered: Vec<i64>,
    pub dead_letters: BTreeSet<i64>,
    pub positions: Bookmarks,
    pub violations: Vec<String>,
}

pub fn partition(index: usize) -> TopicPartition {
    (TOPIC.into(), index as i32)
}

impl World {
    pub fn below(&mut self, limit: u64) -> u64 {
        self.random =
            self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % limit
    }

    pub fn log_id(&self) -> Arc<LogId> {
        Arc::new(LogId { cluster: "cluster".into(), topic: self.topic_id.to_string(), generation: Some(0) })
    }

    pub fn append(&mut self, index: usize, count: u64) {
        for _ in 0..count {
            self.records += 1;
            self.logs[index].entries.push(Entry { number: self.records, epoch: self.logs[index].epoch });
        }
    }

    /// Checks that all records of a log before `end` have arrived.
    pub fn check_arrived(&mut self, index: usize, end: i64, what: &str) {
        let log = &self.logs[index];
        let mut numbers =
            log.entries.iter().take(end as usize).skip(log.start as usize).map(|entry| entry.number);

        if let Some(number) =
            numbers.find(|one| !self.delivered.contains(one) && !self.dead_letters.contains(one))
        {
            self.violations.push(format!("{what} passes the record {number}, which has not arrived"));
        }
    }
}

#[derive(Clone)]
pub struct Shared(Arc<Mutex<World>>);

impl Shared {
    pub fn new(world: World) -> Self {
        Self(Arc::new(Mutex::new(world)))
    }

    pub fn lock(&self) -> MutexGuard<'_, World> {
        self.0.lock()
    }

    /// The way of a request, during which other things happen.
    pub async fn call(&self, name: &'static str) -> Result<()> {
        let millis = 1 + self.lock().below(100);
        sleep(Duration::from_millis(millis)).await;
        while matches!(self.lock().defects.get(name), Some(Defect::Hangs)) {
            sleep(Duration::from_secs(1)).await;
        }

        let mut world = self.lock();
        if let Some(Defect::Fails(error)) = world.defects.get(name) {
            return Err(error.clone());
        }
        if world.below(100) < world.outages {
            Err(Error::Retriable(format!("outage in {name}")))
        } else {
            Ok(())
        }
    }

    pub fn may_lose_task(&self) -> Result<()> {
        let mut world = self.lock();
        if world.below(100) < world.losses { Err(Error::Restart("the state is lost".into())) } else { Ok(()) }
    }
}

impl klamm_world::Entropy for Shared {
    fn fill(&self, buffer: &mut [u8]) {
        buffer.fill_with(|| self.lock().below(256) as u8);
    }
}
