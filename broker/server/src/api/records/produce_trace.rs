//! The trace of one produce request.

use crate::api::call::Call;
use klamm_partition::{
    ProduceResult,
    trace::{RetainedRequest, Timeline},
};
use klamm_protocol::ProduceRequest;
use klamm_records::{Batch, BatchHeader};
use klamm_trace::BatchTrace;
use klamm_types::{Offset, TopicIdPartition};
use std::sync::Arc;
use tokio::sync::OwnedSemaphorePermit;

/// An estimate of the memory that a retained batch needs beside its bytes.
const BATCH_OVERHEAD_BYTES: usize = 1024;

pub struct ProduceTrace {
    pub timeline: Arc<Timeline>,
    batches: Vec<(usize, TopicIdPartition, BatchHeader)>,
    /// The batches for the export of spans, in the same order.
    retained: Option<(Vec<Batch>, OwnedSemaphorePermit)>,
}

impl ProduceTrace {
    /// Returns `None` if tracing is off.
    pub fn start(call: &Call, request: &ProduceRequest) -> Option<Box<Self>> {
        let node = &call.broker.node;
        if !node.tracer.is_on() {
            return None;
        }
        let count = request.topic_data.iter().map(|topic| topic.partition_data.len()).sum();
        let timeline = Timeline::new(Arc::clone(&node.world.clock), call.first_byte, call.arrived, count);
        let retained = reserve_memory(call, count).map(|memory| (Vec::new(), memory));
        Some(Box::new(Self { timeline: Arc::new(timeline), batches: Vec::new(), retained }))
    }

    /// Adds a batch that is authorized and has a valid header.
    pub fn add(&mut self, slot: usize, partition: TopicIdPartition, batch: &Batch) {
        self.batches.push((slot, partition, *batch.header()));
        if let Some((batches, _)) = &mut self.retained {
            batches.push(batch.clone());
        }
    }

    /// Passes the traces to their receivers. The response must be the next one of its connection.
    pub fn finish(self, call: &Call, outcomes: &[ProduceResult]) {
        let (tracer, image) = (&call.broker.node.tracer, call.broker.metadata.image());
        let trace = |&(slot, id, header): &(usize, TopicIdPartition, BatchHeader)| BatchTrace {
            topic: image.topic_by_id(id.topic).map(|topic| topic.name.to_string()).unwrap_or_default(),
            partition: id.partition.0,
            offset: outcomes[slot].as_ref().map_or(Offset::NONE, |appended| appended.base_offset).0,
            records: header.record_count,
            error_code: outcomes[slot].as_ref().err().map_or(0, |error| error.code.code()),
            start_unix_millis: self.timeline.start.wall.0,
            stage_micros: self
                .timeline
                .durations(slot, header.base_timestamp)
                .map(|time| time.as_micros() as u64),
        };
        let traces: Vec<_> = self.batches.iter().map(trace).collect();
        traces.iter().for_each(|trace| tracer.add_to_recordings(trace));
        if let (Some((batches, memory)), Some(input)) = (self.retained, tracer.span_input()) {
            let batches = traces.into_iter().zip(batches).collect();
            let request = RetainedRequest { client_id: call.client_id.clone(), batches, memory };
            let _ = input.requests.send(request); // the receiver is gone when the process ends
        }
    }
}

/// Reserves the whole frame, because any of its batches keeps it in memory.
fn reserve_memory(call: &Call, batches: usize) -> Option<OwnedSemaphorePermit> {
    let node = &call.broker.node;
    let bytes = u32::try_from(call.frame_bytes + batches * BATCH_OVERHEAD_BYTES).unwrap_or(u32::MAX);
    let memory = Arc::clone(&node.tracer.span_input()?.memory).try_acquire_many_owned(bytes);
    memory.inspect_err(|_| node.metrics.otlp.count_skipped_batches(batches)).ok()
}
