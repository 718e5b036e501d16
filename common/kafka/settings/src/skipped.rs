//! The topic setting with which an administrator gives up damaged records.

use crate::elements;
use klamm_types::{Offset, PartitionIndex};

pub const SKIP_DAMAGED: &str = "klamm.skip.damaged";

/// Parses `partition:offset` pairs. Returns `None` if the text is not such a list.
#[must_use]
pub fn skipped_offsets(text: &str) -> Option<Vec<(PartitionIndex, Offset)>> {
    let pair = |text: &str| {
        let (partition, offset) = text.split_once(':')?;
        let (partition, offset) = (partition.trim().parse().ok()?, offset.trim().parse().ok()?);
        (partition >= 0 && offset >= 0).then_some((PartitionIndex(partition), Offset(offset)))
    };
    elements(text).map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_element_names_a_partition_and_an_offset() {
        assert_eq!(skipped_offsets(""), Some(Vec::new()));
        assert_eq!(
            skipped_offsets("0:20, 3 : 7"),
            Some(vec![(PartitionIndex(0), Offset(20)), (PartitionIndex(3), Offset(7))])
        );
        for wrong in ["*", "20", "0:-1", "0:1:2"] {
            assert_eq!(skipped_offsets(wrong), None, "{wrong}");
        }
    }
}
