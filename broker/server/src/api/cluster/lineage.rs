//! The private requests with which a Connect worker learns of restores (docs/internals/bucket.md).

use crate::api::call::Call;
use klamm_metadata::{
    Resource,
    decide::standby::{Role, site},
};
use klamm_private::{Origin, TopicLineage};
use klamm_types::{Lineage, Str};
use std::collections::{BTreeMap, BTreeSet};

/// It needs only Describe, which each consumer has.
pub fn describe(call: &Call, names: Vec<Str>) -> BTreeMap<Str, TopicLineage> {
    let image = call.broker.metadata.image();
    let lineage = |name: &Str| {
        let topic = image.topic(name).filter(|_| call.may_describe_topic(name))?;
        let all = image.config(&Resource::topic(name.clone()));
        let own = all.iter().filter(|(key, _)| key.starts_with(Lineage::KEY));
        let settings = own.map(|(key, value)| (key.to_string(), value.to_string())).collect();
        Some(TopicLineage { id: Some(topic.id.to_string()), settings })
    };

    BTreeSet::from_iter(names).iter().map(|name| (name.clone(), lineage(name).unwrap_or_default())).collect()
}

/// It needs no permission, because a worker that cannot recognize a drill writes to production.
pub fn describe_origin(call: &Call) -> Origin {
    let restore = call.broker.bucket_report().map(|bucket| bucket.restore).unwrap_or_default();
    let image = call.broker.metadata.image();
    let is_standby = Role::follows(&image);
    let term = Some(site::term(&image)).filter(|term| *term > 0);

    Origin { restored_millis: restore.began_millis, is_drill: restore.is_drill, is_standby, term }
}
