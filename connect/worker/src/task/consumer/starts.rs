//! Asks the leaders where each partition continues.

use super::{Consumer, find};
use crate::{
    retry::{BROKERS, retry},
    settings::clients::Reset,
    task::positions::{LogState, Trail, describe, goes_back},
};
use klamm_connect_api::{Bookmark, Gap, Offsets, Result, Start, Starts, Stored, TopicPartition};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Positions to compare with the logs.
#[derive(Default)]
struct Claims {
    bookmarks: BTreeMap<TopicPartition, Option<Bookmark>>,
    /// `None` for the task's own bookmarks.
    reset: Option<Reset>,
}

impl Consumer<'_> {
    /// Returns the starts for the task, and those at which to read. They differ for [`Stored::End`].
    pub async fn find_starts(
        &mut self,
        stored: &BTreeMap<TopicPartition, Stored>,
    ) -> Result<(Starts, Starts)> {
        let mut of_task = Claims::default();
        let mut of_group = Claims { reset: Some(self.settings.reset), ..Claims::default() };
        self.own_positions.clear();
        for (partition, committed) in &self.committed {
            if let Some(Stored::Position(bookmark) | Stored::End(bookmark)) = stored.get(partition) {
                of_task.bookmarks.insert(partition.clone(), Some(bookmark.clone()));
            }
            if let Some(Stored::Position(_)) = stored.get(partition) {
                self.own_positions.insert(partition.clone());
            } else {
                // The task may not have stored all that was fetched, which matters if the topic is restored.
                let earlier = self.trails.get(partition).map(Trail::start);
                let earlier = earlier.filter(|at| at.log.topic != self.topics[&partition.0].log.topic);
                of_group.bookmarks.insert(partition.clone(), committed.clone().or(earlier));
            }
        }

        let mut reading = self.locate(&of_group).await?;
        let mut told = reading.clone();
        for (partition, own) in self.locate(&of_task).await? {
            let start = reading.entry(partition.clone()).or_insert_with(|| own.clone());
            if goes_back(&own) && own.at.offset <= start.at.offset {
                *start = own.clone();
            }
            told.insert(partition, own);
        }

        // The task and the group forget the fork when they store their new positions.
        for (partition, start) in &told {
            self.report_fork(partition, start, stored.contains_key(partition));
            self.report_missed(partition, start);
        }
        let remarks = self.run.remarks();
        retry!(self.run, BROKERS, remarks.save_news())?;
        retry!(self.run, BROKERS, self.watch_tombstones(&reading))?;
        Ok((told, reading))
    }

    /// The topics of which the group or the task has a position.
    pub fn begun_topics(&self, stored: &BTreeMap<TopicPartition, Stored>) -> BTreeSet<Arc<str>> {
        let has_own =
            |partition| matches!(stored.get(partition), Some(Stored::Position(at)) if at.offset > 0);
        let begun =
            self.committed.iter().filter(|(partition, committed)| committed.is_some() || has_own(*partition));
        begun.map(|((topic, _), _)| topic.clone()).collect()
    }

    /// Begins to read, and returns the positions.
    pub async fn seek(&mut self, starts: &Starts) -> Result<Offsets> {
        let mut moved = Offsets::new();
        for (partition, start) in starts {
            self.announce(partition, start);
            self.input.assign(partition, &start.at);
            self.trails.insert(partition.clone(), Trail::new(start.at.clone()));

            // Without a commit, the next task would start at a later end and skip the records between the two.
            let is_at_end = self.settings.reset == Reset::Latest && self.committed[partition].is_none();
            if is_at_end || start.gap.is_some() {
                moved.insert(partition.clone(), start.at.offset);
            }
        }

        self.commit(&moved).await?;
        Ok(starts.iter().map(|(partition, start)| (partition.clone(), start.at.offset)).collect())
    }

    /// Reads a partition again from the end of its trail. Returns its start if records have expired there.
    pub(super) async fn reposition(&mut self, partition: TopicPartition) -> Result<Starts> {
        let claims = Claims {
            bookmarks: [(partition.clone(), Some(self.trails[&partition].end()))].into(),
            reset: (!self.own_positions.contains(&partition)).then_some(self.settings.reset),
        };
        let mut starts = self.locate(&claims).await?;
        let start = &starts[&partition];
        if goes_back(start) {
            self.has_forked = true;
            return Ok(Starts::new());
        }

        self.announce(&partition, start);
        self.report_missed(&partition, start);
        self.input.assign(&partition, &start.at);
        self.trail(&partition).skip_to(&start.at);
        starts.retain(|_, start| start.gap.is_some());
        Ok(starts)
    }

    fn announce(&self, partition: &TopicPartition, start: &Start) {
        if let Some(gap) = start.gap {
            tracing::warn!(next = start.at.offset, "{}", describe(partition, gap));
            self.run.worker.metrics.of(&self.run.job).lock().gaps += 1;
        }

        if let Some(Gap::Expired { from }) = start.gap {
            // A task's own bookmark does not pass markers, filtered records or an earlier gap. The group's offset does.
            let committed = self.committed[partition].as_ref().map(|at| at.offset);
            // A new table asks for offset 0. What had expired before it began is no loss.
            let is_new = from == 0 && committed.is_none() && !self.trails.contains_key(partition);

            if !is_new {
                self.run
                    .ledger
                    .lock()
                    .count_expired(partition, from.max(committed.unwrap_or(0))..start.at.offset);
            }
        }
    }

    async fn locate(&mut self, claims: &Claims) -> Result<Starts> {
        if claims.bookmarks.is_empty() {
            return Ok(Starts::new());
        }
        retry!(self.run, BROKERS, self.locate_once(claims))
    }

    async fn locate_once(&mut self, claims: &Claims) -> Result<Starts> {
        let mut states = self.inspect(claims).await?;

        // A deposed leader lacks the records of its successor. To go back to its end would repeat them.
        let mut doubted = Vec::new();
        for (partition, state) in &states {
            if claims.bookmarks[partition].as_ref().is_some_and(|at| goes_back(&state.locate(at))) {
                doubted.push(partition.clone());
            }
        }
        if !doubted.is_empty() {
            self.input.confirm_leaders(&doubted).await?;
            states = self.inspect(claims).await?;
        }

        let mut starts = Starts::new();
        for (partition, bookmark) in &claims.bookmarks {
            let start = match states.get(partition) {
                Some(state) => state.locate_or_reset(
                    partition,
                    bookmark.as_ref(),
                    claims.reset.unwrap_or(Reset::Earliest),
                )?,
                None => {
                    let at = bookmark.clone().expect("a partition without a bookmark is always inspected");
                    Start { at: Bookmark { log: self.topics[&partition.0].log.clone(), ..at }, gap: None }
                }
            };
            starts.insert(partition.clone(), start);
        }
        Ok(starts)
    }

    /// Leaves out an offline partition that has a bookmark, so that it does not hold up the others. Its next leader has
    /// a new epoch, which leads to the check.
    async fn inspect(&mut self, claims: &Claims) -> Result<BTreeMap<TopicPartition, LogState>> {
        let topics = self.input.look_up().await?;
        let mut epochs = BTreeMap::new();
        for (partition, bookmark) in &claims.bookmarks {
            let found =
                find(&topics, partition).filter(|(log, _)| log.matches(&self.topics[&partition.0].log));
            let Some((log, leader)) = found else {
                return Err(
                    self.lose_assignment(format!("the topic {} was deleted or replaced", partition.0))
                );
            };
            if leader.is_online || bookmark.as_ref().is_none_or(|at| !at.log.matches(log)) {
                let epoch = bookmark.as_ref().and_then(|at| at.leader_epoch);
                epochs.insert(partition.clone(), epoch.unwrap_or(leader.epoch));
            }
        }

        let partitions: Vec<_> = epochs.keys().cloned().collect();
        let mut bounds = self.input.bounds(&partitions).await?;
        // A sink that starts at the end must get all records of a transaction that is still open.
        let starts_at_end =
            |one: &&TopicPartition| claims.reset == Some(Reset::Latest) && claims.bookmarks[*one].is_none();
        let new: Vec<_> = partitions.iter().filter(starts_at_end).cloned().collect();
        for (partition, end) in self.input.stable_ends(&new).await? {
            bounds.entry(partition).and_modify(|range| range.end = end.max(range.start).min(range.end));
        }
        let ends = self.input.epoch_ends(&epochs).await?;

        let mut states = BTreeMap::new();
        for (partition, asked_epoch) in epochs {
            let state = LogState {
                log: topics[&partition.0].log_of(partition.1),
                bounds: bounds[&partition].clone(),
                asked_epoch,
                epoch_end: ends.get(&partition).copied(),
            };
            states.insert(partition, state);
        }
        Ok(states)
    }
}
