//! The audit event of a request (docs/guides/audit.md). It never looks at the body or the query, which hold secrets.

use super::access::Caller;
use crate::worker::Worker;
use klamm_audit::{Attempt, AuditLog};
use klamm_http::{
    Method, StatusCode, header,
    server::{Request, Response},
};
use std::net::SocketAddr;

pub(super) fn begin(log: &AuditLog, worker: &Worker, caller: &Caller, request: &Request) -> Attempt {
    let log = log.with_sink(caller.cluster.as_ref().unwrap_or(&worker.cluster).audit_sink());
    let address = request.extensions().get::<SocketAddr>().map(|peer| peer.ip().to_canonical().to_string());
    let method = request.method();

    let mut attempt =
        log.http_attempt("worker", address.unwrap_or_default(), method.as_str(), request.uri().path());
    let path = &attempt.event.resource;
    let validates = path.starts_with("/connector-plugins/") && path.ends_with("/config/validate");

    attempt.is_change = !validates && !matches!(*method, Method::GET | Method::HEAD);
    attempt.event.principal.clone_from(&caller.principal);
    attempt
}

pub(super) fn finish(mut attempt: Attempt, has_credentials: bool, response: &Response) {
    // Many clients send their credentials only after this challenge.
    if response.status() == StatusCode::UNAUTHORIZED && !has_credentials {
        return attempt.discard();
    }

    let location = response.headers().get(header::LOCATION).and_then(|value| value.to_str().ok());
    if let Some((_, name)) = location.and_then(|location| location.rsplit_once('/')) {
        attempt.event.add_detail(&format!("create {name}"));
    }
    attempt.finish_with_status(response.status().as_u16());
}
