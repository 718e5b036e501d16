//! RenewDelegationToken (KIP-48): prolongs a token, at most to its maximum lifetime.

use super::delegation_tokens::{NO_TIME, change, check_client};
use crate::api::{call::Call, forward::forward_and_wait};
use klamm_broker_controller::NotController;
use klamm_metadata::decide::{Refused, TokenChange};
use klamm_protocol::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};
use std::sync::Arc;

pub async fn handle(call: Arc<Call>, request: RenewDelegationTokenRequest) -> RenewDelegationTokenResponse {
    match check_client(&call) {
        Ok(()) => forward_and_wait(&call, &request, decide, error_response).await,
        Err(error) => error_response(&request, &error),
    }
}

pub async fn decide(
    call: Arc<Call>,
    request: RenewDelegationTokenRequest,
) -> Result<RenewDelegationTokenResponse, NotController> {
    Ok(match change(&call, request.hmac.clone(), TokenChange::Renew(request.renew_period_ms)).await? {
        Ok(end) => RenewDelegationTokenResponse { expiry_timestamp_ms: end.0, ..Default::default() },
        Err(error) => error_response(&request, &error),
    })
}

pub fn error_response(_: &RenewDelegationTokenRequest, error: &Refused) -> RenewDelegationTokenResponse {
    RenewDelegationTokenResponse {
        error_code: error.code.code(),
        expiry_timestamp_ms: NO_TIME,
        ..Default::default()
    }
}
