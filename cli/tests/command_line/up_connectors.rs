//! Connectors and tables of `klamm up` that wait, come from several files, or lose their worker.

use super::{
    Home, unused_port,
    up::{has_ended, wait_for},
    up_changes::{has, reader, resource, rest},
};
use serde_json::json;
use std::{fs, net::TcpStream, process::Command};

fn start(name: &str) -> (Home, u16) {
    let port = unused_port().unwrap();
    (Home::start_with(name, &format!(" --no-registry --connect-port {port}")), port)
}

#[test]
fn connectors_that_wait_are_named_and_are_no_error() {
    let (home, _) = start("waiting");
    let url = format!("jdbc:mysql://127.0.0.1:{}/x", unused_port().unwrap());
    let database = format!("class: JdbcSinkConnector, config: {{topics: lines, connection.url: '{url}'}}");
    let sink = "class: FileStreamSink, config: {topics: missing}";
    let connectors = [
        resource("Connector", "database", &database),
        resource("Connector", "later", sink),
        reader("Running", "1"),
    ];

    let notes = home.apply("", &[&connectors.concat()], 0);
    for name in ["database", "later", "reader"] {
        has(&notes, &format!("Connector {name} waits: "));
    }
    has(&notes, "cannot connect to 127.0.0.1");

    let failing =
        resource("Connector", "failing", "class: FileStreamSink, config: {topics: lines, file: no/out}");
    has(&home.apply("", &[&failing], 1), "Connector failing does not run: ");
}

#[test]
fn another_file_removes_no_connector() {
    let (home, port) = start("two-files");
    let topic = resource("Topic", "extra", "");
    home.write("own.yaml", &reader("Paused", "1"));
    home.write("other.yaml", &topic);
    home.up(" -f own.yaml", "", 0);

    home.up(" -f other.yaml", "", 0);
    assert_eq!(rest(port, "GET /connectors", ""), json!(["reader"]));

    let listed = home.json(&format!("connect list --url 127.0.0.1:{port}"));
    assert_eq!([&listed[0]["connector"], &listed[0]["state"]], ["reader", "PAUSED"]);
    has(&home.fail("connect create reader", b""), "create is neither a command nor a file");

    let connect = |words: &str| format!("connect {words} --url 127.0.0.1:{port}");
    for (verb, state) in [("resume", "RUNNING"), ("pause", "PAUSED")] {
        home.succeed(&connect(&format!("{verb} reader")), b"");
        assert_eq!(home.json(&connect("list"))[0]["state"], state);
    }
    has(&home.succeed(&connect("restart reader"), b""), "restart of connector reader requested");
    has(&home.fail(&connect("pause writer"), b""), "there is no connector writer");
    home.succeed("down", b"");
    home.up(&format!(" -f other.yaml --no-registry --connect-port {port}"), "", 0);
    assert_eq!(rest(port, "GET /connectors", ""), json!(["reader"]));

    home.write("own.yaml", &topic);
    has(&home.up(" -f ./own.yaml", "", 0), "connector reader removed");
}

#[test]
fn a_table_stays_in_its_place_when_a_bucket_comes() {
    let (home, port) = start("late-bucket");
    let old = resource("Topic", "old", "table: {format: Delta}");
    home.apply("", &[&old], 0);
    home.succeed("produce old", b"{\"id\":1}\n");
    wait_for("the row", || rest(port, "GET /tables/small-table-old", "")["rows"] == 1);

    let both = home.file("", &[&old, &old.replace("old", "new")]);
    for options in [" -f - --bucket lake", " -f -"] {
        let notes = home.up(options, &both, 0);
        has(&notes, "small/tables/old, where it stays");
        has(&notes, "lake/tables/new");
    }
    has(&rest(port, "GET /tables/small-table-old", "")["location"].to_string(), "small/tables/old");
}

#[test]
fn a_worker_returns_after_a_crash_and_stops_on_request() {
    let (home, port) = start("lost-worker");
    let listens = || TcpStream::connect(("127.0.0.1", port)).is_ok();
    let kill = |script: &str| {
        let file = fs::read_to_string(home.path.join(".klamm/small/connect.pid")).unwrap();
        let pid = file.split(' ').next().unwrap();
        assert!(Command::new("sh").args(["-c", script, pid]).status().unwrap().success());
        wait_for("the end of the process", || has_ended(pid));
    };
    home.apply("", &[&reader("Paused", "1")], 0);

    kill("kill -9 -$0");
    wait_for("the end of the worker", || !listens());
    has(&home.up("", "", 0), "REST API or the console are lost");
    assert!(listens() && !home.path.join(".klamm/quickstart").exists());

    let topic = resource("Topic", "lines", "");
    home.up(" -f - --no-connect", &topic, 0);
    assert!(!listens());
    has(&home.up(&format!(" -f - --connect-port {port}"), &topic, 0), "Connector reader is paused");

    kill("kill -9 $0");
    home.succeed("down", b"");
    wait_for("the end of the worker", || !listens());
}
