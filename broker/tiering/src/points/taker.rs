//! The active controller runs the rounds, and writes their points. [`Series`] decides what a point has.

use super::{
    STEP_MAX,
    round::{Obstacle, Round},
};
use crate::{
    Host,
    error::{BucketError, Result},
    status::Task,
    store::Store,
};
use klamm_archive::{
    Delay, Entry, MetadataObject, Order, Patience, Point, PointRef, Readiness, Series,
    names::{self, Dated},
};
use klamm_metadata::{
    Image,
    decide::{Backup, RestoreStage},
};
use klamm_types::{Bytes, Mono, Offset, TopicIdPartition};
use klamm_world::When;
use std::{collections::BTreeMap, time::Duration};

/// Rounds fail whenever leaders change. The status names the reason when none has been exact for this long.
const PATIENCE: Duration = Duration::from_secs(60);

/// The grace period for late partitions while a deletion or a shutdown waits.
const HURRIED_GRACE: Duration = Duration::from_secs(1);

/// The late partitions that the status names.
const NAMED_MAX: usize = 3;

pub(crate) struct Taken {
    pub round: u64,
    pub began: Mono,
    pub point: PointRef,
    pub needed_period: u32,
    /// No broker has appended after the sample.
    pub is_closed: bool,
    pub late: BTreeMap<TopicIdPartition, Delay>,
    /// This round, or an earlier one that has just got an exact revision.
    pub exact_round: Option<u64>,
}

impl Taken {
    /// Returns true if the brokers of a cluster that stops have nothing left to wait for.
    pub fn is_final(&self) -> bool {
        self.is_closed && self.late.values().all(|delay| matches!(delay, Delay::Offline | Delay::NotServing))
    }
}

pub(crate) enum Progress {
    Taken(Taken),
    Waiting,
    Failed,
}

pub(crate) struct Taker<'a> {
    broker: &'a dyn Host,
    store: &'a Store,
    series: Series,
    pending: Option<Round<'a>>,
    /// The first report with late partitions since the last point.
    waiting_since: Option<Mono>,
    failing_since: Option<Mono>,
    /// The last objects of each kind. A quiet cluster uses them again.
    metadata: Option<(Dated, Bytes)>,
    point: Option<(Dated, Bytes)>,
}

fn describe(image: &Image, late: &BTreeMap<TopicIdPartition, Delay>) -> String {
    let named = late.iter().take(NAMED_MAX).filter_map(|(id, delay)| {
        Some(format!("{}-{} ({delay})", image.topic_by_id(id.topic)?.name, id.partition))
    });
    let others = (late.len() > NAMED_MAX).then(|| format!("and {} more", late.len() - NAMED_MAX));

    named.chain(others).collect::<Vec<_>>().join(", ")
}

impl<'a> Taker<'a> {
    pub fn new(broker: &'a dyn Host, store: &'a Store) -> Self {
        Self {
            broker,
            store,
            series: Series::default(),
            pending: None,
            waiting_since: None,
            failing_since: None,
            metadata: None,
            point: None,
        }
    }

    /// Begins a round or goes on with one. It returns within seconds, so that entries are written meanwhile.
    pub async fn advance(&mut self, last: &Entry) -> Result<Progress> {
        self.series.follow_history(last.live_point());
        let round = match self.collect(last).await {
            Ok(round) => round,
            Err(obstacle) => return Ok(self.fail(&obstacle)),
        };

        let late = round.sample.late();
        if late.is_empty() {
            return self.write(round, last).await.map(Progress::Taken);
        }

        self.read_previous(last).await?;
        let obstacle = Obstacle::Late(describe(&round.image, &late));
        match self.readiness(&round, &late) {
            Readiness::Ready => self.write(round, last).await.map(Progress::Taken),
            Readiness::Disturbed => Ok(self.fail(&obstacle)),
            Readiness::Uploading => {
                // the first upload of a cluster may well take long
                if round.needs_all() && last.live_point().is_some() {
                    self.report_if_lasting(Task::Point, obstacle.to_string());
                }
                self.pending = Some(round);
                Ok(Progress::Waiting)
            }
        }
    }

    async fn collect(&mut self, last: &Entry) -> std::result::Result<Round<'a>, Obstacle> {
        // the late put of an entry can bring a point that the pending round does not know
        let mut round = match self.pending.take().filter(|round| round.follows(last)) {
            Some(round) => round,
            None => Round::sample(self.broker, last, self.series.unfinished_rounds()).await?,
        };

        round.collect(&mut self.series).await?;
        Ok(round)
    }

    /// Without the previous point a late partition has no mark, and a restore says so.
    async fn read_previous(&mut self, last: &Entry) -> Result<()> {
        if let Some(reference) = last.live_point().filter(|_| self.series.previous.is_none()) {
            match self.store.read(&reference.name.key("point"), Point::decode).await {
                Err(BucketError::Missing(_) | BucketError::Damaged { .. }) => {}
                point => self.series.previous = Some((reference, point?)),
            }
        }
        Ok(())
    }

    fn readiness(&mut self, round: &Round<'_>, late: &BTreeMap<TopicIdPartition, Delay>) -> Readiness {
        let bucket = self.broker.bucket();
        let now = self.broker.now();

        // The partitions of brokers that leave after their last point get no records, so that point stays the best.
        if round.needs_all() || bucket.board.has_closed(&round.image) {
            let can_succeed = late.values().all(|delay| *delay == Delay::Uploading);
            return if can_succeed { Readiness::Uploading } else { Readiness::Disturbed };
        }

        let is_hurried = bucket.board.is_hurried(&round.image, now);
        let grace = if is_hurried { HURRIED_GRACE } else { STEP_MAX.max(bucket.tick / 2) };
        let is_overdue = now.since(*self.waiting_since.get_or_insert(now)) >= grace;

        // A sample that is repeated at the end of the grace period still gets time for its uploads.
        let has_had_time = now.since(round.began) >= grace;
        self.series.readiness(&round.sample, Patience { for_sample: !is_overdue, for_uploads: !has_had_time })
    }

    fn fail(&mut self, obstacle: &Obstacle) -> Progress {
        tracing::debug!(target: "klamm_server::bucket::points", %obstacle, "a round gives no restore point");
        self.broker.bucket().board.post(self.broker.world().random_u64(), 0, Order::Rest);
        self.report_if_lasting(Task::Point, obstacle.to_string());
        Progress::Failed
    }

    fn report_if_lasting(&mut self, task: Task, cause: String) {
        let now = self.broker.now();
        let is_restoring = RestoreStage::of(&self.broker.image()) == Some(RestoreStage::Copying);

        if !is_restoring && now.since(*self.failing_since.get_or_insert(now)) >= PATIENCE {
            self.broker.bucket().status.report::<()>(task, Err(BucketError::Unavailable(cause)));
        }
    }

    fn report_point(&mut self, taken: &Taken, point: &Point) {
        let status = &self.broker.bucket().status;
        status.report(Task::Point, Ok(()));

        // the first upload of a cluster may well take long
        let is_first_upload =
            point.lag.late.values().all(|late| late.delay == Delay::Uploading && late.base.is_none());
        if is_first_upload || taken.exact_round.is_some() {
            self.failing_since = None;
            status.report(Task::LatePartitions, Ok(()));
        } else {
            let late = describe(&self.broker.image(), &taken.late);
            let cause =
                format!("{late}. Fix that, or set klamm.backup.exclude=true on a topic that needs no backup");
            self.report_if_lasting(Task::LatePartitions, cause);
        }
    }

    async fn write(&mut self, round: Round<'_>, last: &Entry) -> Result<Taken> {
        let Round { sample, sampled, began, time, image, defaults, is_closed, .. } = round;
        let period = names::period_of(sampled);

        let revised = self.write_revisions(last).await?;
        let mut point = self.series.compose(&sample, last.needed_period);

        let encode =
            move || MetadataObject { position: Offset(0), backup: Backup::of(&image, &defaults) }.encode();
        let metadata = self.broker.world().blocking(encode).await;
        point.metadata = put_if_changed(self.store, &mut self.metadata, period, "metadata", metadata).await?;

        let name = put_if_changed(self.store, &mut self.point, period, "point", point.encode()).await?;
        let taken = Taken {
            round: sample.round,
            began,
            point: PointRef { name, sampled, time },
            needed_period: point.needed_period(),
            is_closed,
            late: sample.late(),
            exact_round: point.is_exact().then_some(sample.round).or(revised),
        };

        self.waiting_since = None;
        self.report_point(&taken, &point);
        self.series.add_point(sample, taken.point, point);
        Ok(taken)
    }

    /// Returns the last round that has become exact. A restore may be reading a revision, so none is ever replaced.
    async fn write_revisions(&mut self, last: &Entry) -> Result<Option<u64>> {
        let mut exact_round = None;
        while let Some(revision) = self.series.due_revision(last.expiry.kept) {
            let key = revision.reference.name.key("point");
            let is_written = match self.store.put(&key, vec![revision.point.encode()], When::Absent).await {
                Ok(_) => true,
                Err(BucketError::Conflict) => false,
                Err(error) => return Err(error),
            };

            if is_written && revision.point.is_exact() {
                exact_round = Some(revision.round);
            }
            self.series.note_revision(revision, is_written);
        }
        Ok(exact_round)
    }
}

/// Each period gets its own object, so that the folders of earlier ones can go.
async fn put_if_changed(
    store: &Store,
    last: &mut Option<(Dated, Bytes)>,
    period: u32,
    kind: &str,
    bytes: Bytes,
) -> Result<Dated> {
    if let Some((name, _)) = last.as_ref().filter(|(name, known)| name.period == period && *known == bytes) {
        return Ok(*name);
    }
    let name = Dated { period, unique: store.world.random_u64() };
    store.put(&name.key(kind), vec![bytes.clone()], When::Always).await?;
    *last = Some((name, bytes));
    Ok(name)
}
