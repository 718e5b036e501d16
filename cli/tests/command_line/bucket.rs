//! `klamm up` with a bucket, tables and Connectors.

use super::{Home, unused_port, up::wait_for};
use serde_json::Value;
use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
};

impl Home {
    /// Stops the cluster, and gives its file these further resources.
    fn extend(&self, resources: &[&str]) {
        self.succeed("down", b"");
        let listener = format!("{{name: plain, port: {}}}", self.address.replace("localhost:", ""));
        let cluster = format!("kind: Cluster\nmetadata: {{name: small}}\nspec: {{listeners: [{listener}]}}");
        let all = [&[cluster.as_str()], resources].concat();
        let file: String =
            all.iter().map(|one| format!("---\napiVersion: klamm.dev/v1alpha1\n{one}\n")).collect();
        fs::write(self.path.join("cluster.yaml"), file).unwrap();
    }
}

const UP: &str = "up --detach -f cluster.yaml --brokers 1";
const TABLE: &str =
    "kind: Topic\nmetadata: {name: sales}\nspec: {clusterRef: {name: small}, table: {format: Delta}}";

fn connector(class: &str) -> String {
    let spec = format!("clusterRef: {{name: small}}, class: {class}, config: {{file: in.txt, topic: sales}}");
    format!("kind: Connector\nmetadata: {{name: reader}}\nspec: {{{spec}}}")
}

fn table(home: &Home, port: u16) -> Value {
    let (mut stream, mut answer) = (TcpStream::connect(("127.0.0.1", port)).unwrap(), String::new());
    let token = fs::read_to_string(home.path.join(".klamm/small/connect.token")).unwrap();
    write!(stream, "GET /tables/small-table-sales HTTP/1.0\r\nAuthorization: Bearer {token}\r\n\r\n")
        .unwrap();
    stream.read_to_string(&mut answer).unwrap();
    serde_json::from_str(answer.split_once("\r\n\r\n").unwrap().1).unwrap()
}

#[test]
fn a_connector_fills_a_table_without_java() {
    let home = Home::start_with("table", " --no-registry");
    let reader = connector("FileStreamSource").replace("file:", "value.converter: StringConverter, file:");
    let schema = "kind: Schema\nmetadata: {name: sale}\nspec: {clusterRef: {name: small}, subject: sales-value, \
                  type: Avro, schema: '{\"type\":\"record\",\"name\":\"S\",\
                  \"fields\":[{\"name\":\"id\",\"type\":\"long\"}]}'}";
    home.extend(&[TABLE, &reader, schema]);
    fs::write(home.path.join("in.txt"), "{\"id\":1}\n{\"id\":2}\n").unwrap();
    let (port, registry) = (unused_port().unwrap(), unused_port().unwrap());
    let up = format!("{UP} --secure --bucket lake --connect-port {port} --registry-port {registry}");
    let output = home.command(&up).env("JAVA_HOME", &home.path).output().unwrap();
    let ready = String::from_utf8_lossy(&output.stdout);
    assert!(ready.contains(&format!("Its Connect worker is at http://localhost:{port}\n")), "{output:?}");
    let admin = "--command-config .klamm/small/client.properties";
    home.succeed(&format!("produce sales --schema sales-value {admin}"), b"{\"id\":3}\n");
    wait_for("the rows of the file and of the schema", || table(&home, port)["rows"] == 3);
    assert!(home.path.join("lake/tables/sales/_delta_log").is_dir());
}

#[test]
fn a_table_runs_beside_a_connector_that_needs_java() {
    let home = Home::start_with("two-workers", " --no-registry");
    home.extend(&[TABLE, &connector("com.example.Source")]);
    let pairs = std::iter::repeat_with(|| (unused_port().unwrap(), unused_port().unwrap()));
    let (first, port) = pairs.take(1000).find(|(first, second)| first + 1 == *second).unwrap();
    let up = format!("{UP} --no-registry --connect-port {first}");
    let output = home.command(&up).env("JAVA_HOME", &home.path).output().unwrap();
    let (ready, notes) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(ready.contains(&format!("Its Connect worker is at http://localhost:{port}\n")), "{output:?}");
    assert!(notes.contains("needs Java 17") && notes.contains(".klamm/small/tables/sales"), "{notes}");
    assert!(
        home.succeed(&format!("connect status --url http://localhost:{port}"), b"")
            .contains("small-table-sales")
    );
}

#[test]
fn the_data_keeps_its_bucket_and_takes_no_restore() {
    let home = Home::start_with("bucket", " --no-registry --bucket ./lake/");
    home.succeed("down", b"");
    let lake = home.path.canonicalize().unwrap().join("lake");
    let ready = home.succeed(&format!("{UP} --no-registry"), b"");
    assert!(ready.contains(&format!("Its bucket is at {}\n", lake.display())), "{ready}");
    let settings = fs::read_to_string(home.path.join(".klamm/small/broker-0/broker.yaml")).unwrap();
    assert!(settings.contains(&format!("klamm.bucket.url: \"{}\"", lake.display())), "{settings}");
    home.succeed("down", b"");
    for (options, expected) in [
        ("--bucket other", "old records may be only there"),
        ("--restore-from other", "has the data of a cluster, and a restore starts a new one"),
        ("--restore-from other --data new", "other has no backup"),
        ("--restore-time 1h --data new", "--restore-time needs --restore-from"),
        ("--bucket s3:/acme --data new", "must begin with s3://"),
    ] {
        let error = home.fail(&format!("{UP} {options}"), b"");
        assert!(error.contains(expected), "{error}");
    }
    assert!(!home.path.join("new").exists());
}

#[test]
fn a_failing_bucket_is_reported_and_stops_nothing() {
    let home = Home::start_with("failing-bucket", " --no-registry");
    home.succeed("down", b"");
    let output = home.run(&format!("{UP} --no-registry --bucket cluster.yaml/lake"), b"");
    let notes = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && notes.contains("warning: the bucket fails"), "{output:?}");
    home.succeed("produce lines", b"one\n");
}
