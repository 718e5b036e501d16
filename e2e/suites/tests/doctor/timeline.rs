//! The history of brokers: the timeline, past rates, and the writers of topics.

use crate::patient::{Patient, SOON, UNWRAPPED, broker_only, voter, write};
use klamm_client::{Login, Mechanism};
use klamm_launcher::{Member, Signal};
use klamm_observer::history::{past_rates, writers};
use klamm_protocol::{CreateTopicsRequest, create_topics_request::CreatableTopic};
use klamm_sdk::{Cluster, ProducerSettings};
use serde_json::Value;
use std::time::{Duration, Instant};

const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required password=\"tea\"";

/// Starts broker 1 and the dedicated controller 2, to which the broker is anonymous. Ann is a super user.
fn start(name: &str) -> Patient {
    let members = vec![broker_only(1), Member { clients: None, ..voter(2) }];
    let settings = format!(
        "super.users=User:ann;User:ANONYMOUS\n\
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
         listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT\n\
         sasl.enabled.mechanisms=PLAIN\nsasl.mechanism.inter.broker.protocol=PLAIN\n\
         listener.name.plaintext.plain.sasl.jaas.config={MODULE} username=\"ann\" user_ann=\"tea\" user_bob=\"tea\";"
    );
    let patient = Patient::with_members(name, members, &settings, UNWRAPPED);

    for user in ["ann", "bob"] {
        let login = format!("sasl.mechanism=PLAIN\nsasl.jaas.config={MODULE} username=\"{user}\";");
        std::fs::write(patient.folder.join(user), format!("security.protocol=SASL_PLAINTEXT\n{login}"))
            .unwrap();
    }

    until_shown(&patient, "ann", &["Broker 1 was unfenced"]);
    for command in [
        "topics create orders --partitions 1",
        "topics create wages --partitions 1",
        "acls add --allow-principal=bob --topic orders --operation Describe",
    ] {
        run(&patient, "ann", command).unwrap();
    }
    patient
}

fn run(patient: &Patient, user: &str, command: &str) -> Result<String, String> {
    let mut command = patient.command(&Vec::from_iter(command.split(' ')));
    let output = command.args(["--command-config", user]).output().unwrap();

    let text = |bytes| String::from_utf8(bytes).unwrap();
    if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
}

fn client(patient: &Patient, user: &str) -> Cluster {
    patient.cluster_as("shop", Some(Login::password(Mechanism::Plain, user, "tea")))
}

/// Returns a line for each event and each gap, as soon as they have all these texts.
fn until_shown(patient: &Patient, user: &str, expected: &[&str]) -> String {
    let began = Instant::now();
    loop {
        let shown = run(patient, user, "timeline -o json").map_or_else(|error| error, |json| lines(&json));
        let missing = expected.iter().find(|text| !shown.contains(**text));
        if missing.is_none() {
            return shown;
        }

        assert!(began.elapsed() < SOON, "no {missing:?} in {shown}");
        std::thread::sleep(Duration::from_millis(200));
    }
}

fn lines(json: &str) -> String {
    let timeline: Value = serde_json::from_str(json).unwrap();
    let line = |event: &Value| {
        ["time", "principal", "message"].map(|key| event[key].as_str().unwrap_or("-")).join(" ")
    };

    let events = timeline["events"].as_array().unwrap().iter().map(line);
    let gaps = timeline["gaps"].as_array().unwrap().iter().map(Value::to_string);
    Vec::from_iter(events.chain(gaps)).join("\n")
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_keep_their_principal_through_crashes_and_restarts() {
    let mut patient = start("timeline");
    assert!(run(&patient, "bob", "timeline").unwrap_err().contains("Describe on the cluster"));
    run(&patient, "bob", "topics create refused").unwrap_err();

    let topic = CreatableTopic {
        name: "tried".into(),
        num_partitions: 1,
        replication_factor: 1,
        ..Default::default()
    };
    let request = CreateTopicsRequest { topics: vec![topic], validate_only: true, ..Default::default() };
    assert_eq!(client(&patient, "ann").ask(&request).await.unwrap().topics[0].error_code, 0);

    std::fs::write(patient.folder.join("password"), "hunter22").unwrap();
    for command in [
        "topics alter orders --set retention.ms=777777",
        "cluster config --set custom.thing=hunter22",
        "users set carl --password-file=password",
        "quotas set --user carl producer_byte_rate=1024",
        "acls add --allow-principal=bob --cluster --operation Describe",
        "acls add --allow-principal=carl --group g --operation Read",
        "acls delete --principal=carl",
        "topics delete wages",
    ] {
        run(&patient, "ann", command).unwrap();
    }

    let expected = [
        "- Node 2 was elected as the active controller",
        "User:ann Topic orders was created with 1 partition",
        "User:ann Topic orders: retention.ms was set to 777777",
        "User:ann All brokers: custom.thing was set (the value is hidden)",
        "password of user carl was set",
        "User:ann Quota producer_byte_rate of user carl was set to 1024",
        "User:ann ACL deleted: Allow User:carl from host * to Read on Group g (Literal)",
        "User:ann Topic wages was deleted",
        "User:ann DeleteTopics Topic:wages from 127.0.0.1 succeeded",
        "User:bob CreateTopics Topic:refused from 127.0.0.1 was denied: needs Create",
    ];
    let before = until_shown(&patient, "ann", &expected);
    assert!(
        !["refused was created", "tried", "hunter22", "missing"].iter().any(|text| before.contains(text)),
        "{before}"
    );

    let of_bob = until_shown(&patient, "bob", &expected[..2]);
    assert!(!["wages", "retention", "Quota", "denied"].iter().any(|text| of_bob.contains(text)), "{of_bob}");

    patient.nodes[1].stop(Signal::KILL).unwrap();
    until_shown(&patient, "ann", &[&expected[..], &["Events of controller 2 may be missing"]].concat());

    patient.nodes[0].stop(Signal::TERM).unwrap();
    patient.nodes.iter_mut().for_each(|node| node.start().unwrap());
    let after =
        until_shown(&patient, "ann", &["Node 1 shut down cleanly", "run of node 2 recorded no shutdown"]);

    let of_ann =
        |all: &str| Vec::from_iter(all.lines().filter(|line| line.contains("User:ann")).map(String::from));
    assert_eq!(of_ann(&after), of_ann(&before));
    assert!(!after.contains("run of node 1"), "{after}");
}

#[tokio::test(flavor = "multi_thread")]
async fn rates_and_writers_are_remembered_for_those_who_may_see_them() {
    let patient = start("rates");
    let [ann, bob] = ["ann", "bob"].map(|user| client(&patient, user));
    write(&ann, ProducerSettings::default(), "wages", 1, 100, b"x").await;

    let has_traffic = async |cluster, topic| {
        let past = past_rates(cluster, topic, Duration::from_secs(120), SOON).await;
        past.points.iter().any(|(_, [_, _, records_in, _])| *records_in > 0.0)
    };
    let began = Instant::now();
    while !has_traffic(&ann, None).await {
        assert!(began.elapsed() < SOON);
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    assert!(has_traffic(&ann, Some("wages")).await && !has_traffic(&ann, Some("orders")).await);
    assert!(!has_traffic(&bob, Some("wages")).await && !has_traffic(&bob, None).await);

    write(&ann, ProducerSettings::default(), "orders", 1, 1, b"x").await;
    let seen_by = async |cluster| {
        let all = writers(cluster, SOON).await.all;
        Vec::from_iter(all.iter().map(|one| format!("{} {} {}", one.client.user, one.client.id, one.topic)))
    };
    assert_eq!(seen_by(&ann).await, ["ann shop orders", "ann shop wages"]);
    assert!(seen_by(&bob).await.is_empty());

    run(&patient, "ann", "acls add --allow-principal=bob --cluster --operation Describe").unwrap();
    until_shown(&patient, "bob", &["ACL created"]);
    assert_eq!(seen_by(&bob).await, ["ann shop orders"]);
}
