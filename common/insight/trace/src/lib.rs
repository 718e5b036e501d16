//! Traces of produced batches, as a broker reports them to `klamm trace`.

mod query;
mod stage;

pub use query::{BatchTrace, TraceQuery, TraceReport};
pub use stage::Stage;
