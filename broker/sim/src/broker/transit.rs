//! The replication bucket of a cluster. It has the faults of [`Store`] for the whole run, because nothing may depend on
//! it. It is also slow, and damages some objects where no batch has a checksum.

use super::{bucket::Store, cluster::Layout};
use crate::Simulation;
use klamm_server::OpenStore;
use klamm_types::Bytes;
use klamm_world::{ListedObject, Object, ObjectFuture, ObjectVersion, Objects, When, World};
use std::{ops::Range, sync::Arc, time::Duration};

/// The records of a run are few, so even the smallest responses take the bucket.
pub(super) const SETTINGS: &str = "klamm.replication.bucket.url=sim://transit\nklamm.replication.transport=bucket\n\
                                   klamm.replication.bucket.min.bytes=1\n";

const DAMAGE_ONCE_IN: u64 = 40;

/// The lowest byte of the leader epoch in a batch.
const EPOCH_AT: usize = 15;

impl Layout {
    /// Replicates through a bucket in one of two runs, with any latency up to beyond the brokers' limit.
    #[must_use]
    pub(super) fn sometimes_through_bucket(self, simulation: &Simulation) -> Self {
        let mut random = simulation.random().fork(100);
        let latency_ms = [0, 100, 150, 400, 950][random.within(0..5) as usize];
        let is_chosen = random.once_in(2) && self.brokers > 1;

        Self { transit_latency: is_chosen.then_some(Duration::from_millis(latency_ms)), ..self }
    }
}

#[derive(Clone)]
pub(super) struct Transit {
    simulation: Simulation,
    store: Store,
    latency: Duration,
}

impl Transit {
    pub(super) fn new(simulation: &Simulation, latency: Duration) -> Self {
        let store = Store::new(simulation);
        store.set_faulty(true);

        Self { simulation: simulation.clone(), store, latency }
    }

    pub(super) fn open(&self, world: &World) -> OpenStore {
        let client = Client { transit: self.clone(), world: world.clone(), inner: self.store.client(world) };
        let client: Arc<dyn Objects> = Arc::new(client);

        Arc::new(move || Ok(Arc::clone(&client)))
    }
}

struct Client {
    transit: Transit,
    world: World,
    inner: Arc<dyn Objects>,
}

impl Objects for Client {
    fn get<'a>(&'a self, key: &'a str, range: Option<Range<u64>>) -> ObjectFuture<'a, Object> {
        Box::pin(async move {
            let simulation = &self.transit.simulation;
            self.world.sleep(self.transit.latency).await;
            let mut object = self.inner.get(key, range).await?;

            if simulation.random().once_in(DAMAGE_ONCE_IN) {
                let mut bytes = object.bytes.to_vec();
                bytes[EPOCH_AT] = bytes[EPOCH_AT].wrapping_sub(1);
                object.bytes = bytes.into();
                simulation.trace().count_fault("bucket damages an object");
            } else {
                simulation.trace().count_reached("records through the bucket");
            }
            Ok(object)
        })
    }

    fn put<'a>(&'a self, key: &'a str, parts: Vec<Bytes>, when: When) -> ObjectFuture<'a, ObjectVersion> {
        Box::pin(async move {
            self.world.sleep(self.transit.latency).await;
            self.inner.put(key, parts, when).await
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> ObjectFuture<'a, Vec<ListedObject>> {
        self.inner.list(folder)
    }

    fn folders<'a>(&'a self, folder: &'a str) -> ObjectFuture<'a, Vec<String>> {
        self.inner.folders(folder)
    }

    fn delete<'a>(&'a self, key: &'a str) -> ObjectFuture<'a, ()> {
        self.inner.delete(key)
    }

    fn url(&self) -> &str {
        "sim://transit"
    }
}
