//! Delegation tokens, from their creation to their removal.

use super::{Broker, login_of, plain, until};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use klamm_client::{Connection, Login};
use klamm_protocol::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse, DescribeDelegationTokenRequest,
    DescribeLogDirsRequest, ErrorCode, ExpireDelegationTokenRequest, RenewDelegationTokenRequest,
    create_delegation_token_request::CreatableRenewers,
};

const SETTINGS: &[(&str, &str)] =
    &[("delegation.token.secret.key", "key"), ("delegation.token.expiry.time.ms", "1000000")];

fn login(id: &str, hmac: &[u8], is_token: bool) -> Login {
    let options = format!("username=\"{id}\" password=\"{}\" tokenauth={is_token}", STANDARD.encode(hmac));
    login_of(&format!(
        "sasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required {options};"
    ))
}

/// Creates a token of the super user.
async fn create(broker: &Broker) -> (Connection, CreateDelegationTokenResponse) {
    let mut owner = broker.log_in(&plain("admin", "a\"dmin")).await.expect("the password is right");
    let token = owner.call(&CreateDelegationTokenRequest::default()).await.expect("the broker responds");
    (owner, token)
}

async fn count(owner: &mut Connection) -> usize {
    owner
        .call(&DescribeDelegationTokenRequest { owners: None })
        .await
        .expect("the broker responds")
        .tokens
        .len()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_logs_in_as_its_owner_and_gets_no_other_tokens() {
    let broker = Broker::start_with("token-login", SETTINGS).await;
    let (mut owner, CreateDelegationTokenResponse { token_id, hmac, .. }) = create(&broker).await;
    for wrong in
        [login(&token_id, b"other", true), login("other", &hmac, true), login(&token_id, &hmac, false)]
    {
        assert!(!broker.accepts(&wrong).await);
    }
    let mut holder = broker.log_in(&login(&token_id, &hmac, true)).await.unwrap();
    assert_eq!(holder.call(&DescribeLogDirsRequest::default()).await.unwrap().error_code, 0);
    let expire = ExpireDelegationTokenRequest { hmac: hmac.clone(), expiry_time_period_ms: -1 };
    for mut client in [holder, broker.connect("PLAINTEXT").await] {
        let codes = [
            client.call(&CreateDelegationTokenRequest::default()).await.unwrap().error_code,
            client.call(&DescribeDelegationTokenRequest { owners: None }).await.unwrap().error_code,
            client
                .call(&RenewDelegationTokenRequest { hmac: hmac.clone(), renew_period_ms: -1 })
                .await
                .unwrap()
                .error_code,
            client.call(&expire).await.unwrap().error_code,
        ];
        assert_eq!(codes, [ErrorCode::DelegationTokenRequestNotAllowed.code(); 4]);
    }
    for expected in [ErrorCode::None, ErrorCode::DelegationTokenNotFound] {
        assert_eq!(owner.call(&expire).await.unwrap().error_code, expected.code());
    }
    assert!(!broker.accepts(&login(&token_id, &hmac, true)).await);
    broker.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_and_its_sessions_end_without_a_renewal() {
    let broker = Broker::start_with("token-renewal", SETTINGS).await;
    let (mut owner, token) = create(&broker).await;
    let login = login(&token.token_id, &token.hmac, true);
    let mut holder = broker.log_in(&login).await.unwrap();
    broker.clock.advance(600);
    owner.call(&RenewDelegationTokenRequest { hmac: token.hmac, renew_period_ms: -1 }).await.unwrap();
    for is_valid in [true, false] {
        broker.clock.advance(600);
        assert_eq!(holder.call(&DescribeLogDirsRequest::default()).await.is_ok(), is_valid);
        assert_eq!(broker.accepts(&login).await, is_valid);
    }
    broker.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn expired_tokens_are_removed() {
    let often = [("delegation.token.expiry.check.interval.ms", "10")];
    let broker = Broker::start_with("token-removal", &[SETTINGS, &often].concat()).await;
    let (mut owner, _) = create(&broker).await;
    assert_eq!(count(&mut owner).await, 1);
    broker.clock.advance(1001);
    until("the token is removed", async || count(&mut owner).await == 0).await;
    broker.running.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tokens_need_the_key_and_valid_users() {
    let broker = Broker::start("token-disabled").await;
    assert_eq!(create(&broker).await.1.error_code, ErrorCode::DelegationTokenAuthDisabled.code());
    broker.running.stop().await;
    let broker = Broker::start_with("token-invalid", SETTINGS).await;
    let (mut owner, _) = create(&broker).await;
    for (owner_type, renewer_type, name_bytes, renewers, expected) in [
        ("User", "User", 1, 1, ErrorCode::None),
        ("Member", "User", 1, 1, ErrorCode::InvalidPrincipalType),
        ("User", "Group", 1, 1, ErrorCode::InvalidPrincipalType),
        ("User", "User", 32_767, 1, ErrorCode::InvalidRequest),
        ("User", "User", 1000, 100, ErrorCode::InvalidRequest),
    ] {
        let renewer = CreatableRenewers {
            principal_type: renewer_type.into(),
            principal_name: "a".repeat(name_bytes).into(),
        };
        let request = CreateDelegationTokenRequest {
            owner_principal_type: Some(owner_type.into()),
            owner_principal_name: Some("bob".into()),
            renewers: vec![renewer; renewers],
            max_lifetime_ms: -1,
        };
        assert_eq!(owner.call(&request).await.unwrap().error_code, expected.code());
    }
    broker.running.stop().await;
}
