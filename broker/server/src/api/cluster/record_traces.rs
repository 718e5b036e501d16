//! The resource of DescribeConfigs with which `klamm trace` records the slowest batches (ADR 24).

use crate::api::call::Call;
use klamm_protocol::{
    DescribeConfigsResponse, ErrorCode,
    describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult},
};
use klamm_security::acl::Operation;
use klamm_trace::TraceQuery;
use klamm_types::Str;
use std::time::Duration;

pub async fn handle(call: &Call, query: &Str) -> DescribeConfigsResponse {
    let mut result = DescribeConfigsResult {
        resource_type: TraceQuery::RESOURCE_TYPE,
        resource_name: query.clone(),
        ..Default::default()
    };
    match record(call, query).await {
        Ok(parts) => {
            let entry = |part: String| DescribeConfigsResourceResult {
                value: Some(part.into()),
                ..Default::default()
            };
            result.configs = parts.into_iter().map(entry).collect();
        }
        Err((code, message)) => {
            (result.error_code, result.error_message) = (code.code(), Some(message.into()))
        }
    }
    DescribeConfigsResponse { results: vec![result], ..Default::default() }
}

async fn record(call: &Call, query: &str) -> Result<Vec<String>, (ErrorCode, String)> {
    // The same permission shows the names and sizes of all partitions in DescribeLogDirs.
    let denied = |code| (code, "traces need the permission Describe on the cluster".to_owned());
    call.check_cluster(Operation::Describe).map_err(denied)?;
    let query = TraceQuery::decode(query).map_err(|reason| (ErrorCode::InvalidRequest, reason))?;
    let node = &call.broker.node;
    let deadline = node.now().plus(Duration::from_secs(query.seconds));
    let end = async {
        tracing::info!(principal = %call.client.principal, query.seconds, "recording the slowest batches");
        // A broker that stops sends its report early.
        let listener = call.broker.listeners.first().expect("a broker without listeners does not start");
        node.world.deadline(deadline, listener.shutdown.wait()).await
    };
    let report = node.tracer.record(query.clone(), end).await;
    Ok(report.map_err(|reason| (ErrorCode::ThrottlingQuotaExceeded, reason))?.encode())
}
