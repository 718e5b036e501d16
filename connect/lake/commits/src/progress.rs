//! The part of a topic that a table has.

use std::collections::BTreeMap;

/// A table stores this in the same commit as the files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The last commit of a worker: a counter in the upper half, and a random lower half. 0 before the first.
    pub commit: i64,
    pub topic_id: String,
    /// For each partition the offset of the next record.
    pub offsets: BTreeMap<i32, i64>,
    /// The last commit that had bad records.
    pub rejected: i64,
    pub upserts: bool,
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

    /// The position at which the table continues in the topic as it is now.
    #[must_use]
    pub fn resume(&self, topic_id: &str, partitions: &BTreeMap<i32, Bounds>) -> Self {
        let mut next = self.clone();
        if self.topic_id != topic_id {
            next.recreated += i64::from(!self.topic_id.is_empty());
            next.topic_id = topic_id.to_owned();
            next.offsets.clear();
        }
        for (partition, bounds) in partitions {
            let offset = next.offsets.entry(*partition).or_insert(bounds.start);
            next.missed += (bounds.start - *offset).max(0);
            next.rewound += (*offset - bounds.end).max(0);
            *offset = (*offset).min(bounds.end).max(bounds.start);
        }
        next
    }

    /// Notices for the owner of the table.
    #[must_use]
    pub fn notices(&self) -> Vec<String> {
        let notices = [
            (self.missed, "offsets that retention deleted before the table had them"),
            (self.rewound, "offsets that the table has and the topic has lost"),
            (self.recreated, "earlier topics of this name, whose rows remain"),
            (self.foreign, "changes by other programs"),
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
            ("missed", self.missed),
            ("rewound", self.rewound),
            ("foreign", self.foreign),
        ];
        let topic = &self.topic_id;
        (counters.into_iter().map(|(name, value)| (format!("klamm.{name}"), value)))
            .chain([(format!("klamm.topic.{topic}"), self.recreated)])
            .chain(
                self.offsets.iter().map(|(index, offset)| (format!("klamm.offset.{topic}.{index}"), *offset)),
            )
            .collect()
    }

    /// Ignores other names, and those of earlier topics.
    #[must_use]
    pub fn decode(numbers: &BTreeMap<String, i64>) -> Self {
        let counter = |name: &str| numbers.get(&format!("klamm.{name}")).copied().unwrap_or(0);
        let topics =
            numbers.iter().filter_map(|(name, age)| Some((*age, name.strip_prefix("klamm.topic.")?)));
        let (recreated, topic_id) = topics.max().unwrap_or_default();
        let prefix = format!("klamm.offset.{topic_id}.");
        let offset =
            |(name, offset): (&String, &i64)| Some((name.strip_prefix(&prefix)?.parse().ok()?, *offset));
        Self {
            commit: counter("commit"),
            topic_id: topic_id.to_owned(),
            offsets: numbers.iter().filter_map(offset).collect(),
            rejected: counter("rejected"),
            upserts: counter("upserts") != 0,
            missed: counter("missed"),
            rewound: counter("rewound"),
            recreated,
            foreign: counter("foreign"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn stored() -> Progress {
        Progress { topic_id: "b".into(), offsets: [(0, 10)].into(), ..Progress::default().successor(7) }
    }

    #[test]
    fn a_table_resumes_inside_the_partition() {
        let check = |topic, start, end| {
            let next = stored().resume(topic, &[(0, Bounds { start, end })].into());
            (next.offsets[&0], next.missed, next.rewound, next.recreated)
        };
        assert_eq!(check("b", 3, 20), (10, 0, 0, 0));
        assert_eq!(check("b", 14, 20), (14, 4, 0, 0));
        assert_eq!(check("b", 0, 8), (8, 0, 2, 0));
        assert_eq!(check("a", 2, 20), (2, 0, 0, 1));
    }

    #[test]
    fn the_numbers_of_an_earlier_topic_are_ignored() {
        let next = stored().resume("a", &[(1, Bounds { start: 0, end: 5 })].into()).successor(u32::MAX);
        let mut numbers = stored().encode();
        numbers.extend(next.encode());
        assert_eq!(Progress::decode(&numbers), next);
    }
}
