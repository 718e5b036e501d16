//! Takes the audit events of a console or a worker to a broker, for the timeline and for OpenTelemetry.

use crate::Cluster;
use klamm_audit::{AuditEvent, Sink, TARGET};
use klamm_private::ReportAudit;
use std::{sync::Arc, time::Duration};

/// The attempts outlast the restart of a cluster.
const ATTEMPTS: usize = 10;
const PAUSE: Duration = Duration::from_secs(30);

impl Cluster {
    /// The broker records the events under the principal of this client.
    #[must_use]
    pub fn audit_sink(&self) -> Sink {
        let cluster = self.clone();
        Arc::new(move |event| {
            cluster.world().spawn.spawn("audit report", Box::pin(report(cluster.clone(), event)))
        })
    }
}

/// Any response ends the attempts: Kafka and earlier versions will never take the event.
async fn report(cluster: Cluster, event: AuditEvent) {
    let request = ReportAudit(event);
    for attempt in 1..=ATTEMPTS {
        let Err(error) = cluster.call(None, &request).await else { return };

        if attempt == ATTEMPTS || error.code().is_some_and(|code| !code.is_retriable()) {
            let resource = request.0.resource.as_str();
            tracing::warn!(target: TARGET, resource, %error, "an audit event has not reached the brokers");
            return;
        }
        cluster.world().sleep(PAUSE).await;
    }
}
