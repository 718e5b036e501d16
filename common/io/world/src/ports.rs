//! Time, randomness and tasks.

use crate::{Disk, Network};
use klamm_types::{FileSlice, Mono, Now, Uuid, Wall};
use std::{
    future::{Future, poll_fn},
    ops::RangeInclusive,
    pin::{Pin, pin},
    sync::Arc,
    task::Poll,
    time::Duration,
};
use tokio::sync::Semaphore;

/// Size of one read that loads data into the page cache.
const WARM_BYTES: usize = 128 * 1024;

/// Maximum number of parallel reads from a device. Each of them blocks a thread, and syncs need threads too.
pub const WARMING_MAX: usize = 64;

/// A boxed future, as object-safe traits need it.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// All interfaces to the outside. Cheap to clone.
#[derive(Clone)]
pub struct World {
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
    pub network: Arc<dyn Network>,
    pub disk: Arc<dyn Disk>,
    pub spawn: Arc<dyn Spawn>,
    /// Permits for [`WARMING_MAX`] parallel reads from a device.
    pub warming: Arc<Semaphore>,
}

pub trait Clock: Send + Sync {
    /// In a broker the wall time is the last of [`Clock::plausible_times`] (`docs/internals/clocks.md`).
    fn now(&self) -> Now;
    /// The monotonic part of [`Clock::now`], at a third of its cost.
    fn mono(&self) -> Mono {
        self.now().mono
    }
    /// The wall times that may be right: in a broker, those between its system clock and that of most nodes.
    fn plausible_times(&self) -> RangeInclusive<Wall> {
        let wall = self.now().wall;
        wall..=wall
    }
    /// The wall time of most nodes. It dates events that must stay in order when another node records the next one.
    fn majority_time(&self) -> Wall {
        self.now().wall
    }
    /// The time for deciding what has expired. Its wall time lags while clocks are in doubt, so it is no timestamp.
    fn now_for_expiry(&self) -> Now {
        self.now()
    }
    /// The uncorrected wall time, for the validity of credentials and the modification time of files.
    fn system_time(&self) -> Wall {
        self.now().wall
    }
    /// Resolves at `deadline` or shortly after it, and at once if it has passed.
    fn sleep_until(&self, deadline: Mono) -> BoxFuture<'static, ()>;
}

/// Randomness that is good enough for ids and keys.
pub trait Entropy: Send + Sync {
    fn fill(&self, buffer: &mut [u8]);
}

/// Tasks and threads. A panic in one of them ends the process ([`crate::real::panics`]).
pub trait Spawn: Send + Sync {
    /// Runs a task on the shared runtime. `name` is for traces.
    fn spawn(&self, name: &'static str, task: BoxFuture<'static, ()>);
    /// Runs a task on a thread of its own, for work that writes files. The thread has this `name`.
    fn thread(&self, name: String, task: BoxFuture<'static, ()>);
    /// Runs work that may block for long (fsync, reads from a device), outside of all tasks. Resolves when it is
    /// done.
    fn blocking(&self, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()>;
    /// Returns true if a task may do a short piece of work itself that belongs to an idle thread (ADR 8). The
    /// simulation sometimes returns false, to test both cases.
    fn may_replace_idle_thread(&self) -> bool;
    /// The time by which work begins later if nobody waits for it. In the simulation such work takes no time, so
    /// nothing else could happen meanwhile.
    fn background_delay(&self) -> std::time::Duration {
        std::time::Duration::ZERO
    }
    /// Number of available CPU cores.
    fn cores(&self) -> usize;
    /// The resources that this process uses, if they can be read. May block.
    fn usage(&self) -> Option<Usage> {
        None
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    pub cores: u64,
    pub open_files: u64,
    pub open_files_max: u64,
    pub resident_bytes: u64,
    pub swapped_bytes: u64,
    /// The time for which the current threads have waited for a processor.
    pub cpu_wait_nanos: u64,
}

/// The deadline passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timeout;

impl World {
    pub fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        self.clock.sleep_until(self.clock.mono().plus(duration))
    }

    /// Returns the result of `future`, or [`Timeout`] if `deadline` passes first.
    pub async fn deadline<T>(&self, deadline: Mono, future: impl Future<Output = T>) -> Result<T, Timeout> {
        let mut future = pin!(future);
        let mut timer = None;
        poll_fn(|context| {
            if let Poll::Ready(done) = future.as_mut().poll(context) {
                return Poll::Ready(Ok(done));
            }
            let timer = timer.get_or_insert_with(|| self.clock.sleep_until(deadline));
            timer.as_mut().poll(context).map(|()| Err(Timeout))
        })
        .await
    }

    /// Returns a random id of version 4.
    #[must_use]
    pub fn uuid(&self) -> Uuid {
        let mut bytes = [0; 16];
        self.entropy.fill(&mut bytes);
        Uuid::from_random(bytes)
    }

    #[must_use]
    pub fn random_u64(&self) -> u64 {
        let mut bytes = [0; 8];
        self.entropy.fill(&mut bytes);
        u64::from_ne_bytes(bytes)
    }

    /// Loads the parts of these ranges that are not in the page cache, outside of all tasks. Also starts to read as
    /// much after each range, because readers of old records continue there. Ignores errors, which the actual read
    /// reports.
    pub async fn warm(&self, slices: impl IntoIterator<Item = FileSlice>) {
        let is_cold = |slice: &FileSlice| !slice.file.is_cached(slice.position, u64::from(slice.length));
        let cold: Vec<_> = slices.into_iter().filter(is_cold).collect();
        if cold.is_empty() {
            return;
        }
        let _place = self.warming.acquire().await;
        self.blocking(move || {
            let mut window = vec![0; WARM_BYTES];
            for FileSlice { file, position, length } in cold {
                let end = position + u64::from(length);
                file.read_ahead(position, u64::from(length) * 2);
                for at in (position..end).step_by(WARM_BYTES) {
                    let piece = WARM_BYTES.min((end - at) as usize);
                    if !file.read_at(&mut window[..piece], at).is_ok_and(|count| count == piece) {
                        break;
                    }
                }
            }
        })
        .await;
    }

    pub async fn usage(&self) -> Option<Usage> {
        let spawn = Arc::clone(&self.spawn);
        self.blocking(move || spawn.usage()).await
    }

    /// Runs work that may block outside of all tasks, and returns its result.
    pub async fn blocking<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> T {
        let (send, receive) = tokio::sync::oneshot::channel();
        self.spawn
            .blocking(Box::new(move || {
                let _ = send.send(work());
            }))
            .await;
        receive.await.expect("blocking work ends by sending its result, and a panic aborts the process")
    }
}
