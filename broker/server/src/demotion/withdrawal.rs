//! Takes the replicas of a demoted broker out of their ISRs. One round has these steps:
//!
//! 1. Choose a remedy for each replica, by the metadata and by the state of disks and links.
//! 2. Tell the fetchers which replicas must stay out of their ISR.
//! 3. For each leadership, make sure that the followers have all acknowledged records, and close its gate.
//! 4. Send the new ISRs to the controller. A change without a result is repeated, because its gate stays closed.
//!
//! A broker whose metadata disk hangs would not learn the results. In step 4 it asks to be fenced instead.

use super::questions::ask_for_log_ends;
use crate::{
    mutants,
    replicate::isr_changes,
    state::{Broker, demotions::KeptReplicas},
};
use futures::future::join_all;
use klamm_metadata::{Image, Partition};
use klamm_partition::{IsrChange, Placement, ShardHandle};
use klamm_replication::{
    Candidate, PartitionEpoch, Proposal, ProposalResult,
    demotion::{LinkState, Remedy, ReplicaView},
};
use klamm_types::{BrokerId, TopicIdPartition};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

const RESPONSE_MAX: Duration = Duration::from_secs(2);

/// The pause after a controller has rejected changes, as that of an earlier version does.
const REJECTION_PAUSE: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Withdrawals {
    /// The changes that are not known to be applied or rejected.
    undecided: Mutex<BTreeMap<TopicIdPartition, IsrChange>>,
    /// The partition epochs that the controller has left behind, and this broker's metadata has not.
    decided: Mutex<BTreeMap<TopicIdPartition, PartitionEpoch>>,
}

/// A replica of this broker that needs a remedy.
struct Case<'a> {
    id: TopicIdPartition,
    partition: &'a Partition,
    placement: Arc<Placement>,
    remedy: Remedy,
}

impl Withdrawals {
    pub(super) async fn apply(&self, broker: &Broker) {
        let me = broker.node.id;
        let now = broker.node.now();
        let image = broker.metadata.image();
        let demotions = &broker.demotions;

        let mut failing: Vec<bool> = demotions.disks.lock().iter().map(|disk| disk.is_failing(now)).collect();
        let misses_metadata = failing[demotions.metadata_dir] && demotions.metadata_disk_hangs(now);
        if misses_metadata {
            failing.fill(true);
        } else if failing[demotions.metadata_dir] && broker.controller.leadership().active {
            // A commit on this slow disk can depose the controller, and get its broker fenced with all partitions.
            let unreplicated = broker.shards.dirs().count_unreplicated() as u64;
            if unreplicated > 0 {
                demotions.kept.lock().unreplicated = unreplicated;
                return;
            }
        }

        let mut cases = find_cases(broker, &image, &failing);
        if !misses_metadata {
            publish_withdrawn(broker, &cases);
        }

        cases.retain(|case| case.partition.isr.contains(&me));
        let needed = cases.iter().filter(|case| case.remedy == Remedy::Stay).count() as u64;
        let unreplicated = if misses_metadata {
            request_fence(broker, &cases).await
        } else {
            self.propose(broker, &image, cases).await
        };
        *demotions.kept.lock() = KeptReplicas { needed, unreplicated };

        self.send(broker).await;
    }

    /// Returns the number of leaderships that this broker must keep for now.
    async fn propose(&self, broker: &Broker, image: &Image, mut cases: Vec<Case<'_>>) -> u64 {
        let me = broker.node.id;

        let present: BTreeMap<_, _> = cases.iter().map(|case| (case.id, case.epoch())).collect();
        self.decided.lock().retain(|id, epoch| present.get(id) == Some(epoch));
        cases.retain(|case| {
            case.remedy != Remedy::Stay
                && !self.decided.lock().contains_key(&case.id)
                && !self.undecided.lock().contains_key(&case.id)
        });

        let led: Vec<_> = cases
            .iter()
            .filter(|case| case.remedy == Remedy::Withdraw && case.partition.leader == me)
            .collect();
        let open = close_gates(broker, &led).await;

        let ready = cases.iter().filter(|case| !open.contains(&case.id));
        self.undecided.lock().extend(ready.map(|case| (case.id, case.isr_change(image, me))));
        broker.node.metrics.demotion.leader_demotions.inc_by((led.len() - open.len()) as u64);

        open.len() as u64
    }

    async fn send(&self, broker: &Broker) {
        let changes: Vec<IsrChange> = self.undecided.lock().values().cloned().collect();
        let mut is_rejected = false;

        for changes in changes.chunks(isr_changes::CHANGES_MAX) {
            let Some(epoch) = broker.session.epoch() else { return };
            let request = isr_changes::request(broker.node.id, epoch, changes.iter());
            tracing::info!(partitions = changes.len(), "asking for ISRs without the demoted replicas");

            // a request to this node's own controller has no deadline, and its disk may hang
            let deadline = broker.node.now().plus(broker.controller.stretch(RESPONSE_MAX));
            let response = broker.node.world.deadline(deadline, broker.channel.request(&request, deadline));
            let Ok(Ok(response)) = response.await else { return };

            for (id, result) in isr_changes::results_of(response) {
                let Some(change) = self.undecided.lock().remove(&id) else { continue };
                if result != ProposalResult::Rejected {
                    self.decided.lock().insert(id, change.proposal.partition_epoch);
                } else if let Some((placement, _)) = broker.shards.dirs().placement(id)
                    && !broker.demotions.wants_fence.load(Ordering::Relaxed)
                {
                    placement.gate.reopen();
                    is_rejected = true;
                }
            }
        }

        if is_rejected {
            broker.node.world.sleep(REJECTION_PAUSE).await;
        }
    }
}

impl Case<'_> {
    fn epoch(&self) -> PartitionEpoch {
        PartitionEpoch(self.partition.partition_epoch)
    }

    fn followers(&self) -> impl Iterator<Item = BrokerId> {
        self.partition.isr.iter().copied().filter(|id| *id != self.partition.leader)
    }

    fn isr_change(&self, image: &Image, me: BrokerId) -> IsrChange {
        let stays = |id: &&BrokerId| match &self.remedy {
            Remedy::Expel(followers) => !followers.contains(id),
            _ => **id != me,
        };
        let candidate = |id: &BrokerId| Candidate { id: *id, epoch: image.broker(*id).map(|one| one.epoch) };

        let proposal = Proposal {
            epoch: self.partition.leader_epoch,
            partition_epoch: self.epoch(),
            in_sync: self.partition.isr.iter().filter(stays).map(candidate).collect(),
        };
        IsrChange { id: self.id, proposal }
    }
}

/// `failing` has an entry for each log directory. A healthy broker looks at no partition.
fn find_cases<'a>(broker: &Broker, image: &'a Image, failing: &[bool]) -> Vec<Case<'a>> {
    let me = broker.node.id;
    let links = broker.demotions.doubtful_links(broker.node.now());
    if !failing.contains(&true) && links.values().all(|state| *state == LinkState::Silent) {
        return Vec::new();
    }

    // a thread that serves a failing disk is slow for all its replicas
    let dirs = broker.shards.dirs();
    let devices = dirs.devices().zip(failing).filter(|(_, is_failing)| **is_failing);
    let threads: BTreeSet<usize> = devices.flat_map(|(device, _)| dirs.threads_of(device)).collect();

    let mut cases = Vec::new();
    for topic in image.topics() {
        let min_in_sync = broker.node.topic_settings(image, topic).min_insync_replicas;

        for (index, partition) in topic.indexed().filter(|(_, partition)| partition.has_leader()) {
            let id = TopicIdPartition { topic: topic.id, partition: index };
            let Some((placement, _)) = dirs.placement(id) else { continue };

            let is_disk_failing = threads.contains(&placement.thread);
            let min_in_sync = partition.needed_in_sync(usize::try_from(min_in_sync).unwrap_or(1));
            let view = ReplicaView {
                me,
                leader: partition.leader,
                isr: &partition.isr,
                min_in_sync,
                is_disk_failing,
            };

            let remedy = view.choose_remedy(|peer| links.get(&peer).copied().unwrap_or(LinkState::Working));
            if remedy != Remedy::None {
                cases.push(Case { id, partition, placement, remedy });
            }
        }
    }
    cases
}

/// The fetchers compare pointers, so an unchanged set keeps its own.
fn publish_withdrawn(broker: &Broker, cases: &[Case<'_>]) {
    let is_withdrawn = |case: &&Case<'_>| {
        case.remedy == Remedy::Withdraw || case.remedy == Remedy::Stay && mutants::StayOutWhenNeeded.active()
    };
    let ids: BTreeSet<_> = cases.iter().filter(is_withdrawn).map(|case| case.id).collect();

    let mut withdrawn = broker.demotions.withdrawn.lock();
    if **withdrawn != ids {
        *withdrawn = Arc::new(ids);
    }
}

/// Closes the gates of these leaderships. Returns those that stay open, because a follower lacks acknowledged records.
async fn close_gates(broker: &Broker, led: &[&Case<'_>]) -> BTreeSet<TopicIdPartition> {
    let ends: Vec<_> = led.iter().map(|case| case.placement.gate.unreplicated_end()).collect();
    let mut wanted: BTreeMap<BrokerId, Vec<_>> = BTreeMap::new();
    for (case, end) in led.iter().zip(&ends) {
        let Some(end) = end else { continue };
        for follower in case.followers() {
            wanted.entry(follower).or_default().push((case.id, case.partition.leader_epoch, *end));
        }
    }

    let followers: Vec<BrokerId> = wanted.keys().copied().collect();
    let answers = wanted.into_iter().map(|(follower, wanted)| ask_for_log_ends(broker, follower, wanted));
    let confirmed: BTreeMap<_, _> = followers.into_iter().zip(join_all(answers).await).collect();

    let mut open = BTreeSet::new();
    for (case, end) in led.iter().zip(ends) {
        let has_end = |follower| confirmed.get(&follower).is_some_and(|ids| ids.contains(&case.id));
        let replicated = end.filter(|_| case.partition.isr.len() > 1 && case.followers().all(has_end));

        if !case.placement.gate.close(case.epoch(), replicated) {
            open.insert(case.id);
        }
    }
    open
}

/// Fencing takes all replicas at once, so it waits until it is safe for each. Returns the number of leaderships that it
/// waits for.
async fn request_fence(broker: &Broker, cases: &[Case<'_>]) -> u64 {
    let wants_fence = &broker.demotions.wants_fence;

    if !broker.node.settings.is_broker() {
        return 0;
    }

    // Replicas that `acks=all` needs stay for as long as this broker can write them.
    let is_needed = cases.iter().any(|case| case.remedy == Remedy::Stay);
    let can_write = !broker.shards.all().any(ShardHandle::is_stalled);
    if is_needed && can_write
        || wants_fence.load(Ordering::Relaxed)
        || mutants::ServeWithHangingMetadata.active()
    {
        return 0;
    }

    // A gate that is closed already belongs to a change that the controller may still apply.
    let led: Vec<_> = cases
        .iter()
        .filter(|case| {
            case.partition.leader == broker.node.id && !case.placement.gate.is_closed(case.epoch())
        })
        .collect();
    let open = close_gates(broker, &led).await;

    if open.is_empty() {
        tracing::warn!("this broker asks to be fenced, because the disk of its metadata log hangs");
        broker.node.metrics.demotion.leader_demotions.inc_by(led.len() as u64);
        wants_fence.store(true, Ordering::Relaxed);
    } else {
        led.iter().for_each(|case| case.placement.gate.reopen());
    }
    open.len() as u64
}
