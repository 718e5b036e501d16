//! `klamm up` with several files, and with Secrets.

use super::{
    Home, unused_port,
    up::wait_for,
    up_changes::{has, reader, resource, rest},
};
use serde_json::json;
use std::fs;

fn secret(file: &str) -> String {
    format!(
        "---\napiVersion: v1\nkind: Secret\nmetadata: {{name: out}}\nstringData: {{file: \"{file}\\n\"}}\n"
    )
}

fn writer() -> String {
    let config = "config: {topics: lines, value.converter: StringConverter}";
    let secret = "secretConfig: [{key: file, secretKeyRef: {name: out, key: file}}]";
    resource("Connector", "writer", &format!("class: FileStreamSink, {config}, {secret}"))
}

#[test]
fn a_connector_gets_the_value_of_a_secret_and_follows_its_change() {
    let port = unused_port().unwrap();
    let home = Home::start_with("secrets", &format!(" --no-registry --connect-port {port}"));
    let has_line = |file: &str, line: &str| {
        home.succeed("produce lines", line.as_bytes());
        wait_for(file, || fs::read_to_string(home.path.join(file)).is_ok_and(|text| text.contains(line)));
    };
    home.write("writer.yaml", &writer());
    has(
        &home.up(" -f writer.yaml", "", 1),
        "nothing was applied: Connector writer: spec.secretConfig: the Secret out",
    );

    home.write("secret.yaml", &secret("first-secret"));
    let notes = home.up(" -f writer.yaml -f secret.yaml", "", 0);
    has_line("first-secret", "one");
    let settings = rest(port, "GET /connectors/writer/config", "");
    for shown in [notes, settings.to_string(), home.succeed("logs", b"")] {
        assert!(!shown.contains("first-secret"), "{shown}");
    }

    // Neither the same Secret nor a Cluster without it changes the connector.
    home.up(" -f writer.yaml secret.yaml", "", 0);
    home.apply("", &[&writer()], 0);
    assert_eq!(rest(port, "GET /connectors/writer/config", ""), settings);

    home.up(" -f -", &(secret("second-secret") + &resource("Topic", "lines", "")), 0);
    has_line("second-secret", "two");
    let files: Vec<_> = fs::read_dir(home.path.join(".klamm/small/secrets")).unwrap().flatten().collect();
    assert_eq!(files.len(), 1, "the old value is deleted");
    #[cfg(unix)]
    assert_eq!(std::os::unix::fs::MetadataExt::mode(&files[0].metadata().unwrap()) & 0o077, 0);
}

#[test]
fn a_directory_is_one_manifest_and_loses_what_its_files_lose() {
    let ports = [(); 2].map(|()| unused_port().unwrap());
    let home =
        Home::start_with("directory", &format!(" --connect-port {} --registry-port {}", ports[0], ports[1]));
    fs::create_dir(home.path.join("shop")).unwrap();
    has(&home.up(" -f shop", "", 1), "shop has no .yaml");

    let avro = "class: FileStreamSink, config: {topics: sales, file: out, value.converter: AvroConverter}";
    home.write("shop/README.md", "not: [yaml");
    home.write("shop/reader.yml", &reader("Paused", "1"));
    home.write("shop/sales.yaml", &(resource("Topic", "sales", "") + &resource("Connector", "avro", avro)));
    home.write("shop/wrong.yaml", &resource("Topic", "t", "partitions: many"));
    has(&home.up(" -f shop", "", 1), "wrong.yaml: line 5: Topic t");

    fs::remove_file(home.path.join("shop/wrong.yaml")).unwrap();
    let ready = home.succeed("up -f shop -f shop/reader.yml", b"");
    assert!(ready.contains("produce hello") && !ready.contains("produce sales"), "{ready}");

    // As on Kubernetes, a converter gets the cluster's registry.
    home.write("id.avsc", r#"{"type": "record", "name": "R", "fields": [{"name": "id", "type": "long"}]}"#);
    home.succeed("produce sales --schema id.avsc", br#"{"id":4711}"#);
    wait_for("the record", || {
        fs::read_to_string(home.path.join("out")).is_ok_and(|text| text.contains("4711"))
    });

    home.up(" -f shop/sales.yaml", "", 0);
    assert_eq!(rest(ports[0], "GET /connectors", ""), json!(["avro", "reader"]));
    fs::remove_file(home.path.join("shop/reader.yml")).unwrap();
    has(&home.up(" -f shop", "", 0), "connector reader removed");
}

#[test]
fn a_connector_that_no_worker_has_fails_the_command_and_the_health() {
    let port = unused_port().unwrap();
    let home = Home::start_with("missing-connector", " --no-registry");
    home.succeed("down", b"");

    let file = home.file("", &[&reader("Paused", "1"), &writer()]);
    let notes = home.up(&format!(" -f - --no-registry --connect-port {port}"), &file, 1);
    has(&notes, "Connector writer does not run: spec.secretConfig: the Secret out does not exist");
    has(&notes, "Connector reader is paused");
    has(&home.fail("cluster health --all", b""), "Connector writer has failed: it is in the manifest");

    home.apply("", &[&reader("Paused", "1")], 0);
    assert_eq!(home.json("cluster health")["problems"]["connectors"], json!([]));
}
