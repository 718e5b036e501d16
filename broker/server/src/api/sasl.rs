//! SaslHandshake and SaslAuthenticate. Both change the session of their connection, so they are complete before the next request starts.

use super::call::{Call, answer, body};
use crate::state::Broker;
use klamm_auth::session::Session;
use klamm_net::Answer;
use klamm_protocol::{
    RequestFrame, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
    SaslHandshakeResponse,
};
use klamm_types::{Bytes, Chunk, Str};
use std::time::Duration;

pub async fn handshake(session: &mut Session, call: Call, frame: RequestFrame) -> Answer {
    let request: SaslHandshakeRequest = match body(&frame) {
        Ok(request) => request,
        Err(reply) => return reply.await,
    };
    match session.handshake(&request.mechanism, call.version) {
        Ok(mechanisms) => {
            answer::<SaslHandshakeRequest>(&call, SaslHandshakeResponse { error_code: 0, mechanisms })
        }
        Err((error, mechanisms)) => {
            let response = SaslHandshakeResponse { error_code: error.code(), mechanisms };
            let sent = answer::<SaslHandshakeRequest>(&call, response);
            let reason = format!("the SASL mechanism {} was refused: {error}", request.mechanism);
            refuse(&call.broker, session.failure_delay(), sent, &reason).await
        }
    }
}

pub async fn authenticate(session: &mut Session, call: Call, frame: RequestFrame) -> Answer {
    let request: SaslAuthenticateRequest = match body(&frame) {
        Ok(request) => request,
        Err(reply) => return reply.await,
    };
    match session.authenticate(&*call.broker, &request.auth_bytes).await {
        Ok(progress) => {
            let response = SaslAuthenticateResponse {
                auth_bytes: Bytes::from(progress.message),
                session_lifetime_ms: i64::try_from(progress.lifetime.as_millis()).unwrap_or(i64::MAX),
                ..Default::default()
            };
            answer::<SaslAuthenticateRequest>(&call, response)
        }
        Err(refused) => {
            let response = SaslAuthenticateResponse {
                error_code: refused.code.code(),
                error_message: Some(Str::from(refused.message)),
                ..Default::default()
            };
            let sent = answer::<SaslAuthenticateRequest>(&call, response);
            refuse(&call.broker, session.failure_delay(), sent, FAILED).await
        }
    }
}

/// Handles a message of a client that sent version 0 of SaslHandshake: it has no request around it.
pub async fn raw_message(session: &mut Session, broker: &Broker, message: Bytes) -> Answer {
    match session.authenticate(broker, &message).await {
        Ok(progress) => {
            let length = u32::try_from(progress.message.len()).unwrap_or_default();
            let framed = [&length.to_be_bytes()[..], &progress.message].concat();
            Answer::Send(vec![Chunk::Bytes(Bytes::from(framed))])
        }
        Err(_) => refuse(broker, session.failure_delay(), Answer::Nothing, FAILED).await,
    }
}

const FAILED: &str = "the authentication failed";

/// Sends an error after a pause, and closes the connection.
async fn refuse(broker: &Broker, delay: Duration, sent: Answer, reason: &str) -> Answer {
    broker.node.world.sleep(delay).await;
    match sent {
        Answer::Send(chunks) => Answer::SendAndClose(chunks, reason.to_owned()),
        _ => Answer::Close(reason.to_owned()),
    }
}
