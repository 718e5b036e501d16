//! Runs a Produce request of an HTTP caller on a leader, through the steps of a Kafka listener.
//!
//! To another broker it travels in an Envelope (KIP-590), which names the caller's principal, groups and address.
//! Brokers serve no Envelope API, so it is the body of a [`RegistryCall`].

use super::HttpProducer;
use crate::api::{
    call::{Call, Scope},
    controller::envelope::{self, octets, principal, unframed},
    isolation,
    service::start_throttled,
};
use klamm_net::Answer;
use klamm_private::{PrivateRequest, RegistryCall, RegistryReply};
use klamm_protocol::{
    ApiKey, EnvelopeRequest, ErrorCode, Message, ProduceRequest, ProduceResponse, Refused, RequestFrame,
    decode_response, encode_request,
};
use klamm_registry_server::produce::{Caller, Undelivered};
use klamm_settings::keys;
use klamm_types::{BrokerId, Bytes, Mono};
use std::{fmt::Display, sync::Arc, time::Duration};

pub const METHOD: &str = "PRODUCE";

/// It has topic ids, so no batch reaches a new topic of the same name.
pub(super) const PRODUCE_VERSION: i16 = 13;
const ENVELOPE_VERSION: i16 = 0;

/// The wait for the replicas. After it the leader is looked up again, since it may be frozen.
pub(super) const ATTEMPT_MAX: Duration = Duration::from_secs(5);

/// Time for a response in addition to the request's own timeout, so that the leader's reason arrives.
const ANSWER_TIME: Duration = Duration::from_secs(1);

const OK: u16 = 200;
/// The body is the reason. With any other status, the request was not run.
const NO_RESPONSE: u16 = 504;

impl HttpProducer {
    pub(super) async fn send(
        &self,
        caller: &Caller,
        leader: BrokerId,
        request: &ProduceRequest,
        timeout: Duration,
    ) -> Result<ProduceResponse, Undelivered> {
        let call = self.call(caller, ApiKey::Produce, PRODUCE_VERSION);
        let frame = encode_request(0, Some(call.client_id.clone()), PRODUCE_VERSION, request);
        let frame = unframed(&frame.map_err(not_sent)?);
        let deadline = call.arrived.plus(timeout + ANSWER_TIME);

        let response = if leader == self.broker.node.id {
            let call = Call { frame_bytes: frame.len(), ..call };
            let frame = RequestFrame::decode(frame).map_err(not_sent)?;
            let response = self.broker.node.world.deadline(deadline, execute(call, frame)).await;
            response.map_err(|_| unanswered("no response in time"))?.map_err(unanswered)?
        } else {
            Box::pin(self.forward(caller, leader, frame, deadline)).await?
        };
        decode_response(response, PRODUCE_VERSION).map(|(_, response)| response).map_err(unanswered)
    }

    async fn forward(
        &self,
        caller: &Caller,
        leader: BrokerId,
        frame: Bytes,
        deadline: Mono,
    ) -> Result<Bytes, Undelivered> {
        let envelope = EnvelopeRequest {
            request_data: frame,
            request_principal: Some(principal(&caller.client).map_err(not_sent)?),
            client_host_address: octets(caller.peer.address.ip()),
        };
        let body = envelope.to_bytes(ENVELOPE_VERSION).map_err(not_sent)?;
        let carrier = RegistryCall { method: METHOD.to_owned(), target: "/".to_owned(), body }.to_carrier();
        drop(envelope);

        let response =
            self.links.request(&self.broker, leader, &carrier, deadline).await.map_err(unanswered)?;
        match RegistryCall::read_response(response) {
            Ok(RegistryReply { status: OK, body }) => Ok(body),
            Ok(RegistryReply { status: NO_RESPONSE, body }) => {
                Err(unanswered(String::from_utf8_lossy(&body)))
            }
            _ => Err(not_sent(format!(
                "the leader, broker {leader}, refuses them. Set klamm.http.produce.enable on all brokers, and give \
                 them the permission ClusterAction"
            ))),
        }
    }
}

/// The leader's side. Only a broker may speak for another principal.
pub async fn serve(call: &Call, body: Bytes) -> RegistryReply {
    let reply = |status, body| RegistryReply { status, body };
    if !call.broker.node.settings.read(keys::KLAMM_HTTP_PRODUCE_ENABLE)
        || call.scope != Scope::Broker
        || !call.is_between_brokers()
    {
        return reply(403, Bytes::new());
    }

    let Some((inner, frame)) = open(call, body) else { return reply(400, Bytes::new()) };
    call.exempt_from_quotas();
    match execute(inner, frame).await {
        Ok(response) => reply(OK, response),
        Err(reason) => reply(NO_RESPONSE, reason.into()),
    }
}

fn open(call: &Call, body: Bytes) -> Option<(Call, RequestFrame)> {
    let request = EnvelopeRequest::from_bytes(body, ENVELOPE_VERSION).ok()?;
    let frame_bytes = request.request_data.len();
    let (inner, frame) = envelope::open(call, request).ok()?;

    let connection = Arc::clone(&call.connection);
    let inner = Call {
        scope: Scope::Broker,
        frame_bytes,
        connection,
        throttling: None,
        ..Arc::unwrap_or_clone(inner)
    };
    ((frame.key, frame.version) == (ApiKey::Produce, PRODUCE_VERSION)).then_some((inner, frame))
}

/// Returns the response, or the reason for which a Kafka connection would have been closed.
async fn execute(call: Call, frame: RequestFrame) -> Result<Bytes, String> {
    let reservation = call.broker.budget.reserve(call.frame_bytes).await;
    let pending = isolation::guard(call, &frame, |call| start_throttled(call, &frame, reservation));
    drop(frame); // its memory counts only until the append

    let mut answer = pending.await;
    loop {
        match answer {
            // The response has the pause too.
            Answer::Throttled(inner, _) => answer = *inner,
            Answer::Send(chunks) => return Ok(unframed(&chunks)),
            Answer::SendAndClose(_, reason) | Answer::Close(reason) => return Err(reason),
            Answer::Nothing => return Err("the request has acks=0".to_owned()),
        }
    }
}

pub(super) fn unwritten(cause: Refused) -> Undelivered {
    Undelivered { cause, invalid_records: Vec::new(), may_be_written: false }
}

fn not_sent(reason: impl Display) -> Undelivered {
    unwritten(Refused::new(ErrorCode::UnknownServerError, format!("The records cannot be sent: {reason}.")))
}

pub(super) fn unanswered(reason: impl Display) -> Undelivered {
    let cause = Refused::new(ErrorCode::NetworkException, format!("The leader has not answered: {reason}."));
    Undelivered { may_be_written: true, ..unwritten(cause) }
}
