//! Accepts connections, with a pause after errors. Used by the Kafka listeners, HTTP and the control service.

use crate::ShutdownSignal;
use futures::future::{Either, select};
use klamm_types::Backoff;
use klamm_world::{Connection, Listener, World};
use std::{io, pin::pin, time::Duration};
use tracing::{debug, warn};

/// The pause after the first error.
const WAIT_MIN: Duration = Duration::from_millis(50);

/// The longest pause. Each pause is twice as long as the one before. So a process without file descriptors logs one line a second, and
/// accepts connections again within a second after it has some.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// Returns the next connection, or `None` after the shutdown signal. Errors of this process or host, such as missing file descriptors or
/// memory, leave the connection in the socket's queue. They are logged, and the connection is accepted after a pause.
pub async fn accept(
    world: &World,
    listener: &mut dyn Listener,
    name: &str,
    shutdown: &ShutdownSignal,
) -> Option<Connection> {
    let mut backoff = Backoff::new(WAIT_MIN, WAIT_MAX);
    loop {
        let wait = match select(listener.accept(), pin!(shutdown.wait())).await {
            Either::Left((Ok(connection), _)) => return Some(connection),
            Either::Left((Err(error), _)) if is_the_clients(&error) => {
                debug!(listener = name, %error, "a connection ended before it was accepted");
                continue;
            }
            Either::Left((Err(error), _)) => {
                let wait = backoff.next_pause();
                let wait_ms = wait.as_millis() as u64;
                warn!(listener = name, %error, wait_ms, "cannot accept connections; trying again");
                wait
            }
            Either::Right(_) => return None,
        };
        if let Either::Right(_) = select(world.sleep(wait), pin!(shutdown.wait())).await {
            return None;
        }
    }
}

/// Returns true if the error is that of one connection. accept(2) reports such errors too.
fn is_the_clients(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionReset, NotConnected};
    // a connection that was reset in the queue fails with the latter two when its options are set or its address is read
    matches!(error.kind(), ConnectionAborted | ConnectionReset | NotConnected)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use klamm_types::{Mono, Now, Wall};
    use klamm_world::{BoxFuture, Clock};
    use std::{
        net::{Ipv4Addr, SocketAddr},
        sync::{
            Arc, Mutex,
            atomic::{AtomicBool, AtomicU64, Ordering},
        },
    };

    const PEER: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 1);

    /// Returns the errors in turn, then a connection, then waits forever.
    struct ScriptedListener(Vec<io::Error>, bool);

    impl Listener for ScriptedListener {
        fn accept(&mut self) -> BoxFuture<'_, io::Result<Connection>> {
            Box::pin(async {
                if !self.0.is_empty() {
                    return Err(self.0.remove(0));
                }
                if std::mem::replace(&mut self.1, false) {
                    let sink = Box::new(NoSink);
                    return Ok(Connection { peer: PEER, stream: Box::new(tokio::io::empty()), sink });
                }
                std::future::pending().await
            })
        }

        fn local_address(&self) -> io::Result<SocketAddr> {
            Ok(PEER)
        }
    }

    struct NoSink;

    impl tokio::io::AsyncWrite for NoSink {
        fn poll_write(
            self: std::pin::Pin<&mut Self>,
            _: &mut std::task::Context<'_>,
            _: &[u8],
        ) -> std::task::Poll<io::Result<usize>> {
            std::task::Poll::Ready(Err(io::ErrorKind::Unsupported.into()))
        }

        fn poll_flush(
            self: std::pin::Pin<&mut Self>,
            _: &mut std::task::Context<'_>,
        ) -> std::task::Poll<io::Result<()>> {
            std::task::Poll::Ready(Ok(()))
        }

        fn poll_shutdown(
            self: std::pin::Pin<&mut Self>,
            _: &mut std::task::Context<'_>,
        ) -> std::task::Poll<io::Result<()>> {
            std::task::Poll::Ready(Ok(()))
        }
    }

    impl klamm_world::ByteSink for NoSink {
        fn poll_send_file(
            self: std::pin::Pin<&mut Self>,
            _: &mut std::task::Context<'_>,
            _: &klamm_types::FileSlice,
        ) -> std::task::Poll<io::Result<usize>> {
            std::task::Poll::Ready(Err(io::ErrorKind::Unsupported.into()))
        }
    }

    /// A clock that advances only by sleeping, and records each sleep.
    #[derive(Default)]
    struct RecordingClock {
        now: AtomicU64,
        slept: Mutex<Vec<Duration>>,
        is_stopped: AtomicBool,
    }

    impl Clock for RecordingClock {
        fn now(&self) -> Now {
            Now { mono: Mono(self.now.load(Ordering::Relaxed)), wall: Wall(0) }
        }

        fn sleep_until(&self, deadline: Mono) -> BoxFuture<'static, ()> {
            if self.is_stopped.load(Ordering::Relaxed) {
                return Box::pin(std::future::pending());
            }
            let nanos = deadline.0 - self.now.swap(deadline.0, Ordering::Relaxed);
            self.slept.lock().unwrap().push(Duration::from_nanos(nanos));
            Box::pin(std::future::ready(()))
        }
    }

    fn world(clock: &Arc<RecordingClock>) -> World {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let _inside = runtime.enter();
        World { clock: Arc::clone(clock) as Arc<dyn Clock>, ..klamm_world::real::world() }
    }

    fn no_descriptors() -> io::Error {
        io::Error::from_raw_os_error(24) // EMFILE
    }

    /// Checks the pauses of a listener that returns `errors` before a connection.
    fn check(errors: Vec<io::Error>, slept_ms: &[u64]) {
        let clock = Arc::new(RecordingClock::default());
        let mut listener = ScriptedListener(errors, true);
        let shutdown = ShutdownSignal::default();
        let accepted = accept(&world(&clock), &mut listener, "TEST", &shutdown).now_or_never();
        assert!(accepted.expect("sleeping advances the clock").is_some());
        let slept: Vec<_> = clock.slept.lock().unwrap().iter().map(|one| one.as_millis() as u64).collect();
        assert_eq!(slept, slept_ms);
    }

    #[test]
    fn pauses_grow_while_file_descriptors_are_missing() {
        check(vec![], &[]);
        check(vec![no_descriptors()], &[50]);
        let many = (0..8).map(|_| no_descriptors()).collect();
        check(many, &[50, 100, 200, 400, 800, 1000, 1000, 1000]);
    }

    #[test]
    fn a_connection_reset_in_the_queue_causes_no_pause() {
        let gone = [io::ErrorKind::ConnectionAborted, io::ErrorKind::NotConnected];
        check(gone.map(io::Error::from).into(), &[]);
    }

    #[test]
    fn a_shutdown_ends_the_pause() {
        let clock =
            Arc::new(RecordingClock { is_stopped: AtomicBool::new(true), ..RecordingClock::default() });
        let (world, shutdown) = (world(&clock), ShutdownSignal::default());
        let mut listener = ScriptedListener(vec![no_descriptors()], false);
        let mut accepting = Box::pin(accept(&world, &mut listener, "TEST", &shutdown));
        assert!(accepting.as_mut().now_or_never().is_none(), "it pauses");
        shutdown.close();
        assert!(accepting.now_or_never().expect("the pause has ended").is_none());
    }
}
