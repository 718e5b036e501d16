//! Traffic between racks, and a replication bucket that fails.

use crate::patient::{Expected, Patient, create, write};
use klamm_sdk::{ProducerSettings, Reader, ReaderSettings};
use klamm_types::{Offset, PartitionIndex};

pub const COSTLY: Expected =
    &[("replication-bucket", "1"), ("batches-too-small-for-bucket", "java"), ("cross-zone-traffic", "logs")];

#[tokio::test(flavor = "multi_thread")]
async fn records_cross_racks() {
    // No directory can be created below a file.
    let settings = "klamm.replication.bucket.url=/dev/null/transit\nklamm.replication.bucket.min.bytes=1";
    let wrapper = r#"echo "broker.rack=rack-${PWD##*/}" >> broker.properties; exec "$@""#;
    let patient = Patient::start("racks", 2, settings, wrapper);
    patient.until_serving().await;
    create(&patient.cluster("admin"), "logs", 4, 2, &[("klamm.replication.transport", "bucket")]).await;
    patient.assert_none_of(&COSTLY[1..]);

    let java = ProducerSettings { batch_bytes: 16 << 10, ..ProducerSettings::default() };
    write(&patient.cluster("java"), java, "logs", 4, 500, &[7; 1000]).await;

    let cluster = patient.cluster("rackless");
    let reading = tokio::spawn(async move {
        loop {
            let mut reader = Reader::new(&cluster, ReaderSettings::default());
            reader.assign(("logs".into(), PartitionIndex(0)), Offset(0), Some(Offset(500)));
            while !reader.is_finished() {
                reader.next().await.unwrap();
            }
        }
    });

    patient.until_found(6, COSTLY);
    reading.abort();
}
