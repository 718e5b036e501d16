//! A tokio runtime whose number of running workers follows the load. Tokio wakes a second worker as soon as there are
//! two tasks. The tasks of a broker take microseconds, so that this costs more than it gains. A worker is therefore
//! suspended while the others have time for its work (docs/adr/0015).

use parking_lot::{Mutex, MutexGuard};
use std::{
    io,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};
use tokio::runtime::{Builder, Runtime};

/// Period over which the load is measured before a worker is suspended.
const RUNNING_PERIOD: Duration = Duration::from_millis(100);
/// Period over which a suspended worker measures the load before it resumes.
const SUSPENDED_PERIOD: Duration = Duration::from_millis(50);
/// A worker is suspended if the others would be awake for less than this part of their time.
const SUSPEND_BELOW: f64 = 0.5;
/// A worker resumes if the others are awake for more than this part of their time. A lower value does not help: on a
/// busy machine, workers are awake for long and do nothing.
const RESUME_ABOVE: f64 = 0.95;

/// Creates a runtime with a worker per processor, of which only the necessary ones run, and one more. That one is for
/// the case that all others wait for the disk, because each may have borrowed a shard (docs/adr/0008): the broker
/// must still send heartbeats to the controller.
pub fn runtime() -> io::Result<Runtime> {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    Ok(start(Builder::new_multi_thread().worker_threads(cores + 1))?.0)
}

fn start(builder: &mut Builder) -> io::Result<(Runtime, Arc<Workers>)> {
    let workers = Arc::new(Workers { state: Mutex::new(State::new()), next: Mutex::new(()) });
    let (resting, working) = (workers.clone(), workers.clone());
    let runtime = builder
        .enable_all()
        .thread_name("klamm")
        .on_thread_park(move || resting.state().change(-1.0))
        .on_thread_unpark(move || working.state().change(1.0))
        .build()?;
    let all = runtime.metrics().num_workers();
    {
        let mut state = workers.state();
        state.running = all as f64;
        state.change(all as f64); // all workers start awake
    }
    for _ in 1..all {
        runtime.spawn(workers.clone().suspend_when_idle());
    }
    Ok((runtime, workers))
}

struct Workers {
    state: Mutex<State>,
    /// Held by the only suspended worker that measures the load.
    next: Mutex<()>,
}

struct State {
    /// Number of workers that are not suspended.
    running: f64,
    /// Number of these workers that are awake, and the time of the last change.
    awake: f64,
    since: Instant,
    /// Time that workers were awake until `since`, in seconds and summed over all workers.
    worked: f64,
}

impl State {
    fn new() -> Self {
        State { running: 0.0, awake: 0.0, since: Instant::now(), worked: 0.0 }
    }

    fn change(&mut self, awake: f64) {
        let now = Instant::now();
        self.worked += self.awake * (now - self.since).as_secs_f64();
        self.since = now;
        self.awake += awake;
    }

    fn suspend(&mut self, busy: f64) -> bool {
        let idle = busy < SUSPEND_BELOW * (self.running - 1.0);
        if idle {
            self.running -= 1.0;
            self.change(-1.0);
        }
        idle
    }

    fn resume(&mut self, busy: f64) -> bool {
        let overloaded = busy > RESUME_ABOVE * self.running;
        if overloaded {
            self.running += 1.0;
            self.change(1.0);
        }
        overloaded
    }
}

impl Workers {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Returns the current time, and the total time that workers were awake until now, in seconds.
    fn sample(&self) -> (Instant, f64) {
        let mut state = self.state();
        state.change(0.0);
        (state.since, state.worked)
    }

    /// Returns how many workers were awake on average since an earlier [`Workers::sample`].
    fn average_awake(&self, (since, worked): (Instant, f64)) -> f64 {
        let (now, until_now) = self.sample();
        (until_now - worked) / (now - since).as_secs_f64().max(f64::EPSILON)
    }

    /// Suspends the worker that runs this task, whenever the others have time for all of the work.
    async fn suspend_when_idle(self: Arc<Self>) {
        loop {
            let before = self.sample();
            tokio::time::sleep(RUNNING_PERIOD).await;
            let busy = self.average_awake(before);
            if !self.state().suspend(busy) {
                continue;
            }
            // This worker may be the one that polls the network. The two new tasks wake another worker, which then
            // polls it.
            tokio::spawn(async {});
            tokio::spawn(async {});
            self.wait_until_needed();
        }
    }

    /// Blocks until the others are too busy, or until all of them are blocked.
    fn wait_until_needed(&self) {
        let _next = self.next.lock();
        loop {
            let before = self.sample();
            thread::sleep(SUSPENDED_PERIOD);
            let busy = self.average_awake(before);
            if self.state().resume(busy) {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Barrier;

    #[test]
    fn the_number_of_running_workers_follows_the_load() {
        let (runtime, workers) = start(Builder::new_multi_thread().worker_threads(3)).unwrap();
        for _ in 0..3 {
            let deadline = Instant::now() + Duration::from_secs(60);
            while workers.state().running > 1.0 {
                assert!(Instant::now() < deadline, "no worker is suspended although there is no work");
                thread::sleep(SUSPENDED_PERIOD);
            }
            // the remaining worker handles timers and the network
            runtime.block_on(async { tokio::spawn(tokio::time::sleep(SUSPENDED_PERIOD)).await }).unwrap();
            // three tasks that continue only when all of them run
            let meeting = Arc::new(Barrier::new(3));
            let tasks =
                [(); 3].map(|()| meeting.clone()).map(|meeting| runtime.spawn(async move { meeting.wait() }));
            for task in tasks {
                runtime.block_on(task).unwrap();
            }
        }
        runtime.shutdown_background();
    }
}
