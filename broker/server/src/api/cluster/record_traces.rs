//! The private request with which `klamm trace` records the slowest batches (docs/internals/health.md).

use crate::api::call::Call;
use klamm_private::Outcome;
use klamm_protocol::{ErrorCode, Refused};
use klamm_trace::{TraceQuery, TraceReport};
use std::time::Duration;

pub async fn record(call: &Call, query: TraceQuery) -> Outcome<TraceReport> {
    let node = &call.broker.node;
    let deadline = node.now().plus(Duration::from_secs(query.seconds));
    let end = async {
        tracing::info!(principal = %call.client.principal, query.seconds, "recording the slowest batches");
        // A broker that stops sends its report early.
        let listener = call.broker.listeners.first().expect("a broker without listeners does not start");
        node.world.deadline(deadline, listener.shutdown.wait()).await
    };
    let report = node.tracer.record(query.clone(), end).await;
    report.map_err(|reason| Refused::new(ErrorCode::ThrottlingQuotaExceeded, reason).into())
}
