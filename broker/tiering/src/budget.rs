//! The memory for the objects that a broker uploads, downloads and copies. It also limits the requests under way.
//!
//! Most of it is shared, and transfers get it in turn. Each purpose also has a small reserve, of which a transfer takes
//! one object at most. So nothing that is busy or hangs can stop the work of another purpose.
//!
//! The shared part shrinks while objects are slow. More requests would then not move more bytes, but they would take
//! the link from the journal.

use crate::error::{BucketError, Result};
use klamm_types::Mono;
use klamm_world::World;
use parking_lot::Mutex;
use std::{ops::RangeInclusive, sync::Arc, time::Duration};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The limits of the whole budget, in objects.
const OBJECTS: RangeInclusive<usize> = 11..=32;

/// For the journal, for the uploads of partitions, and for restores. The last object of an upload can count twice.
const RESERVED_OBJECTS: [usize; 3] = [3, 2, 2];

const SHARED_OBJECTS_MIN: usize = 2;
const SHARED_OBJECTS_AT_START: usize = 12;

/// A request counts as one part in this many of an object at least, which limits the number of connections.
const REQUESTS_PER_OBJECT: usize = 8;

/// An object is slow if it takes longer than this, plus the time for its bytes. That is five seconds for 16 MiB.
const QUICK_WITHIN: Duration = Duration::from_secs(1);
const QUICK_KIB_PER_SECOND: u32 = 4 << 10;

pub(crate) const NO_DEADLINE: Mono = Mono(u64::MAX);

#[derive(Clone, Copy)]
pub(crate) enum Purpose {
    Journal,
    /// A step of a leader that restore points may wait for.
    Upload,
    /// A log that must be on the disk before it is served.
    Download,
    /// From the source of a restore to the bucket. Nobody waits for it.
    Copy,
}

/// The semaphores count KiB.
pub(crate) struct Budget {
    world: World,
    object_kib: usize,
    reserves: [Arc<Semaphore>; 3],
    shared: Arc<Semaphore>,
    /// The present size of `shared`, with what is in use.
    shared_kib: Mutex<usize>,
    shared_kib_max: usize,
    /// All copies together have one place in the queue of `shared`.
    place_of_copies: Semaphore,
}

/// The access of one transfer to the budget.
#[derive(Clone)]
pub(crate) struct Account {
    budget: Arc<Budget>,
    purpose: Purpose,
    /// Its last attempt has failed. It begins with one request then, so that a lasting failure costs little.
    pub is_retry: bool,
    /// The right to one object in the reserve.
    reserve_turn: Arc<Semaphore>,
}

/// The memory for one object.
pub(crate) struct Room {
    budget: Arc<Budget>,
    permit: OwnedSemaphorePermit,
    /// `None` in the shared part.
    reserve_turn: Option<OwnedSemaphorePermit>,
    /// Half of the shared part was in use. A quick object on an idle link says nothing about more of them.
    was_scarce: bool,
    was_quick: Option<bool>,
}

async fn take(semaphore: &Arc<Semaphore>, permits: usize) -> OwnedSemaphorePermit {
    let permits = u32::try_from(permits).unwrap_or(u32::MAX);
    Arc::clone(semaphore).acquire_many_owned(permits).await.expect("the semaphore is never closed")
}

impl Budget {
    pub fn new(world: World, object_bytes: usize, memory_bytes: usize) -> Arc<Self> {
        let object_kib = object_bytes.div_ceil(1 << 10);
        let kib = (memory_bytes >> 10).clamp(OBJECTS.start() * object_kib, OBJECTS.end() * object_kib);
        let shared_kib_max = kib - RESERVED_OBJECTS.iter().sum::<usize>() * object_kib;
        let shared_kib = shared_kib_max.min(SHARED_OBJECTS_AT_START * object_kib);

        Arc::new(Self {
            world,
            object_kib,
            reserves: RESERVED_OBJECTS.map(|objects| Arc::new(Semaphore::new(objects * object_kib))),
            shared: Arc::new(Semaphore::new(shared_kib)),
            shared_kib: Mutex::new(shared_kib),
            shared_kib_max,
            place_of_copies: Semaphore::new(1),
        })
    }

    pub fn account(self: &Arc<Self>, purpose: Purpose, is_retry: bool) -> Account {
        Account { budget: Arc::clone(self), purpose, is_retry, reserve_turn: Arc::new(Semaphore::new(1)) }
    }

    /// Lends memory that no transfer waits for.
    pub fn lend(&self, kib: u32) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.shared).try_acquire_many_owned(kib).ok()
    }

    fn kib(&self, bytes: usize) -> usize {
        bytes.div_ceil(1 << 10).max(self.object_kib.div_ceil(REQUESTS_PER_OBJECT))
    }
}

impl Account {
    /// `None` if the time of a transfer is over. Its first object does not depend on that, so it always makes progress.
    pub async fn next_room(&self, bytes: usize, until: Mono, is_first: bool) -> Option<Room> {
        let world = &self.budget.world;
        if is_first || until == NO_DEADLINE {
            Some(self.room(bytes).await)
        } else if world.clock.now().mono < until {
            world.deadline(until, self.room(bytes)).await.ok()
        } else {
            None
        }
    }

    /// Waits for memory. An object that is larger than its reserve gets all of it, so that its transfer goes on.
    pub async fn room(&self, bytes: usize) -> Room {
        let budget = &self.budget;
        let kib = budget.kib(bytes);
        let reserve = match self.purpose {
            Purpose::Journal => 0,
            Purpose::Upload => 1,
            Purpose::Download | Purpose::Copy => 2,
        };

        let shared = async {
            let _place = match self.purpose {
                Purpose::Copy => Some(budget.place_of_copies.acquire().await),
                _ => None,
            };
            take(&budget.shared, kib).await
        };
        let reserved = async {
            let turn = take(&self.reserve_turn, 1).await;
            let kib = kib.min(RESERVED_OBJECTS[reserve] * budget.object_kib);
            (take(&budget.reserves[reserve], kib).await, Some(turn))
        };
        let (permit, reserve_turn) = tokio::select! {
            biased;
            permit = shared => (permit, None),
            both = reserved => both,
        };

        let was_scarce = budget.shared.available_permits() <= *budget.shared_kib.lock() / 2;
        Room { budget: Arc::clone(budget), permit, reserve_turn, was_scarce, was_quick: None }
    }
}

impl Room {
    /// Gives back what an object does not need after all.
    pub fn shrink_to(&mut self, bytes: usize) {
        drop(self.permit.split(self.permit.num_permits().saturating_sub(self.budget.kib(bytes))));
    }

    /// Runs the requests for the object, and lets the budget learn from their time.
    pub async fn time<T>(&mut self, requests: impl Future<Output = Result<T>>) -> Result<T> {
        let clock = &self.budget.world.clock;
        let began = clock.now().mono;
        let result = requests.await;

        let for_bytes = Duration::from_secs(self.permit.num_permits() as u64) / QUICK_KIB_PER_SECOND;
        self.was_quick = match &result {
            Ok(_) => Some(clock.now().mono.since(began) <= QUICK_WITHIN + for_bytes),
            Err(BucketError::Unavailable(_)) => Some(false),
            Err(_) => None,
        };
        result
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        let (budget, kib) = (&self.budget, self.permit.num_permits());
        let mut shared_kib = budget.shared_kib.lock();

        match self.was_quick {
            Some(true) if self.was_scarce => {
                let added = kib.min(budget.shared_kib_max - *shared_kib);
                *shared_kib += added;
                budget.shared.add_permits(added);
            }
            Some(false) if self.reserve_turn.is_none() => {
                let removed = kib.min(*shared_kib - SHARED_OBJECTS_MIN * budget.object_kib);
                *shared_kib -= removed;
                self.permit.split(removed).expect("the permit has that many").forget();
            }
            _ => {}
        }
    }
}
