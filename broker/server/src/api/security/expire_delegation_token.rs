//! ExpireDelegationToken (KIP-48): removes a token, or sets its end.

use super::delegation_tokens::{NO_TIME, change, check_client};
use crate::api::{call::Call, forward::forward_and_wait};
use klamm_broker_controller::NotController;
use klamm_metadata::decide::{Refused, TokenChange};
use klamm_protocol::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};
use std::sync::Arc;

pub async fn handle(call: Arc<Call>, request: ExpireDelegationTokenRequest) -> ExpireDelegationTokenResponse {
    match check_client(&call) {
        Ok(()) => forward_and_wait(&call, &request, decide, error_response).await,
        Err(error) => error_response(&request, &error),
    }
}

pub async fn decide(
    call: Arc<Call>,
    request: ExpireDelegationTokenRequest,
) -> Result<ExpireDelegationTokenResponse, NotController> {
    Ok(
        match change(&call, request.hmac.clone(), TokenChange::Expire(request.expiry_time_period_ms)).await? {
            Ok(end) => ExpireDelegationTokenResponse { expiry_timestamp_ms: end.0, ..Default::default() },
            Err(error) => error_response(&request, &error),
        },
    )
}

pub fn error_response(_: &ExpireDelegationTokenRequest, error: &Refused) -> ExpireDelegationTokenResponse {
    ExpireDelegationTokenResponse {
        error_code: error.code.code(),
        expiry_timestamp_ms: NO_TIME,
        ..Default::default()
    }
}
