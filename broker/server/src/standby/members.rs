//! Keeps consumers out of their groups on a standby. The same application on both sites would process all twice.

use crate::state::Broker;
use klamm_metadata::decide::standby::{Role, TopicPattern};
use klamm_protocol::{ErrorCode, Refused};
use klamm_settings::keys;
use klamm_standby::allows_group;
use klamm_types::Str;
use std::sync::atomic::Ordering;

/// Checks a consumer that joins a group. `subscription` returns no topics if they are not known by name.
///
/// # Errors
/// An error after which all clients try again, so they begin to read with the promotion.
pub(crate) fn check_join(
    broker: &Broker,
    group: &str,
    subscription: impl FnOnce() -> Vec<Str>,
) -> Result<(), Refused> {
    let image = broker.metadata.image();
    if !Role::is_standby(&image) {
        return Ok(());
    }

    let key = keys::KLAMM_STANDBY_GROUPS;
    let allowed = image.layers(broker.node.id, broker.node.settings.values()).read(key);
    if allows_group(&allowed, group) {
        return Ok(());
    }

    // A team that has moved here may subscribe by a regular expression.
    let reads_own_topics = match subscription().as_slice() {
        [] => TopicPattern::promoted(&image).next().is_some(),
        topics => topics.iter().all(|topic| broker.standby.is_own(&image, topic)),
    };
    if reads_own_topics {
        return Ok(());
    }

    let text =
        format!("this cluster is a standby: the group waits for the promotion, unless {} has it", key.name);
    if !broker.standby.has_refused_member.swap(true, Ordering::Relaxed) {
        tracing::info!(group, "{text}");
    }
    Err(Refused::new(ErrorCode::CoordinatorLoadInProgress, text))
}
