//! The broker processes and their faults.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use klamm_launcher::{Kind, Member, Node, Process, Signal, Topology};

use super::clock;
use super::disk::{self, Disk};
use super::network::{self, address, link, set_packet_loss};
use super::schedule::{BROKERS, Fault};

/// Time between the loss of the network and the death of the process when a host is lost. The other brokers have missed heartbeats then.
const BEFORE_DEATH: Duration = Duration::from_millis(500);

/// Retention is checked during each clock jump.
/// The session is short, so that a fault of a few seconds ends in a failover.
const SETTINGS: &str = "default.replication.factor=3\nmin.insync.replicas=2\nlog.retention.check.interval.ms=1000\n\
                        broker.session.timeout.ms=600";

/// Three broker processes, each with its own network namespace and disk.
pub struct Brokers {
    /// The process that delays the writes of a broker. It ends first, because it would also delay the broker's end.
    delay: Option<Process>,
    /// Before the disks, so that the brokers end before their disks are removed.
    nodes: BTreeMap<i32, Node>,
    disks: BTreeMap<i32, Disk>,
    /// Number of brokers that ended because of a full disk and were restarted, as Kubernetes does.
    pub restarts: usize,
    /// Brokers with a full disk.
    full: BTreeSet<i32>,
}

impl Brokers {
    /// Creates the network and the disks, and formats the brokers without starting them.
    pub fn create(program: &Path, folder: &Path) -> Result<Brokers> {
        network::fabric()?;
        let member = |id| Member::voter(id, format!("{}:9092", address(id)), format!("{}:9093", address(id)));
        let topology = Topology { members: BROKERS.map(member).into(), static_quorum: false };
        let mut this = Brokers {
            delay: None,
            nodes: BTreeMap::new(),
            disks: BTreeMap::new(),
            restarts: 0,
            full: BTreeSet::new(),
        };
        for id in BROKERS {
            network::host(id)?;
            this.disks.insert(id, Disk::create(&folder.join(format!("disks/{id}")))?);
            let mut node =
                Node::new(Kind::Klamm(std::path::absolute(program)?), &folder.join(format!("broker-{id}")))?;
            node.wrapper = [network::on(id), clock::wrapper(node.folder())].concat();
            clock::set_offset(node.folder(), clock::CORRECT)?;
            let data = this.data(id);
            let http = Self::http_address(id);
            let settings = format!("log.dirs={}\nklamm.http.listener={http}\n{SETTINGS}", data.display());
            node.format(&topology, id, &settings, &[])?;
            this.nodes.insert(id, node);
        }
        Ok(this)
    }

    /// Bootstrap servers for clients.
    pub fn bootstrap() -> String {
        BROKERS.map(|id| format!("{}:9092", address(id))).join(",")
    }

    pub fn http_address(id: i32) -> String {
        format!("{}:9644", address(id))
    }

    fn node(&mut self, id: i32) -> Result<&mut Node> {
        self.nodes.get_mut(&id).with_context(|| format!("there is no broker {id}"))
    }

    pub fn data(&self, id: i32) -> PathBuf {
        self.disks[&id].path().join("data")
    }

    pub fn start(&mut self, id: i32) -> Result<()> {
        self.node(id)?.start()
    }

    pub fn begin(&mut self, id: i32, fault: Fault) -> Result<()> {
        match fault {
            Fault::Kill => self.kill(id),
            Fault::Pause => self.signal(id, Signal::STOP),
            Fault::CutOff => link(id, false),
            Fault::PacketLoss(loss) => set_packet_loss(id, loss, true),
            Fault::DiskHang => self.delay_writes(id, 3600),
            Fault::SlowDisk => self.delay_writes(id, 1),
            Fault::ClockJump => clock::set_offset(self.node(id)?.folder(), clock::AHEAD),
            Fault::DiskFull => {
                self.full.insert(id);
                self.disks[&id].fill()
            }
            Fault::HostLoss => {
                link(id, false)?;
                std::thread::sleep(BEFORE_DEATH);
                self.kill(id)
            }
        }
    }

    pub fn heal(&mut self, id: i32, fault: Fault) -> Result<()> {
        match fault {
            Fault::Kill => self.start(id),
            Fault::Pause => self.signal(id, Signal::CONT),
            Fault::CutOff => link(id, true),
            Fault::PacketLoss(loss) => set_packet_loss(id, loss, false),
            Fault::DiskHang | Fault::SlowDisk => {
                self.delay = None;
                Ok(())
            }
            Fault::ClockJump => clock::set_offset(self.node(id)?.folder(), clock::CORRECT),
            Fault::DiskFull => {
                self.restart_ended()?; // while the full disk still explains the end of a broker
                self.full.remove(&id);
                self.disks[&id].free()
            }
            Fault::HostLoss => {
                link(id, true)?;
                self.start(id)
            }
        }
    }

    /// Restarts brokers that ended because of a full disk. Fails if a broker ended without one.
    pub fn restart_ended(&mut self) -> Result<()> {
        for id in BROKERS {
            let Some(status) = self.node(id)?.ended()? else { continue };
            ensure!(self.full.contains(&id), "broker {id} ended by itself: {status}");
            self.restarts += 1;
            self.start(id)?;
        }
        Ok(())
    }

    /// Stops all brokers with SIGTERM.
    pub fn stop(&mut self) -> Result<()> {
        BROKERS.iter().try_for_each(|id| self.signal(*id, Signal::TERM))?;
        for id in BROKERS {
            let status =
                self.node(id)?.process()?.wait().with_context(|| format!("broker {id} after SIGTERM"))?;
            ensure!(status.success(), "broker {id} ended with {status} after SIGTERM");
        }
        Ok(())
    }

    fn delay_writes(&mut self, id: i32, seconds: u32) -> Result<()> {
        self.delay = Some(disk::delay_writes(self.node(id)?, seconds)?);
        Ok(())
    }

    fn kill(&mut self, id: i32) -> Result<()> {
        self.node(id)?.stop(Signal::KILL).map(drop)
    }

    fn signal(&mut self, id: i32, signal: Signal) -> Result<()> {
        self.node(id)?.process()?.signal(signal).with_context(|| format!("broker {id}"))
    }

    /// Reads the log of a partition from the disk of each broker.
    pub fn logs(&self, partition: &str) -> Result<Vec<Vec<u8>>> {
        BROKERS.iter().map(|id| segments(&self.data(*id).join(partition))).collect()
    }
}

fn segments(folder: &Path) -> Result<Vec<u8>> {
    let entries = fs::read_dir(folder).with_context(|| format!("{} cannot be read", folder.display()))?;
    let mut files: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "log"));
    files.sort(); // by base offset
    let mut bytes = Vec::new();
    for file in files {
        bytes.extend(fs::read(&file)?);
    }
    Ok(bytes)
}
