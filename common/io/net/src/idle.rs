//! The wait between two requests of a connection.

use crate::{FrameError, FrameReader, ShutdownSignal, pipeline::Pipeline};
use futures::future::{Either, select};
use klamm_types::Mono;
use klamm_world::{BoxFuture, Clock};
use std::{pin::pin, time::Duration};

/// Keeps its timer and its wait for the shutdown from one request to the next. Starting and cancelling them takes
/// locks that all connections share.
pub(crate) struct IdleWait<'a> {
    clock: &'a dyn Clock,
    idle_max: Duration,
    /// It may belong to an earlier request. So it can end too early, but never too late.
    timer: BoxFuture<'static, ()>,
    timer_end: Mono,
    shutdown: BoxFuture<'a, ()>,
}

impl<'a> IdleWait<'a> {
    pub(crate) fn new(clock: &'a dyn Clock, idle_max: Duration, shutdown: &'a ShutdownSignal) -> Self {
        let timer_end = clock.mono().plus(idle_max);
        let timer = clock.sleep_until(timer_end);

        Self { clock, idle_max, timer, timer_end, shutdown: Box::pin(shutdown.wait_quietly()) }
    }

    /// Waits until a request begins. Returns false if the connection was idle for too long or the listener shuts down;
    /// do not call it again then.
    pub(crate) async fn next_request(
        &mut self,
        frames: &mut FrameReader,
        pipeline: &Pipeline,
    ) -> Result<bool, FrameError> {
        let deadline = self.clock.mono().plus(self.idle_max);
        loop {
            let interruption = select(self.shutdown.as_mut(), self.timer.as_mut());
            match select(pin!(frames.read_length()), interruption).await {
                Either::Left((length, _)) => return length.map(|_| true),
                Either::Right((Either::Left(_shutdown), _)) => return Ok(false),
                Either::Right((Either::Right(_timer), _)) => {}
            }

            self.timer_end = if self.timer_end < deadline {
                deadline
            } else if pipeline.is_empty() {
                return Ok(false);
            } else {
                self.clock.mono().plus(self.idle_max) // the client waits for a response
            };
            self.timer = self.clock.sleep_until(self.timer_end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use klamm_types::{Now, Wall};
    use std::{
        future::{pending, poll_fn},
        sync::{
            Arc,
            atomic::{AtomicU64, Ordering::Relaxed},
        },
        task::Poll,
    };
    use tokio::io::{AsyncWriteExt, duplex};

    const IDLE_MAX: Duration = Duration::from_nanos(100);

    #[derive(Default)]
    struct CountingClock {
        nanos: Arc<AtomicU64>,
        timers: AtomicU64,
    }

    impl CountingClock {
        fn poll_at(&self, nanos: u64, wait: impl Future<Output = Result<bool, FrameError>>) -> Option<bool> {
            self.nanos.store(nanos, Relaxed);
            wait.now_or_never().map(Result::unwrap)
        }
    }

    impl Clock for CountingClock {
        fn now(&self) -> Now {
            Now { mono: Mono(self.nanos.load(Relaxed)), wall: Wall(0) }
        }

        fn sleep_until(&self, end: Mono) -> BoxFuture<'static, ()> {
            self.timers.fetch_add(1, Relaxed);

            let nanos = Arc::clone(&self.nanos);
            Box::pin(poll_fn(
                move |_| if nanos.load(Relaxed) < end.0 { Poll::Pending } else { Poll::Ready(()) },
            ))
        }
    }

    /// Sends a request in each of the first 50 nanoseconds, and returns the time at which the connection ends.
    fn end_of_connection(answered_at: u64, shutdown_at: u64) -> Option<u64> {
        let clock = CountingClock::default();
        let shutdown = ShutdownSignal::default();
        let pipeline = Pipeline::new(1);
        let (mut client, stream) = duplex(64);
        let mut frames = FrameReader::new(Box::new(stream), 64);
        let mut idle = IdleWait::new(&clock, IDLE_MAX, &shutdown);

        for now in 0..50 {
            assert_eq!(clock.poll_at(now, idle.next_request(&mut frames, &pipeline)), None);

            client.write_all(&[0; 4]).now_or_never().unwrap().unwrap();
            assert_eq!(clock.poll_at(now, idle.next_request(&mut frames, &pipeline)), Some(true));
            frames.advance().now_or_never().unwrap().unwrap();
        }
        assert_eq!(clock.timers.load(Relaxed), 1, "all requests share a timer");

        pipeline.push(Box::pin(pending()), 0);
        let mut wait = pin!(idle.next_request(&mut frames, &pipeline));
        (50..1000).find(|&now| {
            if now == answered_at {
                pipeline.finish_request();
            }
            if now == shutdown_at {
                shutdown.close();
            }

            clock.poll_at(now, wait.as_mut()) == Some(false)
        })
    }

    #[test]
    fn the_idle_time_counts_from_the_last_request() {
        assert_eq!(end_of_connection(50, u64::MAX), Some(150));
    }

    #[test]
    fn a_client_that_waits_for_a_response_is_not_idle() {
        assert_eq!(end_of_connection(300, u64::MAX), Some(350));
    }

    #[test]
    fn the_shutdown_ends_the_wait() {
        assert_eq!(end_of_connection(50, 70), Some(70));
    }
}
