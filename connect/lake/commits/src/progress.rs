//! The part of a topic that a table has.

use crate::Owner;
use std::collections::BTreeMap;

/// A table stores this in the same commit as the files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The last commit of a worker: a counter in the upper half, and a random lower half. 0 before the first.
    pub commit: i64,
    pub owner: Option<Owner>,
    /// A random number that changes with the owner.
    pub claim: i64,
    /// Empty in a table of bad records.
    pub topic_id: String,
    pub former_topic_id: String,
    /// For each partition the offset of the next record.
    pub offsets: BTreeMap<i32, i64>,
    /// The leader epochs that identify the records before these offsets, where they are known.
    pub epochs: BTreeMap<i32, i32>,
    /// The commits whose files of deleted keys are still needed, oldest first.
    pub tombstones: Vec<i64>,
    /// The value of `table.replay` for which the bad records were last tried again.
    pub replayed: i64,
    /// Only in a table of bad records: the number of its rows that the last replay has resolved.
    pub mended: i64,
    /// The last commit that had bad records.
    pub rejected: i64,
    pub upserts: bool,
    /// In a table of changes, the time and the log sequence number of the database's last `TRUNCATE`.
    pub truncated: [i64; 2],
    /// Offsets that retention deleted before the table had them.
    pub missed: i64,
    /// Offsets that the table has and the topic has lost.
    pub rewound: i64,
    /// The number of times that the topic was created again.
    pub recreated: i64,
    /// The number of times that a worker found changes of another program.
    pub foreign: i64,
}

/// The first offset of a partition, and the one after its last.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    pub start: i64,
    pub end: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The files begin where the table ends.
    Send,
    /// The table has the commit, whatever the answer was.
    Done,
    /// Another worker has committed, or somebody has rolled the table back. The files must not be sent.
    Fenced,
}

impl Progress {
    /// Delta cannot delete a name of [`Progress::encode`], and gives it this number instead.
    pub const UNSET: i64 = -1;
    /// All names begin with this.
    pub const PREFIX: &str = "klamm.";
    /// The name that changes in each commit.
    pub const COMMIT: &str = "klamm.commit";

    /// Decides about the commit `next`, which was made on top of the commit `base`, when the table has `self`.
    #[must_use]
    pub fn judge(&self, base: i64, next: i64) -> Verdict {
        match self.commit {
            stored if stored == next => Verdict::Done,
            stored if stored == base => Verdict::Send,
            _ => Verdict::Fenced,
        }
    }

    #[must_use]
    pub fn successor(&self, random: u32) -> Self {
        Self { commit: ((self.commit >> 32) + 1) << 32 | i64::from(random), ..self.clone() }
    }

    /// Forgets the positions if the topic has another id.
    pub fn follow_topic(&mut self, topic_id: &str) {
        if self.topic_id != topic_id {
            self.recreated += i64::from(!self.topic_id.is_empty());
            self.former_topic_id = std::mem::replace(&mut self.topic_id, topic_id.to_owned());
            self.offsets.clear();
            self.epochs.clear();
        }
    }

    /// Keeps the positions of `partitions` in a topic that was restored under another id.
    pub fn follow_restored_topic(&mut self, topic_id: &str, partitions: &[i32]) {
        self.former_topic_id = std::mem::replace(&mut self.topic_id, topic_id.to_owned());
        self.offsets.retain(|partition, _| partitions.contains(partition));
        self.epochs.clear();
    }

    /// Moves a partition to the offset at which its log continues the table, and counts the distance.
    pub fn continue_at(&mut self, partition: i32, offset: i64, epoch: Option<i32>) {
        let before = self.offsets.insert(partition, offset).unwrap_or(offset);
        self.missed += (offset - before).max(0);
        self.rewound += (before - offset).max(0);
        self.set_epoch(partition, epoch);
    }

    pub fn set_epoch(&mut self, partition: i32, epoch: Option<i32>) {
        match epoch {
            Some(epoch) => self.epochs.insert(partition, epoch),
            None => self.epochs.remove(&partition),
        };
    }

    /// The invariant of each commit: no offset goes back uncounted or without a replay, and no owner changes
    /// without a claim.
    #[must_use]
    pub fn continues(&self, base: &Self) -> bool {
        let goes_on = |(partition, offset)| self.offsets.get(partition) >= Some(offset);
        let is_new_history = self.topic_id != base.topic_id || self.rewound > base.rewound;
        let names = |progress: &Self| progress.owner.as_ref().map(Owner::encode);

        self.commit >> 32 == (base.commit >> 32) + 1
            && (is_new_history || self.replayed > base.replayed || base.offsets.iter().all(goes_on))
            && (self.claim != base.claim || names(self) == names(base))
    }

    /// Notices for the owner of the table.
    #[must_use]
    pub fn notices(&self) -> Vec<String> {
        let notices = [
            (self.missed, "offsets that retention deleted before the table had them"),
            (self.recreated, "earlier topics of this name, whose rows remain"),
            (self.foreign, "changes by other applications"),
        ];
        notices
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| format!("{what}: {count}"))
            .collect()
    }

    /// Names with numbers, because Delta's `txn` actions hold nothing else.
    #[must_use]
    pub fn encode(&self) -> BTreeMap<String, i64> {
        let counters = [
            ("commit", self.commit),
            ("rejected", self.rejected),
            ("upserts", self.upserts.into()),
            ("truncated.ms", self.truncated[0]),
            ("truncated.lsn", self.truncated[1]),
            ("missed", self.missed),
            ("rewound", self.rewound),
            ("foreign", self.foreign),
            ("claim", self.claim),
            ("replayed", self.replayed),
            ("mended", self.mended),
            ("epochs", self.commit),
        ];
        let topic = &self.topic_id;

        let mut numbers = Vec::from(counters.map(|(name, value)| (name.to_owned(), value)));
        numbers.push((format!("topic.{topic}"), self.recreated));
        numbers.push((format!("former.{}", self.former_topic_id), 0));
        numbers.extend(
            self.owner.iter().map(|owner| (format!("owner.{}", owner.encode()), owner.epoch.max(0).into())),
        );
        let generation = self.owner.as_ref().and_then(|owner| owner.generation);
        numbers.extend(generation.map(|generation| (format!("generation.{generation}"), self.commit)));
        numbers
            .extend(self.offsets.iter().map(|(index, offset)| (format!("offset.{topic}.{index}"), *offset)));
        numbers
            .extend(self.epochs.iter().map(|(index, epoch)| (format!("epoch.{index}"), i64::from(*epoch))));
        numbers.extend(
            self.tombstones
                .iter()
                .enumerate()
                .map(|(index, commit)| (format!("tombstones.{index}"), *commit)),
        );

        numbers.into_iter().map(|(name, value)| (format!("{}{name}", Self::PREFIX), value)).collect()
    }

    /// Ignores other names, and those of earlier topics.
    #[must_use]
    pub fn decode(numbers: &BTreeMap<String, i64>) -> Self {
        let counter =
            |name: &str| numbers.get(&format!("{}{name}", Self::PREFIX)).map_or(0, |value| 0.max(*value));
        let (recreated, topic_id) = below(numbers, "topic").max().unwrap_or_default();

        // It counts only for the commit that has written it, because earlier versions do not update it.
        let generation = below(numbers, "generation").find(|(commit, _)| *commit == counter("commit"));
        let generation = generation.and_then(|(_, text)| text.parse().ok());

        // A version that knows no epochs moves Delta's offsets, and leaves the epochs as they were.
        let epochs = indexed(numbers, "epoch").into_iter().filter(|_| counter("epochs") == counter("commit"));

        Self {
            commit: counter("commit"),
            owner: below(numbers, "owner").find_map(|(epoch, text)| Owner::decode(text, epoch, generation)),
            claim: counter("claim"),
            topic_id: topic_id.to_owned(),
            former_topic_id: below(numbers, "former").next().unwrap_or_default().1.to_owned(),
            offsets: indexed(numbers, &format!("offset.{topic_id}")),
            epochs: epochs.filter_map(|(index, epoch)| Some((index, epoch.try_into().ok()?))).collect(),
            tombstones: indexed(numbers, "tombstones").into_values().collect(),
            replayed: counter("replayed"),
            mended: counter("mended"),
            rejected: counter("rejected"),
            upserts: counter("upserts") != 0,
            truncated: ["truncated.ms", "truncated.lsn"].map(counter),
            missed: counter("missed"),
            rewound: counter("rewound"),
            recreated,
            foreign: counter("foreign"),
        }
    }
}

/// The numbers whose names begin with `klamm.GROUP.`, each with the rest of its name.
fn below<'a>(numbers: &'a BTreeMap<String, i64>, group: &str) -> impl Iterator<Item = (i64, &'a str)> {
    let prefix = format!("{}{group}.", Progress::PREFIX);
    let set = numbers.iter().filter(|(_, value)| **value != Progress::UNSET);

    set.filter_map(move |(name, value)| Some((*value, name.strip_prefix(&prefix)?)))
}

fn indexed(numbers: &BTreeMap<String, i64>, group: &str) -> BTreeMap<i32, i64> {
    below(numbers, group).filter_map(|(value, index)| Some((index.parse().ok()?, value))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored() -> Progress {
        Progress { topic_id: "b".into(), offsets: [(0, 10)].into(), ..Progress::default().successor(7) }
    }

    #[test]
    fn each_jump_of_an_offset_is_counted() {
        let check = |topic, offset| {
            let mut next = stored().successor(1);
            next.follow_topic(topic);
            next.continue_at(0, offset, None);
            assert!(next.continues(&stored()));
            (next.missed, next.rewound, next.recreated)
        };
        assert_eq!(check("b", 10), (0, 0, 0));
        assert_eq!(check("b", 14), (4, 0, 0));
        assert_eq!(check("b", 8), (0, 2, 0));
        assert_eq!(check("a", 2), (0, 0, 1));
        assert!(!Progress { offsets: [(0, 8)].into(), ..stored().successor(1) }.continues(&stored()));
    }

    #[test]
    fn outdated_numbers_are_ignored() {
        let mut next = Progress { tombstones: (1..13).collect(), ..stored().successor(u32::MAX) };
        next.follow_topic("a");
        next.continue_at(1, 5, Some(0));

        let mut numbers = stored().encode();
        numbers.insert("klamm.former.".into(), Progress::UNSET);
        numbers.extend(next.encode());
        assert_eq!(Progress::decode(&numbers), next);

        numbers.insert(Progress::COMMIT.into(), next.successor(1).commit);
        assert_eq!(Progress::decode(&numbers).epochs, [].into());
    }
}
