//! Schedules the faults of a cluster. Several faults may be active at once, but every acknowledged record keeps a copy.
//!
//! The [`Kind`] of a fault decides when it may begin:
//!
//! - A *mild* fault may begin at any time.
//! - An *unclean* fault may begin at any time except during a lossy one.
//! - A *lossy* fault takes all records of one broker, so each of them must be on another. It begins when all replicas are in sync and no
//!   unclean fault is active. Until all replicas are in sync again, no unclean fault may begin: a broker that ended uncleanly cannot know
//!   whether its disk lost data, and therefore does not count as a complete replica (KIP-966).

use super::{
    cluster::{Cluster, Node},
    fault_classes::{FAULTS, Fault, Kind, Target},
    fault_injector::FaultInjector,
    faults::pause,
    release, voters,
    workload::{RECOVERY_LIMIT, Workload},
};
use crate::{DiskFaults, Simulation, Violation};
use klamm_metadata::METADATA_VERSION;
use std::{
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

/// Time that a lossy fault waits until all replicas are in sync. After that it is skipped.
const QUIET_LIMIT: Duration = Duration::from_secs(60);
/// Time in which all replicas must be in sync again after a lossy fault. Mild faults continue meanwhile.
const SYNC_LIMIT: Duration = Duration::from_secs(600);
/// Interval of repeated checks.
pub(super) const CHECK: Duration = Duration::from_millis(100);

/// The faults that are active now.
#[derive(Debug, Default)]
struct ActiveFaults {
    /// Brokers whose process or disk has a fault.
    brokers: Vec<i32>,
    unclean: u32,
    /// A lossy fault is active or waits for its start.
    lossy: bool,
    count: u32,
    /// An administrator's request is active.
    administration: bool,
    /// All brokers run the newer release, and older ones cannot read what they write.
    is_upgraded: bool,
}

/// Injects random faults into a cluster. Cheap to clone.
#[derive(Clone)]
pub struct FaultScheduler {
    simulation: Simulation,
    cluster: Cluster,
    workload: Workload,
    injector: FaultInjector,
    active: Arc<Mutex<ActiveFaults>>,
}

impl FaultScheduler {
    #[must_use]
    pub fn new(simulation: &Simulation, cluster: &Cluster, workload: &Workload) -> Self {
        Self {
            simulation: simulation.clone(),
            cluster: cluster.clone(),
            workload: workload.clone(),
            injector: FaultInjector::new(simulation, cluster, workload),
            active: Arc::default(),
        }
    }

    /// Injects `count` faults. Returns when all of them are over and all links are restored, before the cluster has recovered.
    pub async fn run(&self, count: u32) -> Result<(), Violation> {
        // The additional faults of `mixed` restart brokers with the older release, which an upgrade rules out.
        let extra = if self.active().is_upgraded { &[] } else { self.cluster.layout.extra_faults };

        self.run_faults(&[FAULTS, extra].concat(), count).await
    }

    /// Like [`Self::run`], with only the additional faults of the scenario. Some of them cannot begin during another
    /// fault, so long common faults crowd them out of a mix.
    pub async fn run_extra_faults(&self, count: u32) -> Result<(), Violation> {
        self.run_faults(self.cluster.layout.extra_faults, count).await
    }

    async fn run_faults(&self, faults: &[Fault], count: u32) -> Result<(), Violation> {
        let mut injected = 0;
        while injected < count {
            pause(&self.simulation, 1..1_500).await;
            self.workload.result()?;
            self.restart_ended_brokers();
            if self.begin_random_fault(faults) {
                injected += 1;
            }
        }
        while self.active().count > 0 {
            self.workload.result()?;
            self.simulation.sleep(CHECK).await;
        }
        self.simulation.heal();
        self.restart_ended_brokers();
        Ok(())
    }

    /// Upgrades all brokers to the newer release, one after the other, and then raises `metadata.version`.
    pub async fn upgrade(&self) -> Result<(), Violation> {
        for node in self.cluster.nodes.iter().filter(|node| node.is_older()) {
            self.injector.stop(node).await;
            node.set_older(false);
            node.host.restart();
            pause(&self.simulation, 1..3_000).await;
        }
        self.active().is_upgraded = true;
        let deadline = self.simulation.elapsed() + RECOVERY_LIMIT;
        while !release::raise(self.workload.world(), &self.cluster).await {
            self.restart_ended_brokers();
            if self.simulation.elapsed() > deadline {
                let what = format!("{METADATA_VERSION} is not raised {RECOVERY_LIMIT:?} after the upgrade");
                return Err(Violation(what));
            }
            self.simulation.sleep(CHECK).await;
        }
        self.simulation.trace().count_reached("metadata.version raised");
        Ok(())
    }

    /// Waits until the metadata quorum has the voters that it should have.
    pub async fn wait_for_voters(&self) -> Result<(), Violation> {
        let deadline = self.simulation.elapsed() + RECOVERY_LIMIT;
        while !self.has_voters().await {
            self.restart_ended_brokers();
            if self.simulation.elapsed() > deadline {
                let what =
                    format!("the quorum does not have its voters {RECOVERY_LIMIT:?} after the last fault");
                return Err(Violation(what));
            }
            self.simulation.sleep(CHECK).await;
        }
        Ok(())
    }

    /// Restarts brokers that have ended because of an error, as Kubernetes does.
    fn restart_ended_brokers(&self) {
        let busy = self.active().brokers.clone();
        for node in self.cluster.nodes.iter().filter(|node| !busy.contains(&node.id)) {
            if !node.host.is_running() {
                self.simulation.trace().count_reached("broker ended by itself");
                self.workload.shared().record_crash();
                node.host.restart();
            }
        }
    }

    /// Draws a fault and a broker, and begins the fault. Returns false if it may not begin now.
    fn begin_random_fault(&self, faults: &[Fault]) -> bool {
        let random = |below: usize| self.simulation.random().within(0..below as u64) as usize;
        let fault = faults[random(faults.len())];
        let victim = self.cluster.nodes[random(self.cluster.nodes.len())].clone();
        let kind = fault.kind(self.cluster.layout.durability);
        if !fault.is_possible(&self.cluster, &victim) || !self.reserve(fault, kind, victim.id) {
            return false;
        }
        self.simulation.note(&format!("fault: {fault:?} on {}", victim.host.name()));
        self.simulation.trace().count_injected(&format!("{fault:?}"));
        let this = self.clone();
        let task = async move {
            this.run_fault(fault, kind, &victim).await;
            this.release(fault, kind, victim.id);
        };
        self.simulation.spawn("fault", task);
        true
    }

    /// Marks the fault as active if it may begin now.
    fn reserve(&self, fault: Fault, kind: Kind, victim: i32) -> bool {
        let mut active = self.active();
        let free = match fault.target() {
            Target::OneBroker => !active.brokers.contains(&victim),
            Target::AllBrokers => active.brokers.is_empty(),
            Target::Administration => !active.administration,
        };
        if !free || (kind != Kind::Mild && active.lossy) {
            return false;
        }
        match kind {
            Kind::Mild => {}
            Kind::Unclean => active.unclean += 1,
            Kind::Lossy => active.lossy = true,
        }
        match fault.target() {
            Target::OneBroker => active.brokers.push(victim),
            Target::AllBrokers => active.brokers.extend(self.cluster.nodes.iter().map(|node| node.id)),
            Target::Administration => active.administration = true,
        }
        active.count += 1;
        true
    }

    fn release(&self, fault: Fault, kind: Kind, victim: i32) {
        let mut active = self.active();
        match fault.target() {
            Target::OneBroker => active.brokers.retain(|id| *id != victim),
            Target::AllBrokers => active.brokers.clear(),
            Target::Administration => active.administration = false,
        }
        active.count -= 1;
        match kind {
            Kind::Mild => {}
            Kind::Unclean => active.unclean -= 1,
            Kind::Lossy => active.lossy = false,
        }
    }

    /// Injects a fault, restarts the brokers that it ended, and after a lossy fault waits until all replicas are in sync.
    async fn run_fault(&self, fault: Fault, kind: Kind, victim: &Node) {
        if kind == Kind::Lossy
            && let Err(what) = self.wait_in_sync(QUIET_LIMIT, true).await
        {
            self.simulation.note(&format!("skipped {fault:?} on {}: {what}", victim.host.name()));
            return self.simulation.trace().count_reached("lossy fault skipped: not all replicas in sync");
        }
        let crashes = kind != Kind::Mild && fault.target() != Target::Administration;
        if crashes {
            self.workload.shared().begin_crash();
        }
        self.injector.inject(fault, victim).await;
        pause(&self.simulation, 1..3_000).await;
        let nodes = match fault.target() {
            Target::OneBroker => std::slice::from_ref(victim),
            Target::AllBrokers => &self.cluster.nodes[..],
            Target::Administration => &[],
        };
        for node in nodes.iter().filter(|node| !node.host.is_running()) {
            if nodes.len() > 1 {
                pause(&self.simulation, 1..2_000).await;
            }
            node.host.disk_faults(|faults| *faults = DiskFaults::default());
            node.host.restart();
        }
        if crashes {
            self.workload.shared().end_crash();
        }
        if kind == Kind::Lossy
            && let Err(what) = self.wait_in_sync(SYNC_LIMIT, false).await
        {
            let what = format!("{SYNC_LIMIT:?} after {fault:?} on {}: {what}", victim.host.name());
            self.workload.shared().report_violation(&what);
        }
    }

    /// Waits until all replicas are in sync and the quorum has its voters. With `quiet`, also until no unclean fault is active.
    ///
    /// # Errors
    /// The condition that did not hold at the end of `limit`.
    async fn wait_in_sync(&self, limit: Duration, quiet: bool) -> Result<(), String> {
        let deadline = self.simulation.elapsed() + limit;
        loop {
            let result = if quiet && self.active().unclean > 0 {
                Err("another fault is active".to_owned())
            } else if !self.has_voters().await {
                Err("the quorum does not have its voters".to_owned())
            } else {
                self.workload.all_in_sync().await
            };
            if result.is_ok() || self.simulation.elapsed() > deadline || self.workload.result().is_err() {
                return result;
            }
            self.simulation.sleep(CHECK).await;
        }
    }

    async fn has_voters(&self) -> bool {
        self.cluster.layout.voters() == 1 || voters::are_complete(self.workload.world(), &self.cluster).await
    }

    fn active(&self) -> MutexGuard<'_, ActiveFaults> {
        self.active.lock().expect("nothing panics under it")
    }
}
