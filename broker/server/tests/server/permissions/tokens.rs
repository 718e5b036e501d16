//! Requests about delegation tokens.

use super::{Answer, DONE, Need, Rows, log_in};
use klamm_protocol::{
    CreateDelegationTokenRequest, DescribeDelegationTokenRequest, ErrorCode, ExpireDelegationTokenRequest,
    RenewDelegationTokenRequest,
};
use klamm_security::acl::{
    Operation::{CreateTokens, Describe, DescribeTokens},
    ResourceType::{DelegationToken, User},
};
use klamm_world::real;

pub async fn check(rows: &mut Rows) {
    let mut bob = log_in(&real::world(), &rows.running, "bob").await;
    let own = CreateDelegationTokenRequest::default();
    let token = bob.call(&own).await.expect("the broker responds");
    let id: &str = token.token_id.to_string().leak();

    rows.check(|_| own.clone(), &[], DONE).await;
    let for_bob = CreateDelegationTokenRequest {
        owner_principal_type: Some("User".into()),
        owner_principal_name: Some("bob".into()),
        ..own
    };
    rows.check(|_| for_bob.clone(), &[&[Need(CreateTokens, User, "User:bob")]], DONE).await;

    let either = [Need(Describe, DelegationToken, id), Need(DescribeTokens, User, "User:bob")];
    rows.check(|_| DescribeDelegationTokenRequest { owners: None }, &[&either], Answer::Contains(id)).await;

    // only the owner and the renewers may change a token
    let mismatch = Answer::Code(ErrorCode::DelegationTokenOwnerMismatch);
    rows.check(
        |_| RenewDelegationTokenRequest { hmac: token.hmac.clone(), renew_period_ms: -1 },
        &[],
        mismatch,
    )
    .await;
    rows.check(
        |_| ExpireDelegationTokenRequest { hmac: token.hmac.clone(), expiry_time_period_ms: -1 },
        &[],
        mismatch,
    )
    .await;
}
