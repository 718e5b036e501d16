//! HTTP endpoints of the operator: /livez, /readyz, /metrics and /version.

use crate::{context::Context, metrics::Metrics};
use http_body_util::Full;
use hyper::{
    Request, Response, StatusCode, body::Bytes, body::Incoming, server::conn::http1, service::service_fn,
};
use hyper_util::rt::TokioIo;
use std::{
    convert::Infallible,
    sync::{Arc, OnceLock},
    time::Duration,
};
use tokio::net::{TcpListener, TcpStream};

/// Maximum time for a request and its response.
const REQUEST_MAX: Duration = Duration::from_secs(10);

/// The state that the endpoints report.
pub(crate) struct Health {
    pub(crate) metrics: Arc<Metrics>,
    /// Set when the operator has the Lease.
    pub(crate) contexts: OnceLock<Vec<Arc<Context>>>,
}

impl Health {
    /// An operator that waits for the Lease is ready, because a Deployment ends its predecessor only then.
    fn is_ready(&self) -> bool {
        self.contexts.get().into_iter().flatten().all(|context| context.caches.are_running())
    }
}

pub(crate) async fn serve(listener: TcpListener, health: Arc<Health>) {
    loop {
        let connection = accept(&listener).await;
        let health = Arc::clone(&health);
        tokio::spawn(async move {
            let service = service_fn(|request| answer(request, Arc::clone(&health)));
            let serving =
                http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(connection), service);
            let _ = tokio::time::timeout(REQUEST_MAX, serving).await; // errors only concern the client
        });
    }
}

/// Waits for a connection, also after an error such as too many open files.
pub(crate) async fn accept(listener: &TcpListener) -> TcpStream {
    loop {
        match listener.accept().await {
            Ok((connection, _)) => return connection,
            Err(_) => tokio::time::sleep(Duration::from_millis(100)).await,
        }
    }
}

async fn answer(
    request: Request<Incoming>,
    health: Arc<Health>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let (status, body) = match request.uri().path() {
        "/readyz" if !health.is_ready() => {
            (StatusCode::SERVICE_UNAVAILABLE, "a watch does not run; the log has its error\n".to_owned())
        }
        "/livez" | "/readyz" => (StatusCode::OK, "ok\n".to_owned()),
        "/metrics" => (StatusCode::OK, health.metrics.text()),
        "/version" => (StatusCode::OK, format!("{{\"version\":\"{}\"}}\n", env!("CARGO_PKG_VERSION"))),
        _ => (
            StatusCode::NOT_FOUND,
            "not found; available: /livez, /readyz, /metrics and /version\n".to_owned(),
        ),
    };
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = status;
    Ok(response)
}
