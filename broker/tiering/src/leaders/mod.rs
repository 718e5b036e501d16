//! Schedules the uploads of the partitions that this broker leads, and computes the age of their backup.
//!
//! The journal does not wait for the archivers, and urgent steps do not wait for long copies. So the age stays low
//! while a partition uploads its history.

mod marks;
mod requests;

pub(crate) use requests::Requests;

use super::{
    archiver::{Archiver, Context},
    error::{BucketError, Result},
    journal::{self, Backlog, Round},
    local_log::on_leader,
    status::Task,
    store::Store,
};
use crate::Host;
use futures::{StreamExt, stream::FuturesUnordered};
use klamm_archive::{Action, Freshness, Head, JournalRef, LogView, names};
use klamm_metadata::decide::History;
use klamm_types::{Mono, Offset, TopicIdPartition};
use klamm_world::BoxFuture;
use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
    time::Duration,
};

/// The steps of one kind do not wait for those of another.
#[derive(Clone, Copy)]
enum Lane {
    Urgent,
    Copies,
    Upkeep,
}

/// The lanes, with the number of steps that run at the same time. The budget limits the memory of their records.
const LANES: [(Lane, usize); 3] = [(Lane::Urgent, 32), (Lane::Copies, 16), (Lane::Upkeep, 2)];

impl Lane {
    fn of(action: &Action) -> Self {
        match action {
            Action::CopyRestored => Self::Copies,
            _ if action.is_urgent() => Self::Urgent,
            _ => Self::Upkeep,
        }
    }
}

/// The longest time for which work is gathered.
const SOON_MAX: Duration = Duration::from_millis(500);

struct Led {
    log: LogView,
    /// `None` while a step runs.
    archiver: Option<Archiver>,
    /// Set while a step copies restored records. That can take long, and removes nothing.
    head_before_copy: Option<Head>,
    is_queued: bool,
    /// A step was running at the last tick.
    needs_review: bool,
    /// The end of the head, once it is known.
    archived: Option<Offset>,
    /// The head reaches back to the log start.
    is_complete: bool,
    bytes: u64,
    /// The stable records after the head, in the journal.
    pieces: VecDeque<(Range<Offset>, JournalRef)>,
    /// Records of open transactions in the journal.
    unstable: Vec<(Range<Offset>, JournalRef)>,
    /// [`LogView::compaction_reach`] after the last read for an upload.
    compaction_reach: Offset,
    /// [`klamm_archive::Agenda::held_from`] after the last step.
    held_from: Offset,
    /// A reader has missed records in the head.
    is_doubted: bool,
    /// The last journal object has not taken all records.
    is_behind: bool,
    freshness: Freshness,
    error: Option<BucketError>,
    deletion_error: Option<BucketError>,
}

impl Led {
    fn new(log: LogView, complete_at: Option<Mono>) -> Self {
        Self {
            log,
            archiver: Some(Archiver::default()),
            head_before_copy: None,
            is_queued: false,
            needs_review: false,
            archived: None,
            is_complete: true,
            bytes: 0,
            pieces: VecDeque::new(),
            unstable: Vec::new(),
            compaction_reach: Offset(0),
            held_from: Offset(0),
            is_doubted: false,
            is_behind: false,
            freshness: Freshness::new(complete_at),
            error: None,
            deletion_error: None,
        }
    }

    /// The bucket has the records before this offset.
    fn stored_end(&self) -> Option<Offset> {
        self.archived.map(|end| self.pieces.back().map_or(end, |(offsets, _)| offsets.end))
    }

    /// An estimate of what the steps of the partition are about to upload.
    fn due_bytes(&self) -> usize {
        let has_step = self.is_queued || self.archiver.is_none();
        self.stored_end().filter(|_| has_step).map_or(0, |end| self.log.stable_bytes_from(end))
    }

    /// Keeps the pieces that continue the head. One that was lost or older may end before them.
    fn follow_head(&mut self, end: Offset) {
        self.archived = Some(end);
        self.pieces.retain(|(offsets, _)| offsets.end > end);
        if self.pieces.front().is_some_and(|(offsets, _)| offsets.start > end) {
            self.pieces.clear();
        }
    }

    /// The records are then uploaded again.
    fn forget_journals(&mut self, is_gone: impl Fn(&JournalRef) -> bool) {
        self.unstable.retain(|(_, journal)| !is_gone(journal));
        if let Some(first) = self.pieces.iter().position(|(_, journal)| is_gone(journal)) {
            self.pieces.truncate(first);
        }
    }
}

enum Done {
    Step { log: LogView, archiver: Box<Archiver>, lane: Lane, result: Result<()> },
    Journal(Round),
}

struct Leaders<'a> {
    context: Context<'a>,
    led: BTreeMap<TopicIdPartition, Led>,
    queues: [VecDeque<TopicIdPartition>; 3],
    busy_lanes: [usize; 3],
    running: FuturesUnordered<BoxFuture<'a, Done>>,
    sampled_at: Mono,
    history: History,
    journal_at: Option<Mono>,
    is_journal_running: bool,
    has_journal_failed: bool,
    publish_at: Option<Mono>,
}

/// All logs that this broker leads. It waits for a stalled log thread until that has lost its leaderships: a backup
/// that left them out would seem complete.
pub(crate) async fn led_logs(broker: &dyn Host) -> Vec<LogView> {
    let mut logs = Vec::new();
    for (index, shard) in broker.shards().all().enumerate() {
        loop {
            match shard.try_ask(|shard| shard.led_logs()).await {
                Some(led) => break logs.extend(led),
                None if has_leaderships(broker, index) => broker.world().sleep(SOON_MAX).await,
                None => break,
            }
        }
    }
    logs
}

fn has_leaderships(broker: &dyn Host, thread: usize) -> bool {
    broker.image().topics().any(|topic| {
        let mut led = topic.indexed().filter(|(_, partition)| partition.leader == broker.id());
        led.any(|(partition, _)| {
            broker.shards().index_of(TopicIdPartition { topic: topic.id, partition }) == thread
        })
    })
}

pub(super) async fn run(broker: &dyn Host, store: &Store) {
    let bucket = broker.bucket();
    let mut leaders = Leaders::new(Context { broker, store });
    let (mut tick_at, mut look_at) = (broker.now(), None);
    let mut changed = Box::pin(broker.metadata_changed());
    loop {
        let now = broker.now();
        if tick_at <= now || look_at.is_some_and(|at| at <= now) {
            leaders.update(led_logs(broker).await, now, tick_at <= now);
            (tick_at, look_at) = (if tick_at <= now { now.plus(bucket.tick) } else { tick_at }, None);
        }
        leaders.start_work();
        let journal_at = leaders.journal_at.filter(|_| !leaders.is_journal_running);
        let wake_at =
            [look_at, journal_at, leaders.publish_at].into_iter().flatten().fold(tick_at, Mono::min);
        tokio::select! {
            biased;
            () = broker.world().clock.sleep_until(wake_at) => {}
            () = bucket.requests.flush.notified() => {
                let now = broker.now();
                leaders.update(led_logs(broker).await, now, true);
                tick_at = now.plus(bucket.tick * 3 / 2); // the next round comes first, and one upload serves both
            }
            Some(done) = leaders.running.next() => leaders.finish(done),
            () = &mut changed => {
                changed.set(broker.metadata_changed());
                look_at = look_at.or(Some(leaders.soon()));
            }
        }
    }
}

impl<'a> Leaders<'a> {
    fn new(context: Context<'a>) -> Self {
        Self {
            context,
            led: BTreeMap::new(),
            queues: Default::default(),
            busy_lanes: [0; 3],
            running: FuturesUnordered::new(),
            sampled_at: context.broker.now(),
            history: History::default(),
            journal_at: None,
            is_journal_running: false,
            has_journal_failed: false,
            publish_at: None,
        }
    }

    fn soon(&self) -> Mono {
        self.context.broker.now().plus(SOON_MAX.min(self.context.broker.bucket().tick / 20))
    }

    /// Takes the logs as they were after `now`. Between two ticks only new leaderships get work.
    fn update(&mut self, logs: Vec<LogView>, now: Mono, is_tick: bool) {
        let bucket = self.context.broker.bucket();
        // The backup of the former leader is not known. Its rounds are at other times than those of this broker.
        let margin = Mono(0).plus(2 * bucket.tick).0;
        let inherited = bucket.status.records_at().map(|at| Mono(at.0.saturating_sub(margin)));
        self.history = History::of(&self.context.broker.image()).unwrap_or_default();
        let doubted =
            if is_tick { std::mem::take(&mut *bucket.requests.doubted.lock()) } else { Default::default() };
        let mut before = std::mem::take(&mut self.led);
        for log in logs.into_iter().filter(|log| bucket.limits.concerns(log)) {
            let known = before.remove(&log.id).filter(|led| led.log.epoch == log.epoch);
            let (id, is_new) = (log.id, known.is_none());
            let mut led = known.unwrap_or_else(|| Led::new(log.clone(), inherited));
            led.freshness.sample(now, log.committed);
            led.log = log;
            led.is_doubted |= doubted.contains(&id);
            // tombstones of an excluded topic do not wait, so nothing may continue its old records
            if !led.log.belongs_in_backup {
                led.forget_journals(|_| true);
            }
            // a transaction that stays open must not keep old periods
            led.unstable.retain(|(_, journal)| journal.period >= names::period_of(self.history.number));
            self.led.insert(id, led);
            if is_tick || is_new {
                self.review(id);
            }
        }
        bucket.scrub.retain(|id| self.led.contains_key(id));
        self.sampled_at = now;
        if is_tick {
            self.journal_at = Some(now);
            let mut pace = bucket.pace.lock();
            pace.begin_round(now, bucket.tick);
            pace.add_backlog(self.led.values().map(Led::due_bytes).sum());
        }
        self.settle_all();
        self.publish();
    }

    fn review(&mut self, id: TopicIdPartition) {
        let (broker, Some(led)) = (self.context.broker, self.led.get_mut(&id)) else { return };
        let limits = &broker.bucket().limits;
        let is_large =
            |end| limits.backs_up(&led.log) && led.log.stable_bytes_from(end) > limits.piece_bytes();
        let is_behind = led.is_behind || led.stored_end().is_some_and(is_large);
        led.needs_review = led.archiver.is_none();
        if let Some(archiver) = &mut led.archiver {
            if std::mem::take(&mut led.is_doubted) {
                archiver.forget_head();
            }
            if let Some(offsets) = broker.bucket().scrub.take_repair(id) {
                archiver.agenda.plan_repair(offsets, &led.log);
            }
            archiver.review(broker, &led.log, is_behind);
            led.is_behind = false;
        }
        self.enqueue(id);
    }

    fn enqueue(&mut self, id: TopicIdPartition) {
        let mark = self.open_mark(id);
        let Some(led) = self.led.get_mut(&id).filter(|led| !led.is_queued) else { return };
        let Some(archiver) = &mut led.archiver else { return };
        archiver.agenda.kept = self.history.kept;
        archiver.agenda.pinned_start = mark.map(|mark| mark.start);
        match archiver.next_action(self.context.broker, &led.log) {
            Some(action) => {
                self.queues[Lane::of(&action) as usize].push_back(id);
                led.is_queued = true;
            }
            None => led.error = None,
        }
    }

    fn start_work(&mut self) {
        let (context, now) = (self.context, self.context.broker.now());
        if !self.is_journal_running && self.journal_at.take_if(|at| *at <= now).is_some() {
            let (logs, is_retry) = (self.unjournaled(), self.has_journal_failed);
            self.is_journal_running = true;
            self.running.push(Box::pin(async move {
                Done::Journal(journal::write(context.broker, context.store, logs, is_retry).await)
            }));
        }
        for (lane, steps_max) in LANES {
            while self.busy_lanes[lane as usize] < steps_max
                && let Some(id) = self.queues[lane as usize].pop_front()
            {
                let mark = self.open_mark(id);
                let Some(led) = self.led.get_mut(&id).filter(|led| led.is_queued) else { continue };
                let Some(mut archiver) = led.archiver.take() else { continue };
                archiver.agenda.pinned_start = mark.map(|mark| mark.start);
                archiver.only_copies =
                    archiver.next_action(context.broker, &led.log) == Some(Action::CopyRestored);
                led.head_before_copy = archiver.head().filter(|_| archiver.only_copies).cloned();
                led.is_queued = false;
                self.busy_lanes[lane as usize] += 1;
                self.running.push(Box::pin(step(context, Box::new(archiver), led.log.clone(), lane)));
            }
        }
        if self.publish_at.is_some_and(|at| at <= now || self.running.is_empty()) {
            self.publish();
        }
    }

    fn unjournaled(&self) -> Vec<Backlog> {
        let limits = &self.context.broker.bucket().limits;
        let unjournaled = |led: &Led| {
            let (log, from) = (&led.log, led.stored_end()?);
            let is_small = log.stable_bytes_from(from) <= limits.piece_bytes();
            let has_new = (log.local_start..log.committed.max(log.stable)).contains(&from);
            let needed = led.reach()?..self.open_mark(log.id).map_or(Offset(0), |mark| mark.end);
            let backlog = || Backlog { log: log.clone(), from, needed, is_held: from >= led.held_from };
            (limits.backs_up(log) && has_new && is_small).then(backlog)
        };
        self.led.values().filter_map(unjournaled).collect()
    }

    fn finish(&mut self, done: Done) {
        self.publish_at = self.publish_at.or(Some(self.soon()));
        match done {
            Done::Journal(round) => self.finish_journal(round),
            Done::Step { log, archiver, lane, result } => {
                self.busy_lanes[lane as usize] -= 1;
                self.finish_step(log, *archiver, result);
            }
        }
    }

    fn finish_journal(&mut self, round: Round) {
        self.is_journal_running = false;
        self.has_journal_failed = round.result.is_err();
        for log in round.logs {
            self.led
                .entry(log.id)
                .and_modify(|led| led.compaction_reach = led.compaction_reach.max(log.compaction_reach));
        }
        for (piece, journal) in round.stored {
            let Some(led) = self.led.get_mut(&piece.id).filter(|led| led.log.epoch == piece.writer) else {
                continue;
            };
            let offsets = piece.extent.start..piece.extent.end;
            if !piece.is_stable() {
                let stable_end = led.stored_end();
                led.unstable.retain(|(earlier, _)| Some(earlier.end) > stable_end);
                led.unstable.push((offsets, journal));

                // only a broker that stops writes a part, and it goes on at once
                if self.open_mark(piece.id).is_some_and(|mark| mark.end > piece.extent.end) {
                    self.journal_at = Some(self.context.broker.now());
                }
                continue;
            }
            if led.stored_end().is_some_and(|end| offsets.contains(&end)) {
                led.pieces.push_back((offsets, journal));
            }
        }
        for id in round.declined {
            self.led.entry(id).and_modify(|led| led.is_behind = true);
            self.review(id);
        }
        self.settle_all();
        self.context.broker.bucket().status.report(Task::Journal, round.result);
    }

    /// After an error the partition waits for the next tick.
    fn finish_step(&mut self, log: LogView, archiver: Archiver, result: Result<()>) {
        let (id, soon) = (log.id, self.soon());
        let is_same = |led: &&mut Led| led.log.epoch == log.epoch && led.archiver.is_none();
        let Some(led) = self.led.get_mut(&id).filter(is_same) else { return };
        let is_first = led.archived.is_none() && archiver.head().is_some();
        let has_moved = archiver.head().is_some_and(|head| Some(head.end) != led.archived);
        if let Some(head) = archiver.head() {
            self.context.broker.bucket().scrub.note_head(&log, head);
            led.follow_head(head.end);
            (led.is_complete, led.bytes) = (head.is_complete(), head.bytes());
        }
        led.compaction_reach = led.compaction_reach.max(log.compaction_reach);
        led.deletion_error.clone_from(&archiver.deletion_error);
        led.held_from = archiver.agenda.held_from;
        (led.log, led.archiver) = (log, Some(archiver));
        led.head_before_copy = None;
        led.error = result.as_ref().err().filter(|error| !error.is_usual()).cloned();
        if is_first {
            // The predecessor has not kept up, or had no bucket, so the inherited age would be too low.
            let limits = &self.context.broker.bucket().limits;
            if led.archived.is_some_and(|end| led.log.stable_bytes_from(end) > limits.object_bytes) {
                led.freshness.complete_at = None;
            }
            self.journal_at = Some(self.journal_at.map_or(soon, |at| at.min(soon)));
            self.review(id);
            self.context.broker.bucket().pace.lock().add_backlog(self.led[&id].due_bytes());
        } else if result.is_ok() && led.needs_review {
            self.review(id);
        } else if result.is_ok() {
            self.enqueue(id);
        }

        // The journal takes what a mark still lacks after a large upload.
        self.settle(id);
        if has_moved && result.is_ok() && self.open_mark(id).is_some() {
            self.review(id);
            if !self.led[&id].is_queued {
                self.journal_at = Some(self.journal_at.map_or(soon, |at| at.min(soon)));
            }
        }
    }

    fn publish(&mut self) {
        self.publish_at = None;
        let bucket = self.context.broker.bucket();
        let mut complete_at = Some(self.sampled_at);
        for led in self.led.values_mut().filter(|led| bucket.limits.backs_up(&led.log)) {
            led.freshness.cover(led.stored_end().unwrap_or(Offset(0)));
            complete_at = complete_at.min(led.freshness.complete_at.filter(|_| led.is_complete));
        }
        bucket.status.set_records(complete_at, self.led.values().map(|led| led.bytes).sum());
        let error = self.led.values().find_map(|led| led.error.clone());
        bucket.status.report(Task::Archive, error.map_or(Ok(()), Err));
        let error = self.led.values().find_map(|led| led.deletion_error.clone());
        bucket.status.report(Task::Deletion, error.map_or(Ok(()), Err));
    }
}

async fn step(context: Context<'_>, mut archiver: Box<Archiver>, log: LogView, lane: Lane) -> Done {
    let result = archiver.advance(context, &log).await;
    if let Err(error) = &result {
        context.broker.bucket().scrub.suspect_after(log.id, error);
    }

    let backup_end = archiver.head().map(|head| archiver.agenda.backup_end(head));
    let view = on_leader(context.broker, &log, move |leader| {
        if let Some(end) = backup_end {
            leader.note_backup_end(end);
        }
        leader.view()
    });
    match view.await {
        Ok(log) => Done::Step { log, archiver, lane, result },
        Err(error) => {
            archiver.forget_head(); // no mark may rest on an upload of a log whose compaction is unknown
            Done::Step { log, archiver, lane, result: Err(error) }
        }
    }
}
