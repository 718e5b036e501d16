//! The committed metadata as this broker has applied it.

use crate::mutants;
use arc_swap::{ArcSwap, Guard};
use klamm_metadata::Image;
use klamm_types::{BrokerId, LeaderEpoch, Mono, PartitionIndex, Str, TopicId, Uuid};
use klamm_world::World;
use std::sync::Arc;
use tokio::sync::{Notify, futures::Notified};

/// The newest metadata image, and the tasks that wait for a newer one.
pub struct MetadataView {
    world: World,
    image: ArcSwap<Image>,
    /// The image that the log threads are applying, or else the same as `image`.
    next_image: ArcSwap<Image>,
    changed: Notify,
}

/// A broker's address on one listener.
#[derive(Clone, Debug)]
pub struct BrokerAddress {
    /// The broker's id.
    pub id: BrokerId,
    /// The advertised host.
    pub host: Str,
    /// The advertised port.
    pub port: i32,
    /// The broker's rack.
    pub rack: Option<Str>,
}

impl MetadataView {
    /// Creates a view with an empty image.
    #[must_use]
    pub fn new(world: World) -> Self {
        Self { world, image: ArcSwap::default(), next_image: ArcSwap::default(), changed: Notify::new() }
    }

    /// The newest image.
    #[must_use]
    pub fn image(&self) -> Arc<Image> {
        self.image.load_full()
    }

    /// Like [`MetadataView::image`], without a write to its reference count, which all cores share. It is for the
    /// steps of each produce and fetch request. Do not keep it across an `await`: a thread has only a few of these.
    #[must_use]
    pub fn peek(&self) -> Guard<Arc<Image>> {
        self.image.load()
    }

    /// Announces the image that the log threads get next. They refuse waiting requests while they apply it, and these responses must name
    /// its leaders.
    pub fn set_next_image(&self, image: Arc<Image>) {
        self.next_image.store(image);
    }

    /// Replaces the image. The log threads must have applied it before: requests may name its partitions at once.
    pub fn set_image(&self, image: Arc<Image>) {
        self.image.store(image);
        self.recheck_waiters();
    }

    /// Has every [`MetadataView::wait_until`] check its condition again. Conditions may depend on more than the image.
    pub(crate) fn recheck_waiters(&self) {
        self.changed.notify_waiters();
    }

    /// Completes at the next change after this call.
    pub fn changed(&self) -> Notified<'_> {
        self.changed.notified()
    }

    /// Waits until the image meets a condition. Returns false if it does not by `deadline`.
    pub async fn wait_until(&self, deadline: Mono, condition: impl Fn(&Image) -> bool) -> bool {
        let waiting = async {
            loop {
                let mut changed = std::pin::pin!(self.changed.notified());
                changed.as_mut().enable(); // before the check, so that no change in between is missed
                if condition(&self.image()) {
                    return;
                }
                changed.await;
            }
        };
        self.world.deadline(deadline, waiting).await.is_ok()
    }

    /// The newest known leader of a partition and its epoch (KIP-951). The topic is found by id, or by name if the id is zero.
    #[must_use]
    pub fn leader_of(
        &self,
        id: Uuid,
        name: &str,
        partition: PartitionIndex,
    ) -> Option<(BrokerId, LeaderEpoch)> {
        let image = if mutants::NameFormerLeader.active() { &self.image } else { &self.next_image };
        let image = image.load();
        let topic = if id.is_zero() { image.topic(name) } else { image.topic_by_id(TopicId(id)) };
        let partition = topic?.partition(partition)?;
        Some((partition.leader, partition.leader_epoch))
    }

    /// The addresses of all unfenced brokers on a listener.
    #[must_use]
    pub fn broker_addresses(&self, listener: &str) -> Vec<BrokerAddress> {
        self.broker_addresses_where(listener, |broker| !broker.fenced)
    }

    /// The addresses on a listener of the brokers that a filter accepts.
    #[must_use]
    pub fn broker_addresses_where(
        &self,
        listener: &str,
        filter: impl Fn(&klamm_metadata::Broker) -> bool,
    ) -> Vec<BrokerAddress> {
        let image = self.image();
        let address = |broker: &Arc<klamm_metadata::Broker>| {
            let endpoint = broker.endpoint(listener)?;
            Some(BrokerAddress {
                id: broker.id,
                host: endpoint.host.clone(),
                port: i32::from(endpoint.port),
                rack: broker.rack.clone(),
            })
        };
        image.brokers().filter(|broker| filter(broker)).filter_map(address).collect()
    }
}
