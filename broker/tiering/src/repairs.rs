//! The repairs between the disks and the bucket, for the health checks and the log.

use crate::Host;
use klamm_evidence::{AffectedPartitions, BucketRepairs};
use klamm_types::{Mono, TopicIdPartition};
use parking_lot::Mutex;
use std::{collections::BTreeMap, time::Duration};

const EVENTS_SHOWN_FOR: Duration = Duration::from_secs(3600);
const TEXT_CHARS_MAX: usize = 1000;

/// The fields of [`BucketRepairs`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Repair {
    LostObject,
    ReplacedObject,
    WaitingLeader,
    RecoveredLeader,
}

impl Repair {
    /// The log message of an event. The other kinds are states, whose errors the status logs.
    fn event(self) -> Option<&'static str> {
        match self {
            Self::ReplacedObject => Some("the bucket has lost an object, so it is uploaded again"),
            Self::RecoveredLeader => {
                Some("the last replica of a partition had lost records, and leads again")
            }
            Self::LostObject | Self::WaitingLeader => None,
        }
    }
}

#[derive(Default)]
pub(crate) struct Repairs(Mutex<BTreeMap<(Repair, TopicIdPartition), (String, Mono)>>);

impl Repairs {
    /// Ends a state for the partitions that are no longer in it.
    pub fn retain(&self, state: Repair, is_in_it: impl Fn(&TopicIdPartition) -> bool) {
        self.0.lock().retain(|(kind, id), _| *kind != state || is_in_it(id));
    }
}

/// Returns the text with the name of the partition.
pub(crate) fn note(broker: &dyn Host, kind: Repair, id: TopicIdPartition, text: &str) -> String {
    let image = broker.image();
    let topic =
        image.topic_by_id(id.topic).map_or_else(|| id.topic.to_string(), |topic| topic.name.to_string());
    let text: String = format!("{topic}-{}: {text}", id.partition).chars().take(TEXT_CHARS_MAX).collect();

    let before = broker.bucket().repairs.0.lock().insert((kind, id), (text.clone(), broker.now()));
    if let Some(message) = kind.event()
        && before.is_none_or(|(known, _)| known != text)
    {
        tracing::warn!(target: "klamm_server::bucket::repairs", detail = text, "{message}");
    }
    text
}

#[must_use]
pub fn report_repairs(broker: &dyn Host) -> BucketRepairs {
    let now = broker.now();
    let mut notes = broker.bucket().repairs.0.lock();
    notes.retain(|(kind, _), (_, at)| kind.event().is_none() || now.since(*at) < EVENTS_SHOWN_FOR);

    let affected = |wanted| {
        let mut texts = notes.iter().filter(|((kind, _), _)| *kind == wanted).map(|(_, (text, _))| text);
        let example = texts.next()?.clone();
        Some(AffectedPartitions { count: 1 + texts.count() as u64, example })
    };

    BucketRepairs {
        lost_objects: affected(Repair::LostObject),
        replaced_objects: affected(Repair::ReplacedObject),
        waiting_leaders: affected(Repair::WaitingLeader),
        recovered_leaders: affected(Repair::RecoveredLeader),
    }
}
