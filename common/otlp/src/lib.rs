//! Export of metrics, logs and spans with the OpenTelemetry protocol (OTLP), over gRPC or HTTP.
//!
//! Callers hand log records and spans to the [`Exporter`], which never lets them wait for the collector.

mod collector;
mod exporter;
mod messages;
mod open_metrics;
mod queue;
mod trace_parent;
mod transport;

pub use collector::{Collector, Protocol, Signal};
pub use exporter::{Counts, Exporter};
pub use messages::{AnyValue, KeyValue, LogRecord, Span, Status};
pub use trace_parent::TraceParent;
