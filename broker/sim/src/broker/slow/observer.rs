//! Requests to a slow cluster, and waits for its state. Each ends with a violation after [`LIMIT`].

use super::LIMIT;
use crate::{
    Simulation, Violation,
    broker::{
        Client,
        cluster::{Cluster, Node},
        producer::produce_request,
    },
};
use klamm_metadata::Image;
use klamm_protocol::{
    AlterClientQuotasRequest, CreateTopicsRequest, ElectLeadersRequest, ErrorCode, Request,
    alter_client_quotas_request::{EntityData, EntryData, OpData},
    create_topics_request::CreatableTopic,
};
use klamm_records::{BatchBuilder, Compression};
use klamm_server::state::Broker;
use klamm_types::{Offset, PartitionIndex};
use klamm_world::World;
use std::{convert::Infallible, sync::Arc, time::Duration};

/// The topic whose only partition is handed over.
pub const MOVED: &str = "moved";

const POLL: Duration = Duration::from_millis(50);

pub struct Observer {
    pub simulation: Simulation,
    pub cluster: Cluster,
    world: World,
}

impl Observer {
    pub fn new(simulation: &Simulation, cluster: Cluster) -> Self {
        Self { simulation: simulation.clone(), cluster, world: simulation.host("observer").boot() }
    }

    async fn within_limit<T>(&self, what: &str, work: impl Future<Output = T>) -> Result<T, Violation> {
        let began = self.simulation.elapsed();
        let done = tokio::select! {
            biased;
            done = work => done,
            () = self.simulation.sleep(LIMIT) => return Err(Violation(format!("{what} takes more than {LIMIT:?}"))),
        };
        self.simulation.note(&format!("{what} took {:?}", self.simulation.elapsed() - began));
        Ok(done)
    }

    async fn poll<T>(&self, look: impl Fn() -> Option<T>) -> T {
        loop {
            if let Some(found) = look() {
                return found;
            }
            self.simulation.sleep(POLL).await;
        }
    }

    pub async fn wait_until(&self, what: &str, holds: impl Fn() -> bool) -> Result<(), Violation> {
        self.within_limit(what, self.poll(|| holds().then_some(()))).await
    }

    /// Waits until all brokers have the metadata of the active controller, are unfenced, and are in sync.
    pub async fn wait_until_whole(&self, what: &str) -> Result<(), Violation> {
        let is_whole = || {
            let Some(image) = self.image() else { return false };
            let is_current =
                |node| broker(node).is_some_and(|one| one.metadata.image().offset() == image.offset());
            let mut partitions = image.topics().flat_map(|topic| &topic.partitions);
            self.cluster.nodes.iter().all(is_current)
                && image.brokers().filter(|one| one.is_active()).count() == self.cluster.nodes.len()
                && partitions.all(|one| one.isr.len() == one.replicas.len())
        };
        self.wait_until(what, is_whole).await
    }

    /// The active controller with the latest epoch.
    pub fn active(&self) -> Option<(&Node, i32)> {
        let leaderships =
            self.cluster.nodes.iter().filter_map(|node| Some((node, broker(node)?.controller.leadership())));
        leaderships
            .filter(|(_, seen)| seen.active)
            .map(|(node, seen)| (node, seen.epoch.0))
            .max_by_key(|one| one.1)
    }

    pub async fn active_controller(&self) -> Result<&Node, Violation> {
        self.within_limit("finding the controller", self.poll(|| Some(self.active()?.0))).await
    }

    fn image(&self) -> Option<Arc<Image>> {
        Some(broker(self.active()?.0)?.metadata.image())
    }

    /// The leader of [`MOVED`], and its preferred leader.
    pub async fn leaders(&self) -> Result<(&Node, &Node), Violation> {
        self.within_limit("finding the leader", self.poll(|| self.present_leaders())).await
    }

    fn present_leaders(&self) -> Option<(&Node, &Node)> {
        let image = self.image()?;
        let partition = image.topic(MOVED)?.partition(PartitionIndex(0))?;
        let node = |id: i32| self.cluster.nodes.iter().find(|node| node.id == id);
        Some((node(partition.leader.0)?, node(partition.replicas.first()?.0)?))
    }

    /// Returns at the first election, or when a broker is fenced.
    pub async fn disturbance(&self) -> Violation {
        let epoch = || self.active().map(|(_, epoch)| epoch);
        let before = epoch();
        self.poll(|| {
            if epoch() != before {
                return Some(Violation("the active controller is replaced without a fault".into()));
            }
            let fenced = self.image()?.brokers().find(|one| one.fenced)?.id;
            Some(Violation(format!("broker {fenced} is fenced without a fault")))
        })
        .await
    }

    /// Sends a request to random brokers until a response is accepted.
    async fn ask<R: Request>(&self, version: i16, request: &R, accepts: impl Fn(&R::Response) -> bool) {
        loop {
            let running = self.cluster.nodes.iter().filter(|node| node.host.is_running());
            let names: Vec<_> = running.map(|node| node.host.name().to_owned()).collect();
            if let Ok(mut client) = Client::connect_to_any(&self.world, &names).await
                && client.call(version, request).await.is_ok_and(|response| accepts(&response))
            {
                return;
            }
            self.simulation.sleep(POLL).await;
        }
    }

    pub async fn create_topic(&self, name: &'static str, replication_factor: i16) -> Result<(), Violation> {
        let topic =
            CreatableTopic { name: name.into(), num_partitions: 1, replication_factor, ..Default::default() };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, validate_only: false };
        let exists = [ErrorCode::None.code(), ErrorCode::TopicAlreadyExists.code()];
        let creating = self
            .ask(5, &request, |response| response.topics.iter().any(|one| exists.contains(&one.error_code)));
        self.within_limit("creating a topic", creating).await
    }

    pub async fn elect_preferred(&self) -> Result<(), Violation> {
        let request = ElectLeadersRequest { election_type: 0, topic_partitions: None, timeout_ms: 10_000 };
        let is_elected =
            |_: &_| self.present_leaders().is_some_and(|(leader, preferred)| leader.id == preferred.id);
        self.within_limit("electing the preferred leader", self.ask(2, &request, is_elected)).await
    }

    /// Writes 1.5 MB, as quotas of clients with long ids.
    pub async fn write_much_metadata(&self) -> Result<(), Violation> {
        for part in 0..3 {
            let ids = (0..20).map(|number| format!("{part}-{number}-{}", "x".repeat(25_000)));
            self.within_limit("writing metadata", self.set_quotas(ids.collect())).await?;
        }
        Ok(())
    }

    /// Keeps the active controller committing, so that other commits wait for its disk.
    async fn keep_committing(&self) -> Infallible {
        loop {
            self.set_quotas(vec![self.world.random_u64().to_string()]).await;
            self.simulation.sleep(POLL).await;
        }
    }

    async fn set_quotas(&self, client_ids: Vec<String>) {
        let entry = |id: String| EntryData {
            entity: vec![EntityData { entity_type: "client-id".into(), entity_name: Some(id.into()) }],
            ops: vec![OpData { key: "producer_byte_rate".into(), value: 1e6, remove: false }],
        };
        let request = AlterClientQuotasRequest {
            entries: client_ids.into_iter().map(entry).collect(),
            validate_only: false,
        };
        self.ask(1, &request, |response| response.entries.iter().all(|one| one.error_code == 0)).await;
    }

    /// Produces with `acks=1` while `moving` gives [`MOVED`] another leader. If the new leader lacks an acknowledged
    /// record, it assigns that offset again.
    pub async fn produce_during(
        &self,
        what: &str,
        moving: impl Future<Output = Result<(), Violation>>,
    ) -> Result<(), Violation> {
        let (old, _) = self.leaders().await?;
        let producing = async {
            let (mut last, mut client) = (-1, None);
            loop {
                let Some((leader, open)) = &mut client else {
                    self.simulation.sleep(POLL).await;
                    let (leader, _) = self.poll(|| self.present_leaders()).await;
                    client = Client::connect(&self.world, leader.host.name())
                        .await
                        .ok()
                        .map(|open| (leader.id, open));
                    continue;
                };
                match self.produce(open).await {
                    Some(offset) if offset <= last => {
                        return Err(Violation(format!("{what} loses offset {offset}")));
                    }
                    Some(_) if *leader != old.id => return Ok(()),
                    Some(offset) => last = offset,
                    None => client = None,
                }
                self.simulation.sleep(POLL).await;
            }
        };
        let moving = async {
            self.simulation.sleep(Duration::from_secs(2)).await;
            tokio::select! {
                biased;
                moved = moving => moved,
                (never, _) = async { tokio::join!(biased; self.keep_committing(), self.keep_committing()) } => match never {},
            }
        };
        let (produced, moved) = tokio::join!(biased; self.within_limit(what, producing), moving);
        moved.and(produced?)
    }

    async fn produce(&self, client: &mut Client) -> Option<i64> {
        let mut batch = BatchBuilder::new(Offset(0), Compression::None);
        batch.push(self.world.clock.now().wall, None, Some(b"value"), &[]);
        let mut request = produce_request(0, batch, 1);
        request.topic_data[0].name = MOVED.into();
        let response = client.call(9, &request).await.ok()?;
        let result = response.responses.first()?.partition_responses.first()?;
        (result.error_code == 0).then_some(result.base_offset)
    }
}

fn broker(node: &Node) -> Option<Arc<Broker>> {
    node.broker().filter(|_| node.host.is_running())
}
