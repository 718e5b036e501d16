//! The first step of SCRAM, which finds the credential of a user or of a delegation token.

use super::{
    exchange::{Exchange, Identity, Step},
    workers::Workers,
};
use crate::broker::Broker;
use klamm_metadata::decide::{TokenRules, token_lifetime};
use klamm_security::{
    AuthenticationError,
    scram::{self, ClientFirst, Credential, Mechanism, nonce},
};
use klamm_types::Str;
use std::sync::Arc;

pub(super) async fn start(
    broker: &Broker,
    workers: &Workers,
    mechanism: Mechanism,
    message: &[u8],
) -> Result<Step, AuthenticationError> {
    let client = ClientFirst::parse(message)?;
    let name = Str::from(client.user.as_str());
    let (identity, credential) = if client.is_token {
        let (identity, credential) =
            find_token(broker, workers, mechanism, name).await.map_err(AuthenticationError::private)?;
        (identity, Some(Arc::new(credential)))
    } else {
        (
            Identity::user(&name),
            broker.metadata.image().security().scram_credential(&name, mechanism).cloned(),
        )
    };
    let nonce = nonce(broker.node.world.uuid().0);
    let (exchange, message) = scram::Exchange::start(mechanism, &client, credential.as_deref(), &nonce)?;
    Ok(Step::Continue(Exchange::ScramFinal(Box::new(exchange), identity), message.into_bytes()))
}

async fn find_token(
    broker: &Broker,
    workers: &Workers,
    mechanism: Mechanism,
    id: Str,
) -> Result<(Identity, Credential), &'static str> {
    let rules =
        TokenRules::of(&broker.node.settings).map_err(|_| "delegation.token.secret.key is not set")?;
    let token =
        broker.metadata.image().security().token(&id).cloned().ok_or("there is no such delegation token")?;
    let lifetime = token_lifetime(&token, broker.node.world.clock.now().wall)
        .ok_or("the delegation token has expired")?;
    let owner = token.owner.strip_prefix("User:").ok_or("the owner of the delegation token is not a user")?;
    let identity = Identity {
        expires: Some(broker.node.now().plus(lifetime)),
        has_token: true,
        ..Identity::user(owner)
    };
    Ok((identity, workers.run(move || rules.key.credential(&id, mechanism)).await))
}
