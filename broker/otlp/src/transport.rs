//! OTLP/HTTP and OTLP/gRPC. Neither starts a task, so a request that is given up releases its connection and its memory.

use crate::failure::{Failure, check_grpc_status, check_http_status};
use bytes::Bytes;
use futures::future::{Either, select};
use http::Request;
use klamm_net::Duplex;
use klamm_world::Connection;
use std::{pin::pin, time::SystemTime};

/// Less than the first window of HTTP/2, which is never renewed.
const RESPONSE_BYTES_MAX: usize = 60 << 10;

/// A flag for compression and a length precede each message of gRPC.
const GRPC_PREFIX_BYTES: usize = 5;

pub async fn post(
    connection: Connection,
    head: Request<()>,
    message: Bytes,
    now: SystemTime,
) -> Result<Bytes, Failure> {
    let answer = klamm_http::exchange::send(connection, head.map(|()| message)).await?;
    check_http_status(answer.status, &answer.headers, now)?;

    // The collector has accepted the request, so an unreadable body must not cause a repetition.
    Ok(answer.read(RESPONSE_BYTES_MAX).await.unwrap_or_default())
}

pub async fn call_grpc(
    stream: Duplex,
    head: Request<()>,
    message: Bytes,
    now: SystemTime,
) -> Result<Bytes, Failure> {
    let mut client = h2::client::Builder::new();
    client.enable_push(false).max_header_list_size(RESPONSE_BYTES_MAX as u32);
    let (sender, connection) = client.handshake::<_, Bytes>(stream).await?;
    let request = async {
        let mut sender = sender.ready().await?;
        let (response, mut upload) = sender.send_request(head, false)?;
        upload
            .send_data([&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat().into(), true)?;
        let (head, mut body) = response.await?.into_parts();
        check_http_status(head.status, &head.headers, now)?;
        // an error may come without a body and trailers
        let (mut trailers, mut content) = (head.headers, Vec::new());
        if !trailers.contains_key("grpc-status") {
            while let Some(data) = body.data().await {
                content.extend_from_slice(&data?);
                if content.len() > RESPONSE_BYTES_MAX {
                    return Err(Failure::permanent("the response is too large"));
                }
            }
            trailers = body.trailers().await?.unwrap_or_default();
        }
        check_grpc_status(&trailers)?;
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
