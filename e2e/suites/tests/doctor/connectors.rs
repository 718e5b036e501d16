//! Connectors and tables that drop records or change values, as the doctor and the worker's `klamm_health` show them.

use crate::patient::{Expected, Patient, SOON, create, findings, write};
use klamm_advice::Severity;
use klamm_launcher::Process;
use klamm_sdk::ProducerSettings;
use klamm_tools::shell;
use klamm_types::{Offset, PartitionIndex};
use serde_json::{Value, json};
use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    process::Command,
    time::{Duration, Instant},
};

pub const CONNECTOR: Expected = &[("connector-dropping-records", "sink")];
pub const TABLE: Expected = &[("table-dropping-records", "sink")];
pub const OVERFLOWS: Expected = &[("connector-changing-values", "source")];
pub const AHEAD: Expected = &[("connector-needs-attention", "sink")];
pub const MISFITS: Expected = &[("table-changing-values", "sink")];
pub const MISSPELLED: Expected = &[("table-needs-attention", "sink")];

const GOOD: &[u8] = br#"{"id":1}"#;
const BAD: &[u8] = b"no JSON";

/// A broker with the topic `rows`, and a distributed worker.
struct Pipeline {
    _worker: Process,
    address: String,
    patient: Patient,
}

impl Pipeline {
    async fn start(name: &str) -> Self {
        shell::build(&["--bin", "klamm-worker"]).unwrap();
        let patient = Patient::running(name, 1, "").await;
        create(&patient.cluster("test"), "rows", 1, 1, &[]).await;

        let address = patient.worker.clone();
        let settings = format!(
            "bootstrap.servers={}\nlisteners=http://{address}\ngroup.id=workers\nsession.timeout.ms=60000\n\
             config.storage.topic=configs\noffset.storage.topic=offsets\nstatus.storage.topic=statuses\n\
             key.converter=StringConverter\nvalue.converter=JsonConverter\nvalue.converter.schemas.enable=false\n",
            patient.address
        );
        fs::write(patient.folder.join("worker.properties"), settings).unwrap();
        let mut command = Command::new(shell::program("debug", "klamm-worker"));
        let worker = Process::spawn(command.arg("worker.properties").current_dir(&patient.folder)).unwrap();

        let pipeline = Self { _worker: worker, address, patient };
        pipeline.until_has("/health", "The worker is ready.");
        pipeline
    }

    fn call(&self, request: &str, body: &str) -> std::io::Result<String> {
        let mut stream = TcpStream::connect(&self.address)?;
        let headers =
            format!("host: localhost\r\ncontent-type: application/json\r\ncontent-length: {}", body.len());
        stream.write_all(format!("{request} HTTP/1.0\r\n{headers}\r\n\r\n{body}").as_bytes())?;

        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        Ok(response)
    }

    fn change(&self, request: &str, body: &str) {
        let response = self.call(request, body).unwrap();
        assert!(response.starts_with("HTTP/1.0 2"), "{response}");
    }

    fn until_has(&self, path: &str, text: &str) {
        let began = Instant::now();
        loop {
            let response = self.call(&format!("GET {path}"), "");
            if response.as_ref().is_ok_and(|response| response.contains(text)) {
                return;
            }
            assert!(began.elapsed() < SOON, "no {text} in {response:?}");
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    async fn write(&self, count: usize, value: &[u8]) {
        write(&self.patient.cluster("test"), ProducerSettings::default(), "rows", 1, count, value).await;
    }

    async fn delete_before(&self, offset: i64) {
        let before = [(("rows".into(), PartitionIndex(0)), Offset(offset))].into();
        self.patient.cluster("test").delete_records(&before).await.unwrap();
    }

    /// Waits for the metric, and compares the doctor with it. `None` means that the check passes.
    fn check(&self, expected: Expected, evidence: Option<&str>) {
        let (rule, subject) = expected[0];
        let value = u8::from(evidence.is_some());
        self.until_has("/metrics", &format!("klamm_health{{check=\"{rule}\",severity=\"warning\"}} {value}"));
        if let Some(evidence) = evidence {
            let state = if rule.ends_with("dropping-records") { "drops records" } else { "needs attention" };
            let trace = format!("\"trace\":\"the task {state}: {evidence}");
            self.until_has(&format!("/connectors/{subject}/status"), &trace);
        }

        let connect = format!("--connect=http://{}", self.address);
        let output =
            self.patient.succeed(&["doctor", "--seconds=0", "--timeout=120", &connect, "-o", "json"]);
        let advice: Value = serde_json::from_str(&output).unwrap();
        let found: Vec<_> =
            findings(&advice).into_iter().filter(|one| one.1 == subject).map(|one| one.0).collect();
        assert_eq!(found, Vec::from_iter(evidence.map(|_| rule)), "{advice:#}");

        if let Some(evidence) = evidence {
            self.patient.prometheus().until_alert(rule, Severity::Warning);
            assert_eq!(advice["health"]["status"], "degraded");
            assert!(advice["health"]["summary"].as_str().unwrap().contains(evidence), "{advice:#}");
        }
    }
}

async fn check_losses(pipeline: &Pipeline, config: Value, expected: Expected) {
    // Neither the records that expired before the connector existed, nor one dead letter, are a fault.
    pipeline.write(1005, GOOD).await;
    pipeline.delete_before(5).await;
    pipeline.write(1, BAD).await;
    pipeline.change("PUT /connectors/sink/config", &config.to_string());
    pipeline.until_has("/connectors/sink/status", r#""rejected":1,"#);
    pipeline.check(expected, None);

    pipeline.write(499, BAD).await;
    pipeline.check(expected, Some("500 of the last 1500 were rejected ("));
    pipeline.write(4000, GOOD).await;
    pipeline.until_has("/connectors/sink/status", r#""delivered":5000,"#);
    pipeline.check(expected, None);

    pipeline.change("PUT /connectors/sink/pause", "");
    pipeline.until_has("/connectors/sink/tasks/0/status", "PAUSED");
    pipeline.write(30, GOOD).await;
    pipeline.delete_before(5525).await;
    pipeline.change("PUT /connectors/sink/resume", "");
    pipeline.check(expected, Some("retention deleted 20 unread offsets (offsets 5505 to 5524 of rows-0)"));

    pipeline.change("POST /connectors/sink/tasks/0/restart", "");
    pipeline.check(expected, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn long_test_of_a_connector_that_drops_records() {
    let pipeline = Pipeline::start("dropping-connector").await;
    let config = json!({
        "connector.class": "FileStreamSink",
        "topics": "rows",
        "file": "out",
        "errors.tolerance": "all",
        "errors.deadletterqueue.topic.name": "dead",
    });
    check_losses(&pipeline, config, CONNECTOR).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_test_of_a_table_that_drops_records() {
    let pipeline = Pipeline::start("dropping-table").await;
    let config = json!({
        "connector.class": "klamm.TableSink",
        "topics": "rows",
        "table.bucket.url": pipeline.patient.folder.join("lake"),
    });
    check_losses(&pipeline, config, TABLE).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn long_test_of_a_table_whose_values_miss_their_column() {
    let pipeline = Pipeline::start("misfit-table").await;
    let mut config = json!({
        "connector.class": "klamm.TableSink",
        "topics": "rows",
        "table.bucket.url": pipeline.patient.folder.join("lake"),
        "table.commit.interval.ms": 1000,
    });
    pipeline.write(1, br#"{"price":0.5}"#).await;
    pipeline.write(2, br#"{"price":0.10000000000000000001}"#).await;
    pipeline.change("PUT /connectors/sink/config", &config.to_string());
    pipeline.check(MISFITS, Some("2 values of rows.price did not fit (rounded)"));

    config["table.column.types"] = "prise:string".into();
    config["schema.changes.reviewed"] = 1.into();
    pipeline.change("PUT /connectors/sink/config", &config.to_string());
    pipeline.write(1, br#"{"price":1}"#).await;
    pipeline.check(MISSPELLED, Some("table.column.types names `prise`"));
}

#[tokio::test(flavor = "multi_thread")]
async fn long_test_of_a_connector_that_changes_values() {
    let pipeline = Pipeline::start("cast-connector").await;
    fs::write(pipeline.patient.folder.join("in"), "300\n400\n").unwrap();
    let config = json!({
        "connector.class": "FileStreamSource",
        "file": "in",
        "topic": "rows",
        "transforms": "a,b",
        "transforms.a.type": "Cast$Value",
        "transforms.a.spec": "int32",
        "transforms.b.type": "Cast$Value",
        "transforms.b.spec": "int8",
    });

    pipeline.change("PUT /connectors/source/config", &config.to_string());
    pipeline.check(OVERFLOWS, Some("2 values of rows did not fit (overflow)"));
}

#[tokio::test(flavor = "multi_thread")]
async fn long_test_of_a_sink_that_is_ahead_of_its_topic() {
    let pipeline = Pipeline::start("ahead-connector").await;
    let offsets = [(("rows".into(), PartitionIndex(0)), Offset(1000))].into();
    pipeline.patient.cluster("test").set_group_offsets(&"connect-sink".into(), &offsets).await.unwrap();

    let config = json!({"connector.class": "FileStreamSink", "topics": "rows", "file": "out"});
    pipeline.change("PUT /connectors/sink/config", &config.to_string());
    pipeline.check(AHEAD, Some("rows-0 was cut at an unknown offset before 1000"));
}
