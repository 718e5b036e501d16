//! The active controller writes the history.
//!
//! 1. The metadata has the seal of the next entry.
//! 2. The controller puts that entry, unless it exists. One with another seal shows that a copy owns the bucket.
//! 3. It commits the entry's number with a new seal.
//!
//! A put without an answer may arrive at any time, also that of a former controller. It has the same seal, so the
//! controller goes on with whatever it finds.

use crate::{
    Host, claim,
    error::{BucketError, Result, if_present},
    ownership,
    points::{Progress, Taken, Taker},
    status::Task,
    store::Store,
};
use klamm_archive::{Entry, Expiry, Standing, names};
use klamm_broker_controller::Decision;
use klamm_metadata::{
    Image,
    decide::{History, Seal},
};
use klamm_types::Mono;
use klamm_world::When;
use std::time::Duration;

/// Requests for a round within this time share one.
const GATHER: Duration = Duration::from_millis(100);

struct Writer<'a> {
    broker: &'a dyn Host,
    store: &'a Store,
    history: History,
    last: Entry,
    written_at: Mono,
    /// The second entry is the first whose seal this controller has drawn.
    entries: u64,
    /// By the holds at the time at which the next seal was drawn.
    expiry_limit: Option<Expiry>,
}

/// Ends when the bucket must be claimed anew.
pub(super) async fn run(broker: &dyn Host, store: &Store) {
    let bucket = broker.bucket();
    loop {
        let seen = broker.controller().leadership();
        let changed = broker.controller().leadership_changed(&seen);
        if !seen.active {
            bucket.status.report(Task::History, Ok(()));
            bucket.status.report(Task::Point, Ok(()));
            bucket.status.report(Task::LatePartitions, Ok(()));
            changed.await;
            continue;
        }

        let result = tokio::select! {
            biased;
            _ = changed => continue,
            result = lead(broker, store) => result,
        };
        if matches!(result, Err(BucketError::Refused(_) | BucketError::Missing(_))) {
            bucket.status.report(Task::Claim, result);
            return;
        }
        bucket.status.report(Task::History, result);
        broker.world().sleep(bucket.retry_after()).await;
    }
}

async fn lead(broker: &dyn Host, store: &Store) -> Result<()> {
    let bucket = broker.bucket();
    let _open = bucket.board.open();
    let mut writer = Writer::begin(broker, store).await?;
    let mut taker = Taker::new(broker, store);
    loop {
        bucket.board.gather_stops(broker).await;

        let began = broker.now();
        let due = match writer.advance(&mut taker).await {
            Ok(pause) => {
                bucket.status.report(Task::History, Ok(()));
                began.plus(pause)
            }
            Err(error @ BucketError::Unavailable(_)) => {
                bucket.status.report::<()>(Task::History, Err(error));
                broker.world().sleep(bucket.tick / 2).await;
                continue;
            }
            Err(error) => return Err(error),
        };

        let lacks_permit = |image: &Image| writer.lacks_permit(image);
        tokio::select! {
            biased;
            _ = broker.wait_for_image(due, &lacks_permit) => {}
            () = bucket.board.urgency() => broker.world().sleep(GATHER).await,
        }
    }
}

impl<'a> Writer<'a> {
    async fn begin(broker: &'a dyn Host, store: &'a Store) -> Result<Self> {
        let known = History::of(&broker.image());
        let checked = ownership::check(broker, store).await?;
        let image = broker.image();
        History::checked(&image)?; // the limit would lack a malformed hold
        let mut this = Self {
            broker,
            store,
            history: known.unwrap_or_default(),
            last: checked.last.unwrap_or_default(),
            written_at: broker.now(),
            entries: 0,
            expiry_limit: Expiry::limit(&image),
        };
        if known.is_none() && checked.last.is_none() {
            this.history.is_inherited = if_present(store.get(names::METADATA, None).await)?.is_some();
        }
        if this.history.number == 0 {
            this.last.is_inherited |= this.history.is_inherited;
        }

        if checked.needs_term {
            this.last.term = this.last.term.max(this.history.term).saturating_add(1);
        }
        if known.is_none() || checked.needs_term {
            // A copy may have used the committed seal. The term counts once an entry has it.
            let history = History { number: this.history.number.max(this.last.number), ..this.history };
            this.commit(known, move |next| History { next, ..history }).await?;
        }
        Ok(this)
    }

    /// Returns true if a node waits for an entry with a seal from after its start.
    fn lacks_permit(&self, image: &Image) -> bool {
        self.entries < 2 || image.brokers().any(|broker| broker.epoch > self.history.last.covers)
    }

    fn is_closing(&self) -> bool {
        self.broker.bucket().board.is_closing(&self.broker.image())
    }

    /// Returns the time between the starts of this call and the next.
    async fn advance(&mut self, taker: &mut Taker<'_>) -> Result<Duration> {
        let bucket = self.broker.bucket();
        if self.lacks_permit(&self.broker.image()) {
            return self.append(None).await.map(|()| Duration::ZERO);
        }
        if !bucket.limits.has_backup {
            return self.append(None).await.map(|()| bucket.tick);
        }

        // A slow upload neither postpones the next round nor costs an entry of its own, unless it takes half a round.
        let called = self.broker.now();
        let (pause, entry_after) = match taker.advance(&self.last).await? {
            Progress::Taken(taken) => {
                let waited = called.since(taken.began.min(called)).min(bucket.tick / 2);
                return self.append(Some(taken)).await.map(|()| bucket.tick.saturating_sub(waited));
            }
            Progress::Waiting => (Duration::ZERO, bucket.tick * 3 / 2),
            Progress::Failed => (bucket.retry_after(), bucket.tick),
        };
        let must_warn = self.is_closing() && !self.last.is_cut_short;
        if must_warn || self.broker.now().since(self.written_at) >= entry_after {
            self.append(None).await?;
        }
        Ok(pause)
    }

    async fn append(&mut self, taken: Option<Taken>) -> Result<()> {
        let Self { broker, store, .. } = *self;
        claim::check(broker, store).await?;
        // the entry with which a copy has taken the bucket may have expired by now
        let is_late = broker.now().since(self.written_at) >= broker.bucket().limits.interval;
        if is_late && ownership::check(broker, store).await?.needs_term && self.entries > 0 {
            return Err(BucketError::Outdated);
        }

        let now = broker.now();
        let mut entry = self.next_entry(taken.as_ref());
        let key = names::entry(entry.number);
        match store.put(&key, vec![entry.encode()], When::Absent).await {
            Ok(_) => {}
            Err(BucketError::Conflict) => entry = store.read(&key, Entry::decode).await?,
            Err(error) => return Err(error),
        }
        if Standing::of(&self.history, Some(&entry)) != Standing::Ours {
            return ownership::check(broker, store).await.and(Err(BucketError::Outdated));
        }

        let before = self.history;
        self.commit(Some(before), move |next| entry.committed(&before, next)).await?;
        self.last = entry;
        self.written_at = now;
        self.entries += 1;

        if self.entries >= 2 {
            // The last broker may have begun to stop during the round. The others must then stay for one more.
            let taken = taken.filter(|taken| taken.is_final() || !self.is_closing());
            let taken = taken.filter(|taken| entry.point == Some(taken.point));
            broker.bucket().board.note_entry(entry, taken);
        }
        Ok(())
    }

    fn next_entry(&self, taken: Option<&Taken>) -> Entry {
        let now = self.broker.world().clock.now();
        let mut entry = Entry {
            number: self.history.number + 1,
            seal: self.history.next.value,
            written: self.broker.world().clock.majority_time(),
            elapsed_ms: self.last.elapsed_ms + now.mono.since(self.written_at).as_millis() as u64,
            expiry: self.last.expiry.max(self.broker.bucket().board.expiry().within(self.expiry_limit)),
            is_cut_short: self.last.is_cut_short || self.is_closing(),
            ..self.last
        };
        if let Some(taken) = taken {
            if entry.live_point().is_none() {
                entry.expiry.earliest = taken.point.time;
            }
            entry.is_cut_short = !taken.is_closed && self.is_closing();
            entry.point = Some(taken.point);
            entry.needed_period = taken.needed_period;
        }
        entry
    }

    /// Draws a seal, and replaces `before` in the metadata.
    async fn commit(
        &mut self,
        before: Option<History>,
        with_seal: impl FnOnce(Seal) -> History + Send + 'static,
    ) -> Result<()> {
        let value = self.broker.world().random_u64();
        let decide = move |image: &Image| {
            let is_unchanged = History::checked(image).is_ok() && History::of(image) == before;
            let answer = is_unchanged.then(|| with_seal(Seal::new(image, value)));
            Decision {
                records: answer.iter().map(History::record).collect(),
                answer: (answer, Expiry::limit(image)),
            }
        };

        let (history, limit) =
            self.broker.controller().decide(decide).await.map_err(|_| BucketError::Outdated)?;
        self.history = history.ok_or(BucketError::Outdated)?;
        self.expiry_limit = limit;
        Ok(())
    }
}
