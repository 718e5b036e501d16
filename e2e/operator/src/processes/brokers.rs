//! The broker processes and their faults.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use klamm_launcher::{Cluster, Kind, Member, Process, Signal, Topology, clock, disk};

use super::network::{self, address, link, set_packet_loss};
use super::schedule::{BROKERS, Fault};
use crate::kubernetes::process::line;

/// More than a long run writes. The disks are in memory, so they must be small.
const DISK_BYTES: u64 = 192 << 20;

const CLOCK_CORRECT: &str = "+0";

/// More than the default retention of seven days.
const CLOCK_AHEAD: &str = "+8d";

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
    pub cluster: Cluster,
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
        let program = std::path::absolute(program)?;
        let cluster = Cluster::new(folder, topology, |_| Kind::Klamm(program.clone()))?;
        let mut this = Brokers { delay: None, cluster, restarts: 0, full: BTreeSet::new() };

        for id in BROKERS {
            network::host(id)?;
            create_disk(&this.disk(id))?;

            let node = &mut this.cluster[id];
            let variables = clock::variables(node.folder(), &clock::WALL_ONLY);
            node.wrapper = [network::on(id), vec!["env".to_owned()], variables].concat();
            clock::set_offset(node.folder(), CLOCK_CORRECT)?;
        }

        this.cluster.format(&[], |id| {
            let http = Self::http_address(id);
            format!("log.dirs={}\nklamm.http.listener={http}\n{SETTINGS}", this.data(id).display())
        })?;
        Ok(this)
    }

    /// Bootstrap servers for clients.
    pub fn bootstrap() -> String {
        BROKERS.map(|id| format!("{}:9092", address(id))).join(",")
    }

    pub fn http_address(id: i32) -> String {
        format!("{}:9644", address(id))
    }

    fn disk(&self, id: i32) -> PathBuf {
        self.cluster.folder.join(format!("disks/{id}"))
    }

    pub fn data(&self, id: i32) -> PathBuf {
        self.disk(id).join("data")
    }

    pub fn begin(&mut self, id: i32, fault: Fault) -> Result<()> {
        match fault {
            Fault::Kill => self.cluster[id].stop(Signal::KILL).map(drop),
            Fault::Pause => self.cluster[id].signal(Signal::STOP),
            Fault::CutOff => link(id, false),
            Fault::PacketLoss(loss) => set_packet_loss(id, loss, true),
            Fault::DiskHang => self.delay_writes(id, 3600),
            Fault::SlowDisk => self.delay_writes(id, 1),
            Fault::ClockJump => clock::set_offset(self.cluster[id].folder(), CLOCK_AHEAD),
            Fault::DiskFull => {
                self.full.insert(id);
                disk::fill(&self.disk(id))
            }
            Fault::HostLoss => {
                link(id, false)?;
                std::thread::sleep(BEFORE_DEATH);
                self.cluster[id].stop(Signal::KILL).map(drop)
            }
        }
    }

    pub fn heal(&mut self, id: i32, fault: Fault) -> Result<()> {
        match fault {
            Fault::Kill => self.cluster[id].start(),
            Fault::Pause => self.cluster[id].signal(Signal::CONT),
            Fault::CutOff => link(id, true),
            Fault::PacketLoss(loss) => set_packet_loss(id, loss, false),
            Fault::DiskHang | Fault::SlowDisk => {
                self.delay = None;
                Ok(())
            }
            Fault::ClockJump => clock::set_offset(self.cluster[id].folder(), CLOCK_CORRECT),
            Fault::DiskFull => {
                self.restart_ended()?; // while the full disk still explains the end of a broker
                self.full.remove(&id);
                disk::free(&self.disk(id))
            }
            Fault::HostLoss => {
                link(id, true)?;
                self.cluster[id].start()
            }
        }
    }

    /// Restarts brokers that ended because of a full disk. Fails if a broker ended without one.
    pub fn restart_ended(&mut self) -> Result<()> {
        for id in BROKERS {
            let Some(status) = self.cluster[id].ended()? else { continue };
            ensure!(self.full.contains(&id), "broker {id} ended by itself: {status}");
            self.restarts += 1;
            self.cluster[id].start()?;
        }
        Ok(())
    }

    fn delay_writes(&mut self, id: i32, seconds: u32) -> Result<()> {
        self.delay = Some(disk::delay_writes(&mut self.cluster[id], seconds)?);
        Ok(())
    }

    /// Reads the log of a partition from the disk of each broker.
    pub fn logs(&self, partition: &str) -> Result<Vec<Vec<u8>>> {
        BROKERS.iter().map(|id| segments(&self.data(*id).join(partition))).collect()
    }
}

/// Creates an ext4 file system in the file `<path>.image` and mounts it at `path`.
fn create_disk(path: &Path) -> Result<()> {
    fs::create_dir_all(path)?;
    let image = path.with_extension("image");
    fs::File::create(&image)?.set_len(DISK_BYTES)?;

    line(&format!("mkfs.ext4 -q -m 0 {}", image.display()))?;
    // `umount` also removes the loop device.
    line(&format!("mount -o loop {} {}", image.display(), path.display())).map(drop)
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
