//! `klamm bench` measures, and leaves nothing behind.

use crate::patient::{Patient, SOON};
use klamm_launcher::{Process, Signal};
use serde_json::Value;
use std::{
    process::Stdio,
    time::{Duration, Instant},
};

#[tokio::test(flavor = "multi_thread")]
async fn runs_compare_settings_and_delete_their_topics() {
    let patient = Patient::running("bench", 1, "").await;
    let cluster = patient.cluster("test");
    let topics = async || cluster.metadata(None).await.unwrap().topics.len();
    let until_topics = async |count| {
        let began = Instant::now();
        while topics().await != count {
            assert!(began.elapsed() < SOON, "there are not {count} topics");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let lines: String =
        (0..1000).map(|number| format!("{number:04}{}\r\n", "the same text ".repeat(64))).collect();
    std::fs::write(patient.folder.join("sample"), format!("\u{feff}{lines}")).unwrap();
    let json = patient.succeed(&[
        "bench",
        "--sample=sample",
        "--mib=1",
        "--seconds=1",
        "--timeout=120",
        "-o",
        "json",
    ]);
    let results: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(results["record_bytes"], 900);
    let runs = results["runs"].as_array().unwrap();
    let count = |change: &str| runs.iter().filter(|run| run["change"] == change).count();
    assert_eq!(["nothing", "batch-size", "compression", "partitions"].map(count), [1, 3, 4, 2]);
    for run in runs {
        let [records, bytes, stored] =
            ["records", "bytes", "stored_bytes"].map(|key| run[key].as_u64().unwrap());
        assert!(records > 0 && bytes == records * 900 && bytes < (1 << 20) + 900, "{run}");
        assert_eq!(stored < bytes, run["compression"] != "none", "{run}");
    }
    until_topics(0).await;

    let refused = patient.command(&["bench", "--record-size=2000000", "--timeout=120"]).output().unwrap();
    assert!(String::from_utf8_lossy(&refused.stderr).contains("MESSAGE_TOO_LARGE"), "{refused:?}");
    until_topics(0).await;

    let mut command = patient.command(&["bench", "--seconds=600", "--record-size=1", "--timeout=120"]);
    let mut bench = Process::spawn(command.stderr(Stdio::null())).unwrap();
    until_topics(1).await;
    assert_eq!(bench.stop(Signal::INT).unwrap().code(), Some(1));
    until_topics(0).await;
}
