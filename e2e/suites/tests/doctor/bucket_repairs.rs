//! The bucket loses objects, and the only replica its log.

use crate::patient::{Expected, Patient, create, eventually, write};
use klamm_launcher::Signal;
use klamm_sdk::ProducerSettings;
use std::{
    fs,
    path::{Path, PathBuf},
};

pub const REPLACED: Expected = &[("bucket-objects-replaced", "1")];
pub const WAITING: Expected = &[("log-waits-for-bucket", "1")];
pub const RECOVERED: Expected = &[("last-replica-lost", "1")];
pub const LOST: Expected = &[("bucket-objects-lost", "1")];

fn objects(folder: &Path) -> Vec<PathBuf> {
    if folder.extension().is_some_and(|kind| kind == "records") {
        return vec![folder.to_owned()];
    }

    fs::read_dir(folder).into_iter().flatten().flatten().flat_map(|entry| objects(&entry.path())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn long_test_of_repairs_with_the_bucket() {
    let settings = "klamm.bucket.url=FOLDER/lake\nklamm.backup.interval.ms=500\n\
        klamm.bucket.archive.interval.ms=1000\nklamm.bucket.scrub.interval.ms=1000";
    let mut patient = Patient::running("bucket-repairs", 1, settings).await;
    let lake = patient.folder.join("1/lake");
    let moved = patient.folder.join("moved");
    let lose_objects = || objects(&lake).iter().for_each(|path| fs::remove_file(path).unwrap());

    let cluster = patient.cluster("test");
    create(&cluster, "orders", 1, 1, &[("remote.storage.enable", "true")]).await;
    write(&cluster, ProducerSettings::default(), "orders", 1, 1, b"v").await;
    eventually("the record has an object", async || !objects(&lake).is_empty()).await;
    for expected in [REPLACED, WAITING, RECOVERED, LOST] {
        patient.until_clear_of(expected);
    }

    lose_objects();
    patient.until_found(0, REPLACED);
    eventually("the object is replaced", async || !objects(&lake).is_empty()).await;

    patient.nodes[0].stop(Signal::TERM).unwrap();
    fs::remove_dir_all(patient.folder.join("1/data/orders-0")).unwrap();
    fs::rename(&lake, &moved).unwrap();
    patient.nodes[0].start().unwrap();
    patient.until_serving().await;
    patient.until_found(0, WAITING);

    fs::rename(&moved, &lake).unwrap();
    patient.until_found(0, RECOVERED);
    patient.until_clear_of(WAITING);

    lose_objects();
    patient.until_found(0, LOST);
}
