//! The state of this process for kubelets and the operator, which ask before there is a broker.

use crate::state::Broker;
use klamm_auth::tls::NodeCertificate;
pub use klamm_monitor::Stage;
use klamm_partition::{LogDirs, OpenProgress};
use klamm_types::BrokerId;
use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicU8, Ordering},
};

/// The stage of this process, and the parts of the broker that exist by then.
pub struct ProcessStatus {
    /// The broker's id.
    pub id: BrokerId,
    pub node_certificate: NodeCertificate,
    stage: AtomicU8,
    logs: OnceLock<Arc<LogDirs>>,
    broker: OnceLock<Arc<Broker>>,
}

impl ProcessStatus {
    /// The status of a process that has just started.
    #[must_use]
    pub fn new(id: BrokerId) -> Arc<Self> {
        let (stage, logs, broker) = (AtomicU8::new(Stage::Starting as u8), OnceLock::new(), OnceLock::new());
        Arc::new(Self { id, node_certificate: NodeCertificate::default(), stage, logs, broker })
    }

    /// The current stage.
    #[must_use]
    pub fn stage(&self) -> Stage {
        let stage = self.stage.load(Ordering::Relaxed);
        let known = [Stage::Unformatted, Stage::Starting, Stage::Serving];
        known.into_iter().find(|one| *one as u8 == stage).unwrap_or(Stage::Stopping)
    }

    /// Sets the stage.
    pub fn set_stage(&self, stage: Stage) {
        self.stage.store(stage as u8, Ordering::Relaxed);
    }

    /// A description for people. While logs are opened it contains their number.
    #[must_use]
    pub fn text(&self) -> String {
        let stage = self.stage();
        if let Some(broker) = self.broker().filter(|one| stage != Stage::Starting && one.shards.is_opening())
        {
            let OpenProgress { done, total, .. } = broker.shards.dirs().open_progress();
            return format!("{}, {done} of {total} logs are open", stage.text());
        }

        match self.logs.get().filter(|_| stage == Stage::Starting).map(|logs| logs.open_progress()) {
            None => stage.text().to_owned(),
            Some(OpenProgress { done, total, .. }) if done >= total => {
                "starting, all logs are open".to_owned()
            }
            Some(OpenProgress { done, total, after_crash: true }) => {
                format!("recovering, {done} of {total} logs are open")
            }
            Some(OpenProgress { done, total, .. }) => format!("starting, {done} of {total} logs are open"),
        }
    }

    /// The progress of the recovery after a crash. `None` if there is nothing to recover.
    #[must_use]
    pub fn recovery(&self) -> Option<OpenProgress> {
        let logs = self.logs.get().filter(|_| self.stage() == Stage::Starting)?;
        Some(logs.open_progress()).filter(|logs| logs.after_crash && logs.done < logs.total)
    }

    /// Sets the log directories. Only the first call has an effect.
    pub fn set_logs(&self, logs: Arc<LogDirs>) {
        let _ = self.logs.set(logs);
    }

    /// The broker. `None` until its logs are being opened.
    #[must_use]
    pub fn broker(&self) -> Option<&Arc<Broker>> {
        self.broker.get()
    }

    /// Sets the broker. Only the first call has an effect.
    pub fn set_broker(&self, broker: Arc<Broker>) {
        let _ = self.broker.set(broker);
    }
}

impl klamm_monitor::Process for ProcessStatus {
    fn stage(&self) -> Stage {
        ProcessStatus::stage(self)
    }

    fn certificates(&self) -> Vec<Vec<u8>> {
        let of_listeners = self.broker().map(|broker| broker.certificates.in_use());
        [of_listeners.unwrap_or_default(), self.node_certificate.in_use()].concat()
    }
}
