//! The requests of one connection that are in progress, between its reading and its writing half.
//!
//! Both halves run in one task. [`Pipeline::run`] polls them in turn instead of waking the task: a wake-up would schedule the task once
//! more for each request, and would wake another thread of the runtime for nothing.

use crate::PendingAnswer;
use klamm_types::Mono;
use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::VecDeque,
    future::{Future, poll_fn},
    pin::pin,
    task::Poll,
};

/// The answers in the order of their requests.
pub(crate) struct Pipeline {
    unanswered_max: usize,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    answers: VecDeque<PendingAnswer>,
    /// The size of each request that is in progress.
    unanswered: VecDeque<usize>,
    /// The reading half waits for [`Pipeline::wait_for_room`].
    is_blocked: bool,
    /// The reading half has ended.
    is_complete: bool,
    /// The client must pause until then.
    paused_until: Option<Mono>,
}

impl Pipeline {
    pub(crate) fn new(unanswered_max: usize) -> Self {
        Self { unanswered_max: unanswered_max.max(1), state: Mutex::default() }
    }

    /// Waits until one more request may be started. Called by the reading half.
    pub(crate) async fn wait_for_room(&self) {
        poll_fn(|_| {
            let mut state = self.state();
            state.is_blocked = state.unanswered.len() >= self.unanswered_max;
            if state.is_blocked { Poll::Pending } else { Poll::Ready(()) }
        })
        .await
    }

    /// Adds a request. Called by the reading half.
    pub(crate) fn push(&self, answer: PendingAnswer, request_bytes: usize) {
        let mut state = self.state();
        state.unanswered.push_back(request_bytes);
        state.answers.push_back(answer);
    }

    pub(crate) fn has_next(&self) -> bool {
        !self.state().answers.is_empty()
    }

    /// Returns the next answer, or `None` after the last one of the connection. Called by the writing half.
    pub(crate) async fn next(&self) -> Option<PendingAnswer> {
        poll_fn(|_| {
            let mut state = self.state();
            match state.answers.pop_front() {
                None if !state.is_complete => Poll::Pending,
                next => Poll::Ready(next),
            }
        })
        .await
    }

    /// Removes the request whose answer [`Pipeline::next`] has returned. Called by the writing half.
    pub(crate) fn finish_request(&self) {
        self.state().unanswered.pop_front();
    }

    /// Lets the reading half wait. Called by the writing half.
    pub(crate) fn pause_until(&self, until: Mono) {
        let mut state = self.state();
        state.paused_until = state.paused_until.max(Some(until));
    }

    pub(crate) fn paused_until(&self) -> Option<Mono> {
        self.state().paused_until
    }

    /// Returns true if no request is in progress.
    pub(crate) fn is_empty(&self) -> bool {
        self.state().unanswered.is_empty()
    }

    /// The size of the requests that are in progress.
    pub(crate) fn request_bytes(&self) -> usize {
        self.state().unanswered.iter().sum()
    }

    /// Runs both halves until the writing half ends. Requests in progress are completed after the reading half has ended.
    pub(crate) async fn run(&self, reading: impl Future<Output = ()>, writing: impl Future<Output = ()>) {
        let (mut reading, mut writing) = (pin!(reading), pin!(writing));
        let mut is_complete = false;
        poll_fn(|context| {
            loop {
                is_complete = is_complete || reading.as_mut().poll(context).is_ready();
                self.state().is_complete = is_complete;
                if writing.as_mut().poll(context).is_ready() {
                    return Poll::Ready(());
                }
                let state = self.state();
                let has_room = state.is_blocked && state.unanswered.len() < self.unanswered_max;
                if is_complete || !has_room {
                    return Poll::Pending;
                }
            }
        })
        .await
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Answer;
    use std::{
        sync::{
            Arc,
            atomic::{AtomicUsize, Ordering},
        },
        task::{Context, Wake, Waker},
    };

    #[derive(Default)]
    struct Wakes(AtomicUsize);

    impl Wake for Wakes {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Starts `requests`, of which `unanswered_max` may be in progress at once, and expects all responses after one poll.
    fn check(requests: usize, unanswered_max: usize, more_comes: bool) {
        let pipeline = Pipeline::new(unanswered_max);
        let (started, answered) = (AtomicUsize::new(0), AtomicUsize::new(0));
        let reading = async {
            for _ in 0..requests {
                pipeline.wait_for_room().await;
                started.fetch_add(1, Ordering::Relaxed);
                pipeline.push(Box::pin(async { Answer::Nothing }), 0);
                let under_way = started.load(Ordering::Relaxed) - answered.load(Ordering::Relaxed);
                assert!(under_way <= unanswered_max);
            }
            if more_comes {
                std::future::pending::<()>().await;
            }
        };
        let writing = async {
            while let Some(answer) = pipeline.next().await {
                answer.await;
                answered.fetch_add(1, Ordering::Relaxed);
                pipeline.finish_request();
            }
        };
        let wakes = Arc::new(Wakes::default());
        let waker = Waker::from(Arc::clone(&wakes));
        let mut running = pin!(pipeline.run(reading, writing));
        let done = running.as_mut().poll(&mut Context::from_waker(&waker)).is_ready();
        assert_eq!(done, !more_comes);
        assert_eq!(answered.load(Ordering::Relaxed), requests);
        assert!(pipeline.is_empty());
        assert_eq!(wakes.0.load(Ordering::Relaxed), 0, "one poll is enough");
    }

    #[test]
    fn one_poll_answers_all_requests() {
        check(0, 1, true);
        check(1, 1, true);
        check(10, 1, true);
        check(10, 3, true);
        check(10, 3, false);
        check(0, 3, false);
    }
}
