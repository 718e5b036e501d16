//! The time at which a request begins to arrive. It is taken at the socket, because TLS passes on only complete records.

use super::Tracer;
use klamm_types::Mono;
use klamm_world::{BoxFuture, ByteStream, Clock, Connection, Listener};
use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    task::{Context, Poll},
};
use tokio::io::{AsyncRead, ReadBuf};

/// The time of a connection's first read after its last request, or zero. Only the connection's task uses it.
#[derive(Clone, Default)]
pub struct FirstByte(Arc<AtomicU64>);

impl FirstByte {
    /// Returns `None` if tracing is off, or if the request was read together with the one before.
    pub fn take(&self) -> Option<Mono> {
        (self.0.load(Relaxed) != 0).then(|| Mono(self.0.swap(0, Relaxed)))
    }
}

/// Passes the [`FirstByte`] of each connection of a listener to its service.
pub struct FirstBytes {
    tracer: Arc<Tracer>,
    clock: Arc<dyn Clock>,
    unclaimed: Mutex<BTreeMap<SocketAddr, FirstByte>>,
}

impl FirstBytes {
    /// Returns a listener to use in place of `socket`.
    pub fn watch(
        socket: Box<dyn Listener>,
        tracer: &Arc<Tracer>,
        clock: &Arc<dyn Clock>,
    ) -> (Box<dyn Listener>, Arc<Self>) {
        let shared = Arc::new(Self {
            tracer: Arc::clone(tracer),
            clock: Arc::clone(clock),
            unclaimed: Mutex::default(),
        });
        (Box::new(TimingListener { socket, shared: Arc::clone(&shared) }), shared)
    }

    pub fn claim(&self, peer: SocketAddr) -> FirstByte {
        self.unclaimed().remove(&peer).unwrap_or_default()
    }

    fn unclaimed(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, FirstByte>> {
        self.unclaimed.lock()
    }
}

struct TimingListener {
    socket: Box<dyn Listener>,
    shared: Arc<FirstBytes>,
}

impl Listener for TimingListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<Connection>> {
        Box::pin(async {
            let mut connection = self.socket.accept().await?;
            let (peer, first_byte, shared) =
                (connection.peer, FirstByte::default(), Arc::clone(&self.shared));
            shared.unclaimed().insert(peer, first_byte.clone());
            connection.stream =
                Box::new(TimingStream { stream: connection.stream, peer, first_byte, shared });
            Ok(connection)
        })
    }

    fn local_address(&self) -> io::Result<SocketAddr> {
        self.socket.local_address()
    }
}

struct TimingStream {
    stream: Box<dyn ByteStream>,
    peer: SocketAddr,
    first_byte: FirstByte,
    shared: Arc<FirstBytes>,
}

impl AsyncRead for TimingStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        if self.shared.tracer.is_on() && read.is_ready() && self.first_byte.0.load(Relaxed) == 0 {
            self.first_byte.0.store(self.shared.clock.now().mono.0, Relaxed);
        }
        read
    }
}

impl Drop for TimingStream {
    fn drop(&mut self) {
        self.shared.unclaimed().remove(&self.peer); // a refused connection never gets a service
    }
}
