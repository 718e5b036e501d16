//! `klamm consume --group`. A record is committed after it was printed.

use super::{Arguments, partition_count, printer::Printer};
use klamm_client::{Client, ClientError, GroupMember, Position};
use klamm_protocol::ErrorCode;
use klamm_types::{Offset, PartitionIndex, Str};
use std::time::{Duration, Instant};
use tokio::signal::unix::{SignalKind, signal};

/// Interval of commits and heartbeats.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);

struct Consumer<'a> {
    client: Client,
    topic: Str,
    from_beginning: bool,
    member: GroupMember,
    printer: Printer<'a>,
    committed: Vec<(PartitionIndex, Offset)>,
}

pub async fn run(client: Client, topic: Str, group: &str, arguments: &Arguments) -> anyhow::Result<()> {
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let (member, printer) = (GroupMember::new(group.into(), topic.clone()), Printer::new(arguments));
    let mut consumer = Consumer {
        client,
        topic,
        from_beginning: arguments.from_beginning,
        member,
        printer,
        committed: vec![],
    };
    let outcome = tokio::select! {
        outcome = consumer.consume() => outcome,
        _ = terminate.recv() => Ok(()),
        _ = interrupt.recv() => Ok(()),
    };
    let committed = consumer.commit().await;
    let _ = consumer.member.leave(&mut consumer.client).await; // otherwise the session expires
    outcome.and(committed.map_err(Into::into))
}

impl Consumer<'_> {
    async fn consume(&mut self) -> anyhow::Result<()> {
        loop {
            let partitions = partition_count(&mut self.client, &self.topic).await?;
            self.join().await?;
            let must_join = |error: &ClientError| {
                GroupMember::must_join(error) || error.code() == Some(ErrorCode::OffsetOutOfRange)
            };
            match self.print(partitions).await {
                Err(error) if error.downcast_ref().is_some_and(must_join) => {}
                Ok(()) if !self.printer.is_done() => {}
                outcome => return outcome,
            }
        }
    }

    async fn join(&mut self) -> Result<(), ClientError> {
        self.printer.assign(vec![]);
        self.committed.clear();
        let mut positions = Vec::new();
        for (partition, committed) in self.member.join(&mut self.client).await? {
            let start = self.client.offset(&self.topic, partition, Position::Start).await?;
            let end = self.client.offset(&self.topic, partition, Position::End).await?;
            let offset = committed.unwrap_or(if self.from_beginning { start } else { end });
            positions.push((partition, offset.max(start).min(end)));
        }
        self.printer.assign(positions);
        Ok(())
    }

    /// Prints until the printer is done or the topic has another number of partitions.
    async fn print(&mut self, partitions: i32) -> anyhow::Result<()> {
        while !self.printer.is_done() && partition_count(&mut self.client, &self.topic).await? == partitions {
            let began = Instant::now();
            while !self.printer.is_done() && began.elapsed() < COMMIT_INTERVAL {
                self.printer.step(&mut self.client, &self.topic).await?;
            }
            self.commit().await?;
            self.member.heartbeat(&mut self.client).await?;
        }
        Ok(())
    }

    async fn commit(&mut self) -> Result<(), ClientError> {
        let mut positions = self.printer.positions();
        positions.sort();
        if positions != self.committed {
            self.member.commit(&mut self.client, &positions).await?;
            self.committed = positions;
        }
        Ok(())
    }
}
