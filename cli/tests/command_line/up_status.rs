//! The commands that find the cluster of `klamm up` by its directory.

use super::{
    Home, unused_port,
    up::wait_for,
    up_changes::{has, reader, resource},
};
use serde_json::{Value, json};
use std::{
    fs,
    io::{BufRead, BufReader},
};

fn part(home: &Home, name: &str) -> Value {
    home.json("status")[0]["parts"]
        .as_array()
        .unwrap()
        .iter()
        .find(|part| part["name"] == name)
        .unwrap()
        .clone()
}

fn start(name: &str) -> (Home, u16) {
    let port = unused_port().unwrap();
    (Home::start_with(name, &format!(" --no-registry --connect-port {port}")), port)
}

#[test]
fn status_and_logs_show_the_processes_and_connectors() {
    let (home, port) = start("status");
    let mut follower = home.command("logs --follow -n 0").spawn().unwrap();
    home.write("in.txt", "a");
    home.apply("", &[&reader("Running", "1")], 0);

    let broker = part(&home, "broker-0");
    assert_eq!((&broker["where"], broker["pid"].to_string()), (&json!(home.address), home.pid("0")));
    assert_eq!(part(&home, "connect")["where"], format!("http://localhost:{port}"));
    let connector = part(&home, "reader");
    assert_eq!([&connector["state"], &connector["where"]], ["running", "connect"]);

    let mut lines = BufReader::new(follower.stdout.take().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().starts_with("connect  | ")));
    drop(lines);
    assert!(follower.wait().unwrap().success());

    let own = home.succeed("logs reader", b"");
    assert!(!own.is_empty() && own.lines().all(|line| line.contains("reader")), "{own}");
    has(&home.fail("logs nobody", b""), "one of broker-0, connect");

    home.succeed("down", b"");
    has(&home.fail("status", b""), "no cluster is running");
    assert_eq!(home.succeed("logs 0 -n 2", b"").lines().count(), 2);
}

#[test]
fn a_connector_is_stopped_rewound_and_deleted_without_an_address() {
    let (home, _) = start("rewind");
    fs::write(home.path.join("in.txt"), "a\n").unwrap();
    let sink = "class: FileStreamSink, config: {topics: lines, file: out, value.converter: StringConverter}";
    let connectors = [reader("Running", "1"), resource("Connector", "writer", sink)];
    home.apply("connect: {native: {config: {offset.flush.interval.ms: 100}}}", &[&connectors.concat()], 0);

    let offsets = |name: &str| home.json(&format!("connect offsets {name}"));
    let has_copies = |count: usize| {
        wait_for("the records", || fs::read_to_string(home.path.join("out")).unwrap() == "a\n".repeat(count));
    };
    has_copies(1);
    wait_for("the offsets", || offsets("writer").to_string().contains(r#""kafka_offset":1"#));

    let before = offsets("writer");
    has(&home.succeed("connect offsets writer --to 1h", b""), r#"{"kafka_offset":0}"#);
    assert_eq!(offsets("writer"), before, "only --execute changes them");
    home.succeed("connect offsets writer --to 1h --execute", b"");
    has_copies(2);

    let other = Home::start_with("rewind-other", " --no-registry");
    has(
        &home.fail(&format!("connect offsets writer --to end -b {}", other.address), b""),
        "the worker's cluster",
    );
    has(&home.fail("connect offsets reader --to start", b""), "reader is a source");

    home.succeed("connect stop reader", b"");
    let saved = offsets("reader");
    home.succeed("connect offsets reader --reset --execute", b"");
    assert_eq!(
        (offsets("reader"), &part(&home, "reader")["state"]),
        (json!({"offsets": []}), &json!("stopped"))
    );
    home.succeed("connect offsets reader --set - --execute", saved.to_string().as_bytes());
    assert_eq!(offsets("reader"), saved);

    home.succeed("connect delete reader", b"");
    assert!(!home.succeed("connect status", b"").contains("reader"));
    assert_eq!(part(&home, "reader")["state"], "failed", "the manifest still has it");
}

#[test]
fn settings_in_milliseconds_take_durations() {
    let home = Home::start_with("durations", " --no-registry --set log.retention.ms=30d");
    has(&home.succeed("cluster config --broker 0", b""), "2592000000");
    home.succeed("topics create week -c retention.ms=7d", b"");
    has(&home.succeed("topics describe week", b""), "604800000");

    let output = home.run("topics alter week --set retention.ms=7", b"");
    has(&String::from_utf8_lossy(&output.stderr), "keeps data for 7 milliseconds");
}
