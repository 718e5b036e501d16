//! The snapshot of a scrape, with the details that only the rows of the table read.

use super::partitions::{self, ExporterRole, PartitionRow};
use crate::{Host, metrics::Snapshot};
use klamm_broker_controller::QuorumActivity;
use klamm_partition::RequestTotals;
use klamm_quorum::{Quorum, Role};
use klamm_types::{BrokerId, TopicId};
use klamm_world::Disk;
use std::{collections::BTreeMap, sync::Arc};

pub(super) struct Scrape {
    pub broker: Arc<dyn Host>,
    pub snapshot: Snapshot,
    pub quorum: Quorum,
    pub activity: QuorumActivity,
    pub role: ExporterRole,
    pub partitions: Vec<PartitionRow>,
    /// The key `None` has the totals of all topics.
    pub requests: BTreeMap<Option<TopicId>, RequestTotals>,
    process_io: String,
}

impl Scrape {
    pub async fn collect(broker: &Arc<dyn Host>, role: ExporterRole, snapshot: Snapshot) -> Self {
        let partitions = partitions::collect(&**broker, &snapshot.report.image, role).await;

        Self {
            broker: Arc::clone(broker),
            snapshot,
            quorum: broker.controller().quorum(),
            activity: broker.controller().activity(),
            role,
            partitions,
            requests: broker.shards().outbox().topic_traffic.request_totals(),
            process_io: read_process_io(broker.world().disk.as_ref()).unwrap_or_default(),
        }
    }

    pub fn count_brokers(&self, fenced: bool) -> u64 {
        self.snapshot.report.image.brokers().filter(|one| one.fenced == fenced).count() as u64
    }

    /// A field of proc_pid_io(5). `None` if the kernel does not account for I/O, and on a dedicated controller.
    pub fn process_io(&self, field: &str) -> Option<f64> {
        let value = self.process_io.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(": "))?;
        value.parse().ok().filter(|_| self.broker.settings().is_broker())
    }

    pub fn vote(&self) -> BrokerId {
        match self.quorum.role() {
            Role::Leader(_) => self.quorum.me().id,
            _ => self.quorum.state().voted.map_or(BrokerId::NONE, |voted| voted.id),
        }
    }

    /// Kafka's name for this node's role in the quorum.
    pub fn quorum_state(&self) -> &'static str {
        let has_voted = self.quorum.state().voted.is_some();
        match self.quorum.role() {
            Role::Leader(_) => "leader",
            Role::Candidate(_) => "candidate",
            Role::Prospective(_) if has_voted => "prospective-voted",
            Role::Prospective(_) => "prospective",
            Role::Follower if self.quorum.voters().get(self.quorum.me().id).is_none() => "observer",
            Role::Follower => "follower",
            Role::Unattached if has_voted => "unattached-voted",
            Role::Unattached | Role::Resigned => "unattached",
        }
    }

    /// What the page lacks, by reason.
    pub fn omissions(&self) -> [(&'static str, usize); 3] {
        let positions = self.snapshot.groups.topics.iter().flat_map(|row| &row.partitions);
        [
            ("limit", self.snapshot.groups.over_limit),
            ("leader", positions.filter(|one| one.lag.is_none()).count()),
            ("disk", self.partitions.iter().filter(|row| row.is_hosted && row.log.is_none()).count()),
        ]
    }
}

/// The file is in memory and has no length.
fn read_process_io(disk: &dyn Disk) -> Option<String> {
    let mut bytes = [0; 512];
    let count = disk.open_to_read("/proc/self/io".as_ref()).ok()?.read_at(&mut bytes, 0).ok()?;
    Some(String::from_utf8_lossy(&bytes[..count]).into_owned())
}
