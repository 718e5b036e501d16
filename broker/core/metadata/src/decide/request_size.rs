//! Limits of one request as a whole. Its records are one batch of the metadata log, and the active controller decides
//! nothing else meanwhile.

use super::{NewPartitions, NewTopic, Refused, TopicDefaults};
use crate::Image;
use klamm_protocol::ErrorCode;

/// The most partitions that one request creates, as in Kafka.
pub const PARTITIONS_MAX: usize = 10_000;

/// The most other records of one request, as in Kafka.
pub const RECORDS_MAX: usize = 10_000;

const TOO_MANY_PARTITIONS: &str = "Excessively large number of partitions per request.";

/// # Errors
/// `POLICY_VIOLATION`.
pub fn check_records(count: usize) -> Result<(), Refused> {
    check(count, RECORDS_MAX, "Unable to perform excessively large batch operation.")
}

/// Checks the partitions of all topics together, valid or not.
///
/// # Errors
/// `POLICY_VIOLATION`.
pub fn check_new_topics(defaults: TopicDefaults, topics: &[NewTopic]) -> Result<(), Refused> {
    let partitions = |new: &NewTopic| match (new.assignments.len(), new.partitions) {
        (0, -1) => count(defaults.partitions),
        (0, partitions) => count(partitions),
        (assigned, _) => assigned,
    };
    check(topics.iter().map(partitions).sum(), PARTITIONS_MAX, TOO_MANY_PARTITIONS)
}

/// Checks the added partitions of all topics together.
///
/// # Errors
/// `POLICY_VIOLATION`.
pub fn check_new_partitions(image: &Image, topics: &[NewPartitions]) -> Result<(), Refused> {
    let added = |new: &NewPartitions| count(new.count).checked_sub(image.topic(&new.topic)?.partitions.len());
    check(topics.iter().filter_map(added).sum(), PARTITIONS_MAX, TOO_MANY_PARTITIONS)
}

pub(super) fn check_most(partitions: i32) -> Result<(), Refused> {
    check(count(partitions), PARTITIONS_MAX, TOO_MANY_PARTITIONS)
}

fn count(partitions: i32) -> usize {
    usize::try_from(partitions).unwrap_or(0)
}

fn check(count: usize, max: usize, sentence: &str) -> Result<(), Refused> {
    if count <= max {
        return Ok(());
    }
    let text = format!("{sentence} The request has {count}, and the limit is {max}.");
    Err(Refused::new(ErrorCode::PolicyViolation, text))
}
