//! Brokers with bad disks, few files and too little of a processor.

use crate::patient::{Expected, Patient, create};
use klamm_launcher::{Process, Signal};
use klamm_sdk::NewTopic;
use std::process::Command;

pub const STORAGE: Expected = &[("disk-space", "1"), ("disk-offline", "1")];
pub const PROCESS: Expected = &[("slow-disk", "1"), ("open-files", "1"), ("swapping", "1")];
pub const STARVED: Expected = &[("cpu-wait", "1")];
pub const LETTER_CASE: Expected = &[("topic-name-clash", "1")];
pub const LOADING: Expected = &[("logs-loading", "1")];

#[tokio::test(flavor = "multi_thread")]
async fn one_disk_is_small_and_one_is_gone() {
    let wrapper = r#"exec unshare -Urm sh -ec 'cp -r data seed; mount -t tmpfs -o size=48m none data; cp -r seed/. data
                     exec "$@"' sh "$@""#;
    let patient = Patient::start("storage", 1, "log.dirs=FOLDER/data,FOLDER/second", wrapper);
    patient.until_serving().await;
    patient.assert_none_of(&STORAGE[1..]);
    std::fs::rename(patient.folder.join("1/second"), patient.folder.join("1/gone")).unwrap();
    let advice = patient.until_found(0, STORAGE).to_string();
    assert!(advice.contains("of 48.0 MiB free") && advice.contains("/second has failed"), "{advice}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disk_has_free_bytes_and_no_inodes() {
    let wrapper = r#"exec unshare -Urm sh -ec 'cp -r data seed; mount -t tmpfs -o size=1g,nr_inodes=80 none data
                     cp -r seed/. data; exec "$@"' sh "$@""#;
    let patient = Patient::start("inodes", 1, "", wrapper);
    patient.until_serving().await;
    patient.assert_none_of(&STORAGE[..1]);

    create(&patient.cluster("test"), "wide", 40, 1, &[]).await;
    let advice = patient.until_found(0, &STORAGE[..1]).to_string();
    assert!(advice.contains("df -i"), "{advice}");
}

/// Strace delays each fsync. Swap would change the whole machine, so a file stands in for the kernel's status of the
/// process.
#[tokio::test(flavor = "multi_thread")]
async fn syncs_are_slow_files_few_and_memory_swapped() {
    let wrapper = r#"ulimit -n 300; printf 'VmRSS:\t    8192 kB\nVmSwap:\t    4096 kB\n' > status
        exec unshare -Urm sh -ec 'mount --bind status /proc/$$/status
            exec strace -D -f --seccomp-bpf -o /dev/null -e trace=fsync,fdatasync \
                -e inject=fsync,fdatasync:delay_exit=70000 "$@"' sh "$@""#;
    let patient = Patient::start("process", 1, "", wrapper);
    patient.until_serving().await;
    patient.assert_none_of(&PROCESS[1..2]);
    create(&patient.cluster("test"), "wide", 26, 1, &[]).await;
    let advice = patient.until_found(0, PROCESS).to_string();
    assert!(advice.contains("its limit is 300") && advice.contains("4.0 MiB of its memory"), "{advice}");
}

#[tokio::test(flavor = "multi_thread")]
async fn another_program_takes_the_processor() {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let allowed = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:")).unwrap();
    let core = allowed.trim().split(['-', ',']).next().unwrap();
    let patient = Patient::start("starved", 1, "", &format!(r#"exec taskset -c {core} nice -n 10 "$@""#));
    patient.until_serving().await;
    let _other =
        Process::spawn(Command::new("taskset").args(["-c", core, "sh", "-c", "while :; do :; done"]))
            .unwrap();
    for _ in 0..4 {
        let cluster = patient.cluster("test");
        tokio::spawn(async move { while cluster.metadata(None).await.is_ok() {} });
    }
    patient.until_found(6, STARVED);
}

/// A broker that finds `META.PROPERTIES` takes its file system for one that ignores case.
#[tokio::test(flavor = "multi_thread")]
async fn another_spelling_has_the_directory_of_a_topic() {
    let patient = Patient::start("letter-case", 1, "", r#"touch data/META.PROPERTIES; exec "$@""#);
    patient.until_serving().await;
    patient.assert_none_of(LETTER_CASE);

    std::fs::create_dir(patient.folder.join("1/data/Orders-0")).unwrap();
    let topic = NewTopic { name: "orders".into(), partitions: 1, replicas: 1, config: Default::default() };
    patient.cluster("test").create_topic(&topic).await.unwrap();
    patient.until_found(0, LETTER_CASE);
}

/// At the second start, strace delays the listing of each log's directory.
#[tokio::test(flavor = "multi_thread")]
async fn a_broker_serves_while_its_logs_load() {
    let wrapper = r#"[ -d data/wide-0 ] || exec "$@"
        exec strace -D -f --seccomp-bpf -o /dev/null -e trace=getdents64 \
            -e inject=getdents64:delay_exit=100000 "$@""#;
    let mut patient = Patient::start("loading", 1, "", wrapper);
    patient.until_serving().await;
    create(&patient.cluster("test"), "wide", 3000, 1, &[]).await;
    patient.assert_none_of(LOADING);

    patient.nodes[0].stop(Signal::TERM).unwrap();
    patient.nodes[0].start().unwrap();
    patient.until_serving().await;
    patient.until_found(0, LOADING);
}
