//! Which partitions wait for the disk. By default, a power cut in one rack loses no record that was acknowledged to
//! `acks=all`.
//!
//! A committed record is on at least `min.insync.replicas` replicas, or on all. If no rack has that many, the record is
//! in two racks. Otherwise it must be on disk. Leaders and followers find this in the metadata, so nothing is stored.

use crate::{Image, Partition};
use klamm_settings::{DURABILITY_VERSION, TopicSettings};
use klamm_types::BrokerId;

/// Returns true if a replica counts only the records that it has on disk.
#[must_use]
pub fn waits_for_disk(image: &Image, settings: &TopicSettings, partition: &Partition) -> bool {
    let racks = || Vec::from_iter(partition.replicas.iter().map(|id| rack_of(image, *id)));
    let is_automatic = settings.fsync_within_rack && image.features.level(DURABILITY_VERSION) > 0;
    let needed = partition.needed_in_sync(usize::try_from(settings.min_insync_replicas).unwrap_or(1));

    settings.fsync || (is_automatic && one_rack_can_commit(&racks(), needed))
}

/// Returns true if [`waits_for_disk`] may differ for partitions whose replicas and settings are the same.
#[must_use]
pub fn changes_durability(before: &Image, after: &Image) -> bool {
    let mut brokers = before.brokers().chain(after.brokers());

    before.features.level(DURABILITY_VERSION) != after.features.level(DURABILITY_VERSION)
        || brokers.any(|broker| rack_of(before, broker.id) != rack_of(after, broker.id))
}

fn rack_of(image: &Image, id: BrokerId) -> Option<&str> {
    image.broker(id)?.rack.as_deref()
}

/// A broker without a rack may be in any.
fn one_rack_can_commit(racks: &[Option<&str>], needed: usize) -> bool {
    racks.iter().any(|rack| racks.iter().filter(|other| *other == rack || other.is_none()).count() >= needed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_waits_unless_each_commit_needs_two_racks() {
        // One letter for the rack of each replica, and a dash for none. A reassignment adds those after a plus.
        let check = |replicas: &str, min_in_sync: usize, expected: bool| {
            let (settled, added) = replicas.split_once('+').unwrap_or((replicas, ""));
            let all = format!("{settled}{added}");
            let ids = |from: usize| Vec::from_iter((from..all.len()).map(|id| BrokerId(id as i32)));
            let partition =
                Partition { replicas: ids(0), adding: ids(settled.len()), ..Partition::default() };

            let racks = all.split_inclusive(|_| true).map(|rack| Some(rack).filter(|rack| *rack != "-"));
            let needed = partition.needed_in_sync(min_in_sync);
            assert_eq!(
                one_rack_can_commit(&Vec::from_iter(racks), needed),
                expected,
                "{replicas} {min_in_sync}"
            );
        };
        check("abc", 2, false);
        check("ab", 2, false);
        check("aab", 3, false);
        check("aab", 5, false);
        check("ab-", 3, false);
        check("ab+c", 2, false);
        check("abc", 1, true);
        check("aab", 2, true);
        check("abc+a", 2, true);
        check("a", 2, true);
        check("a+bc", 2, true);
        check("aa+b", 3, true);
        check("---", 2, true);
        check("ab-", 2, true);
    }
}
