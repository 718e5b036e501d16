//! The topics of a fetch response. Each appears once, although a session reads its partitions in any order.

use klamm_partition::PartitionKey;
use klamm_protocol::fetch_response::{FetchableTopicResponse, PartitionData};
use klamm_types::PartitionIndex;
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct ResponseTopics {
    topics: Vec<FetchableTopicResponse>,
    /// The index of each topic but the first. So the usual response needs no map.
    places: BTreeMap<PartitionKey, usize>,
}

impl ResponseTopics {
    pub(super) fn push(&mut self, key: PartitionKey, data: PartitionData) {
        let is_first = |first: &FetchableTopicResponse| first.topic_id == key.id.0 && first.topic == key.name;
        let place = if self.topics.first().is_none_or(is_first) {
            0
        } else {
            let topic = PartitionKey { partition: PartitionIndex(-1), ..key.clone() };
            *self.places.entry(topic).or_insert(self.topics.len())
        };

        match self.topics.get_mut(place) {
            Some(topic) => topic.partitions.push(data),
            None => {
                let partitions = vec![data];
                self.topics.push(FetchableTopicResponse { topic: key.name, topic_id: key.id.0, partitions });
            }
        }
    }

    pub(super) fn finish(self) -> Vec<FetchableTopicResponse> {
        self.topics
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_types::TopicId;

    #[test]
    fn each_topic_appears_once_in_the_order_of_its_first_partition() {
        let mut topics = ResponseTopics::default();
        for (name, index) in [("b", 0), ("c", 1), ("b", 2), ("a", 3), ("c", 4), ("a", 5)] {
            let key =
                PartitionKey { id: TopicId::default(), name: name.into(), partition: PartitionIndex(index) };
            topics.push(key, PartitionData { partition_index: index, ..Default::default() });
        }

        let topics = topics.finish();
        let indexes = |topic: &FetchableTopicResponse| {
            Vec::from_iter(topic.partitions.iter().map(|data| data.partition_index))
        };
        let found = Vec::from_iter(topics.iter().map(|topic| (topic.topic.as_str(), indexes(topic))));
        assert_eq!(found, [("b", vec![0, 2]), ("c", vec![1, 4]), ("a", vec![3, 5])]);
    }
}
