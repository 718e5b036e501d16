//! The trend of a group, from consecutive samples (`docs/internals/groups.md`).
//!
//! A coordinator feeds its [`GroupHistories`] every few seconds. For other brokers, the rules feed the same tracker
//! with the one or two states that they have.

mod cursor;
mod series;
mod status;
mod store;
#[cfg(test)]
mod tests;
mod tracker;

pub use status::GroupStatus;
pub(crate) use status::{describe_position, is_far_behind};
pub use store::{GroupHistories, GroupSize};
pub use tracker::{CoordinatorFacts, TopicFacts};
pub(crate) use tracker::{compare_states, is_rebalancing};

use crate::Group;
use std::time::Duration;

/// Younger records may be handled and only not committed yet.
pub(crate) const WAIT_MIN: Duration = Duration::from_secs(10);

/// Longer than the default session timeout, for which the partitions of a killed member stand still.
pub(crate) const WAIT_OF_WARNING: Duration = Duration::from_secs(60);

/// Markers of transactions have offsets, and some clients never commit those at the end of a partition.
pub const LAG_MIN: i64 = 10;

/// Commits, joins and losses count for this long. Kubernetes restarts a crashing container at least every 5 minutes.
const RECENT: Duration = Duration::from_secs(600);

/// A consumer that hangs leaves its group after five minutes, the default of `max.poll.interval.ms`.
const HANG_MIN: Duration = Duration::from_secs(240);

/// A sink commits when it has finished a file or a snapshot, which many do only once an hour.
const SINK_WAIT: Duration = Duration::from_secs(90 * 60);

/// Kafka Connect and the native worker give their consumers this client id. A group's name proves nothing.
pub(crate) fn has_sink_tasks(group: &Group) -> bool {
    group.members.iter().any(|member| member.client_id.starts_with("connector-consumer-"))
}

/// kafka-console-consumer switches commits off when it makes up its group id.
pub(crate) fn is_console_consumer(id: &str) -> bool {
    id.starts_with("console-consumer-")
}
