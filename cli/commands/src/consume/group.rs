//! `klamm consume --group`. A record is committed after it was printed.

use super::{
    Arguments, offsets, partitions,
    printer::{Printer, tell_lost},
    stops,
};
use crate::place::Place;
use klamm_client::{ClientError, Offsets};
use klamm_sdk::{Cluster, GroupMember};
use klamm_types::Str;
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};

/// Interval of commits and heartbeats.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);

/// Interval at which the consumer looks for new partitions.
const METADATA_INTERVAL: Duration = Duration::from_secs(5);

struct Consumer<'a> {
    cluster: &'a Cluster,
    arguments: &'a Arguments,
    member: GroupMember,
    printer: Printer<'a>,
    committed: Offsets,
}

pub async fn run(cluster: &Cluster, group: &str, arguments: &Arguments) -> anyhow::Result<()> {
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let mut topics: Vec<Str> = arguments.topics.iter().map(|name| Str::from(name.as_str())).collect();
    topics.sort();
    topics.dedup();
    let (member, printer) =
        (GroupMember::new(cluster, group.into(), topics), Printer::new(cluster, arguments));
    let mut consumer = Consumer { cluster, arguments, member, printer, committed: Offsets::new() };
    let outcome = tokio::select! {
        outcome = consumer.consume() => outcome,
        _ = terminate.recv() => Ok(()),
        _ = interrupt.recv() => Ok(()),
    };
    let committed = consumer.commit().await;
    let _ = consumer.member.leave().await; // otherwise the session expires
    outcome.and(committed.map_err(Into::into))
}

impl Consumer<'_> {
    async fn consume(&mut self) -> anyhow::Result<()> {
        loop {
            let count = partitions(self.cluster, self.arguments).await?.len();
            self.join().await?;
            match self.print(count).await {
                Err(error) if error.downcast_ref().is_some_and(GroupMember::must_join) => {}
                Ok(()) if !self.printer.is_done() => {}
                outcome => return outcome,
            }
        }
    }

    async fn join(&mut self) -> Result<(), ClientError> {
        self.printer.assign(Offsets::new(), &Offsets::new());
        self.committed.clear();
        let (mut positions, mut new) = (Offsets::new(), Vec::new());
        for (key, committed) in self.member.join().await? {
            match committed {
                Some(offset) => drop(positions.insert(key, offset)),
                None => new.push(key),
            }
        }
        if self.arguments.until().is_some() {
            self.move_back_into_range(&mut positions).await?;
        }
        positions.extend(offsets(self.cluster, &new, self.arguments.start(), self.arguments).await?);
        let assigned: Vec<_> = positions.keys().cloned().collect();
        self.printer.assign(positions, &stops(self.cluster, &assigned, self.arguments).await?);
        Ok(())
    }

    /// The reader would not notice an offset after the end, because it takes such a partition for finished.
    async fn move_back_into_range(&self, positions: &mut Offsets) -> Result<(), ClientError> {
        let partitions: Vec<_> = positions.keys().cloned().collect();
        for (key, range) in self.cluster.all_watermarks(&partitions).await? {
            if let Some(position) = positions.get_mut(&key).filter(|position| **position > range.end) {
                let next = if self.arguments.start() == Place::Start { range.start } else { range.end };
                tell_lost(&key, std::mem::replace(position, next), next);
            }
        }
        Ok(())
    }

    /// Prints until the printer is done or the topics have another number of partitions.
    async fn print(&mut self, partition_count: usize) -> anyhow::Result<()> {
        let mut looked_up = Instant::now();
        while !self.printer.is_done() {
            let began = Instant::now();
            while !self.printer.is_done() && began.elapsed() < COMMIT_INTERVAL {
                self.printer.step().await?;
            }
            self.commit().await?;
            self.member.heartbeat().await?;
            if looked_up.elapsed() >= METADATA_INTERVAL {
                if partitions(self.cluster, self.arguments).await?.len() != partition_count {
                    break;
                }
                looked_up = Instant::now();
            }
        }
        Ok(())
    }

    async fn commit(&mut self) -> Result<(), ClientError> {
        let mut changed = self.printer.positions().clone();
        changed.retain(|key, offset| self.committed.get(key) != Some(offset));
        if !changed.is_empty() {
            self.member.commit(&changed).await?;
            self.committed.extend(changed);
        }
        Ok(())
    }
}
