//! The private request with which brokers and the operator reach the schema registry (ADR 45).

use crate::{
    api::{call::Call, records::http::transport},
    registry,
};
use klamm_private::{RegistryCall, RegistryReply};
use klamm_registry_server::{Code, refuse};

pub async fn handle(call: &Call, request: RegistryCall) -> RegistryReply {
    if request.method == transport::METHOD {
        return Box::pin(transport::serve(call, request.body)).await;
    }

    match registry::of(call.broker.shared()) {
        Some(registry) => Box::pin(registry.serve_member(&call.client, request)).await,
        None => refuse(Code::Off, "The schema registry is off: klamm.registry.listener is not set."),
    }
}
