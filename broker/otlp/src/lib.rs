//! Export of metrics, logs and spans with the OpenTelemetry protocol (OTLP), over gRPC or HTTP.
//!
//! Callers hand log records and spans to the [`Exporter`], which never lets them wait for the collector.

mod collector;
mod exporter;
mod failure;
mod messages;
mod metrics;
mod queue;
mod trace_parent;
mod transport;

pub use collector::{Collector, Protocol, Signal};
pub use exporter::{Counts, Exporter};
pub use messages::{number_attribute, text_attribute};
pub use metrics::MetricValues;
pub use opentelemetry_proto::tonic::{
    common::v1::KeyValue,
    logs::v1::LogRecord,
    trace::v1::{Span, Status, span::SpanKind, status::StatusCode},
};
pub use trace_parent::TraceParent;
