//! CreateDelegationToken (KIP-48, KIP-373): a token for the client itself, or for another user.

use super::delegation_tokens::{NO_TIME, check_client, refusal, requester, rules, split};
use crate::api::{call::Call, forward::forward_and_wait};
use klamm_broker_controller::{Decision, NotController, random_id};
use klamm_metadata::decide::{NewToken, Refused};
use klamm_protocol::{CreateDelegationTokenRequest, CreateDelegationTokenResponse, ErrorCode};
use klamm_security::{
    Principal,
    acl::{Operation, ResourceType},
};
use klamm_types::{Bytes, Str};
use std::sync::Arc;

/// The maximum size of all renewers' names. Every user may create tokens, and a record must fit into a batch of the metadata log.
const RENEWER_BYTES_MAX: usize = 64 << 10;

pub async fn handle(call: Arc<Call>, request: CreateDelegationTokenRequest) -> CreateDelegationTokenResponse {
    match check_client(&call) {
        Ok(()) => forward_and_wait(&call, &request, decide, error_response).await,
        Err(error) => error_response(&request, &error),
    }
}

pub async fn decide(
    call: Arc<Call>,
    request: CreateDelegationTokenRequest,
) -> Result<CreateDelegationTokenResponse, NotController> {
    let checked = rules(&call).and_then(|rules| Ok((rules, new_token(&call, &request).map_err(refusal)?)));
    let (rules, new) = match checked {
        Ok(checked) => checked,
        Err(error) => return Ok(error_response(&request, &error)),
    };
    let token = rules.create(&new, call.broker.node.world.clock.now().wall);
    let (principal_type, principal_name) = split(&token.owner);
    let (token_requester_principal_type, token_requester_principal_name) = requester(&call, &token);
    let answer = CreateDelegationTokenResponse {
        principal_type,
        principal_name,
        token_requester_principal_type,
        token_requester_principal_name,
        issue_timestamp_ms: token.issue_timestamp,
        expiry_timestamp_ms: token.expiration_timestamp,
        max_timestamp_ms: token.max_timestamp,
        hmac: Bytes::copy_from_slice(rules.key.hmac(&new.id).expose()),
        token_id: new.id,
        ..Default::default()
    };
    call.controller().decide(move |_| Decision { records: vec![token.into()], answer }).await
}

pub fn error_response(_: &CreateDelegationTokenRequest, error: &Refused) -> CreateDelegationTokenResponse {
    CreateDelegationTokenResponse {
        error_code: error.code.code(),
        issue_timestamp_ms: NO_TIME,
        expiry_timestamp_ms: NO_TIME,
        max_timestamp_ms: NO_TIME,
        ..Default::default()
    }
}

fn new_token(call: &Call, request: &CreateDelegationTokenRequest) -> Result<NewToken, ErrorCode> {
    let requester = call.client.principal.clone();
    let owner = match request.owner_principal_name.as_deref().filter(|name| !name.is_empty()) {
        Some(name) => user(request.owner_principal_type.as_deref().unwrap_or_default(), name)?,
        None => user(requester.type_name(), requester.name())?,
    };
    if owner != requester && !call.check(Operation::CreateTokens, ResourceType::User, owner.as_str()) {
        return Err(ErrorCode::DelegationTokenAuthorizationFailed);
    }
    // A delegation token has no groups, so its holder would escape the ACLs that deny them.
    if owner == requester && !requester.groups().is_empty() {
        return Err(ErrorCode::DelegationTokenRequestNotAllowed);
    }
    let renewers = request.renewers.iter();
    if renewers.clone().map(|one| one.principal_type.len() + one.principal_name.len()).sum::<usize>()
        > RENEWER_BYTES_MAX
    {
        return Err(ErrorCode::InvalidRequest);
    }
    Ok(NewToken {
        id: Str::from(random_id(&call.broker.node.world).to_string()),
        owner,
        requester,
        renewers: renewers
            .map(|one| user(&one.principal_type, &one.principal_name))
            .collect::<Result<_, _>>()?,
        lifetime_ms: request.max_lifetime_ms,
    })
}

fn user(kind: &str, name: &str) -> Result<Principal, ErrorCode> {
    let user = Principal::user(name);
    if user.type_name() != kind {
        return Err(ErrorCode::InvalidPrincipalType);
    }
    // the record has type and name in one string of the protocol
    i16::try_from(user.as_str().len()).map(|_| user).map_err(|_| ErrorCode::InvalidRequest)
}
