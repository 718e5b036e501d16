//! `klamm schemas`, records with schemas, and Schemas in `klamm up -f`.

use super::{Home, unused_port};
use serde_json::{Value, json};
use std::io::{Read, Write};

const ORDER: &str = r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}@]}"#;
const NOTE: &str = r#",{"name":"note","type":"string"}"#;
const OPTIONAL_NOTE: &str = r#",{"name":"note","type":["null","string"],"default":null}"#;

/// Returns the cluster and the port of its registry.
pub(super) fn start(name: &str) -> (Home, u16) {
    let port = unused_port().unwrap();
    (Home::start_with(name, &format!(" --registry-port {port}")), port)
}

/// Sends a request to a registry, and returns the whole response.
fn call(port: u16, line: &str, body: &str) -> String {
    let mut stream = std::net::TcpStream::connect(("127.0.0.1", port)).unwrap();
    let headers = format!(
        "Host: localhost\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: {}",
        body.len()
    );
    stream.write_all(format!("{line} HTTP/1.1\r\n{headers}\r\n\r\n{body}").as_bytes()).unwrap();

    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

impl Home {
    pub(super) fn write(&self, file: &str, text: &str) {
        std::fs::write(self.path.join(file), format!("\u{feff}{text}\r\n")).unwrap();
    }

    pub(super) fn json(&self, arguments: &str) -> Value {
        serde_json::from_str(&self.succeed(&format!("{arguments} -o json"), b"")).unwrap()
    }

    pub(super) fn register(&self, subject: &str, file: &str, text: &str) -> Value {
        self.write(file, text);
        self.json(&format!("schemas register {subject} {file}"))
    }
}

#[test]
fn a_schema_evolves_and_its_records_are_json() {
    let (home, port) = start("schemas");
    assert!(home.fail("produce lines --schema", b"").contains("there is no subject lines-value"));
    assert_eq!(home.register("lines-value", "1.avsc", &ORDER.replace('@', ""))["version"], 1);
    home.succeed("produce lines --schema 1.avsc", b"{\"id\": 1}\r\n\r\n");

    home.write("bad.avsc", &ORDER.replace('@', NOTE));
    let checked = home.run("schemas check lines-value bad.avsc", b"");
    assert!(
        checked.status.code() == Some(1) && String::from_utf8_lossy(&checked.stdout).contains("Order.note")
    );
    assert!(home.fail("schemas register lines-value bad.avsc", b"").contains("give it a default"));
    assert_eq!(
        home.json("schemas compare 1.avsc bad.avsc -b localhost:1")[0]["backward"],
        json!(["missing-default"])
    );
    assert_eq!(home.register("lines-value", "2.json", &ORDER.replace('@', OPTIONAL_NOTE))["version"], 2);
    assert_eq!(home.json("schemas check lines-value 2.json")["compatible"], true);
    assert_eq!(home.json("schemas compare lines-value")[0]["kind"], "added");
    assert_eq!(
        home.json("schemas"),
        json!([{ "subject": "lines-value", "version": 2, "id": 2, "type": "AVRO" }])
    );
    let shown = home.succeed(&format!("schemas show lines-value:1 --registry http://127.0.0.1:{port}"), b"");
    assert!(
        shown.starts_with("{\n  \"type\": \"record\",") && shown == home.succeed("schemas show --id 1", b"")
    );

    let error = home.fail("produce lines --schema", b"{\"id\":2,\"note\":\"x\"}\n{\"id\":\"3\"}\n");
    assert!(error.contains("after 1 record") && error.contains("line 2: field id"), "{error}");
    // Text, an id that is not registered, and a payload that does not decode.
    home.succeed("produce lines --raw", b"text\n\0\0\0\0\x09\x02\n\0\0\0\0\x01\x02\x02\n");
    let others = "text\n\0\0\0\0\x09\x02\n\0\0\0\0\x01\x02\x02\n";
    let expected = format!("{{\"id\":1}}\n{{\"id\":2,\"note\":\"x\"}}\n{others}");
    assert_eq!(home.succeed("consume lines -f --max 5", b""), expected);
    assert_eq!(home.succeed("consume lines -f --max 1 --raw", b""), "\0\0\0\0\x01\x02\n");
}

#[test]
fn keys_protobuf_and_references_work() {
    let (home, _) = start("protobuf");
    home.register("money", "money.proto", "syntax = 'proto3'; message Money { int32 cents = 1; }");
    let order = "syntax = 'proto3'; import 'money.proto'; message A {} message Order { Money total = 1; }";
    home.write("order.proto", order);
    assert!(home.fail("schemas register lines-value order.proto", b"").contains("needs a reference"));
    home.succeed("schemas register lines-value order.proto --reference money.proto=money", b"");
    home.register("lines-key", "key.json", r#"{"type": "integer"}"#);
    let lines = "7|{\"total\":{\"cents\":5}}\n7|\n";
    home.succeed("produce lines -k | --key-schema --schema --message Order", lines.as_bytes());
    assert_eq!(home.succeed("consume lines -f -k | --max 2", b""), lines);

    // The key is encoded again. The value is not of the first message, so its bytes travel with it.
    let json = home.succeed("consume lines --to-end -o json", b"");
    assert!(json.contains(r#""key":7,"keySchema":3,"#), "{json}");
    assert!(json.contains(r#""value":{"total":{"cents":5}},"valueBase64""#), "{json}");
    home.succeed("topics create copy", b"");
    home.succeed("produce copy --json", json.as_bytes());
    let raw = |topic| home.succeed(&format!("consume {topic} --to-end --raw -F %k|%S|%s"), b"");
    assert_eq!(raw("copy"), raw("lines"));
}

#[test]
fn an_import_keeps_ids_versions_and_levels() {
    let ((source, port), (target, _)) = (start("import-source"), start("import-target"));
    source.register("z", "z.avsc", r#"{"type":"fixed","name":"Z","size":1}"#);
    source.register("a --reference Z=z", "a.avsc", r#"["null","Z"]"#);
    source.register("b", "1.avsc", &ORDER.replace('@', ""));
    source.register("b --compatibility full", "2.avsc", &ORDER.replace('@', OPTIONAL_NOTE));
    source.register(":.other:c", "c.json", "{}");
    source.succeed("schemas delete b:1", b"");

    let import = format!("schemas import http://127.0.0.1:{port}");
    assert_eq!(target.json(&import), json!({ "imported": 5, "versions": 5, "subjects": 4 }));
    for question in ["list", "list b", "show a", "show --id 3", "show :.other:c", "compatibility b"] {
        let question = format!("schemas {question}");
        assert_eq!(target.json(&question), source.json(&question), "{question}");
    }
    assert_eq!(target.json(&import)["imported"], 0);
    assert_eq!(target.register("here", "here.avsc", "\"int\"")["id"], 5);
    assert_eq!(source.register("there", "there.avsc", "\"long\"")["id"], 5);
    assert!(target.fail(&import, b"").contains("nothing was imported"));
}

#[test]
fn an_import_goes_on_after_a_refusal_and_gives_no_id_away() {
    let (source, from) = start("refused-source");
    let (target, to) = start("refused-target");
    source.register("a", "a.json", "{}");
    source.register("z", "z.avsc", "\"int\"");
    call(from, "PUT /config/other", r#"{"alias":"z"}"#);
    source.succeed("schemas compatibility empty full", b"");
    source.succeed("schemas compatibility :.__GLOBAL: none", b"");
    target.succeed("schemas compatibility z none", b"");
    call(to, "PUT /mode/a", r#"{"mode":"READONLY"}"#);

    let import = format!("schemas import http://127.0.0.1:{from} --settings-of empty");
    assert!(target.fail(&import, b"").contains("version 1 of a with the id 1"));
    assert_eq!(target.json("schemas show other")["id"], 2);
    assert!(
        call(to, "GET /config/empty", "").contains("FULL")
            && call(to, "GET /config/:.__GLOBAL:", "").contains("NONE")
    );
    assert!(call(to, "GET /mode", "").contains("IMPORT"));

    call(to, "DELETE /mode/a", "");
    assert_eq!(target.json(&import)["imported"], 1);
    assert_eq!(target.register("new", "new.avsc", "\"long\"")["id"], 3);
}

#[test]
fn a_deletion_holds_at_once_and_in_its_own_context() {
    let (home, port) = start("schema-deletion");
    home.register(":.x:a", "a.avsc", "\"int\"");
    assert!(home.fail("schemas delete a", b"").contains("no subject a"));
    assert_eq!(home.register("a", "a.avsc", "\"int\"")["subject"], "a");

    home.succeed("schemas delete a", b"");
    call(port, "DELETE /subjects/a?permanent=true", "");
    assert!(call(port, "GET /schemas/ids/1", "").contains("40403"));
    assert!(call(port, "DELETE /contexts/.y", "").starts_with("HTTP/1.1 204"));
    assert!(call(port, "GET /v1/metadata/id", "").contains("kafka-cluster"));
}

#[test]
fn avro_idl_is_taken_with_its_imports() {
    let (home, _) = start("schema-idl");
    let strategy =
        "confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject.TopicNameStrategy";
    home.succeed(&format!("topics alter lines --set {strategy} --set klamm.schema.validation=record"), b"");
    std::fs::create_dir(home.path.join("parts")).unwrap();
    home.write("parts/unit.avsc", r#"{"type":"enum","name":"shop.Unit","symbols":["EUR"]}"#);
    home.write(
        "parts/tag.avpr",
        r#"{"protocol":"P","namespace":"shop","types":[{"type":"fixed","name":"Tag","size":1}]}"#,
    );
    home.write(
        "parts/price.avdl",
        r#"namespace shop; import schema "unit.avsc"; import protocol "tag.avpr"; import idl "../sale.avdl";
           record Price { decimal(9,2) amount; Unit unit = "EUR"; Tag? tag = null; }"#,
    );
    home.write(
        "sale.avdl",
        r#"protocol shop.P { import idl "parts/price.avdl"; record Sale { Price price; } }"#,
    );

    home.succeed("produce lines --schema sale.avdl", br#"{"price": {"amount": "12.50"}}"#);
    let shown = home.succeed("consume lines --to-end", b"");
    assert_eq!(shown.trim(), r#"{"price":{"amount":12.5,"unit":"EUR","tag":null}}"#);

    home.succeed("schemas register price sale.avdl --record Price", b"");
    home.succeed("schemas register sale sale.avdl --reference shop.Price=price", b"");
    assert!(!home.succeed("schemas show sale", b"").contains("amount"));
    assert_eq!(home.json("schemas compare sale sale.avdl"), json!([]));
}

#[test]
fn up_registers_the_schemas_of_its_file() {
    let (home, port) = start("up-schemas");
    let example = include_str!("../../../manifests/examples/schemas.yaml");
    let schemas = example.splitn(3, "---").last().unwrap().replace("name: orders\n", "name: small\n");
    let address = home.address.replace("localhost:", "");
    let cluster = format!(
        "apiVersion: klamm.dev/v1alpha1\nkind: Cluster\nmetadata: {{name: small}}\n\
         spec: {{pools: [{{name: brokers, replicas: 1}}], listeners: [{{name: plain, port: {address}}}]}}\n---"
    );
    let up = format!("up --detach -f schemas.yaml --registry-port {port}");
    home.succeed("down", b"");
    home.write("schemas.yaml", &format!("{cluster}{schemas}"));
    home.succeed(&up, b"");
    assert_eq!(home.succeed("schemas compatibility orders-value", b""), "FULL\n");
    home.succeed("down", b"");
    home.write(
        "schemas.yaml",
        &format!("{cluster}{}", schemas.replace(r#""id", "type": "long""#, r#""id", "type": "int""#)),
    );
    assert!(home.fail(&up, b"").contains("shop.Order.id"));
}

#[test]
fn a_refused_schema_leaves_the_level_of_its_subject() {
    let (home, _) = start("levels");
    home.register("s", "1.avsc", &ORDER.replace('@', ""));
    home.write("unreadable.avsc", "{");
    home.write("note.avsc", &ORDER.replace('@', NOTE));
    home.write("text.avsc", r#""string""#);

    for (file, level, is_accepted, after) in [
        ("unreadable.avsc", "NONE", false, "BACKWARD"),
        ("text.avsc", "FORWARD", false, "BACKWARD"),
        ("note.avsc", "FULL", false, "BACKWARD"),
        ("note.avsc", "FORWARD", true, "FORWARD"),
        ("note.avsc", "FULL", true, "FULL"),
        ("text.avsc", "NONE", true, "NONE"),
    ] {
        let outcome = home.run(&format!("schemas register s {file} --compatibility {level}"), b"");
        assert_eq!(outcome.status.success(), is_accepted, "{file} at {level}: {outcome:?}");
        assert!(home.succeed("schemas compatibility s", b"").contains(after), "{file} at {level}");
    }
}

#[test]
fn no_client_can_make_the_registry_lose_its_schemas() {
    let (home, _) = start("protected");
    home.register("s", "1.avsc", &ORDER.replace('@', ""));

    assert!(
        home.fail("topics alter _schemas --set cleanup.policy=delete", b"")
            .contains("would lose its schemas")
    );
    assert!(
        home.fail("topics alter _schemas --unset cleanup.policy", b"").contains("would lose its schemas")
    );
    assert!(home.fail("topics alter _schemas --partitions 3", b"").contains("_schemas is in use"));
    assert!(home.fail("topics delete _schemas", b"").contains("_schemas is in use"));
    home.succeed("topics alter _schemas --set max.message.bytes=9000000", b"");
}
