//! The accept loop, and HTTP/1.1 on one connection.
//!
//! Most servers call [`Server::serve`]. One with a TLS handshake or a state for each connection calls
//! [`Server::accept`], and makes each [`Session`] itself.

pub use crate::socket::Socket;
pub use axum::body::Body;
pub use klamm_net::Duplex;

use futures::FutureExt;
use hyper::{body::Incoming, server::conn::http1};
use hyper_util::rt::{TokioIo, TokioTimer};
use klamm_net::ShutdownSignal;
use klamm_world::{BoxFuture, Connection, Listener, World};
use std::{
    convert::Infallible,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::{OwnedSemaphorePermit, Semaphore},
};

pub type Request = hyper::Request<Incoming>;
pub type Response = hyper::Response<Body>;
pub type Handler = Arc<dyn Fn(Request) -> BoxFuture<'static, Response> + Send + Sync>;

/// A connection counts for the [`Capacity`] until this is dropped.
pub type Place = OwnedSemaphorePermit;

/// The number of connections, and what happens to further ones.
#[derive(Clone, Copy)]
pub enum Capacity {
    Unlimited,
    CloseAbove(usize),
    /// They wait in the socket's queue.
    QueueAbove(usize),
}

#[derive(Clone, Copy)]
pub enum Mode {
    /// A connection ends after its first response.
    OneRequest,
    /// A connection ends when it sends no request for 30 s, by the clock of tokio.
    KeepAlive,
    /// The caller ends idle connections. Responses have no `Date`, which would come from a clock that the simulation
    /// does not control. A client that has closed its sending direction still gets its response.
    Supervised { head_bytes_max: usize },
}

pub struct Server {
    pub world: World,
    /// For the log, and for the tasks of the connections.
    pub name: &'static str,
    pub capacity: Capacity,
    /// The longest life of a connection.
    pub connection_max: Option<Duration>,
    /// Ends the accept loop. Open connections go on.
    pub shutdown: ShutdownSignal,
}

impl Server {
    /// A server without limits, which runs until its future is dropped.
    #[must_use]
    pub fn new(world: World, name: &'static str) -> Self {
        Self {
            world,
            name,
            capacity: Capacity::Unlimited,
            connection_max: None,
            shutdown: ShutdownSignal::default(),
        }
    }

    /// Each request has the `SocketAddr` of its client as an extension.
    pub fn serve(self, listener: &mut dyn Listener, mode: Mode, handler: Handler) -> BoxFuture<'_, ()> {
        self.accept(
            listener,
            Box::new(move |connection, place| {
                let peer = connection.peer;
                let handler = Arc::clone(&handler);
                let with_peer: Handler = Arc::new(move |mut request: Request| {
                    request.extensions_mut().insert(peer);
                    handler(request)
                });

                let session = Session::new(Box::new(Duplex::from(connection)), mode, with_peer);
                Box::pin(async move {
                    let _ = session.await; // an error concerns only the client
                    drop(place);
                })
            }),
        )
    }

    /// Runs the future of `open` as a task for each connection.
    pub fn accept<'a>(
        self,
        listener: &'a mut dyn Listener,
        open: Box<dyn Fn(Connection, Place) -> BoxFuture<'static, ()> + Send + 'a>,
    ) -> BoxFuture<'a, ()> {
        let places = Arc::new(Semaphore::new(match self.capacity {
            Capacity::Unlimited => Semaphore::MAX_PERMITS,
            Capacity::CloseAbove(count) | Capacity::QueueAbove(count) => count,
        }));

        Box::pin(async move {
            while let Some(connection) =
                klamm_net::accept(&self.world, listener, self.name, &self.shutdown).await
            {
                let place = match self.capacity {
                    Capacity::QueueAbove(_) => Arc::clone(&places).acquire_owned().await.ok(),
                    Capacity::Unlimited | Capacity::CloseAbove(_) => {
                        Arc::clone(&places).try_acquire_owned().ok()
                    }
                };
                if let Some(place) = place {
                    self.world.spawn.spawn(self.name, self.limit(open(connection, place)));
                }
            }
        })
    }

    fn limit(&self, task: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        match self.connection_max {
            Some(limit) => futures::future::select(task, self.world.sleep(limit)).map(drop).boxed(),
            None => task,
        }
    }
}

pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A future that answers the requests of one connection.
pub struct Session(http1::Connection<TokioIo<Box<dyn Stream>>, Service>);

impl Session {
    #[must_use]
    pub fn new(stream: Box<dyn Stream>, mode: Mode, handler: Handler) -> Self {
        let mut builder = http1::Builder::new();
        match mode {
            Mode::OneRequest => builder.keep_alive(false),
            Mode::KeepAlive => builder.timer(TokioTimer::new()),
            Mode::Supervised { head_bytes_max } => {
                builder.max_buf_size(head_bytes_max).auto_date_header(false).half_close(true)
            }
        };
        Self(builder.serve_connection(TokioIo::new(stream), Service(handler)))
    }

    /// Lets the future end after the response that is under way.
    pub fn finish(&mut self) {
        Pin::new(&mut self.0).graceful_shutdown();
    }
}

impl Future for Session {
    type Output = hyper::Result<()>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(context)
    }
}

struct Service(Handler);

impl hyper::service::Service<Request> for Service {
    type Response = Response;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response, Infallible>>;

    fn call(&self, request: Request) -> Self::Future {
        (self.0)(request).map(Ok).boxed()
    }
}
