//! A run: starts brokers and clients, injects faults, waits for the recovery, and checks the history.

use std::collections::BTreeMap;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use klamm_launcher::{Prometheus, clock};

use super::brokers::Brokers;
use super::client::{Client, Topic};
use super::schedule::{BROKERS, Step, schedule};
use super::share::ShareGroup;
use super::summary::Summary;
use super::transactions::Transactions;
use crate::history::{self, Operation};
use crate::kubernetes::process::line;
use crate::packages::install;

/// Settings of a run.
pub struct Plan {
    /// Path of klamm-broker.
    pub broker: PathBuf,
    /// Folder for logs and histories. It is removed after a successful run.
    pub folder: PathBuf,
    /// Seed of the schedule of faults.
    pub seed: u64,
    /// Duration of the faults.
    pub length: Duration,
}

/// Required programs, and the Debian packages that contain them.
const PROGRAMS: &[(&str, &str)] = &[
    ("/usr/sbin/ip", "iproute2"),
    ("/usr/sbin/iptables", "iptables"),
    ("/usr/sbin/mkfs.ext4", "e2fsprogs"),
    ("/usr/bin/strace", "strace"),
];

const PARTITIONS: usize = 6;
const PRODUCERS: u32 = 3;
/// Records per second of each producer.
const RATE: u32 = 100;
/// One with the classic protocol, and one with the consumer protocol.
const GROUPS: [&str; 2] = ["group", history::owners::CONSUMER];
const MEMBERS: u32 = 3;
/// Interval in seconds at which the last member leaves the group and joins it again.
const REJOIN_INTERVAL: u32 = 17;
/// Time in which all records must be acknowledged and read and all replicas in sync after the last fault.
const RECOVERY_LIMIT: Duration = Duration::from_secs(90);
/// Number of anomalies of each kind that are printed.
const SHOWN: usize = 10;

/// Replaces this process by one in new namespaces with the arguments `inside`. Returns only if that fails.
pub fn enter(inside: &[String]) -> Result<()> {
    ensure!(
        rustix::process::geteuid().is_root(),
        "this needs root: it makes network namespaces, mounts and loop devices"
    );
    install("a run of real faults", PROGRAMS)?;
    install("a clock jump", &[(&clock::library(), "libfaketime")])?;
    let mut command = Command::new("unshare");
    command.args(["--mount", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"]);
    command.args(["--propagation", "private", "--"]).arg(std::env::current_exe()?).args(inside);
    Err(command.exec()).context("unshare could not be started")
}

/// Runs the test. The process must be in its own namespaces.
pub fn run(plan: &Plan) -> Result<()> {
    let disks = plan.folder.join("disks");
    std::fs::create_dir_all(&disks)?;
    line("mount -t tmpfs tmpfs /run")?; // for the names of the network namespaces
    line(&format!("mount -t tmpfs tmpfs {}", disks.display()))?;
    let mut brokers = Brokers::create(&plan.broker, &plan.folder)?;
    let outcome = test(plan, &mut brokers);
    drop(brokers);
    if outcome.is_err() {
        // The disks are removed with the namespaces.
        let kept = plan.folder.join("data");
        line(&format!("cp -a {} {} --no-target-directory", disks.display(), kept.display()))?;
        std::fs::read_dir(&kept)?.flatten().filter(|entry| entry.path().is_file()).for_each(|image| {
            let _ = std::fs::remove_file(image.path()); // the folders have the content of the images
        });
        eprintln!("logs, histories and data are in {}", plan.folder.display());
        return outcome;
    }
    line(&format!("umount --recursive {}", disks.display()))?;
    Ok(std::fs::remove_dir_all(&plan.folder)?)
}

/// Starts everything, injects the faults and checks the result.
fn test(plan: &Plan, brokers: &mut Brokers) -> Result<()> {
    brokers.cluster.start()?;
    let nodes = Prometheus::job("nodes", &BROKERS.map(Brokers::http_address));
    let prometheus = Prometheus::start(&plan.folder, &[nodes])?;
    let topic = Topic { bootstrap: Brokers::bootstrap(), name: "events".into(), partitions: PARTITIONS };
    topic.run("create")?;
    let transactions = Transactions::start(&topic.bootstrap, &plan.folder)?;
    let mut clients = start(&topic, &plan.folder)?;
    let share_group = ShareGroup::start(&topic, &plan.folder)?;
    let steps = schedule(plan.seed, u64::try_from(plan.length.as_millis())?);
    prometheus.until_scraped(BROKERS.len());
    let began = Instant::now();
    inject_faults(&steps, brokers, &mut clients)?;

    let healed = Instant::now();
    let deadline = healed + RECOVERY_LIMIT;
    clients.producers.iter_mut().for_each(Client::stop);
    clients.producers.iter_mut().try_for_each(|client| client.finish(deadline))?;
    let acknowledged = healed.elapsed();
    clients.readers.push(Client::start(&topic, &plan.folder, "read", "afterwards", 0)?);
    wait_until_read(&mut clients, deadline)?;
    let read = healed.elapsed();
    clients.readers.iter_mut().try_for_each(|client| client.finish(deadline))?;
    let of_transactions = transactions.finish(Instant::now() + RECOVERY_LIMIT)?;
    let of_shares = share_group.finish(&clients.producers, Instant::now() + RECOVERY_LIMIT)?;
    topic.run("wait-in-sync").context("the replicas are not in sync again")?;
    let in_sync = healed.elapsed();
    brokers.restart_ended()?;
    if steps.iter().any(Step::outlasts_scrapes) {
        prometheus.check_past_alert("KlammBrokerDown", began);
    }
    brokers.cluster.stop()?;

    let history: Vec<Operation> =
        clients.producers.iter().chain(&clients.readers).flat_map(|client| client.history.clone()).collect();
    let summary = Summary::new(&steps, &history);
    println!("seed {}, {} s\n{summary}", plan.seed, plan.length.as_secs());
    println!(
        "time after the last fault until all records were acknowledged: {:.1} s, read: {:.1} s, in sync: {:.1} s",
        acknowledged.as_secs_f64(),
        read.as_secs_f64(),
        in_sync.as_secs_f64()
    );
    println!("brokers that ended because of a full disk: {}", brokers.restarts);
    let anomalies = print_anomalies(&history) + print_divergences(brokers)?;
    let anomalies = anomalies + of_transactions + of_shares;
    println!("{anomalies} anomalies");
    ensure!(summary.is_complete(), "the run had no faults, or a client sent or read no records");
    ensure!(anomalies == 0, "{anomalies} anomalies; seed {}", plan.seed);
    Ok(())
}

struct Clients {
    producers: Vec<Client>,
    readers: Vec<Client>,
}

impl Clients {
    fn update(&mut self) -> Result<()> {
        self.producers.iter_mut().chain(&mut self.readers).try_for_each(Client::update)
    }
}

fn start(topic: &Topic, folder: &Path) -> Result<Clients> {
    topic.run("prepare-groups")?;

    let producer = |number| Client::start(topic, folder, "produce", &format!("produce/{number}"), RATE);
    let producers = (1..=PRODUCERS).map(producer).collect::<Result<_>>()?;
    let member = |(group, number)| {
        let rejoin_interval = if number == MEMBERS { REJOIN_INTERVAL } else { 0 };
        Client::start(topic, folder, "group", &format!("{group}/{number}"), rejoin_interval)
    };
    let members = GROUPS.into_iter().flat_map(|group| (1..=MEMBERS).map(move |number| (group, number)));
    let mut readers = members.map(member).collect::<Result<Vec<_>>>()?;
    readers.push(Client::start(topic, folder, "read", "reader", 0)?);
    Ok(Clients { producers, readers })
}

/// Begins and ends all faults of the schedule in time.
fn inject_faults(steps: &[Step], brokers: &mut Brokers, clients: &mut Clients) -> Result<()> {
    let begins = steps.iter().map(|step| (step.begin, true, step));
    let mut events: Vec<_> = begins.chain(steps.iter().map(|step| (step.end, false, step))).collect();
    events.sort_by_key(|(at, begins, _)| (*at, *begins));
    let began = Instant::now();
    for (at, begins, step) in events {
        let at = began + Duration::from_millis(at);
        while let Some(left) = at.checked_duration_since(Instant::now()).filter(|left| !left.is_zero()) {
            brokers.restart_ended()?;
            clients.update()?;
            std::thread::sleep(left.min(Duration::from_millis(100)));
        }
        let done = if begins {
            brokers.begin(step.broker, step.fault)
        } else {
            brokers.heal(step.broker, step.fault)
        };
        done.with_context(|| format!("{step}"))?;
        if begins {
            println!("{step}");
        }
    }
    Ok(())
}

/// Waits until every consumer has read the last acknowledged record of each partition. After the deadline it returns without an error, and
/// the check of the history reports the missing records.
fn wait_until_read(clients: &mut Clients, deadline: Instant) -> Result<()> {
    let mut ends: BTreeMap<i32, i64> = BTreeMap::new();
    for (place, _) in
        clients.producers.iter().flat_map(|one| &one.history).filter_map(Operation::acknowledged)
    {
        let end = ends.entry(place.partition).or_default();
        *end = place.offset.max(*end);
    }
    let mut positions: BTreeMap<(String, i32), i64> = BTreeMap::new();
    let mut handled: Vec<usize> = vec![0; clients.readers.len()];
    while Instant::now() < deadline {
        clients.update()?;
        for (client, handled) in clients.readers.iter().zip(&mut handled) {
            for operation in &client.history[*handled..] {
                for (place, _) in operation.read() {
                    let at = positions.entry((operation.consumer().to_owned(), place.partition)).or_default();
                    *at = place.offset.max(*at);
                }
            }
            *handled = client.history.len();
        }
        let done = |consumer: &str| {
            ends.iter().all(|(partition, end)| {
                positions.get(&(consumer.to_owned(), *partition)).is_some_and(|at| at >= end)
            })
        };
        if GROUPS.into_iter().chain(["reader", "afterwards"]).all(done) {
            return Ok(());
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}

/// Prints the anomalies in the history and returns their number.
fn print_anomalies(history: &[Operation]) -> usize {
    let found = history::check(history);
    let mut shown = BTreeMap::new();
    for anomaly in &found {
        let shown = shown.entry(anomaly.kind).or_insert(0);
        *shown += 1;
        if *shown <= SHOWN {
            println!("{anomaly}");
        }
    }
    for (kind, count) in shown {
        println!("{kind:?}: {count}");
    }
    found.len()
}

/// Prints the partitions whose logs differ between brokers and returns their number.
fn print_divergences(brokers: &Brokers) -> Result<usize> {
    let mut found = 0;
    for partition in 0..PARTITIONS {
        let name = format!("events-{partition}");
        let logs = brokers.logs(&name)?;
        let [first, others @ ..] = &*logs else { bail!("there are no brokers") };
        ensure!(!first.is_empty(), "{name} has an empty log");
        for (other, id) in others.iter().zip(&BROKERS[1..]) {
            if other == first {
                continue;
            }
            found += 1;
            let same = first.iter().zip(other).take_while(|(one, other)| one == other).count();
            let (one, other) = (first.len(), other.len());
            println!(
                "OffsetDivergence: {name} of brokers 1 ({one} bytes) and {id} ({other}) differ from byte {same}"
            );
        }
    }
    Ok(found)
}
