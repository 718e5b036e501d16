//! Traces of produced batches: the time that each batch spends in each [`Stage`].
//!
//! Tracing is on during a recording of `klamm trace`, and while the broker exports spans. Otherwise a request costs the test of a flag.

mod first_byte;
mod recording;
mod timeline;
mod tracer;
mod uncommitted;

pub use first_byte::{FirstByte, FirstBytes};
use klamm_trace::{BatchTrace, Stage, TraceQuery, TraceReport};
pub use timeline::{Milestone, Timeline};
pub use tracer::{RetainedRequest, SpanInput, Tracer};
pub use uncommitted::UncommittedBatches;
