//! The steps that the requests about delegation tokens share.

use crate::api::call::Call;
use klamm_broker_controller::{Decision, NotController};
use klamm_metadata::decide::{Refused, TokenChange, TokenRules};
use klamm_protocol::{DelegationTokenRecord, ErrorCode};
use klamm_security::Principal;
use klamm_types::{Bytes, Str, Wall};

/// Kafka's value for the times in a response with an error.
pub const NO_TIME: i64 = -1;

/// Refuses anonymous clients, and clients that could prolong their own login because it rests on a token. Brokers check this before they
/// forward a request, because Kafka's controllers rely on that.
pub fn check_client(call: &Call) -> Result<(), Refused> {
    if call.client.has_token || call.client.principal == Principal::anonymous() {
        return Err(refusal(ErrorCode::DelegationTokenRequestNotAllowed));
    }
    Ok(())
}

pub fn rules(call: &Call) -> Result<TokenRules, Refused> {
    check_client(call)?;
    TokenRules::of(&call.broker.node.settings).map_err(refusal)
}

pub fn refusal(code: ErrorCode) -> Refused {
    Refused::new(code, code.message())
}

/// The type and the name of a principal.
pub fn split(principal: &str) -> (Str, Str) {
    let (kind, name) = principal.split_once(':').unwrap_or(("", principal));
    (Str::from(kind), Str::from(name))
}

/// The type and the name of a token's requester. Responses have them from version 3.
pub fn requester(call: &Call, token: &DelegationTokenRecord) -> (Str, Str) {
    if call.version >= 3 { split(&token.requester) } else { Default::default() }
}

/// Changes the end of the token with this secret, and returns the new end.
pub async fn change(
    call: &Call,
    hmac: Bytes,
    change: TokenChange,
) -> Result<Result<Wall, Refused>, NotController> {
    let (rules, id) = match find(call, hmac).await? {
        Ok(found) => found,
        Err(error) => return Ok(Err(error)),
    };
    let (client, now) = (call.client.principal.clone(), call.broker.node.world.clock.system_time());
    let controller = call.controller();
    let decided = controller.decide(move |image| match rules.change(image, &id, &client, change, now) {
        Ok((record, end)) => Decision { records: vec![record], answer: Ok(end) },
        Err(code) => Decision { records: Vec::new(), answer: Err(refusal(code)) },
    });
    decided.await
}

/// Searches the controller's image outside of its task, which must not wait for many tokens.
async fn find(call: &Call, hmac: Bytes) -> Result<Result<(TokenRules, Str), Refused>, NotController> {
    let image = call
        .broker
        .controller
        .decide(|image| Decision { records: Vec::new(), answer: image.clone() })
        .await?;
    let rules = rules(call);
    let search = move || {
        let rules = rules?;
        rules.find(&image, &hmac).map(|id| (rules, id)).map_err(refusal)
    };
    Ok(call.broker.node.world.blocking(search).await)
}
