//! The settings with which a copy keeps each record for at least as long as its source does.
//!
//! No change lets the copy delete a record that it would have kept. So they are safe for a topic that already has
//! records, also from other writers.

use klamm_connect_core::Properties;

pub const POLICY: &str = "cleanup.policy";
const DELETION: [&str; 2] = ["retention.ms", "retention.bytes"];
const COMPACTION: [&str; 2] = ["delete.retention.ms", "min.compaction.lag.ms"];

/// Both have the effective settings. What `source` lacks is not changed.
pub fn lengthened(source: &Properties, copy: &Properties) -> Properties {
    let has = |topic: &Properties, policy: &str| topic.get(POLICY).map(|policies| policies.contains(policy));
    let [deletes, compacts] = ["delete", "compact"].map(|policy| has(copy, policy) == Some(true));
    let stops_compacting = compacts && has(source, "compact") == Some(false);
    let never_deletes = has(source, "delete") == Some(false) || !deletes;

    let mut changes = Properties::new();
    if stops_compacting {
        changes.insert(POLICY.to_owned(), "delete".to_owned());
    }

    // A negative limit is none.
    let limit = |value: &str| value.parse::<i64>().ok().map(i64::cast_unsigned);
    let deletion = DELETION.iter().filter(|_| deletes || stops_compacting);
    for name in deletion.chain(COMPACTION.iter().filter(|_| compacts && !stops_compacting)) {
        let Some((wanted, own)) = source.get(*name).zip(copy.get(*name)) else { continue };
        let wanted = if never_deletes && DELETION.contains(name) { "-1" } else { wanted };

        if limit(wanted) > limit(own) {
            changes.insert((*name).to_owned(), wanted.to_owned());
        }
    }
    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The policy, the time of the retention, and that of tombstones.
    fn topic(text: &str) -> Properties {
        let pairs = [POLICY, DELETION[0], COMPACTION[0]].into_iter().zip(text.split(' '));
        pairs
            .filter(|(_, value)| *value != "_")
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }

    #[test]
    fn a_copy_keeps_what_its_source_keeps_and_what_it_has_kept() {
        for (source, copy, expected) in [
            ("delete -1 9", "delete 7 1", "_ -1"),
            ("delete 9 1", "delete 7 1", "_ 9"),
            ("delete 5 1", "delete 7 1", "_"),
            ("delete 9 1", "delete -1 1", "_"),
            ("delete _ 1", "delete 7 1", "_"),
            ("compact 5 1", "delete 7 1", "_ -1"),
            ("compact 9 3", "compact 7 1", "_ _ 3"),
            ("compact 5 1", "compact,delete 7 1", "_ -1"),
            ("delete 5 1", "compact 7 1", "delete -1"),
            ("delete 9 1", "compact,delete 7 1", "delete 9"),
        ] {
            assert_eq!(lengthened(&topic(source), &topic(copy)), topic(expected), "{source} to {copy}");
        }
    }
}
