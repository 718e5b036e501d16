//! The inputs and the latest results of the tasks in `monitor/`.

use klamm_advice::Advice;
use klamm_evidence::{ListenerCertificate, ProbeAttempts, ProbeTarget, RecentCount};
use klamm_net::ListenerContext;
use klamm_types::{BrokerId, Mono};
use parking_lot::Mutex;
use std::{collections::BTreeMap, net::SocketAddr, sync::Arc};

#[derive(Default)]
pub struct Monitor {
    pub(crate) advice: Mutex<Option<Arc<Advice>>>,
    /// The listeners that accept connections, by name.
    pub(crate) listeners: Mutex<BTreeMap<String, ServedListener>>,
    pub(crate) probes: Mutex<BTreeMap<ProbeTarget, ProbeAttempts>>,
    /// The time of each follower's last fetch.
    pub(crate) fetches: Mutex<BTreeMap<BrokerId, Mono>>,
    pub(crate) counts: Mutex<BTreeMap<&'static str, RecentCount>>,
    pub(crate) lags: crate::lag::LagCache,
    pub(crate) last_denial: Mutex<Option<String>>,
}

#[derive(Clone)]
pub(crate) struct ServedListener {
    pub context: Arc<ListenerContext>,
    /// The bound address, never the advertised one.
    pub address: SocketAddr,
    /// As of the last probe that got them.
    pub certificates: Vec<ListenerCertificate>,
}

impl Monitor {
    /// The health checks as this node sees them. `None` before the first round, and if they are switched off.
    pub fn advice(&self) -> Option<Arc<Advice>> {
        self.advice.lock().clone()
    }

    pub(crate) fn has_silent_log_thread(&self) -> bool {
        let probes = self.probes.lock();
        probes
            .iter()
            .any(|(target, attempts)| matches!(target, ProbeTarget::LogThread(_)) && attempts.is_failing())
    }

    pub(crate) fn add_listener(&self, context: &Arc<ListenerContext>, address: SocketAddr) {
        let listener = ServedListener { context: Arc::clone(context), address, certificates: Vec::new() };
        self.listeners.lock().insert(context.name.to_string(), listener);
    }
}
