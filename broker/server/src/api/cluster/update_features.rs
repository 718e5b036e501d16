//! UpdateFeatures (KIP-584): changes finalized feature levels. The updates of a request take effect together or not at all.

use super::migration;
use crate::api::call::Call;
use klamm_broker_controller::{Decision, NotController};
use klamm_metadata::decide::{FeatureChange, FeatureUpdate, Refused, update_features};
use klamm_protocol::{
    ErrorCode, UpdateFeaturesRequest, UpdateFeaturesResponse, update_features_request::FeatureUpdateKey,
    update_features_response::UpdatableFeatureResult,
};
use klamm_settings::{KRAFT_VERSION, migration::MIGRATION};
use klamm_types::Str;
use std::sync::Arc;

pub async fn decide(
    call: Arc<Call>,
    request: UpdateFeaturesRequest,
) -> Result<UpdateFeaturesResponse, NotController> {
    let mut updates: Vec<FeatureUpdate> = request
        .feature_updates
        .iter()
        .map(|one| FeatureUpdate {
            name: one.feature.detached(),
            level: one.max_version_level,
            change: match (call.version, one.allow_downgrade) {
                (0, false) => Some(FeatureChange::Upgrade),
                (0, true) => Some(FeatureChange::SafeDowngrade),
                _ => FeatureChange::from_wire(one.upgrade_type),
            },
        })
        .collect();
    let validate_only = request.validate_only;
    if matches!(&updates[..], [only] if only.name == MIGRATION && only.level == 1) {
        return Ok(response(&request, migration::finish(&call, validate_only).await?.err().as_ref()));
    }
    if call.broker.controller.has_static_quorum() {
        updates.retain(|one| one.name != KRAFT_VERSION || one.level != 0);
        if updates.iter().any(|one| one.name == KRAFT_VERSION && one.level == 1) {
            let raised = migration::raise_kraft_version(&call, &updates, validate_only).await?;
            return Ok(response(&request, raised.err().as_ref()));
        }
    }

    let broker = Arc::clone(call.broker.shared());
    let controller = call.controller();
    let decided = controller.decide(move |image| {
        match update_features(image, broker.node.settings.values(), &updates) {
            Ok(records) => {
                Decision { records: if validate_only { Vec::new() } else { records }, answer: None }
            }
            Err(refused) => Decision { records: Vec::new(), answer: Some(refused) },
        }
    });
    Ok(response(&request, decided.await?.as_ref()))
}

pub fn error_response(request: &UpdateFeaturesRequest, error: &Refused) -> UpdateFeaturesResponse {
    response(request, Some(error))
}

fn response(request: &UpdateFeaturesRequest, refused: Option<&Refused>) -> UpdateFeaturesResponse {
    // Up to version 1 each feature has its own result. All have the same error, because the updates fail together.
    let result = |one: &FeatureUpdateKey| UpdatableFeatureResult {
        feature: one.feature.clone(),
        error_code: refused.map_or(ErrorCode::None, |refused| refused.code).code(),
        error_message: refused.map(|refused| Str::from(refused.message.as_str())),
    };
    UpdateFeaturesResponse {
        error_code: refused.map_or(ErrorCode::None, |refused| refused.code).code(),
        error_message: refused.map(|refused| Str::from(refused.message.as_str())),
        results: request.feature_updates.iter().map(result).collect(),
        ..Default::default()
    }
}
