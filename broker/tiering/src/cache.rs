//! The memory for what was read from a bucket. A load runs in a task of its own, so a fetch that gives up at its
//! deadline finds the result at its next attempt.

use super::{budget::Budget, error::Result, reader::Cursors};
use futures::{FutureExt, future::Shared};
use klamm_types::Mono;
use klamm_world::{BoxFuture, World};
use parking_lot::Mutex;
use std::{
    any::Any,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// The time for which all readers get the error of a load, instead of repeating it.
const FAILED_FOR: Duration = Duration::from_secs(1);
const UNUSED_MAX: Duration = Duration::from_secs(60);

/// A value that nobody has asked for in this time has lost its reader, and leaves before spent blocks.
const ABANDONED_AFTER: Duration = Duration::from_secs(30);

/// The cost of an entry besides its value.
const ENTRY_BYTES: usize = 512;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key {
    pub is_source: bool,
    pub object: String,
    pub position: u64,
}

type Load = Shared<BoxFuture<'static, Result<Arc<dyn Any + Send + Sync>>>>;

struct Entry {
    load: Load,
    /// Identifies the load, and later the place in [`State::order`].
    turn: u64,
    used: Mono,
    loaded: Option<Loaded>,
}

#[derive(Clone, Copy)]
struct Loaded {
    at: Mono,
    bytes: usize,
    has_failed: bool,
}

#[derive(Default)]
struct State {
    entries: BTreeMap<Key, Entry>,
    /// The loaded entries, least recently used first.
    order: BTreeMap<u64, Key>,
    /// The turns of the blocks that a reader has left behind. They are recently used, but least likely to be needed.
    spent: BTreeSet<u64>,
    turns: u64,
    bytes: usize,
}

impl State {
    fn remove(&mut self, key: &Key) {
        if let Some(Entry { turn, loaded: Some(loaded), .. }) = self.entries.remove(key) {
            self.order.remove(&turn);
            self.spent.remove(&turn);
            self.bytes -= loaded.bytes;
        }
    }

    fn touch(&mut self, key: &Key, now: Mono) {
        let Some(entry) = self.entries.get_mut(key).filter(|entry| entry.loaded.is_some()) else { return };
        self.turns += 1;
        self.order.remove(&entry.turn);
        self.spent.remove(&entry.turn);
        (entry.turn, entry.used) = (self.turns, now);
        self.order.insert(entry.turn, key.clone());
    }

    fn least_needed(&self, now: Mono) -> Option<Key> {
        let oldest = self.order.values().next()?;
        let is_abandoned = now.since(self.entries[oldest].used) >= ABANDONED_AFTER;
        let spent = self.spent.first().filter(|_| !is_abandoned);
        Some(spent.map_or(oldest, |turn| &self.order[turn]).clone())
    }

    fn remove_oldest_while(&mut self, condition: impl Fn(&Entry) -> bool) {
        while let Some(key) = self.order.values().next().filter(|key| condition(&self.entries[*key])) {
            self.remove(&key.clone());
        }
    }
}

/// A third of the memory is for loads under way. Loads ahead may borrow more from the budget.
pub(super) struct Cache {
    world: World,
    loaded_bytes_max: usize,
    loading_kib_max: u32,
    loading_kib: Arc<Semaphore>,
    budget: Arc<Budget>,
    state: Mutex<State>,
    pub cursors: Mutex<Cursors>,
}

impl Cache {
    pub fn new(world: World, bytes_max: usize, budget: Arc<Budget>) -> Arc<Self> {
        let loading_kib_max = ((bytes_max / 3) >> 10).clamp(1, 1 << 20) as u32;
        let loading_kib = Arc::new(Semaphore::new(loading_kib_max as usize));
        let loaded_bytes_max = bytes_max - bytes_max / 3;
        // the rest is for indexes, and for windows that were granted before more readers came
        let cursors = Mutex::new(Cursors::new(loaded_bytes_max / 4 * 3));
        Arc::new(Self {
            world,
            loaded_bytes_max,
            loading_kib_max,
            loading_kib,
            budget,
            state: Mutex::default(),
            cursors,
        })
    }

    /// Returns the value of `key`. `load` returns it with its size, which is about `bytes`.
    pub async fn get<T: Any + Send + Sync>(
        self: &Arc<Self>,
        key: Key,
        bytes: usize,
        load: BoxFuture<'static, Result<(T, usize)>>,
    ) -> Result<Arc<T>> {
        let found = match self.find(&key) {
            Some(found) => found,
            None => {
                let room = Arc::clone(&self.loading_kib).acquire_many_owned(self.kib(bytes)).await;
                let room = room.expect("the semaphore is never closed");
                self.find(&key).unwrap_or_else(|| self.start(key, room, load))
            }
        };
        Ok(found.await?.downcast().expect("a place in an object has one type"))
    }

    /// Starts a load if there is room for it.
    pub fn prefetch<T: Any + Send + Sync>(
        self: &Arc<Self>,
        key: Key,
        bytes: usize,
        load: BoxFuture<'static, Result<(T, usize)>>,
    ) {
        let kib = self.kib(bytes);
        let own_room = || Arc::clone(&self.loading_kib).try_acquire_many_owned(kib).ok();
        if self.find(&key).is_none()
            && let Some(room) = own_room().or_else(|| self.budget.lend(kib))
        {
            drop(self.start(key, room, load));
        }
    }

    /// Lets a value leave first, unless somebody asks for it again.
    pub fn mark_spent(&self, key: &Key) {
        let state = &mut *self.state.lock();
        let entry = state.entries.get(key).filter(|entry| entry.loaded.is_some());
        state.spent.extend(entry.map(|entry| entry.turn));
    }

    /// Removes a value that was loaded at least `age` ago, and with no age also a load under way. Returns false if the
    /// value stays.
    pub fn forget(&self, key: &Key, age: Duration) -> bool {
        let (mut state, now) = (self.state.lock(), self.world.clock.now().mono);
        let is_old = |entry: &Entry| entry.loaded.map_or(age.is_zero(), |loaded| now.since(loaded.at) >= age);
        let is_forgotten = state.entries.get(key).is_none_or(is_old);
        if is_forgotten {
            state.remove(key);
        }
        is_forgotten
    }

    /// Gives the memory back when nobody reads old records.
    pub async fn expire(self: Arc<Self>) {
        loop {
            self.world.sleep(UNUSED_MAX).await;
            let now = self.world.clock.now().mono;
            self.state.lock().remove_oldest_while(|entry| now.since(entry.used) >= UNUSED_MAX);
        }
    }

    fn kib(&self, bytes: usize) -> u32 {
        (bytes >> 10).clamp(1, self.loading_kib_max as usize) as u32
    }

    fn find(&self, key: &Key) -> Option<Load> {
        let (mut state, now) = (self.state.lock(), self.world.clock.now().mono);
        let entry = state.entries.get(key)?;
        if entry.loaded.is_some_and(|loaded| loaded.has_failed && now.since(loaded.at) >= FAILED_FOR) {
            state.remove(key);
            return None;
        }
        let load = entry.load.clone();
        state.touch(key, now);
        Some(load)
    }

    fn start<T: Any + Send + Sync>(
        self: &Arc<Self>,
        key: Key,
        room: OwnedSemaphorePermit,
        load: BoxFuture<'static, Result<(T, usize)>>,
    ) -> Load {
        let (mut state, used) = (self.state.lock(), self.world.clock.now().mono);
        state.turns += 1;
        let (cache, own_key, turn) = (Arc::downgrade(self), key.clone(), state.turns);
        let load: BoxFuture<'static, _> = Box::pin(async move {
            let result = load.await;
            drop(room);
            if let Some(cache) = cache.upgrade() {
                cache.finish(&own_key, turn, result.as_ref().ok().map(|(_, bytes)| *bytes));
            }
            result.map(|(value, _)| Arc::new(value) as Arc<dyn Any + Send + Sync>)
        });
        let load = load.shared();
        state.remove(&key);
        state.entries.insert(key, Entry { load: load.clone(), turn, used, loaded: None });
        drop(state);
        self.world.spawn.spawn("bucket read", Box::pin(load.clone().map(drop)));
        load
    }

    /// The newest value stays even if it is larger than the cache, so that its reader makes progress.
    fn finish(&self, key: &Key, turn: u64, bytes: Option<usize>) {
        let (mut state, at) = (self.state.lock(), self.world.clock.now().mono);
        let Some(entry) = state.entries.get_mut(key).filter(|entry| entry.turn == turn) else { return };
        let loaded = Loaded { at, bytes: bytes.unwrap_or(0) + ENTRY_BYTES, has_failed: bytes.is_none() };
        entry.loaded = Some(loaded);
        state.bytes += loaded.bytes;
        state.touch(key, at);
        while state.bytes > self.loaded_bytes_max
            && state.order.len() > 1
            && let Some(key) = state.least_needed(at)
        {
            state.remove(&key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU64, Ordering};

    #[tokio::test]
    async fn the_least_recently_used_values_leave_a_full_cache() {
        let world = klamm_world::real::world();
        let cache = Cache::new(world.clone(), 300 << 10, Budget::new(world, 1 << 20, 0));
        let loads = Arc::new(AtomicU64::new(0));
        for (position, expected_loads) in [(1, 1), (2, 2), (3, 3), (1, 3), (4, 4), (1, 4), (3, 4), (2, 5)] {
            let counter = Arc::clone(&loads);
            let load = Box::pin(async move {
                counter.fetch_add(1, Ordering::Relaxed);
                Ok((position, 60 << 10))
            });
            let value =
                cache.get(Key { is_source: false, object: "a".into(), position }, 60 << 10, load).await;
            assert_eq!((*value.unwrap(), loads.load(Ordering::Relaxed)), (position, expected_loads));
            assert!(cache.state.lock().bytes <= 200 << 10);
        }
    }
}
