//! Settings of the group coordinators.

use crate::consumer::Assignor;
use std::time::Duration;

/// A new member cannot send heartbeats before the response to its first JoinGroup. It is removed after this time, since its
/// client may be gone.
pub(crate) const NEW_MEMBER_JOIN_TIMEOUT: Duration = Duration::from_secs(5 * 60);

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GroupConfig {
    /// `group.min.session.timeout.ms`
    pub min_session_timeout: Duration,
    /// `group.max.session.timeout.ms`
    pub max_session_timeout: Duration,
    /// `group.initial.rebalance.delay.ms`: time that an empty group waits for more members before its first rebalance.
    pub initial_rebalance_delay: Duration,
    /// `group.max.size`
    pub max_size: usize,
    /// `offset.metadata.max.bytes`, in UTF-16 code units despite its name.
    pub offset_metadata_max_size: usize,
    /// `offsets.retention.minutes`
    pub offsets_retention: Duration,
    /// An empty group keeps the offsets that point into their logs for this long, if that is longer.
    pub offsets_retention_max: Duration,
    /// `offsets.retention.check.interval.ms`
    pub offsets_retention_check_interval: Duration,
    /// `offsets.commit.timeout.ms`: time that an append may take to be committed. Then the request fails.
    pub commit_timeout: Duration,
    /// `group.consumer.max.size`
    pub consumer_max_size: usize,
    /// `group.share.max.size`
    pub share_max_size: usize,
    /// `group.share.initialize.retry.interval.ms`
    pub share_retry_interval: Duration,
    /// `group.streams.max.size`
    pub streams_max_size: usize,
    /// `group.consumer.assignors`
    pub assignors: Vec<Assignor>,
    /// `group.consumer.regex.refresh.interval.ms`
    pub pattern_refresh_interval: Duration,
    /// `group.consumer.migration.policy` lets a classic group with members become a consumer group.
    pub upgrades: bool,
    /// It lets a consumer group with members become a classic group.
    pub downgrades: bool,
}

impl Default for GroupConfig {
    fn default() -> Self {
        Self {
            min_session_timeout: Duration::from_secs(6),
            max_session_timeout: Duration::from_secs(30 * 60),
            initial_rebalance_delay: Duration::from_secs(3),
            max_size: i32::MAX as usize,
            offset_metadata_max_size: 4096,
            offsets_retention: Duration::from_secs(7 * 24 * 60 * 60),
            offsets_retention_max: Duration::ZERO,
            offsets_retention_check_interval: Duration::from_secs(10 * 60),
            commit_timeout: Duration::from_secs(5),
            consumer_max_size: i32::MAX as usize,
            share_max_size: 200,
            share_retry_interval: Duration::from_secs(30),
            streams_max_size: i32::MAX as usize,
            assignors: vec![Assignor::Uniform, Assignor::Range],
            pattern_refresh_interval: Duration::from_secs(10 * 60),
            upgrades: true,
            downgrades: true,
        }
    }
}
