//! The state of the bucket's tasks, for the operator, `/bucketz` and the metrics.

use super::error::Result;
use crate::Host;
use klamm_archive::{PointRef, Stop};
use klamm_metadata::decide::{History, Origin, RestoreStage, hidden};
use klamm_settings::keys;
use klamm_types::{Mono, Wall};
use klamm_world::World;
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};
use tokio::sync::Notify;

/// The time for which a failed read is shown, and between two lines in the log about one task.
const REMEMBERED_FOR: Duration = Duration::from_secs(60);

/// In the order in which their errors are shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Task {
    Restore,
    Groups,
    Claim,
    LostLogs,
    Journal,
    Archive,
    Metadata,
    History,
    Point,
    Offload,
    Followers,
    Reads,
    Progress,
    Scrub,
    Deletion,
    Janitor,
    LatePartitions,
}

impl Task {
    fn effect(self) -> &'static str {
        match self {
            Self::Restore | Self::Progress => "the restore waits",
            Self::Groups => "consumers of a restored topic wait for their offsets",
            Self::Claim => "the bucket is not used",
            Self::Journal | Self::Archive => "records are not uploaded",
            Self::Metadata => "topics, settings and users are not uploaded",
            Self::History | Self::Point => "no restore point is taken",
            Self::LatePartitions => "new restore points lack some partitions",
            Self::Offload => "tiered segments stay on the disk",
            Self::Followers => "a new replica cannot begin",
            Self::Reads => "old records cannot be read",
            Self::LostLogs => "a partition that has lost its log stays offline",
            Self::Scrub => "the bucket fails its scrub",
            Self::Deletion | Self::Janitor => "unused objects are not deleted",
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BucketReport {
    /// The backup has all that this broker had acknowledged this long ago. `None` before the first backup.
    pub backup_age: Option<Duration>,
    /// The same for the metric. Before the first backup of this process it rests on the wall clock, and is at least
    /// the age of the process, so that the alert fires.
    pub estimated_age: Duration,
    /// The times of the first and the last restore point.
    pub points: Option<(Wall, Wall)>,
    /// The bucket keeps only the shortest history, because an earlier version has claimed it.
    pub has_inherited_history: bool,
    /// The size of the records in the bucket of the partitions that this broker leads.
    pub bytes: u64,
    pub error: Option<String>,
    /// True while the cluster needs the source of its restore.
    pub is_restoring: bool,
    /// The time to which the cluster was restored.
    pub restored_time: Option<Wall>,
    /// What the point of that time lacked.
    pub accepted_loss: Option<String>,
    pub restore: klamm_evidence::Restore,
    /// False until the first attempt to use a bucket has ended.
    pub is_tried: bool,
}

#[derive(Default)]
struct State {
    errors: BTreeMap<Task, (String, Mono)>,
    logged: BTreeMap<Task, Mono>,
    is_tried: bool,
    /// The bucket has the records before this time, though perhaps in no restore point.
    records_at: Option<Mono>,
    /// The last exact point, and the last one that has all uploads of this broker.
    point_at: Option<Mono>,
    any_point_at: Option<Mono>,
    is_stopping: bool,
    /// Set while the broker waits for its last point.
    stopping_since: Option<Mono>,
    /// Set on the active controller.
    metadata_at: Option<Option<Mono>>,
    bytes: u64,
}

pub(super) struct Status {
    world: World,
    pub started: Mono,
    pub stopping: Notify,
    state: Mutex<State>,
}

impl Status {
    pub fn new(world: World) -> Self {
        Self { started: world.clock.now().mono, world, stopping: Notify::new(), state: Mutex::default() }
    }

    /// Notes the result of a task's last attempt, and returns its value.
    pub fn report<T>(&self, task: Task, result: Result<T>) -> Option<T> {
        let (mut state, now) = (self.state.lock(), self.world.clock.now().mono);
        match &result {
            Err(error) if error.is_usual() => return None,
            Err(error) => {
                if state.logged.get(&task).is_none_or(|at| now.since(*at) >= REMEMBERED_FOR) {
                    tracing::warn!(
                        target: "klamm_server::bucket::status",
                        %error, "{}", task.effect()
                    );
                    state.logged.insert(task, now);
                }
                state.errors.insert(task, (format!("{}: {error}", task.effect()), now));
            }
            // another read may go on failing
            Ok(_) if task == Task::Reads => {}
            Ok(_) => drop(state.errors.remove(&task)),
        }
        state.is_tried = true;
        result.ok()
    }

    pub fn records_at(&self) -> Option<Mono> {
        self.state.lock().records_at
    }

    pub fn set_records(&self, complete_at: Option<Mono>, bytes: u64) {
        let mut state = self.state.lock();
        (state.records_at, state.bytes) = (complete_at, bytes);
    }

    pub fn point_at(&self) -> Option<Mono> {
        self.state.lock().point_at
    }

    pub fn set_point(&self, complete_at: Mono) {
        self.set_lagging_point(complete_at);

        let mut state = self.state.lock();
        state.point_at = state.point_at.max(Some(complete_at));
    }

    pub fn any_point_at(&self) -> Option<Mono> {
        self.state.lock().any_point_at
    }

    pub fn set_lagging_point(&self, began: Mono) {
        let mut state = self.state.lock();
        state.any_point_at = state.any_point_at.max(Some(began));
    }

    pub fn is_unclaimed(&self) -> bool {
        self.state.lock().errors.contains_key(&Task::Claim)
    }

    pub fn begin_stop(&self) -> Mono {
        let now = self.world.clock.now().mono;
        let mut state = self.state.lock();
        state.is_stopping = true;
        state.stopping_since = Some(now);

        self.stopping.notify_one();
        now
    }

    pub fn stop(&self) -> Option<Stop> {
        let lacks_point = self.lacks_last_point();
        self.state.lock().is_stopping.then_some(Stop { lacks_point })
    }

    /// Returns true if the broker stops, and no restore point was begun and written since.
    pub fn lacks_last_point(&self) -> bool {
        let state = self.state.lock();
        state.any_point_at < state.stopping_since
    }

    /// Returns true if the last point is still lacking.
    pub fn end_stop(&self) -> bool {
        let mut state = self.state.lock();
        let since = state.stopping_since.take();
        state.any_point_at < since
    }

    pub fn set_metadata(&self, complete_at: Option<Option<Mono>>) {
        self.state.lock().metadata_at = complete_at;
    }

    pub fn forget_backup(&self) {
        let mut state = self.state.lock();
        state.errors.retain(|task, _| *task <= Task::Claim);
        (state.records_at, state.metadata_at, state.bytes) = (None, None, 0);
        state.point_at = None;
        state.any_point_at = None;
    }
}

/// `None` if the broker neither has a bucket nor needs one.
#[must_use]
pub fn report(broker: &dyn Host) -> Option<BucketReport> {
    let (bucket, image, now) = (broker.bucket(), broker.image(), broker.now());
    let state = bucket.status.state.lock();
    let is_recent = |(task, (_, at)): &(&Task, &(String, Mono))| {
        !matches!(task, Task::Reads | Task::Followers) || now.since(*at) < REMEMBERED_FOR
    };
    let mut error = state.errors.iter().find(is_recent).map(|(_, (text, _))| text.clone());
    let stage = RestoreStage::of(&image);
    let is_restoring =
        stage.map_or(super::restore::is_due(broker, &image), |stage| stage < RestoreStage::Done);
    if is_restoring && bucket.source.is_none() {
        error = Some("the restore waits: this cluster still needs klamm.restore.url".to_owned());
    }
    if let Err(malformed) = hidden::check_bucket(&image) {
        error = Some(format!("{}: {malformed}", Task::Claim.effect()));
    }

    let restore = super::restore::report(broker, &image);
    let history = History::of(&image);
    let points = history.filter(|one| one.latest.0 > 0).map(|one| (one.earliest, one.latest));
    let is_inherited = history.is_none_or(|history| history.is_inherited);
    // A bucket of an earlier version is restored without a point. A standby controller acknowledges nothing.
    let is_standby = !broker.settings().is_broker() && !broker.controller().leadership().active;
    let is_upgrading = is_inherited && points.is_none() && history.is_some();
    let complete_at = match is_upgrading || is_standby {
        true => state.metadata_at.map_or(state.records_at, |at| at.min(state.records_at)),
        false => state.point_at,
    };
    let has_backup = bucket.limits.has_backup;
    let backup_age = complete_at.filter(|_| has_backup).map(|at| now.since(at));
    let since_latest =
        points.map_or(0, |(_, latest)| broker.world().clock.majority_time().0.saturating_sub(latest.0));
    let unknown_age =
        Duration::from_millis(since_latest.max(0).cast_unsigned()).max(now.since(bucket.status.started));

    (bucket.own.is_some() || bucket.source.is_some() || error.is_some()).then_some(BucketReport {
        backup_age,
        estimated_age: backup_age.or(has_backup.then_some(unknown_age)).unwrap_or_default(),
        points,
        has_inherited_history: has_backup
            && history.is_some_and(|history| history.is_inherited)
            && broker.settings().read(keys::KLAMM_BACKUP_HISTORY_MS).is_none(),
        bytes: state.bytes,
        error,
        is_restoring: is_restoring || restore.uncopied.is_some(),
        restore,
        accepted_loss: Origin::accepted_loss(&image).map(ToString::to_string),
        restored_time: Origin::restored_point(&image)
            .and_then(|text| PointRef::of_text(text))
            .map(|point| point.time),
        is_tried: state.is_tried || bucket.own.is_none() && stage.is_some(),
    })
}
