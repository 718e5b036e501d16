//! The evidence of this broker that its coordinators still lead: its lease, and the leader epochs of other replicas.

use crate::state::Broker;
use futures::future::select;
use klamm_coordinator_runtime::{Confirmation, CoordinatorLog, Witness};
use klamm_partition::ANY_REPLICA;
use klamm_protocol::{
    ErrorCode, FetchRequest,
    fetch_request::{FetchPartition, FetchTopic, ReplicaState},
};
use klamm_types::{BrokerId, Mono};
use std::pin::pin;

/// Returns true if no other broker can lead the partition of a coordinator. If that is uncertain, waits for a proof.
pub async fn confirm_leadership(broker: &Broker, log: &CoordinatorLog) -> bool {
    klamm_coordinator_runtime::confirm_leadership(&broker.node.world, broker, log).await
        == Confirmation::Leads
}

impl Witness for Broker {
    fn has_lease(&self) -> bool {
        self.session.has_lease(self.node.now())
    }

    async fn ask_replica(
        &self,
        replica: BrokerId,
        log: &CoordinatorLog,
        deadline: Mono,
    ) -> Option<ErrorCode> {
        let partition = FetchPartition {
            partition: log.id.partition.0,
            current_leader_epoch: log.epoch.0,
            fetch_offset: i64::MAX, // beyond each log, so that the replica reads no disk
            ..Default::default()
        };
        let request = FetchRequest {
            replica_state: ReplicaState { replica_id: ANY_REPLICA, replica_epoch: -1 },
            max_bytes: 0,
            topics: vec![FetchTopic {
                topic_id: log.id.topic.0,
                partitions: vec![partition],
                ..Default::default()
            }],
            ..Default::default()
        };

        let response = self.links.request(self, replica, &request, deadline).await.ok()?;
        ErrorCode::from_code(response.responses.first()?.partitions.first()?.error_code)
    }

    fn changed(&self) -> impl Future<Output = ()> + Send {
        let metadata_change = self.metadata.changed();
        let lease_change = self.session.next_change();
        async {
            select(pin!(metadata_change), pin!(lease_change)).await;
        }
    }
}
