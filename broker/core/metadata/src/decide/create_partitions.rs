//! Adds partitions to a topic.

use super::{
    Load, Refused,
    create_topics::{bad_assignment, check_replicas, new_partition},
    request_size::check_most,
};
use crate::{Image, Record, image::partition_record};
use klamm_protocol::ErrorCode;
use klamm_types::{BrokerId, PartitionIndex, Str};

/// A request for more partitions.
#[derive(Clone, Debug, Default)]
pub struct NewPartitions {
    pub topic: Str,
    /// New total number of partitions.
    pub count: i32,
    /// Replicas of each new partition. `None` lets the controller choose.
    pub assignments: Option<Vec<Vec<BrokerId>>>,
}

/// Records that add partitions to a topic.
pub fn create_partitions(
    image: &Image,
    load: &mut Load,
    new: &NewPartitions,
) -> Result<Vec<Record>, Refused> {
    let name = &new.topic;
    let topic = image.topic(name).ok_or_else(|| Refused::unknown_topic(name))?;
    let current = i32::try_from(topic.partitions.len()).expect("a topic's partitions are counted in i32");
    let invalid = |text: String| Refused::new(ErrorCode::InvalidPartitions, text);
    if new.count < current {
        let wanted = new.count;
        return Err(invalid(format!(
            "The topic {name} currently has {current} partition(s); {wanted} would not be an increase."
        )));
    }
    if new.count == current {
        return Err(invalid(format!("Topic already has {current} partition(s).")));
    }
    check_most(new.count - current)?;
    let factor = topic.partitions.first().map_or(1, |first| first.replicas.len());
    let assignments = match &new.assignments {
        Some(assignments) => check_assignments(image, assignments, current, new.count, factor)?,
        None => (current..new.count).map(|_| load.place(factor)).collect::<Result<_, _>>()?,
    };
    (current..)
        .map(PartitionIndex)
        .zip(assignments)
        .map(|(index, replicas)| {
            Ok(partition_record(topic, index, &new_partition(image, index, replicas)?).into())
        })
        .collect()
}

fn check_assignments(
    image: &Image,
    assignments: &[Vec<BrokerId>],
    current: i32,
    count: i32,
    factor: usize,
) -> Result<Vec<Vec<BrokerId>>, Refused> {
    let wanted = usize::try_from(count - current).expect("it grows");
    if assignments.len() != wanted {
        let have = assignments.len();
        return Err(bad_assignment(format!(
            "Attempted to add {wanted} additional partition(s), but only {have} assignment(s) were specified."
        )));
    }
    for (index, replicas) in (current..).map(PartitionIndex).zip(assignments) {
        check_replicas(image, index, replicas, factor)?;
    }
    Ok(assignments.to_vec())
}
