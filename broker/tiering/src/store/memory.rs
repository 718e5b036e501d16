//! A store in memory behind a slow link, for tests on tokio's paused clock.

use super::Store;
use crate::BucketRequests;
use klamm_types::{Bytes, Mono, Now, Wall};
use klamm_world::{
    BoxFuture, Clock, ListedObject, Object, ObjectError, ObjectFuture, ObjectVersion, Objects, When, World,
};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
    sync::Arc,
    time::Duration,
};
use tokio::time::{Instant, sleep};

pub const ROUND_TRIP: Duration = Duration::from_millis(80);
const PACKET_BYTES: usize = 64 << 10;

#[derive(Clone, Copy, Debug)]
pub enum Fault {
    Busy,
    LostAnswer,
    /// The answer is lost, and then another node replaces all objects.
    Overtaken,
    Hang,
}

#[derive(Default)]
pub struct State {
    pub objects: BTreeMap<String, Bytes>,
    /// One for each of the next calls.
    pub faults: VecDeque<Fault>,
    /// All gets and puts share it evenly.
    pub bytes_per_second: Option<u32>,
    /// The rate of each get and put.
    pub request_bytes_per_second: Option<u32>,
    /// Replaces [`ROUND_TRIP`].
    pub round_trip: Option<Duration>,
    pub calls: usize,
    pub sent_bytes: usize,
}

#[derive(Default)]
pub struct Memory {
    pub state: Mutex<State>,
    wire: tokio::sync::Mutex<()>,
}

struct PausedClock(Instant);

impl Clock for PausedClock {
    fn now(&self) -> Now {
        Now { mono: Mono(self.0.elapsed().as_nanos() as u64), wall: Wall(0) }
    }

    fn sleep_until(&self, deadline: Mono) -> BoxFuture<'static, ()> {
        Box::pin(tokio::time::sleep_until(self.0 + Duration::from_nanos(deadline.0)))
    }
}

pub fn open() -> (Arc<Memory>, Store) {
    let mut world: World = klamm_world::real::world();
    world.clock = Arc::new(PausedClock(Instant::now()));
    let requests = BucketRequests {
        by_method: Default::default(),
        uploaded: Default::default(),
        downloaded: Default::default(),
    };

    let memory = Arc::new(Memory::default());
    let objects: Arc<dyn Objects> = memory.clone();
    (memory, Store::new(world, Arc::new(move || Ok(Arc::clone(&objects))), requests))
}

fn version(bytes: &Bytes) -> ObjectVersion {
    ObjectVersion { tag: Some(format!("{:p}", bytes.as_ptr())), generation: None }
}

impl Memory {
    /// Gives each request 40 ms and 90 MB/s, for objects that are `scale` times smaller than real ones.
    pub fn make_far(&self, scale: usize) {
        let mut state = self.state.lock();
        state.round_trip = Some(Duration::from_millis(40));
        state.request_bytes_per_second = Some((90_000_000 / scale) as u32);
    }

    async fn transfer(&self, bytes: &Bytes) {
        let (rate, request_rate) = {
            let state = self.state.lock();
            (state.bytes_per_second, state.request_bytes_per_second)
        };
        if let Some(rate) = request_rate {
            sleep(Duration::from_secs(bytes.len() as u64) / rate).await;
        }

        for packet in bytes.chunks(PACKET_BYTES) {
            if let Some(rate) = rate {
                let _turn = self.wire.lock().await;
                sleep(Duration::from_secs(packet.len() as u64) / rate).await;
            }
            self.state.lock().sent_bytes += packet.len();
        }
    }

    async fn call<T>(
        &self,
        work: impl FnOnce(&mut State) -> Result<T, ObjectError>,
    ) -> Result<T, ObjectError> {
        let round_trip = self.state.lock().round_trip;
        sleep(round_trip.unwrap_or(ROUND_TRIP)).await;
        self.state.lock().calls += 1;

        let fault = self.state.lock().faults.pop_front();
        match fault {
            None => return work(&mut self.state.lock()),
            Some(Fault::Busy) => {}
            Some(Fault::LostAnswer) => drop(work(&mut self.state.lock())),
            Some(Fault::Overtaken) => {
                drop(work(&mut self.state.lock()));
                self.state.lock().objects.values_mut().for_each(|bytes| *bytes = Bytes::from("other"));
            }
            Some(Fault::Hang) => std::future::pending().await,
        }
        Err(ObjectError::Unavailable("busy".to_owned()))
    }
}

impl Objects for Memory {
    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> ObjectFuture<'a, Object> {
        Box::pin(async move {
            let whole =
                self.call(|state| state.objects.get(key).cloned().ok_or(ObjectError::NotFound)).await?;
            let size = whole.len() as u64;
            let range = range.unwrap_or(0..size);
            let bytes = whole.slice(range.start.min(size) as usize..range.end.min(size) as usize);

            self.transfer(&bytes).await;
            Ok(Object { bytes, size, version: version(&whole) })
        })
    }

    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>, when: When) -> ObjectFuture<'a, ObjectVersion> {
        let bytes = Bytes::from(parts.concat());
        Box::pin(async move {
            self.transfer(&bytes).await;
            self.call(move |state| {
                let present = state.objects.get(key).map(version).map_or(When::Absent, When::Unchanged);
                if when != When::Always && when != present {
                    return Err(ObjectError::Conflict);
                }
                state.objects.insert(key.to_owned(), bytes);
                Ok(version(&state.objects[key]))
            })
            .await
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> ObjectFuture<'a, Vec<ListedObject>> {
        Box::pin(self.call(move |state| {
            let below = state.objects.iter().filter(|(key, _)| key.starts_with(folder));
            Ok(below
                .map(|(key, bytes)| ListedObject {
                    key: key.clone(),
                    size: bytes.len() as u64,
                    modified_ms: 0,
                })
                .collect())
        }))
    }

    fn folders<'a>(&'a self, _: &'a str) -> ObjectFuture<'a, Vec<String>> {
        Box::pin(self.call(|_| Err(ObjectError::Refused("this store has no folders".to_owned()))))
    }

    fn delete<'a>(&'a self, key: &'a str) -> ObjectFuture<'a, ()> {
        Box::pin(self.call(move |state| {
            state.objects.remove(key);
            Ok(())
        }))
    }

    fn url(&self) -> &str {
        "memory://bucket"
    }
}
