//! DescribeDelegationToken (KIP-48, KIP-373): the tokens that the client may see, with their secrets.

use super::delegation_tokens::{requester, rules, split};
use crate::api::call::Call;
use klamm_protocol::{
    DelegationTokenRecord, DescribeDelegationTokenRequest, DescribeDelegationTokenResponse,
    describe_delegation_token_response::{DescribedDelegationToken, DescribedDelegationTokenRenewer},
};
use klamm_security::{
    acl::{Operation, ResourceType},
    delegation::TokenKey,
};
use klamm_types::{Bytes, Str};
use std::{collections::BTreeSet, sync::Arc};

pub async fn handle(
    call: Arc<Call>,
    request: DescribeDelegationTokenRequest,
) -> DescribeDelegationTokenResponse {
    let key = match rules(&call) {
        Ok(rules) => rules.key,
        Err(error) => {
            return DescribeDelegationTokenResponse { error_code: error.code.code(), ..Default::default() };
        }
    };
    let wanted: Option<BTreeSet<String>> = request
        .owners
        .map(|all| all.iter().map(|one| format!("{}:{}", one.principal_type, one.principal_name)).collect());
    let image = call.broker.metadata.image();
    let tokens = image.security().tokens().filter(|token| {
        wanted.as_ref().is_none_or(|wanted| principals(token).any(|one| wanted.contains(one)))
            && may_see(&call, token)
    });
    DescribeDelegationTokenResponse {
        tokens: tokens.map(|token| describe(&call, &key, token)).collect(),
        ..Default::default()
    }
}

fn principals(token: &DelegationTokenRecord) -> impl Iterator<Item = &str> {
    token.renewers.iter().chain([&token.owner, &token.requester]).map(Str::as_str)
}

fn may_see(call: &Call, token: &DelegationTokenRecord) -> bool {
    principals(token).any(|one| one == call.client.principal.as_str())
        || call.may(Operation::Describe, ResourceType::DelegationToken, &token.token_id)
        || call.may(Operation::DescribeTokens, ResourceType::User, &token.owner)
}

fn describe(call: &Call, key: &TokenKey, token: &DelegationTokenRecord) -> DescribedDelegationToken {
    let (principal_type, principal_name) = split(&token.owner);
    let (token_requester_principal_type, token_requester_principal_name) = requester(call, token);
    let renewer = |one: &Str| {
        let (principal_type, principal_name) = split(one);
        DescribedDelegationTokenRenewer { principal_type, principal_name }
    };
    DescribedDelegationToken {
        principal_type,
        principal_name,
        token_requester_principal_type,
        token_requester_principal_name,
        issue_timestamp: token.issue_timestamp,
        expiry_timestamp: token.expiration_timestamp,
        max_timestamp: token.max_timestamp,
        token_id: token.token_id.clone(),
        hmac: Bytes::copy_from_slice(key.hmac(&token.token_id).expose()),
        renewers: token.renewers.iter().map(renewer).collect(),
    }
}
