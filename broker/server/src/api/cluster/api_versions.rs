//! ApiVersions (KIP-35, KIP-511, KIP-584): the APIs, versions and features of this broker.

use crate::api::{
    call::{Call, Scope, answer},
    isolation,
};
use klamm_net::PendingAnswer;
use klamm_protocol::{
    ApiKey, ApiVersionsRequest, ApiVersionsResponse, ErrorCode,
    api_versions_response::{ApiVersion, FinalizedFeatureKey, SupportedFeatureKey},
};
use klamm_settings::KRAFT_VERSION;
use klamm_types::Str;
use std::sync::Arc;

pub async fn handle(call: Arc<Call>, request: ApiVersionsRequest) -> ApiVersionsResponse {
    if let Err(error) = check(&call, &request) {
        return ApiVersionsResponse { error_code: error.code(), ..Default::default() };
    }
    if call.version >= 3 {
        call.connection.software.get_or_init(|| {
            (request.client_software_name.detached(), request.client_software_version.detached())
        });
    }

    let mut api_keys = api_keys(&call);
    if isolation::warn_client(&call) {
        api_keys.push(ApiVersion { api_key: klamm_client::DETACHED_API_KEY, min_version: 0, max_version: 0 });
    }

    let (image, release) = (call.broker.metadata.image(), call.broker.node.settings.release);
    ApiVersionsResponse {
        api_keys,
        supported_features: release
            .features
            .iter()
            .map(|one| SupportedFeatureKey {
                name: Str::from_static(one.name),
                min_version: one.min,
                max_version: one.max,
            })
            .filter(|feature| call.version >= 4 || feature.min_version > 0) // KIP-1022: old clients reject level 0
            .collect(),
        finalized_features_epoch: image.offset().0,
        finalized_features: image
            .finalized_features()
            .filter(|(name, _)| *name != KRAFT_VERSION || !call.broker.controller.has_static_quorum())
            .map(|(name, level)| FinalizedFeatureKey {
                name,
                max_version_level: level,
                min_version_level: level,
            })
            .collect(),
        ..Default::default()
    }
}

/// From version 5 on a client may say which broker it expects. Another one sends it back to its bootstrap servers,
/// since its metadata has an outdated address (KIP-1242). As in Kafka, controller listeners do not compare.
fn check(call: &Call, request: &ApiVersionsRequest) -> Result<(), ErrorCode> {
    let has_names = is_name(&request.client_software_name) && is_name(&request.client_software_version);
    let names_node = request.node_id != -1;
    if (call.version >= 3 && !has_names) || request.cluster_id.is_some() != names_node {
        return Err(ErrorCode::InvalidRequest);
    }

    let node = &call.broker.node;
    let is_meant =
        request.cluster_id.as_ref().is_none_or(|id| *id == node.cluster_id && request.node_id == node.id.0);
    if is_meant || call.scope == Scope::Controller { Ok(()) } else { Err(ErrorCode::RebootstrapRequired) }
}

/// The response to a version that is not served: version 0 with `UNSUPPORTED_VERSION` and the served versions of ApiVersions (KIP-511).
pub fn unsupported(mut call: Call) -> PendingAnswer {
    call.version = 0;
    Box::pin(async move {
        let response = ApiVersionsResponse {
            error_code: ErrorCode::UnsupportedVersion.code(),
            api_keys: api_keys(&call)
                .into_iter()
                .filter(|api| api.api_key == ApiKey::ApiVersions.code())
                .collect(),
            ..Default::default()
        };
        answer::<ApiVersionsRequest>(&call, response)
    })
}

fn api_keys(call: &Call) -> Vec<ApiVersion> {
    let served = call.scope.served_by(call.broker.node.settings.release);
    // as in Kafka, so that clients do not ask for subscriptions if their metrics would go nowhere
    let has_receiver = call.broker.node.client_metrics.receiver.get().is_some();
    let is_telemetry = |key| matches!(key, ApiKey::GetTelemetrySubscriptions | ApiKey::PushTelemetry);
    let advertised =
        served.filter(|(key, _)| has_receiver || !is_telemetry(*key)).map(|(key, versions)| ApiVersion {
            api_key: key.code(),
            // librdkafka detects message format 2 by Produce version 0 (KAFKA-18659)
            min_version: if key == ApiKey::Produce { 0 } else { *versions.start() },
            max_version: *versions.end(),
        });
    advertised.collect()
}

/// Returns true if KIP-511 allows the text as a client's name or version.
fn is_name(text: &str) -> bool {
    let inner = |c: char| c.is_ascii_alphanumeric() || c == '-' || c == '.';
    let ends = |c: Option<char>| c.is_some_and(|c| c.is_ascii_alphanumeric());
    text.chars().all(inner) && ends(text.chars().next()) && ends(text.chars().next_back())
}

#[cfg(test)]
mod tests {
    use super::is_name;

    #[test]
    fn client_names_are_validated() {
        for (name, expected) in
            [("librdkafka", true), ("a-b.1", true), ("", false), ("-a", false), ("a b", false)]
        {
            assert_eq!(is_name(name), expected, "{name}");
        }
    }
}
