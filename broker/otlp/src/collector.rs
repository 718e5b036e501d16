//! The address of a collector, and one request to it.

use crate::{failure::Failure, messages::rejected_count, transport};
use bytes::Bytes;
use http::{
    HeaderMap, Request,
    header::{CONTENT_TYPE, HOST, TE, USER_AGENT},
};
use klamm_net::tls::TlsConnector;
use klamm_world::World;
use std::time::{Duration, UNIX_EPOCH};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    Metrics,
    Logs,
    Traces,
}

impl Signal {
    pub const ALL: [Signal; 3] = [Signal::Metrics, Signal::Logs, Signal::Traces];

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Signal::Metrics => "metrics",
            Signal::Logs => "logs",
            Signal::Traces => "traces",
        }
    }

    fn grpc_service(self) -> &'static str {
        match self {
            Signal::Metrics => "opentelemetry.proto.collector.metrics.v1.MetricsService",
            Signal::Logs => "opentelemetry.proto.collector.logs.v1.LogsService",
            Signal::Traces => "opentelemetry.proto.collector.trace.v1.TraceService",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Grpc,
    Http,
}

impl Protocol {
    /// The name in a TLS handshake.
    #[must_use]
    pub fn alpn(self) -> &'static [u8] {
        match self {
            Protocol::Grpc => b"h2",
            Protocol::Http => b"http/1.1",
        }
    }
}

pub struct Collector {
    /// An IPv6 address has its brackets.
    pub host: String,
    pub port: u16,
    /// For HTTP the whole path. For gRPC a prefix, without a slash at its end.
    pub path: String,
    pub protocol: Protocol,
    pub tls: Option<TlsConnector>,
    pub headers: HeaderMap,
    /// The time limit of one attempt.
    pub timeout: Duration,
}

impl Collector {
    /// Sends a request on a new connection. Returns the number of items that the collector has rejected.
    pub(crate) async fn send(&self, world: &World, signal: Signal, message: Bytes) -> Result<u64, Failure> {
        let deadline = world.clock.now().mono.plus(self.timeout);
        let response = world.deadline(deadline, self.exchange(world, signal, message)).await;
        let response =
            response.map_err(|_| Failure::temporary("the collector has not answered in time"))??;
        Ok(rejected_count(signal, response).unwrap_or(0))
    }

    async fn exchange(&self, world: &World, signal: Signal, message: Bytes) -> Result<Bytes, Failure> {
        let connection =
            klamm_http::exchange::connect(world, &self.host, self.port, self.tls.as_ref()).await?;
        let head = self.request_head(signal)?;
        let now = UNIX_EPOCH + Duration::from_millis(world.clock.now().wall.0.max(0) as u64);
        match self.protocol {
            Protocol::Grpc => transport::call_grpc(connection.into(), head, message, now).await,
            Protocol::Http => transport::post(connection, head, message, now).await,
        }
    }

    fn request_head(&self, signal: Signal) -> http::Result<Request<()>> {
        let Self { host, port, path, .. } = self;
        let (scheme, default_port) = if self.tls.is_some() { ("https", 443) } else { ("http", 80) };
        let authority = if *port == default_port { host.clone() } else { format!("{host}:{port}") };
        let head = match self.protocol {
            Protocol::Grpc => {
                Request::post(format!("{scheme}://{authority}{path}/{}/Export", signal.grpc_service()))
                    .header(CONTENT_TYPE, "application/grpc")
                    .header(TE, "trailers")
            }
            Protocol::Http => {
                Request::post(path).header(CONTENT_TYPE, "application/x-protobuf").header(HOST, authority)
            }
        };
        let mut head = head.header(USER_AGENT, klamm_http::USER_AGENT).body(())?;
        head.headers_mut().extend(self.headers.clone());
        Ok(head)
    }
}
