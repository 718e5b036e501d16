//! `klamm up` in the foreground: restarts brokers that crash, as Kubernetes would, and stops the cluster at the end.
//!
//! Other calls also stop and start brokers, so it watches the folder and not its own children. A broker has crashed if
//! the state still has its process id, which `klamm down` removes, and its data has no mark of a clean shutdown.

use super::broker::{self, Broker};
use crate::{
    local::{Folder, Lock, kill_brokers, replace_secret, stop_brokers, stop_companions},
    output,
};
use klamm_types::BrokerId;
use rustix::process::{WaitOptions, wait};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

const INTERVAL: Duration = Duration::from_millis(200);

/// A broker that fails sooner after its restart is not started again.
const LIFETIME_MIN: Duration = Duration::from_secs(5);

/// Names the last start of the whole cluster. After `klamm down`, the next start is not this supervisor's.
const RUN_FILE: &str = "run.id";

pub struct Supervisor {
    folder: Folder,
    run: String,
    /// The broker processes that this supervisor has started after a crash, with the time. One that is killed is
    /// removed, because that says nothing about its next start.
    restarts: BTreeMap<u32, Instant>,
}

impl Supervisor {
    /// Takes charge of a cluster that is about to start. The caller has its lock.
    pub fn new(folder: Folder) -> anyhow::Result<Self> {
        let run = format!("{} {}", std::process::id(), jiff::Timestamp::now());
        replace_secret(&folder.path.join(RUN_FILE), &run)?;
        Ok(Self { folder, run, restarts: BTreeMap::new() })
    }

    fn is_in_charge(&self) -> bool {
        std::fs::read_to_string(self.folder.path.join(RUN_FILE)).is_ok_and(|run| run == self.run)
    }

    /// Returns once no broker runs.
    pub async fn watch(&mut self) -> anyhow::Result<()> {
        self.folder.reload()?;
        let mut known = self.folder.running();
        loop {
            tokio::time::sleep(INTERVAL).await;
            self.reap();
            let lock = Lock::try_acquire(&self.folder.path)?;
            if !self.is_in_charge() {
                return Ok(());
            }
            if lock.is_none() {
                continue; // a broker may be down for its restart, even the only one
            }

            self.folder.reload()?;
            for id in self.folder.stopped() {
                let pid = self.folder.node(id)?.pid;
                if pid.is_some() {
                    self.folder.set_pid(id, None)?;
                }
                match pid.filter(|_| !broker::has_stopped_cleanly(&self.folder, id)) {
                    Some(pid) => self.restart(id, pid)?,
                    None if known.contains_key(&id.0) => {
                        output::progress(format_args!("broker {id} was stopped"))
                    }
                    None => {}
                }
            }

            known = self.folder.running();
            if self.folder.state.brokers.values().all(|node| node.pid.is_none()) {
                return Ok(());
            }
        }
    }

    /// Collects all children that have ended. The first process of a container also inherits those of other calls.
    fn reap(&mut self) {
        while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG) {
            if status.terminating_signal() == Some(rustix::process::Signal::KILL.as_raw()) {
                self.restarts.remove(&pid.as_raw_nonzero().get().unsigned_abs());
            }
        }
    }

    fn restart(&mut self, id: BrokerId, pid: u32) -> anyhow::Result<()> {
        let error = broker::unexpected_exit(id, &self.folder.home(id));
        if self.folder.running().is_empty() {
            return Err(error);
        }

        self.reap();
        if self.restarts.remove(&pid).is_some_and(|started| started.elapsed() < LIFETIME_MIN) {
            output::progress(format_args!("{error}; it stays down until the next `klamm up`"));
            return Ok(());
        }

        output::progress(format_args!("{error}; starting it again"));
        match Broker::spawn(&mut self.folder, id) {
            Ok(broker) => drop(self.restarts.insert(broker.pid(), Instant::now())),
            Err(error) => output::progress(format_args!("broker {id} stays down: {error:#}")),
        }
        Ok(())
    }

    /// Stops all processes of the cluster. `lock` is its lock, if the caller still has it.
    pub async fn stop(mut self, lock: Option<Lock>) -> anyhow::Result<()> {
        let _lock = match lock {
            Some(lock) => lock,
            None if self.folder.path.exists() => Lock::acquire(&self.folder.path).await?,
            // The folder was deleted, perhaps under brokers that still run.
            None => return kill_brokers(&self.folder),
        };
        if self.folder.path.join(RUN_FILE).exists() && !self.is_in_charge() {
            return Ok(());
        }

        self.folder.reload()?;
        if !self.folder.running().is_empty() {
            output::progress("\nstopping the cluster");
        }
        let companions = stop_companions(&self.folder, None);
        if let Err(error) = stop_brokers(&mut self.folder, None) {
            output::progress(format_args!(
                "{error:#}; killing what still runs; the next start recovers the logs"
            ));
            kill_brokers(&self.folder)?;
        }
        companions.map(drop)
    }
}
