//! OTLP/HTTP and OTLP/gRPC. Neither starts a task, so a request that is given up releases its connection and its memory.

use bytes::Bytes;
use futures::future::{Either, select};
use http_body_util::{BodyExt, Full, Limited};
use hyper::{Request, client::conn::http1, header::RETRY_AFTER, http::response::Parts};
use hyper_util::rt::TokioIo;
use klamm_net::Duplex;
use std::{fmt::Display, pin::pin, time::Duration};

const RESPONSE_BYTES_MAX: usize = 64 << 10;

/// A flag for compression and a length precede each message of gRPC.
const GRPC_PREFIX_BYTES: usize = 5;

/// The statuses after which OTLP permits another attempt.
const RETRIABLE_HTTP: [u16; 4] = [429, 502, 503, 504];
const RETRIABLE_GRPC: [u8; 6] = [1, 4, 10, 11, 14, 15];

pub struct Failure {
    /// Contains no text of the collector, which could repeat a secret header.
    pub reason: String,
    /// The shortest wait before another attempt. `None` if the request must not be repeated.
    pub retry_after: Option<Duration>,
}

impl Failure {
    pub fn temporary(reason: impl Display) -> Self {
        Self { reason: reason.to_string(), retry_after: Some(Duration::ZERO) }
    }
}

impl<E: std::error::Error> From<E> for Failure {
    fn from(error: E) -> Self {
        Self::temporary(error)
    }
}

pub async fn post(stream: Duplex, head: Request<()>, message: Bytes) -> Result<Bytes, Failure> {
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let request = async {
        let (head, body) = sender.send_request(head.map(|()| Full::new(message))).await?.into_parts();
        check_http_status(&head)?;
        // The collector has accepted the request, so an unreadable body must not cause a repetition.
        let body = Limited::new(body, RESPONSE_BYTES_MAX).collect().await;
        Ok(body.map(|body| body.to_bytes()).unwrap_or_default())
    };
    drive(connection, request).await
}

pub async fn call_grpc(stream: Duplex, head: Request<()>, message: Bytes) -> Result<Bytes, Failure> {
    let mut client = h2::client::Builder::new();
    client.enable_push(false).max_header_list_size(RESPONSE_BYTES_MAX as u32);
    let (sender, connection) = client.handshake::<_, Bytes>(stream).await?;
    let request = async {
        let mut sender = sender.ready().await?;
        let (response, mut upload) = sender.send_request(head, false)?;
        upload
            .send_data([&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat().into(), true)?;
        let (head, mut body) = response.await?.into_parts();
        check_http_status(&head)?;
        // an error may come without a body and trailers
        let (mut status, mut content) = (head.headers.get("grpc-status").cloned(), Vec::new());
        if status.is_none() {
            // The window of 64 KiB is never renewed, which limits the response.
            while let Some(data) = body.data().await {
                content.extend_from_slice(&data?);
            }
            status = body.trailers().await?.and_then(|trailers| trailers.get("grpc-status").cloned());
        }
        check_grpc_status(status.and_then(|status| status.to_str().ok()?.parse().ok()))?;
        Ok(Bytes::copy_from_slice(content.get(GRPC_PREFIX_BYTES..).unwrap_or_default()))
    };
    drive(connection, request).await
}

/// Polls the connection until the request is complete. The request also receives the errors of the connection.
async fn drive<T>(connection: impl Future<Output: Send>, request: impl Future<Output = T>) -> T {
    match select(pin!(request), Box::pin(connection)).await {
        Either::Left((result, _)) => result,
        Either::Right((_, request)) => request.await,
    }
}

fn check_http_status(head: &Parts) -> Result<(), Failure> {
    if head.status.is_success() {
        return Ok(());
    }
    let seconds = head.headers.get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    let is_retriable = RETRIABLE_HTTP.contains(&head.status.as_u16());
    Err(Failure {
        reason: format!("the response has the HTTP status {}", head.status),
        retry_after: is_retriable.then_some(Duration::from_secs(seconds.unwrap_or(0))),
    })
}

fn check_grpc_status(status: Option<u8>) -> Result<(), Failure> {
    match status {
        Some(0) => Ok(()),
        Some(code) => Err(Failure {
            reason: format!("the response has the gRPC status {code}"),
            retry_after: RETRIABLE_GRPC.contains(&code).then_some(Duration::ZERO),
        }),
        None => Err(Failure { reason: "the response has no gRPC status".to_owned(), retry_after: None }),
    }
}
