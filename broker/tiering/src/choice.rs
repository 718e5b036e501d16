//! Chooses the point of a restore, and says what it lacks.

pub(crate) mod losses;

use crate::{
    Host,
    error::{BucketError, Result, if_present},
    history, ownership, restore,
    store::Store,
    utc,
};
use klamm_archive::{Entry, MetadataObject, Point, PointRef};
use klamm_metadata::decide::{Backup, DeletedTopic, excludes_from_backup};
use klamm_settings::{Values, keys};
use klamm_types::{TopicId, TopicIdPartition, Wall};
use std::{sync::Arc, time::Duration};

/// A source that has run for this long without a restore point is restored only with consent.
const STALE_AFTER: Duration = Duration::from_secs(60);

pub(crate) struct Choice {
    pub point: PointRef,
    /// Sentences that say where the restore is stale or torn. It needs consent unless there is none.
    pub losses: Vec<String>,
}

/// The last revision of a restore point.
pub(crate) struct LoadedPoint {
    pub reference: PointRef,
    pub point: Point,
    pub backup: Backup,
}

/// One topic, or with `None` the cluster.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Scope(pub Option<TopicId>);

impl Scope {
    pub fn has(self, id: TopicIdPartition) -> bool {
        self.0.is_none_or(|topic| topic == id.topic)
    }
}

impl LoadedPoint {
    pub async fn read(store: &Store, mut reference: PointRef) -> Result<Self> {
        let mut point = store.read(&reference.name.key("point"), Point::decode).await?;
        while point.lag.unfinished_round.is_some() {
            let next = reference.next_revision();
            let Some(revision) = if_present(store.read(&next.name.key("point"), Point::decode).await)? else {
                break;
            };
            reference = next;
            point = revision;
        }

        let backup = store.read(&point.metadata.key("metadata"), MetadataObject::decode).await?.backup;
        Ok(Self { reference, point, backup })
    }

    /// Names an earlier time if the bucket lacks the point itself.
    async fn require(
        broker: &dyn Host,
        store: &Arc<Store>,
        reference: PointRef,
        scope: Scope,
    ) -> Result<Self> {
        match Self::read(store, reference).await {
            Err(error @ BucketError::Missing(_)) => {
                let cause = format!("the restore point of {} is incomplete: {error}", utc(reference.time));
                Err(restore::refuse_incomplete(broker, store, Some(reference), scope, &cause).await)
            }
            other => other,
        }
    }

    pub fn is_exact_for(&self, scope: Scope) -> bool {
        let exists = scope.0.is_none_or(|id| self.backup.topics.iter().any(|topic| topic.id == id));
        exists && !self.point.lag.late.keys().any(|id| scope.has(*id))
    }

    /// The time of the newest kept point up to this one that is known to be exact for the scope.
    async fn exact_time(&self, store: &Store, last: &Entry, scope: Scope) -> Result<Option<Wall>> {
        if self.is_exact_for(scope) {
            return Ok(Some(self.reference.time));
        }

        let alternatives = self.point.lag.alternatives(|id| scope.has(id));
        for earlier in alternatives.into_iter().filter(|earlier| earlier.sampled >= last.expiry.kept) {
            if if_present(Self::read(store, earlier).await)?.is_some_and(|one| one.is_exact_for(scope)) {
                return Ok(Some(earlier.time));
            }
        }
        Ok(None)
    }
}

/// A form that `--time` and `klamm.restore.time` accept.
pub(crate) fn iso(time: Wall) -> String {
    format!("{}Z", klamm_units::time(time.0).replace(' ', "T"))
}

fn is_stale(point: PointRef, time: Wall, limit: Duration) -> bool {
    time.0.saturating_sub(point.time.0) > limit.as_millis() as i64
}

/// Returns true if the point was stale when the source wrote its last entry.
pub(crate) fn has_outlived(last: &Entry, point: PointRef) -> bool {
    last.is_cut_short || is_stale(point, last.written, STALE_AFTER)
}

/// Returns the time, not after `wanted`, until which the source has run on, if that makes its point stale. The time for
/// which it was stopped does not count.
async fn ran_until(
    broker: &dyn Host,
    store: &Store,
    last: &Entry,
    point: PointRef,
    wanted: Option<Wall>,
) -> Result<Option<Wall>> {
    if wanted == Some(point.time) {
        return Ok(None);
    }
    let Some(wanted) = wanted.filter(|wanted| *wanted < last.written) else {
        return Ok(has_outlived(last, point).then_some(last.written));
    };

    let limit = STALE_AFTER + broker.bucket().tick;
    if !is_stale(point, wanted, limit) {
        return Ok(None);
    }

    // A cluster that cannot reach its bucket writes no entry, but the next one has the time that has elapsed.
    let Some(before) = history::last_entry_with(store, &|entry| entry.written <= wanted).await? else {
        return Ok(None);
    };
    let next = history::entry_if_present(store, before.number + 1).await?.unwrap_or(before);
    let elapsed_ms = next.elapsed_ms.saturating_sub(before.elapsed_ms).cast_signed();

    let until = wanted.min(Wall(before.written.0.saturating_add(elapsed_ms)));
    Ok(is_stale(point, until, limit).then_some(until))
}

/// Without a time it takes the last point that has the `deleted` topic, or else the latest.
pub(crate) async fn choose_for_topic(
    broker: &dyn Host,
    store: &Arc<Store>,
    name: &str,
    time: Option<Wall>,
    deleted: Option<&DeletedTopic>,
    has_offsets: bool,
) -> Result<Choice> {
    let no_point = || BucketError::Refused("the bucket has no restore point".to_owned());
    let last = ownership::check(broker, store).await?.last.ok_or_else(no_point)?;
    let latest = last.live_point().ok_or_else(no_point)?;

    let (loaded, ran_until) = match deleted.filter(|_| time.is_none()) {
        Some(deleted) => {
            let loaded = last_point_of(broker, store, &last, deleted).await?;
            let until = if let Some(deletion) = deleted.deletion {
                (!deletion.is_backed_up).then_some(deletion.time)
            } else {
                // Earlier versions have recorded nothing about a deletion, but the topic has outlived this entry.
                let until = history::entry_if_present(store, deleted.entry).await?.map(|entry| entry.written);
                until.filter(|until| is_stale(loaded.reference, *until, broker.bucket().usual_age_max()))
            };
            (loaded, until)
        }
        None => {
            let point = history::point_at(store, &last, time.unwrap_or(latest.time)).await?;
            let loaded = LoadedPoint::require(broker, store, point, Scope(None)).await?;
            (loaded, ran_until(broker, store, &last, point, time).await?)
        }
    };

    let point = loaded.reference;
    let Some(topic) = loaded.backup.topics.iter().find(|topic| topic.name == name) else {
        return Err(BucketError::Refused(format!(
            "the restore point of {} has no topic {name}",
            utc(point.time)
        )));
    };
    if loaded.backup.effective_settings(&Values::new()).get(name).is_some_and(excludes_from_backup) {
        let loss = format!("{name} had klamm.backup.exclude=true, so the backup has none of its records");
        return Ok(Choice { point, losses: vec![loss] });
    }

    let scope = Scope(Some(topic.id));
    let mut losses = losses::summarize(&loaded, scope, ran_until);
    if !losses.is_empty() {
        let exact = loaded.exact_time(store, &last, scope).await?;
        losses.extend(exact.map(|time| format!("--time {} gives the whole topic as it was then", iso(time))));
    }
    if has_offsets {
        losses.extend(losses::late_offsets(&loaded));
    }
    Ok(Choice { point, losses })
}

/// A point that was sampled after the same entry as the deletion may be before it or after it.
async fn last_point_of(
    broker: &dyn Host,
    store: &Arc<Store>,
    last: &Entry,
    deleted: &DeletedTopic,
) -> Result<LoadedPoint> {
    for before in [deleted.entry + 1, deleted.entry] {
        let Some(point) = history::last_point_with(store, last, &|point| point.sampled < before).await?
        else {
            break;
        };

        let loaded = LoadedPoint::require(broker, store, point, Scope(Some(deleted.id))).await?;
        if loaded.backup.topics.iter().any(|topic| topic.id == deleted.id) {
            return Ok(loaded);
        }
    }
    Err(BucketError::Refused(format!(
        "no restore point has the last deleted topic {}: give a time",
        deleted.name
    )))
}

/// Returns the point for a new cluster, if it lacks nothing or has consent.
pub(crate) async fn choose_for_cluster(
    broker: &dyn Host,
    store: &Arc<Store>,
    last: &Entry,
    latest: PointRef,
    time: Option<Wall>,
) -> Result<Choice> {
    // the clock of either cluster may be wrong
    let now = broker.world().clock.now().wall.max(last.written).max(latest.time);
    if let Some(time) = time.filter(|time| *time > now) {
        return Err(BucketError::Refused(format!(
            "the restore time {} is in the future: give it with its zone, or leave it out for the latest point",
            utc(time)
        )));
    }

    let scope = Scope(None);
    let point = history::point_at(store, last, time.unwrap_or(latest.time)).await?;
    let loaded = LoadedPoint::require(broker, store, point, scope).await?;

    let losses = losses::summarize(&loaded, scope, ran_until(broker, store, last, point, time).await?);
    if losses.is_empty() || broker.settings().read(keys::KLAMM_RESTORE_ACCEPT_LOSS) {
        return Ok(Choice { point: loaded.reference, losses });
    }

    let losses = losses.join("; ");
    let exact = loaded.exact_time(store, last, scope).await?;
    let exact =
        exact.map(|time| format!("restore all topics to one moment with klamm.restore.time={}, ", iso(time)));
    Err(BucketError::Refused(format!(
        "the restore from {} would lose records: {losses}. Accept that with klamm.restore.accept.loss=true \
         (spec.restoreFrom.acceptLoss, klamm up --accept-loss), {}or take all that the bucket has with \
         klamm.restore.partial=true",
        store.url("").await,
        exact.unwrap_or_default()
    )))
}
