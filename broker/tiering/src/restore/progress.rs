//! What a node reports about restores: whether one has happened, what it has lost, and what is left to copy.

use crate::Host;
use klamm_archive::{CopyRate, Head, uncopied_bytes};
use klamm_evidence::{CopyProgress, Restore};
use klamm_metadata::{
    Image, Resource,
    decide::{DeletedTopic, Origin, RestoreLoss, RestoreRequest, RestoredPartition},
};
use klamm_settings::keys;
use klamm_types::{Mono, Offset, Str, TopicIdPartition};
use parking_lot::Mutex;
use std::collections::BTreeMap;

const NAMED_LOSSES_MAX: usize = 5;

/// The state that the copies of a broker share.
#[derive(Default)]
pub(crate) struct Copying {
    /// The time at which a server-side copy has last failed.
    pub refused_at: Mutex<Option<Mono>>,
    pub rate: Mutex<CopyRate>,
    remaining_bytes: Mutex<BTreeMap<TopicIdPartition, u64>>,
}

/// `None` unless a restore of the partition is running.
fn restoring(image: &Image, id: TopicIdPartition) -> Option<RestoredPartition> {
    Origin::of(image, id.topic)?;
    let settings = image.config(&Resource::topic(image.topic_by_id(id.topic)?.name.clone()));

    RestoredPartition::of(settings, id.partition)
}

impl Copying {
    pub fn note_head(&self, image: &Image, id: TopicIdPartition, head: &Head) {
        if let Some(restored) = restoring(image, id) {
            self.remaining_bytes.lock().insert(id, uncopied_bytes(head, &restored));
        }
    }

    /// Notes that the disk has the records before `end`. The size is an estimate from the offsets.
    pub fn note_local_end(&self, image: &Image, id: TopicIdPartition, end: Offset) {
        let Some(restored) = restoring(image, id).filter(|restored| restored.is_local) else { return };
        let offsets = |from: Offset| u128::try_from(restored.tail_end.0 - from.0).unwrap_or(0);

        let bytes =
            u128::from(restored.bytes) * offsets(end.max(restored.start)) / offsets(restored.start).max(1);
        self.remaining_bytes.lock().insert(id, bytes as u64);
    }
}

pub(super) fn request(broker: &dyn Host) -> RestoreRequest {
    let url = broker.settings().read(keys::KLAMM_RESTORE_URL).unwrap_or_default();
    let time = broker.settings().read(keys::KLAMM_RESTORE_TIME).unwrap_or_default();

    RestoreRequest { url: Str::from(url.trim().trim_end_matches('/')), time: Str::from(time.trim()) }
}

/// The removal of `klamm.restore.url` acknowledges a loss.
pub(crate) fn report(broker: &dyn Host, image: &Image) -> Restore {
    let source = broker.bucket().source.as_ref();

    Restore {
        began_millis: RestoreRequest::began(image).map(|time| time.0),
        ignored: source.and_then(|_| request(broker).why_ignored(image)),
        loss: source.and_then(|_| describe_loss(image)),
        uncopied: source.and_then(|_| describe_uncopied(image)),
        copy: copy_progress(broker, image),
        is_drill: broker.bucket().own.is_none() && RestoreRequest::began_as_drill(image),
    }
}

fn describe_uncopied(image: &Image) -> Option<String> {
    let name = DeletedTopic::uncopied(image)?.name;
    Some(format!("the backup still needs the source, because {name} was deleted before it was copied"))
}

fn describe_loss(image: &Image) -> Option<String> {
    let mut losses = RestoreLoss::describe_all(image);
    let mut named: Vec<_> = losses.by_ref().take(NAMED_LOSSES_MAX).collect();

    let others = losses.count();
    named.extend((others > 0).then(|| format!("and records of {others} more partitions")));

    (!named.is_empty())
        .then(|| format!("the source deleted records before they were copied: {}", named.join(", ")))
}

fn copy_progress(broker: &dyn Host, image: &Image) -> CopyProgress {
    let bucket = broker.bucket();
    let mut progress = CopyProgress::default();

    for topic in image.topics().filter(|topic| Origin::of(image, topic.id).is_some()) {
        for (partition, _) in topic.indexed().filter(|(_, partition)| partition.leader == broker.id()) {
            let id = TopicIdPartition { topic: topic.id, partition };
            let restored = restoring(image, id).filter(|restored| restored.is_local || bucket.own.is_some());
            let Some(restored) = restored else { continue };

            // A log on the disk asks for its copy at once. A head is known only after its claim.
            let unknown = if restored.is_local { 0 } else { restored.bytes };
            progress.total_bytes += restored.bytes;
            progress.remaining_bytes +=
                bucket.copying.remaining_bytes.lock().get(&id).copied().unwrap_or(unknown);
        }
    }

    progress.remaining_seconds = match progress.remaining_bytes {
        0 => Some(0),
        bytes => bucket.copying.rate.lock().seconds_for(bytes, broker.now()),
    };
    progress
}
