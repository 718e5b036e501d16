//! Refuses compaction for a topic whose restored records are only in the bucket. The cleaner does not reach those, so
//! a deleted key would come back when its tombstone expires.

use super::{Refused, RestoredPartition};
use crate::{Image, Resource, ResourceKind, Topic};
use klamm_protocol::ErrorCode;
use klamm_settings::{Layers, TopicSettings, Values};

/// `values` are the new settings of a topic, or of brokers whose default it may have.
pub(super) fn check(
    image: &Image,
    resource: &Resource,
    values: &Values,
    file: &Values,
) -> Result<(), Refused> {
    let stored = image.config(resource);
    if ["cleanup.policy", "log.cleanup.policy"].iter().all(|name| stored.get(*name) == values.get(*name)) {
        return Ok(());
    }

    let layers = Layers { broker: &Values::new(), all_brokers: image.config(&Resource::all_brokers()), file };
    let is_endangered = |topic: &Topic| {
        let own = image.config(&Resource::topic(topic.name.clone()));
        let is_compacted = |changed: &Values| match resource.kind {
            ResourceKind::Topic => TopicSettings::of(changed, layers).compact,
            _ if resource.name.is_empty() => {
                TopicSettings::of(own, Layers { all_brokers: changed, ..layers }).compact
            }
            _ => TopicSettings::of(own, Layers { broker: changed, ..layers }).compact,
        };

        let mut restored = topic.indexed().filter_map(|(index, _)| RestoredPartition::of(own, index));
        restored.any(|one| !one.is_local && one.start < one.end)
            && is_compacted(values)
            && !is_compacted(stored)
    };

    let endangered = match resource.kind {
        ResourceKind::Topic => image.topic(&resource.name).filter(|topic| is_endangered(topic)),
        _ => image.topics().find(|topic| is_endangered(topic)),
    };
    endangered.map_or(Ok(()), |topic| {
        let text = format!(
            "{} cannot be compacted: it was restored with records that stay in the bucket, so deleted keys would come \
             back. Keep cleanup.policy=delete on it, and copy its records to a new compacted topic",
            topic.name
        );
        Err(Refused::new(ErrorCode::InvalidConfig, text))
    })
}
