//! A bit flips in each kind of file of a partition, on one broker after the other, while the others take records.

use crate::{
    processes::{Cluster, IDS, SOON},
    replicated::{TOPIC, produce, read_all, until_all_in_sync},
};
use klamm_client::NewTopic;
use klamm_launcher::Signal;
use std::path::{Path, PathBuf};

/// The end of a file's name, and the position of the byte from the end of the file.
const FILES: [(&str, usize); 8] = [
    ("0.log", 1000),
    ("0.index", 10),
    ("0.timeindex", 6),
    (".snapshot", 5),
    ("partition.metadata", 10),
    ("log-start-offset-checkpoint", 0),
    ("replication-offset-checkpoint", 0),
    ("recovery-point-offset-checkpoint", 0),
];

fn files(folder: &Path, suffix: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).expect("the folder exists").flatten().map(|entry| entry.path());
    let mut paths: Vec<_> = entries.filter(|path| path.to_string_lossy().ends_with(suffix)).collect();
    paths.sort();
    paths
}

/// In a checkpoint, the bit is in the first digit of the partition's offset.
fn flip(data: &Path, suffix: &str, from_end: usize) {
    let is_checkpoint = suffix.ends_with("checkpoint");
    let folder = if is_checkpoint { data.to_owned() } else { data.join("t-0") };
    let length = |path: &PathBuf| path.metadata().expect("it is listed").len();
    let path = files(&folder, suffix).into_iter().max_by_key(length).expect(suffix);
    let mut bytes = std::fs::read(&path).expect("it is listed");
    let position = match is_checkpoint {
        true => bytes.windows(5).position(|text| text == b"\nt 0 ").expect(suffix) + 5,
        false => bytes.len() - from_end,
    };
    bytes[position] ^= 4;
    std::fs::write(path, bytes).expect("the disk is writable");
}

/// Empty while a repair replaces a segment.
fn log(data: &Path) -> Vec<u8> {
    let segments: Result<Vec<_>, _> = files(&data.join("t-0"), ".log").iter().map(std::fs::read).collect();
    segments.unwrap_or_default().concat()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_end_up_equal_after_flipped_bits() {
    let settings = "min.insync.replicas=2\nklamm.scrub.interval.ms=200\nlog.index.interval.bytes=200\n\
                    log.retention.ms=-1\nbroker.session.timeout.ms=3000\n";
    let mut cluster = Cluster::new("damage", settings);
    IDS.iter().for_each(|id| cluster.start(*id));
    cluster.until_all(&IDS).await;
    let mut client = cluster.client(&IDS);
    let topic = NewTopic { name: TOPIC, partitions: 1, replicas: 3, config: Default::default() };
    client.create_topic(&topic).await.expect("the name is unused");
    for id in IDS {
        cluster.until(id, "each broker knows the topic", |metadata| metadata.topics.len() == 1).await;
    }
    let mut next = 0;
    produce(&mut client, &mut next).await;
    for ((suffix, from_end), id) in FILES.into_iter().zip(IDS.into_iter().cycle()) {
        cluster.process(id).stop(Signal::TERM).expect("the broker is running");
        flip(&cluster.data(id), suffix, from_end);
        cluster.start(id);
        produce(&mut client, &mut next).await;
        let began = cluster.now();
        while IDS.iter().any(|id| log(&cluster.data(*id)) != log(&cluster.data(IDS[0]))) {
            assert!(
                cluster.now().since(began) < SOON,
                "{suffix}: the replicas differ; logs in {:?}",
                cluster.path()
            );
            cluster.world.sleep(std::time::Duration::from_millis(50)).await;
        }
        until_all_in_sync(&cluster, &mut client).await;
        let mut numbers = read_all(&mut client).await;
        numbers.dedup(); // the client is not idempotent
        assert_eq!(numbers, (0..next).collect::<Vec<_>>(), "{suffix}");
    }
    assert!(cluster.log(1).contains("a damaged segment is repaired"));
    assert!(cluster.log(3).contains("the checksum of the checkpoint is wrong"));
}
