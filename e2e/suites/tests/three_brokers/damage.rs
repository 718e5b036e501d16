//! A bit flips in each kind of file of a log directory, on one broker after the other, while a producer writes.

use crate::{
    processes::{Cluster, IDS, SOON},
    replicated::{TOPIC, produce, read_all, until_all_in_sync},
};
use klamm_launcher::Signal;
use klamm_sdk::NewTopic;
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

const SETTINGS: &str = "min.insync.replicas=2\nklamm.scrub.interval.ms=200\nlog.index.interval.bytes=200\n\
                        log.retention.ms=-1\nbroker.session.timeout.ms=3000\n\
                        metadata.log.max.record.bytes.between.snapshots=3000\n";

/// The kinds that every stopped broker has. The test also takes each other kind that it finds.
const KINDS: [&str; 14] = [
    "./.kafka_cleanshutdown",
    "./log-start-offset-checkpoint",
    "./meta.properties",
    "./recovery-point-offset-checkpoint",
    "./replication-offset-checkpoint",
    "__cluster_metadata-0/.checkpoint",
    "__cluster_metadata-0/leader-epoch-checkpoint",
    "__cluster_metadata-0/quorum-state",
    "t-0/.index",
    "t-0/.log",
    "t-0/.snapshot",
    "t-0/.timeindex",
    "t-0/leader-epoch-checkpoint",
    "t-0/partition.metadata",
];

/// The ballast is larger. Nothing reads it.
const FILE_BYTES_MAX: u64 = 8 << 20;

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).expect("the folder exists").flatten().map(|entry| entry.path());
    let mut paths: Vec<_> = entries.filter(|path| path.is_file()).collect();
    paths.sort();
    paths
}

/// The last file of each kind that is not empty. A kind is a folder, and a name without its offset.
fn kinds(data: &Path) -> BTreeMap<String, PathBuf> {
    let mut kinds = BTreeMap::new();
    for folder in [".", "t-0", "__cluster_metadata-0"] {
        for path in files(&data.join(folder)) {
            let name = path.file_name().expect("it is a file").to_string_lossy().into_owned();
            let name = name.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == '-');
            if (1..FILE_BYTES_MAX).contains(&path.metadata().expect("it is listed").len()) {
                kinds.insert(format!("{folder}/{name}"), path);
            }
        }
    }
    kinds
}

/// In a text with digits the bit is in one of them, so that the file mostly stays well-formed. `choice`
/// selects the byte.
fn flip(path: &Path, choice: usize) {
    let mut bytes = std::fs::read(path).expect("it is listed");
    let is_text = bytes.iter().all(|byte| byte.is_ascii_graphic() || byte.is_ascii_whitespace());
    let in_a_digit = is_text && bytes.iter().any(u8::is_ascii_digit);
    let places: Vec<_> = (0..bytes.len()).filter(|at| !in_a_digit || bytes[*at].is_ascii_digit()).collect();
    let at = places[choice.wrapping_mul(2_654_435_761) % places.len()];
    println!("byte {at} of {}", path.display());
    bytes[at] ^= 1;
    std::fs::write(path, bytes).expect("the disk is writable");
}

/// Empty while a repair replaces a segment.
fn log(data: &Path) -> Vec<u8> {
    let segments =
        files(&data.join("t-0")).into_iter().filter(|path| path.extension() == Some("log".as_ref()));
    segments.map(std::fs::read).collect::<Result<Vec<_>, _>>().unwrap_or_default().concat()
}

struct Topic {
    cluster: Cluster,
    /// The number of acknowledged records.
    next: i64,
    flips: usize,
}

impl Topic {
    async fn filled(name: &str) -> Self {
        let cluster = Cluster::new(name, SETTINGS);
        cluster.until_all(&IDS).await;
        let client = cluster.client(&IDS);
        let topic = NewTopic { name: TOPIC, partitions: 1, replicas: 3, config: Default::default() };
        client.create_topic(&topic).await.expect("the name is unused");
        for id in IDS {
            cluster.until(id, "each broker knows the topic", |metadata| metadata.topics.len() == 1).await;
        }
        let mut next = 0;
        produce(&client, &mut next).await;
        Self { cluster, next, flips: 0 }
    }

    /// Restarts a broker under load, and changes its files while it is stopped.
    async fn restart(&mut self, id: i32, change: impl FnOnce(&Path)) {
        let (producer, mut next) = (self.cluster.client(&IDS), self.next);
        let is_done = Arc::new(AtomicBool::new(false));
        let must_stop = Arc::clone(&is_done);
        let load = tokio::spawn(async move {
            while !must_stop.load(Ordering::Relaxed) {
                produce(&producer, &mut next).await;
                tokio::time::sleep(Duration::from_millis(100)).await; // bounds the size of the log
            }
            next
        });
        let cluster = &mut self.cluster;
        cluster.nodes[id].stop(Signal::TERM).expect("the broker is running");
        change(&cluster.nodes[id].data());
        cluster.nodes[id].start().expect("the program exists");
        cluster.until_all(&IDS).await;
        is_done.store(true, Ordering::Relaxed);
        self.next = load.await.expect("the producer gets no error");
        let began = cluster.now();
        while IDS.iter().any(|id| log(&cluster.nodes[*id].data()) != log(&cluster.nodes[IDS[0]].data())) {
            assert!(cluster.now().since(began) < SOON, "the replicas differ");
            cluster.world.sleep(Duration::from_millis(50)).await;
        }
        let client = cluster.client(&IDS);
        until_all_in_sync(cluster, &client).await;
        let mut numbers = read_all(&client).await;
        numbers.dedup(); // the client is not idempotent
        assert_eq!(numbers, (0..self.next).collect::<Vec<_>>());
    }

    /// Damages each kind on `brokers_each` brokers.
    async fn damage_all_kinds(&mut self, brokers_each: usize) {
        let mut found = BTreeMap::new();
        self.restart(IDS[0], |data| found = kinds(data)).await;
        assert!(KINDS.iter().all(|kind| found.contains_key(*kind)), "{found:?}");
        found.entry("__cluster_metadata-0/.log".to_owned()).or_default(); // it is empty after a snapshot
        for kind in found.keys().flat_map(|kind| std::iter::repeat_n(kind, brokers_each)) {
            self.flips += 1;
            let (id, choice) = (IDS[self.flips % IDS.len()], self.flips);
            self.restart(id, |data| kinds(data).get(kind).into_iter().for_each(|path| flip(path, choice)))
                .await;
        }
        let output = IDS.map(|id| self.cluster.nodes[id].log()).concat();
        for line in ["a damaged segment is repaired", "a damaged metadata log is replaced"] {
            assert!(output.contains(line), "no broker says: {line}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_end_up_equal_after_flipped_bits() {
    Topic::filled("damage").await.damage_all_kinds(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn long_test_of_flipped_bits_on_each_broker() {
    Topic::filled("damage-each").await.damage_all_kinds(IDS.len()).await;
}
