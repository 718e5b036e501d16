//! The exporter with a collector that throttles, refuses or partly rejects, for each signal and transport.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use futures::future::join_all;
use http_body_util::{BodyExt, Full};
use hyper::{HeaderMap, Request, Response, body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use klamm_otlp::{Collector, Exporter, LogRecord, MetricValues, Protocol, Signal, Span};
use klamm_world::{World, real};
use parking_lot::Mutex;
use prometheus_client::{metrics::counter::Counter, registry::Registry};
use std::{
    convert::Infallible,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::net::{TcpListener, TcpStream};

/// A timeout that no test reaches, even on a busy machine.
const SOON: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug)]
enum Answer {
    Accept,
    RejectOne,
    Refuse,
    /// Asks for a wait of these seconds.
    Throttle(u8),
}

/// A collector that accepts all requests after the first.
struct Mock {
    first: Answer,
    requests: Mutex<Vec<(Instant, Bytes)>>,
}

impl Mock {
    fn answer(&self, request: Bytes) -> Answer {
        let mut requests = self.requests.lock();
        requests.push((Instant::now(), request));
        if requests.len() == 1 { self.first } else { Answer::Accept }
    }

    async fn serve_http(self: Arc<Self>, socket: TcpStream) {
        let mock = &self;
        let service = service_fn(|request: Request<Incoming>| async move {
            let answer = mock.answer(request.collect().await.expect("the request is whole").to_bytes());
            let head = match answer {
                Answer::Accept | Answer::RejectOne => Response::builder(),
                Answer::Refuse => Response::builder().status(400),
                Answer::Throttle(seconds) => {
                    Response::builder().status(429).header("retry-after", u16::from(seconds))
                }
            };
            Ok::<_, Infallible>(
                head.body(Full::new(Bytes::from(message(answer)))).expect("the head is valid"),
            )
        });
        let _ = http1::Builder::new().serve_connection(TokioIo::new(socket), service).await;
    }

    async fn serve_grpc(self: Arc<Self>, socket: TcpStream) {
        let mut connection = h2::server::handshake(socket).await.expect("the client speaks HTTP/2");
        let (request, mut respond) =
            connection.accept().await.expect("it has a request").expect("it is valid");
        tokio::spawn(async move { while connection.accept().await.is_some() {} });
        let (mut body, mut content) = (request.into_body(), Vec::new());
        while let Some(data) = body.data().await {
            content.extend(data.expect("the request is whole"));
        }
        let answer = self.answer(content.into());
        let mut trailers = HeaderMap::new();
        let code = if matches!(answer, Answer::Accept | Answer::RejectOne) { 0 } else { 8 };
        trailers.insert("grpc-status", code.into());
        if let Answer::Throttle(seconds) = answer {
            let url = field(1, b"type.googleapis.com/google.rpc.RetryInfo");
            let details = field(3, &[url, field(2, &field(1, &[0x08, seconds]))].concat());
            trailers
                .insert("grpc-status-details-bin", STANDARD.encode(details).parse().expect("it is ASCII"));
        }
        let mut stream = respond.send_response(Response::new(()), false).expect("the client waits");
        let message = message(answer);
        let frame = [&[0, 0, 0, 0, message.len() as u8], &message[..]].concat();
        stream.send_data(frame.into(), false).expect("the client waits");
        stream.send_trailers(trailers).expect("the client waits");
    }
}

/// A short field of Protobuf with a length.
fn field(number: u8, content: &[u8]) -> Vec<u8> {
    [&[number << 3 | 2, content.len() as u8], content].concat()
}

/// The response, which has the same form for all signals.
fn message(answer: Answer) -> Vec<u8> {
    if matches!(answer, Answer::RejectOne) { field(1, &[0x08, 1]) } else { Vec::new() }
}

async fn start(world: &World, protocol: Protocol, first: Answer) -> (Arc<Mock>, Arc<Exporter>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let port = listener.local_addr().expect("it is bound").port();
    let mock = Arc::new(Mock { first, requests: Mutex::default() });
    let served = Arc::clone(&mock);
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            match protocol {
                Protocol::Http => tokio::spawn(Arc::clone(&served).serve_http(socket)),
                Protocol::Grpc => tokio::spawn(Arc::clone(&served).serve_grpc(socket)),
            };
        }
    });
    let collector = |_| {
        let path = if protocol == Protocol::Http { "/v1" } else { "" }.to_owned();
        let (host, headers) = ("127.0.0.1".to_owned(), HeaderMap::new());
        Some(Collector { host, port, path, protocol, tls: None, headers, timeout: SOON })
    };
    (mock, Exporter::start(world, Signal::ALL.map(collector), Vec::new()))
}

async fn send_two_metrics(world: &World, exporter: &Exporter, interval: Duration) {
    let mut registry = Registry::default();
    ["a", "b"].into_iter().for_each(|name| registry.register(name, name, Counter::<u64>::default()));
    let values = MetricValues::read(&registry).expect("counters can be read");
    exporter.send_metrics(values, world.clock.now().mono.plus(interval)).await;
}

/// Exports two items of each signal by each transport. Returns the requests that each collector has received.
async fn check(first: Answer, exported: u64, dropped: u64) -> Vec<Vec<(Instant, Bytes)>> {
    let cases = [Protocol::Http, Protocol::Grpc].map(|protocol| Signal::ALL.map(|signal| (protocol, signal)));
    let case = async |(protocol, signal)| {
        let world = real::world();
        let (mock, exporter) = start(&world, protocol, first).await;
        match signal {
            Signal::Metrics => send_two_metrics(&world, &exporter, SOON).await,
            Signal::Logs => (0..2).for_each(|_| exporter.add_log(LogRecord::default())),
            Signal::Traces => exporter.add_spans(&[Span::default(), Span::default()]),
        }
        let (deadline, mut sum) = (Instant::now() + SOON, (0, 0));
        while sum.0 + sum.1 < 2 {
            assert!(Instant::now() < deadline, "{protocol:?} {signal:?}");
            exporter.flush().await;
            let counts = exporter.take_counts(signal);
            sum = (sum.0 + counts.exported, sum.1 + counts.dropped);
        }
        assert_eq!(sum, (exported, dropped), "{protocol:?} {signal:?}");
        std::mem::take(&mut *mock.requests.lock())
    };
    join_all(cases.into_iter().flatten().map(case)).await
}

#[tokio::test]
async fn a_throttled_request_is_repeated_after_the_requested_time() {
    for requests in check(Answer::Throttle(2), 2, 0).await {
        let [(first_at, first), (second_at, second)] = &requests[..] else { panic!("{requests:?}") };
        assert_eq!(first, second);
        assert!(*second_at - *first_at >= Duration::from_secs(2));
    }
}

#[tokio::test]
async fn a_refused_request_is_not_repeated() {
    assert!(check(Answer::Refuse, 0, 2).await.iter().all(|requests| requests.len() == 1));
}

#[tokio::test]
async fn a_partial_success_is_not_repeated() {
    assert!(check(Answer::RejectOne, 1, 1).await.iter().all(|requests| requests.len() == 1));
}

#[tokio::test]
async fn a_long_throttle_holds_back_later_metrics_too() {
    for protocol in [Protocol::Http, Protocol::Grpc] {
        let world = real::world();
        let (mock, exporter) = start(&world, protocol, Answer::Throttle(120)).await;
        for _ in 0..2 {
            send_two_metrics(&world, &exporter, Duration::from_secs(15)).await;
        }
        assert_eq!((mock.requests.lock().len(), exporter.take_counts(Signal::Metrics).dropped), (1, 4));
    }
}
