//! The listeners, and the translation between HTTP and the routes.

use super::{Answer, Failure, Request, no_route, route};
use crate::{metrics, settings::Address, worker::Worker};
use futures::FutureExt;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{
    Method, Response, StatusCode,
    body::{Bytes, Incoming},
    header::{self, HeaderValue},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::{TokioIo, TokioTimer};
use klamm_connect_api::Reply;
use klamm_exposition::MetricsFormat;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde_json::json;
use std::{convert::Infallible, sync::Arc, time::Duration};
use tokio::{
    net::TcpListener,
    time::{sleep, timeout},
};

const BODY_BYTES_MAX: usize = 1 << 20;
const REQUEST_MAX: Duration = Duration::from_secs(90);
const JSON: &str = "application/json";
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Routes {
    All,
    Metrics,
}

/// Also returns the port, which the system chooses for port 0.
pub async fn bind(Address { host, port }: &Address) -> Result<(TcpListener, u16), String> {
    let bound = match host.as_str() {
        // The first takes both IP versions, and fails on a machine without IPv6.
        "" | "0.0.0.0" => {
            TcpListener::bind(
                &[([0_u16; 8], *port).into(), std::net::SocketAddr::from(([0_u8; 4], *port))][..],
            )
            .await
        }
        "localhost" => TcpListener::bind(("127.0.0.1", *port)).await,
        host => TcpListener::bind((host, *port)).await,
    };
    let bound = bound.and_then(|listener| listener.local_addr().map(|address| (listener, address.port())));
    bound
        .map_err(|error| format!("cannot listen at {host}:{port}: {error}; `listeners` sets another address"))
}

pub async fn listen(listener: TcpListener, routes: Routes, worker: Arc<Worker>) {
    loop {
        let stream = match listener.accept().await {
            Ok((stream, _)) => stream,
            Err(error) => {
                tracing::warn!(%error, "a connection cannot be accepted");
                sleep(Duration::from_secs(1)).await;
                continue;
            }
        };
        let worker = worker.clone();
        let service = service_fn(move |request| respond(worker.clone(), routes, request).boxed());
        tokio::spawn(
            http1::Builder::new().timer(TokioTimer::new()).serve_connection(TokioIo::new(stream), service),
        );
    }
}

async fn respond(
    worker: Arc<Worker>,
    routes: Routes,
    request: hyper::Request<Incoming>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let text = |name| {
        request.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default().to_owned()
    };
    if request.uri().path() == "/metrics" {
        let format = MetricsFormat::of(&text(header::ACCEPT));
        return Ok(response(200, format.content_type(), format.convert(metrics::render(&worker))));
    }
    let host = text(header::HOST);
    let late = |_| Err(Failure(500, "Request timed out".to_owned()));
    let answer = match routes {
        Routes::All => timeout(REQUEST_MAX, answer(&worker, request)).await.unwrap_or_else(late),
        Routes::Metrics => Err(no_route()),
    };
    let Reply { status, body } = answer.unwrap_or_else(|Failure(status, message)| Reply {
        status,
        body: json!({"error_code": status, "message": message}),
    });
    let mut response = response(status, JSON, if body.is_null() { String::new() } else { body.to_string() });
    if let (201, Some(name)) = (status, body["name"].as_str())
        && let Ok(location) =
            format!("http://{host}/connectors/{}", utf8_percent_encode(name, ESCAPED)).parse()
    {
        response.headers_mut().insert(header::LOCATION, location);
    }
    Ok(response)
}

async fn answer(worker: &Worker, request: hyper::Request<Incoming>) -> Answer {
    let (head, body) = request.into_parts();
    let body = Limited::new(body, BODY_BYTES_MAX).collect().map(Result::ok).boxed().await;
    let body = body
        .ok_or_else(|| Failure(413, "The body is incomplete or has more than 1 MiB.".to_owned()))?
        .to_bytes();
    // A page of another site can make a browser send a POST with any other type.
    let kind = head.headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok());
    if !body.is_empty()
        && !kind.map_or(head.method != Method::POST, |kind| kind.to_lowercase().starts_with(JSON))
    {
        return Err(Failure(415, format!("HTTP 415 Unsupported Media Type; send Content-Type: {JSON}")));
    }
    let segments = head.uri.path().split('/').filter(|segment| !segment.is_empty());
    let path = segments.map(|segment| percent_decode_str(segment).decode_utf8_lossy().into_owned()).collect();
    let query =
        form_urlencoded::parse(head.uri.query().unwrap_or_default().as_bytes()).into_owned().collect();
    route(worker, &Request { method: head.method.to_string(), path, query, body }).boxed().await
}

fn response(status: u16, kind: &'static str, body: String) -> Response<Full<Bytes>> {
    let kind = (!body.is_empty()).then(|| (header::CONTENT_TYPE, HeaderValue::from_static(kind)));
    let mut response = Response::new(Full::from(body));
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response.headers_mut().extend(kind);
    response
}
