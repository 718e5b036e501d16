//! Consumers receive committed records only, from leaders and from followers (KIP-392): no fetch response to a consumer has records
//! beyond its high watermark.

use super::{Rule, batches, topics::Topics};
use crate::{
    Flow,
    wire::{Message, Response},
};

/// Checks each message on its own.
pub(super) struct Readers;

impl Rule for Readers {
    fn check(&mut self, _: &Flow, message: &Message, topics: &Topics) -> Result<(), String> {
        let Message::Response(Response::Fetch(request, response)) = message else { return Ok(()) };
        // -2 is a broker that repairs its log
        if request.replica_id >= 0 || request.replica_state.replica_id != -1 {
            return Ok(());
        }
        for topic in &response.responses {
            for one in &topic.partitions {
                let end = batches(one).map(|batch| batch.header().next_offset().0).max();
                if let Some(end) = end.filter(|end| *end > one.high_watermark) {
                    let name = topics.name(&topic.topic, topic.topic_id);
                    return Err(format!(
                        "{name}-{}: records up to offset {end} beyond the high watermark {}",
                        one.partition_index, one.high_watermark
                    ));
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::{self, check};
    use klamm_protocol::FetchRequest;
    use klamm_records::{BatchBuilder, Compression};
    use klamm_types::{Offset, Wall};

    /// Response to a fetch of `replica` with a record at offset 4. -1 is a consumer.
    fn fetched(replica: i32, high_watermark: i64) -> Message {
        let mut batch = BatchBuilder::new(Offset(4), Compression::None);
        batch.push(Wall(0), None, None, &[]);
        let request = FetchRequest { replica_id: replica, ..Default::default() };
        Message::Response(Response::Fetch(request, invariants::response_with(&batch.build(), high_watermark)))
    }

    #[test]
    fn uncommitted_record_for_a_consumer_is_found() {
        check(&mut Readers, fetched(-1, 5), Ok(()));
        check(&mut Readers, fetched(2, 4), Ok(()));
        check(&mut Readers, fetched(-1, 4), Err("t-0: records up to offset 5 beyond the high watermark 4"));
    }
}
