//! The private request that lists the deleted topics in the backup, and the restored ones.

use crate::api::call::Call;
use klamm_evidence::{RestorableTopic, RestoredTopic, TopicRestores};
use klamm_metadata::decide::{DeletedTopic, GroupRestore, History, RESTORE_LOSS, RESTORE_TOKEN, restored_at};
use klamm_security::acl::{Operation, ResourceType};

pub fn collect(call: &Call) -> TopicRestores {
    let image = call.broker.metadata.image();
    let is_visible = |name: &str| call.may(Operation::Describe, ResourceType::Topic, name);
    let mut all = TopicRestores { has_backup: call.broker.bucket.has_backup(), ..TopicRestores::default() };

    let kept = History::of(&image).unwrap_or_default().kept;
    for topic in DeletedTopic::newest_first(&image) {
        if all.has_backup && topic.entry >= kept && is_visible(&topic.name) {
            all.deleted.push(RestorableTopic {
                name: topic.name.to_string(),
                id: topic.id.to_string(),
                deleted_at: topic.deletion.map(|deletion| deletion.time.0),
                partitions: topic.deletion.map(|deletion| deletion.partitions),
                is_replaced: topic.deletion.is_some_and(|deletion| deletion.is_replaced),
            });
        }
    }

    for (resource, settings) in image.configs().filter(|(_, settings)| restored_at(settings).is_some()) {
        if let Some(topic) = image.topic(&resource.name).filter(|topic| is_visible(&topic.name)) {
            all.restored.push(RestoredTopic {
                name: topic.name.to_string(),
                id: topic.id.to_string(),
                token: settings.get(RESTORE_TOKEN).map(ToString::to_string),
                loss: settings.get(RESTORE_LOSS).map(ToString::to_string),
                waits_for: GroupRestore::of(&image, &topic.name).map(|pending| pending.waits_for()),
            });
        }
    }
    all
}
