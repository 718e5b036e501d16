//! The counters of clients' traffic, and the rates between two readings.

use klamm_evidence::TopicTraffic;
use std::{collections::BTreeMap, ops::AddAssign, time::Duration};

/// The counters of the brokers that have answered.
#[derive(Clone, Debug, Default)]
pub struct Traffic {
    pub brokers: BTreeMap<i32, BrokerTraffic>,
}

#[derive(Clone, Debug)]
pub struct BrokerTraffic {
    /// The time of the answer, on a monotonic clock.
    pub at: Duration,
    pub counters: Counters,
}

#[derive(Clone, Debug)]
pub enum Counters {
    /// Klamm's counters. They begin at zero when a broker starts or a topic is created.
    Topics(BTreeMap<String, TopicTraffic>),
    /// For other brokers: the end offsets of the partitions that they lead.
    EndOffsets(BTreeMap<(String, i32), i64>),
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Rates {
    pub total: Rate,
    pub by_topic: BTreeMap<String, Rate>,
    pub by_broker: BTreeMap<i32, Rate>,
    /// False if only `records_in` is known of some brokers.
    pub complete: bool,
}

/// Per second.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Rate {
    pub bytes_in: f64,
    pub bytes_out: f64,
    pub records_in: f64,
    pub records_out: f64,
}

impl AddAssign for Rate {
    fn add_assign(&mut self, other: Self) {
        self.bytes_in += other.bytes_in;
        self.bytes_out += other.bytes_out;
        self.records_in += other.records_in;
        self.records_out += other.records_out;
    }
}

impl Traffic {
    /// Returns the rates of the brokers that are in both readings.
    #[must_use]
    pub fn rates_since(&self, earlier: &Traffic) -> Rates {
        let mut rates = Rates { complete: true, ..Rates::default() };
        for (id, now) in &self.brokers {
            rates.complete &= matches!(now.counters, Counters::Topics(_));
            let Some(before) = earlier.brokers.get(id).filter(|before| before.at < now.at) else { continue };
            let of_broker = rates.by_broker.entry(*id).or_default();
            for (topic, rate) in now.rates_since(before) {
                *of_broker += rate;
                *rates.by_topic.entry(topic.clone()).or_default() += rate;
                rates.total += rate;
            }
        }
        rates
    }
}

impl Rates {
    /// Returns `None` unless the leader of each partition is in both readings. Klamm lists neither idle topics
    /// nor internal ones. Other brokers have end offsets of idle topics too, so there a missing one is unknown.
    #[must_use]
    pub fn of_topic(&self, name: &str, mut leaders: impl Iterator<Item = Option<i32>>) -> Option<Rate> {
        let is_counted = leaders.all(|leader| leader.is_some_and(|id| self.by_broker.contains_key(&id)));
        let rate = self.by_topic.get(name).copied().or(self.complete.then(Rate::default));
        rate.filter(|_| is_counted && !is_internal(name))
    }
}

/// True for the topics of the coordinators and of the schema registry.
#[must_use]
pub fn is_internal(topic: &str) -> bool {
    ["__consumer_offsets", "__transaction_state", "__share_group_state", "_schemas"].contains(&topic)
}

impl BrokerTraffic {
    fn rates_since(&self, before: &Self) -> Vec<(&String, Rate)> {
        let seconds = self.at.saturating_sub(before.at).as_secs_f64();
        match (&self.counters, &before.counters) {
            (Counters::Topics(now), Counters::Topics(before)) => {
                now.iter().map(|(topic, now)| (topic, topic_rate(now, before.get(topic), seconds))).collect()
            }
            // A partition with another leader than before has no earlier offset here, and is left out this time.
            (Counters::EndOffsets(now), Counters::EndOffsets(before)) => now
                .iter()
                .filter_map(|(key, end)| Some((&key.0, end.checked_sub(*before.get(key)?)?.max(0))))
                .map(|(topic, records)| {
                    (topic, Rate { records_in: records as f64 / seconds, ..Rate::default() })
                })
                .collect(),
            _ => Vec::new(),
        }
    }
}

fn topic_rate(now: &TopicTraffic, before: Option<&TopicTraffic>, seconds: f64) -> Rate {
    let continues =
        |before: &&TopicTraffic| before.bytes_in <= now.bytes_in && before.bytes_out <= now.bytes_out;
    let before = before.filter(continues).copied().unwrap_or_default();
    let rate =
        |counter: fn(&TopicTraffic) -> u64| counter(now).saturating_sub(counter(&before)) as f64 / seconds;
    Rate {
        bytes_in: rate(|one| one.bytes_in),
        bytes_out: rate(|one| one.bytes_out),
        records_in: rate(|one| one.records_in),
        records_out: rate(|one| one.records_out),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reading(second: u64, counters: Counters) -> Traffic {
        Traffic { brokers: [(1, BrokerTraffic { at: Duration::from_secs(second), counters })].into() }
    }

    #[test]
    fn rates_survive_restarts_and_new_topics() {
        let topics = |bytes: Option<u64>| {
            let traffic = |bytes_in| ("a".to_owned(), TopicTraffic { bytes_in, ..TopicTraffic::default() });
            Counters::Topics(bytes.map(traffic).into_iter().collect())
        };
        for (before, now, expected) in [(Some(100), 300, 100.0), (None, 300, 150.0), (Some(900), 40, 20.0)] {
            let rates = reading(3, topics(Some(now))).rates_since(&reading(1, topics(before)));
            assert_eq!(
                [rates.total, rates.by_topic["a"], rates.by_broker[&1]].map(|one| one.bytes_in),
                [expected; 3]
            );
            assert!(rates.complete);
        }
    }

    #[test]
    fn a_topic_is_idle_only_if_all_its_leaders_say_so() {
        let idle = |second| reading(second, Counters::Topics(BTreeMap::new()));
        let rates = idle(3).rates_since(&idle(1));
        let of = |name, leaders: &[Option<i32>]| rates.of_topic(name, leaders.iter().copied());

        assert_eq!(of("a", &[Some(1)]), Some(Rate::default()));
        assert_eq!(of("a", &[Some(1), Some(2)]), None);
        assert_eq!(of("a", &[Some(1), None]), None);
        assert_eq!(of("_schemas", &[Some(1)]), None);

        let unread = |second| reading(second, Counters::EndOffsets(BTreeMap::new()));
        assert_eq!(unread(3).rates_since(&unread(1)).of_topic("a", [Some(1)].into_iter()), None);
    }

    #[test]
    fn a_new_leader_does_not_count_the_whole_log() {
        let ends = |ends: &[i64]| {
            Counters::EndOffsets((0..).zip(ends).map(|(at, end)| (("a".into(), at), *end)).collect())
        };
        let rates = reading(3, ends(&[30, 1_000_000])).rates_since(&reading(1, ends(&[10])));
        assert_eq!((rates.total.records_in, rates.complete), (10.0, false));
    }
}
