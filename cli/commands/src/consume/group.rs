//! `klamm consume --group`. A record is committed after it was printed, and the reader of a pipe has taken it.
//!
//! Heartbeats have a task of their own, and the output has a thread. So the member stays in its group, commits and
//! takes part in rebalances, however slowly its output is read.

use super::{
    Arguments, offsets, partitions,
    printer::{Printer, tell_lost},
    signals::Signals,
    stops,
};
use crate::{output, pipe, place::Place};
use anyhow::anyhow;
use klamm_client::ClientError;
use klamm_protocol::ErrorCode;
use klamm_sdk::{Cluster, GroupMember, Offsets, PartitionKey};
use klamm_types::{Offset, Str};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};
use tokio::task::JoinSet;

/// Interval of commits and heartbeats.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);

/// Interval at which the consumer looks for new partitions.
const METADATA_INTERVAL: Duration = Duration::from_secs(5);

/// Time for the rest of a half written record, before a rebalance and at the end.
const RECORD_WAIT: Duration = Duration::from_secs(2);

/// Time for the last commit and the leave, if an outage has ended the member.
const AFTER_OUTAGE_WAIT: Duration = Duration::from_secs(3);

/// Interval at which the member looks whether the reader of its output has taken the last records.
const UNREAD_INTERVAL: Duration = Duration::from_millis(5);

struct Consumer<'a> {
    cluster: &'a Cluster,
    group: &'a str,
    arguments: &'a Arguments,
    member: GroupMember,
    printer: Printer<'a>,
    /// The group's offsets for the partitions of the printer, as far as this member knows.
    committed: Offsets,
    /// False during a join, when the printer has the partitions of the generation before.
    is_assigned: bool,
}

pub async fn run(cluster: &Cluster, group: &str, arguments: &Arguments) -> anyhow::Result<()> {
    let mut signals = Signals::listen()?;
    pipe::mark_output();
    let member = GroupMember::new(cluster, group.into(), Vec::new());
    let printer = Printer::new(cluster, arguments);
    let mut consumer = Consumer {
        cluster,
        group,
        arguments,
        member,
        printer,
        committed: Offsets::new(),
        is_assigned: false,
    };
    let outcome = tokio::select! {
        outcome = consumer.consume() => outcome,
        () = signals.first() => Ok(()),
    };

    let stopped = consumer.printer.stop(RECORD_WAIT).await;
    if consumer.printer.is_writing() {
        output::progress("klamm: the last record is printed only in part, and is not committed");
    }
    consumer.await_reader().await;

    let mut committed = Err(anyhow!("the last commit got no answer, so group {group} can repeat records"));
    let commit_and_leave = async {
        committed = consumer.commit_taken().await.map_err(Into::into);
        if !is_outage(&committed) {
            let _ = consumer.member.leave().await; // otherwise the session expires
        }
    };

    // A cluster that has missed the timeout does not get it once more.
    tokio::select! {
        () = commit_and_leave => {}
        () = tokio::time::sleep(AFTER_OUTAGE_WAIT), if is_outage(&outcome) => {}
        () = signals.second("klamm: waiting to commit and to leave the group; Ctrl-C ends at once") => {}
    }

    outcome.and(committed).and(stopped)
}

fn is_outage(outcome: &anyhow::Result<()>) -> bool {
    outcome.as_ref().is_err_and(|error| error.downcast_ref().is_some_and(ClientError::is_retriable))
}

/// Returns the error that ends them.
async fn send_heartbeats(mut member: GroupMember) -> ClientError {
    loop {
        tokio::time::sleep(COMMIT_INTERVAL).await;
        match member.heartbeat().await {
            Ok(()) => {}
            Err(error) if error.is_retriable() && member.find_coordinator().await.is_ok() => {}
            Err(error) => return error,
        }
    }
}

impl Consumer<'_> {
    async fn consume(&mut self) -> anyhow::Result<()> {
        loop {
            let subscribed = self.subscribed().await?;
            let topics: BTreeSet<Str> = subscribed.iter().map(|(topic, _)| topic.clone()).collect();
            self.member.subscribe(topics.into_iter().collect());
            self.is_assigned = false;
            let assignment = self.join().await?;
            let mut heartbeats = JoinSet::new(); // its task ends with it
            heartbeats.spawn(send_heartbeats(self.member.clone()));
            self.assign(assignment).await?;

            let mut cause = match self.print(&subscribed, &mut heartbeats).await {
                Ok(()) if self.is_done() => return Ok(()),
                Ok(()) => None,
                Err(error) => Some(error.downcast::<ClientError>()?),
            };
            if let Some(error) = cause.take_if(|error| !GroupMember::must_join(error)) {
                return Err(error.into());
            }

            // The group takes commits until this member has joined again. The records in an open pipe count here, or
            // both readers would get them. The next commit takes back those of the partitions that stay.
            self.printer.stop(RECORD_WAIT).await?;
            output::check_open()?;
            let refusal = self.commit(self.printer.positions().clone()).await.err();
            if cause.iter().chain(&refusal).any(is_removal) {
                output::progress(format_args!(
                    "klamm: group {} has removed this member; joining again",
                    self.group
                ));
            }
        }
    }

    async fn join(&mut self) -> anyhow::Result<Vec<(PartitionKey, Option<Offset>)>> {
        let error = match self.member.join().await {
            Err(error) if error.code() == Some(ErrorCode::InconsistentGroupProtocol) => error,
            assignment => return Ok(assignment?),
        };

        let group = self.group;
        let all = self.cluster.groups().await.unwrap_or_default();
        let cause = match all.iter().find(|one| one.id.as_str() == group).map(|one| one.kind.as_str()) {
            Some(kind @ ("share" | "streams")) => {
                format!("{group} is a {kind} group, which this command cannot join")
            }
            _ => format!("the members of group {group} use another protocol or assignor"),
        };
        Err(anyhow!("{cause}; name another group, or read without --group: {error}"))
    }

    fn is_done(&mut self) -> bool {
        self.printer.is_done() && self.printer.count_unread() == 0
    }

    /// Gives the reader of a pipe a moment for the last records.
    async fn await_reader(&mut self) {
        let began = Instant::now();
        while self.printer.count_unread() > 0 && output::check_open().is_ok() {
            if began.elapsed() > RECORD_WAIT {
                let records = output::counted(self.printer.count_unread(), "record");
                return output::progress(format_args!(
                    "klamm: the pipe still has {records}, which will be repeated"
                ));
            }
            tokio::time::sleep(UNREAD_INTERVAL).await;
        }
    }

    /// A member that has read before waits for its cluster until the timeout. At the start the address may be wrong.
    async fn subscribed(&mut self) -> anyhow::Result<Vec<PartitionKey>> {
        let deadline = self.cluster.deadline();
        loop {
            let error = match partitions(self.cluster, self.arguments).await {
                Err(error) if self.is_assigned => error.downcast::<ClientError>()?,
                outcome => return outcome,
            };

            if !self.cluster.wait_for_retry(deadline, &error).await {
                return Err(error.into());
            }
        }
    }

    async fn assign(&mut self, assignment: Vec<(PartitionKey, Option<Offset>)>) -> Result<(), ClientError> {
        let mut positions = Offsets::new();
        let mut committed = Offsets::new();
        let mut new = Vec::new();
        for (key, of_group) in assignment {
            committed.extend(of_group.map(|offset| (key.clone(), offset)));
            match position(
                self.committed.get(&key).copied(),
                self.printer.positions().get(&key).copied(),
                of_group,
            ) {
                Some(offset) => drop(positions.insert(key, offset)),
                None => new.push(key),
            }
        }

        if self.arguments.until().is_some() {
            self.move_back_into_range(&mut positions).await?;
        }
        positions.extend(offsets(self.cluster, &new, self.arguments.start(), self.arguments).await?);
        let assigned: Vec<_> = positions.keys().cloned().collect();
        let stops = stops(self.cluster, &assigned, self.arguments).await?;

        for (key, printed) in self.printer.positions().iter().filter(|(key, _)| !positions.contains_key(*key))
        {
            if self.committed.get(key).is_some_and(|committed| committed < printed) {
                output::progress(format_args!(
                    "klamm: {}-{} went to another member before offset {printed} was committed; it can repeat records",
                    key.0, key.1
                ));
            }
        }
        self.printer.assign(positions, &stops);
        self.committed = committed;
        self.is_assigned = true;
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

    /// Prints until the printer is done or the subscription has other partitions.
    async fn print(
        &mut self,
        subscribed: &[PartitionKey],
        heartbeats: &mut JoinSet<ClientError>,
    ) -> anyhow::Result<()> {
        let mut looked_up = Instant::now();
        loop {
            self.commit_taken().await?;
            if self.is_done() {
                return Ok(());
            }

            let began = Instant::now();
            while !self.is_done() && began.elapsed() < COMMIT_INTERVAL {
                if let Some(ended) = heartbeats.try_join_next() {
                    return Err(ended?.into());
                }
                if self.printer.is_done() {
                    output::check_open()?;
                    tokio::time::sleep(UNREAD_INTERVAL).await;
                } else {
                    self.printer.step().await?;
                }
            }

            if !self.printer.is_done() && looked_up.elapsed() >= METADATA_INTERVAL {
                if partitions(self.cluster, self.arguments).await? != subscribed {
                    return Ok(());
                }
                looked_up = Instant::now();
            }
        }
    }

    async fn commit_taken(&mut self) -> Result<(), ClientError> {
        let positions = self.printer.taken_positions();
        self.commit(positions).await
    }

    async fn commit(&mut self, mut changed: Offsets) -> Result<(), ClientError> {
        changed.retain(|key, offset| self.committed.get(key) != Some(offset));
        if self.is_assigned && !changed.is_empty() {
            self.member.commit(&changed).await?;
            self.committed.extend(changed);
        }
        Ok(())
    }
}

fn is_removal(error: &ClientError) -> bool {
    matches!(
        error.code(),
        Some(ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration | ErrorCode::GroupIdNotFound)
    )
}

/// Returns where an assigned partition continues. If the member has printed it before and its last commits were lost,
/// it does not repeat these records. Any offset of the group outside of them is the work of others, and counts.
fn position(committed: Option<Offset>, printed: Option<Offset>, of_group: Option<Offset>) -> Option<Offset> {
    let is_own = match (committed, of_group) {
        (Some(_), Some(_)) => (committed..=printed).contains(&of_group),
        _ => committed == of_group,
    };
    if is_own { printed } else { of_group }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_repeats_nothing_after_a_lost_commit_but_follows_a_reset() {
        let check = |offsets: [Option<i64>; 3], expected: Option<i64>| {
            let [committed, printed, of_group] = offsets.map(|offset| offset.map(Offset));
            assert_eq!(position(committed, printed, of_group), expected.map(Offset), "{offsets:?}");
        };
        check([None, None, None], None);
        check([None, None, Some(3)], Some(3));
        check([None, Some(9), None], Some(9));
        check([Some(5), Some(9), Some(5)], Some(9));
        check([Some(5), Some(9), Some(7)], Some(9));
        check([Some(5), Some(9), Some(12)], Some(12));
        check([Some(5), Some(9), Some(0)], Some(0));
        check([Some(5), Some(9), None], None);
    }
}
