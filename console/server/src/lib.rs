//! The web console: pages about any Kafka cluster, rendered on the server (docs/adr/0046-console.md).
//!
//! Each request passes the gate, which checks its sender, its login and the read-only mode, and then reaches a route.
//! A page asks the cluster as the person who has logged in, and keeps nothing that another person could see.

mod connect;
mod events;
mod gate;
mod layout;
mod pages;
mod problem;
mod records;
mod registry;
mod routes;
mod settings;
mod ui;
mod users;
mod visit;

pub use settings::{Options, Settings};

use hyper::{server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use std::{convert::Infallible, sync::Arc, time::Duration};
use tokio::net::TcpListener;

/// The pause after a failed accept, for example while the process has no free file descriptor.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

struct Console {
    settings: Settings,
    users: users::Users,
    routes: axum::Router,
}

/// Answers requests until the future is dropped.
pub async fn serve(listener: TcpListener, settings: Settings) -> Infallible {
    let console = Arc::new(Console { users: users::Users::new(&settings), settings, routes: routes::all() });
    loop {
        let Ok((socket, _)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let _ = socket.set_nodelay(true); // fails if the peer has gone
        let console = console.clone();
        let service = service_fn(move |request| {
            let console = console.clone();
            async move { Ok::<_, Infallible>(gate::answer(console, request).await) }
        });
        // with a timer, hyper closes a connection that sends no request for 30 s
        let mut http = http1::Builder::new();
        tokio::spawn(http.timer(TokioTimer::new()).serve_connection(TokioIo::new(socket), service));
    }
}
