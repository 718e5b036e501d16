//! Creates spans for records with a `traceparent` header. The records are read after their response, so no producer waits for it.

use crate::state::{Broker, Node};
use klamm_otlp::{
    Exporter, Span, SpanKind, Status, StatusCode, TraceParent, number_attribute, text_attribute,
};
use klamm_partition::trace::RetainedRequest;
use klamm_protocol::ErrorCode;
use klamm_records::Record;
use klamm_trace::{BatchTrace, Stage};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::sync::mpsc;

/// Requests are collected for this time, so that they do not wake a thread each.
const ROUND: Duration = Duration::from_millis(10);

const DECOMPRESSED_BYTES_MAX: usize = 8 << 20;

/// Each span repeats the client id, which may have 32 KiB.
const CLIENT_ID_BYTES_MAX: usize = 255;

pub async fn run(
    broker: Arc<Broker>,
    exporter: Arc<Exporter>,
    mut input: mpsc::UnboundedReceiver<RetainedRequest>,
) {
    let (world, mut requests) = (&broker.node.world, Vec::new());
    while input.recv_many(&mut requests, usize::MAX).await > 0 {
        let next = world.sleep(ROUND);
        let (broker, exporter, requests) =
            (Arc::clone(&broker), Arc::clone(&exporter), std::mem::take(&mut requests));
        world
            .blocking(move || requests.into_iter().for_each(|one| export(&broker.node, &exporter, &one)))
            .await;
        next.await;
    }
}

fn export(node: &Node, exporter: &Exporter, request: &RetainedRequest) {
    for (trace, batch) in &request.batches {
        let Ok(records) = batch.records(DECOMPRESSED_BYTES_MAX) else {
            node.metrics.otlp.count_skipped_batches(1);
            continue;
        };
        let mut parents = BTreeSet::new();
        for record in records.flatten() {
            if let Some(parent) = sampled_parent(&record).filter(|parent| parents.insert(*parent)) {
                let mut ids = [[0; 8]; Stage::ALL.len()];
                node.world.entropy.fill(ids.as_flattened_mut());
                let span = batch_span(trace, &record, &request.client_id, parent, ids[0]);
                exporter.add_spans(&with_stages(span, trace, &ids[1..]));
            }
        }
    }
}

/// The last header counts, as for Kafka's clients.
fn sampled_parent(record: &Record) -> Option<TraceParent> {
    let header = record.headers.iter().rfind(|header| header.key.eq_ignore_ascii_case(b"traceparent"))?;
    TraceParent::parse(header.value.as_ref()?).filter(|parent| parent.is_sampled)
}

fn batch_span(trace: &BatchTrace, record: &Record, client: &str, parent: TraceParent, id: [u8; 8]) -> Span {
    let error = ErrorCode::from_code(trace.error_code).filter(|code| code.is_error());
    let client_micros = trace.stage_micros[Stage::Client as usize];
    let attributes = vec![
        text_attribute("messaging.system", "kafka"),
        text_attribute("messaging.operation.name", "produce"),
        text_attribute("messaging.client.id", &client[..client.floor_char_boundary(CLIENT_ID_BYTES_MAX)]),
        text_attribute("messaging.destination.name", &trace.topic),
        text_attribute("messaging.destination.partition.id", &trace.partition.to_string()),
        number_attribute("messaging.batch.message_count", trace.records.into()),
        match error {
            None => number_attribute("messaging.kafka.offset", trace.offset + record.offset.0),
            Some(code) => text_attribute("error.type", code.name()),
        },
    ];
    let start = trace.start_unix_millis as u64 * 1_000_000;
    Span {
        trace_id: parent.trace_id.to_vec(),
        span_id: id.to_vec(),
        parent_span_id: parent.span_id.to_vec(),
        name: format!("produce {}", trace.topic),
        kind: SpanKind::Server.into(),
        start_time_unix_nano: start,
        end_time_unix_nano: start + (trace.total_micros() - client_micros) * 1000,
        attributes,
        status: error
            .map(|code| Status { code: StatusCode::Error.into(), message: code.message().to_owned() }),
        ..Span::default()
    }
}

/// Adds a child for each stage in the broker. The client's own span covers its stage.
fn with_stages(parent: Span, trace: &BatchTrace, ids: &[[u8; 8]]) -> Vec<Span> {
    let (mut spans, mut start) = (Vec::new(), parent.start_time_unix_nano);
    for (stage, id) in Stage::ALL.into_iter().filter(|stage| *stage != Stage::Client).zip(ids) {
        let end = start + trace.stage_micros[stage as usize] * 1000;
        spans.push(Span {
            trace_id: parent.trace_id.clone(),
            span_id: id.to_vec(),
            parent_span_id: parent.span_id.clone(),
            name: stage.name().to_owned(),
            kind: SpanKind::Internal.into(),
            start_time_unix_nano: start,
            end_time_unix_nano: end,
            ..Span::default()
        });
        start = end;
    }
    spans.push(parent);
    spans
}
