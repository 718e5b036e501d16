//! Builds and reads the messages of OTLP.

use crate::Signal;
use bytes::Bytes;
use opentelemetry_proto::tonic::{
    collector::{
        logs::v1::{ExportLogsServiceRequest, ExportLogsServiceResponse},
        metrics::v1::{ExportMetricsServiceRequest, ExportMetricsServiceResponse},
        trace::v1::{ExportTraceServiceRequest, ExportTraceServiceResponse},
    },
    common::v1::{AnyValue, InstrumentationScope, KeyValue, any_value::Value},
    logs::v1::{ResourceLogs, ScopeLogs},
    metrics::v1::{ResourceMetrics, ScopeMetrics},
    resource::v1::Resource,
    trace::v1::{ResourceSpans, ScopeSpans},
};
use prost::Message;

/// The most that the attributes of a client may add to one push.
const ADDED_BYTES_MAX: usize = 1 << 20;

#[must_use]
pub fn text_attribute(key: &str, value: &str) -> KeyValue {
    attribute(key, Value::StringValue(value.to_owned()))
}

#[must_use]
pub fn number_attribute(key: &str, value: i64) -> KeyValue {
    attribute(key, Value::IntValue(value))
}

fn attribute(key: &str, value: Value) -> KeyValue {
    KeyValue { key: key.to_owned(), value: Some(AnyValue { value: Some(value) }), ..KeyValue::default() }
}

/// Each item is an encoded metric, log record or span. Items wait in this form, because its size is their memory.
pub fn encode_request(signal: Signal, resource: &Resource, items: &[Vec<u8>]) -> Vec<u8> {
    let resource = Some(resource.clone());
    let scope = Some(InstrumentationScope { name: "klamm".to_owned(), ..Default::default() });
    match signal {
        Signal::Metrics => {
            let scope_metrics = vec![ScopeMetrics { scope, metrics: decode(items), ..Default::default() }];
            let resource_metrics = vec![ResourceMetrics { resource, scope_metrics, ..Default::default() }];
            ExportMetricsServiceRequest { resource_metrics }.encode_to_vec()
        }
        Signal::Logs => {
            let scope_logs = vec![ScopeLogs { scope, log_records: decode(items), ..Default::default() }];
            let resource_logs = vec![ResourceLogs { resource, scope_logs, ..Default::default() }];
            ExportLogsServiceRequest { resource_logs }.encode_to_vec()
        }
        Signal::Traces => {
            let scope_spans = vec![ScopeSpans { scope, spans: decode(items), ..Default::default() }];
            let resource_spans = vec![ResourceSpans { resource, scope_spans, ..Default::default() }];
            ExportTraceServiceRequest { resource_spans }.encode_to_vec()
        }
    }
}

/// Converts a client's `MetricsData` to a request, which has the same fields. `attributes` replace those of the client,
/// so that it cannot pass for another one.
pub fn client_request(metrics: &[u8], attributes: &[(&str, &str)]) -> Option<Vec<u8>> {
    let mut request = ExportMetricsServiceRequest::decode(metrics).ok()?;
    // Java's client has a resource for each metric. With the attributes in each, they would be several times as large.
    let mut merged: Vec<ResourceMetrics> = Vec::new();
    for one in request.resource_metrics {
        match merged.last_mut().filter(|last| last.resource == one.resource) {
            Some(last) => last.scope_metrics.extend(one.scope_metrics),
            None => merged.push(one),
        }
    }
    let added_bytes: usize = attributes.iter().map(|(name, value)| name.len() + value.len()).sum();
    if merged.len() * added_bytes > ADDED_BYTES_MAX {
        return None;
    }
    for resource in merged.iter_mut().map(|one| one.resource.get_or_insert_default()) {
        resource.attributes.retain(|own| attributes.iter().all(|(name, _)| own.key != *name));
        resource.attributes.extend(attributes.iter().map(|(name, value)| text_attribute(name, value)));
    }
    request.resource_metrics = merged;
    Some(request.encode_to_vec())
}

fn decode<M: Message + Default>(items: &[Vec<u8>]) -> Vec<M> {
    items.iter().map(|item| M::decode(item.as_slice()).expect("the exporter has encoded it")).collect()
}

/// The data points, log records or spans that a successful response rejects. `None` if it does not say.
pub fn rejected_count(signal: Signal, response: Bytes) -> Option<u64> {
    let count = match signal {
        Signal::Metrics => {
            ExportMetricsServiceResponse::decode(response).ok()?.partial_success?.rejected_data_points
        }
        Signal::Logs => {
            ExportLogsServiceResponse::decode(response).ok()?.partial_success?.rejected_log_records
        }
        Signal::Traces => ExportTraceServiceResponse::decode(response).ok()?.partial_success?.rejected_spans,
    };
    count.try_into().ok()
}
