//! Ways around the access control: a restore that revives a user, and a worker that answers anybody.

use crate::patient::{Expected, Patient, create, eventually, with_client_listener};
use klamm_advice::Severity;
use klamm_launcher::{Process, Signal, unused_address};
use klamm_tools::shell;
use std::{fs, process::Command};

pub const REVIVED: Expected = &[("restore-revived-access", "")];
pub const WORKER: Expected = &[("worker-open", "")];

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_brings_a_deleted_user_back() {
    // Each stop ends with a restore point, so the time of the second start has the user.
    let wrapper = r#"date -u +%FT%T.%3NZ > started; exec "$@""#;
    let mut source =
        Patient::start("revoking", 1, "klamm.bucket.url=FOLDER/lake\nklamm.backup.interval.ms=500", wrapper);
    source.until_serving().await;
    create(&source.cluster("test"), "orders", 1, 1, &[]).await;
    source.succeed(&["users", "set", "leaked"]);
    let hold = async || source.command(&["backup", "hold"]).output().unwrap().status.success();
    eventually("the backup has begun", hold).await;

    source.nodes[0].stop(Signal::TERM).unwrap();
    source.nodes[0].start().unwrap();
    source.until_serving().await;
    source.succeed(&["users", "delete", "leaked"]);
    source.nodes[0].stop(Signal::TERM).unwrap();

    let home = source.folder.join("1");
    let time = fs::read_to_string(home.join("started")).unwrap();
    let settings = format!("klamm.restore.url={}/lake\nklamm.restore.time={time}", home.display());
    let patient = Patient::running("revived", 1, &settings).await;
    assert!(patient.until_found(0, REVIVED).to_string().contains("user leaked was deleted later"));

    patient.succeed(&["users", "delete", "leaked"]);
    patient.until_clear_of(REVIVED);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_with_a_password_answers_anybody() {
    shell::build(&["--bin", "klamm-worker"]).unwrap();
    let module = "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required";
    let settings =
        format!("sasl.enabled.mechanisms=PLAIN\nlistener.name.clients.plain.{module} user_ann=\"tea\";");
    let address = unused_address().unwrap();
    let patient =
        Patient::start("open-worker", 1, &settings, &with_client_listener(&address, "SASL_PLAINTEXT"));
    patient.until_serving().await;

    let settings = format!(
        "bootstrap.servers={address}\nlisteners=http://{}\noffset.storage.file.filename=offsets\n\
         key.converter=StringConverter\nvalue.converter=StringConverter\nsecurity.protocol=SASL_PLAINTEXT\n\
         sasl.mechanism=PLAIN\n{module} username=\"ann\" password=\"tea\";\n",
        patient.worker
    );
    fs::write(patient.folder.join("worker.properties"), settings).unwrap();
    let mut command = Command::new(shell::program("debug", "klamm-worker"));
    let _worker = Process::spawn(command.arg("worker.properties").current_dir(&patient.folder)).unwrap();

    patient.prometheus().until_alert(WORKER[0].0, Severity::Warning);
    let advice = patient.succeed(&["doctor", "--seconds=0", "--connect", &patient.worker, "-o", "json"]);
    assert!(advice.contains("answers anybody"), "{advice}");
}
