//! `klamm consume --filter` and `--formatter`.

use super::{
    Home,
    records::{numbers, transact},
    schemas,
};
use serde_json::{Value, json};

impl Home {
    /// Returns standard output, standard error and the exit code.
    fn filtered(&self, arguments: &str, filter: &str) -> (String, String, Option<i32>) {
        let output =
            self.command(&format!("consume {arguments}")).args(["--filter", filter]).output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        (text(output.stdout), text(output.stderr), output.status.code())
    }

    fn lag_of_only_group(&self) -> Value {
        self.json("groups")[0]["lag"].clone()
    }
}

#[test]
fn a_filter_reads_json_schemas_and_numbers() {
    let (home, _) = schemas::start("filter");
    home.register(
        "lines-value",
        "a.avsc",
        r#"{"type":"record","name":"A","fields":[{"name":"id","type":"long"}]}"#,
    );
    home.succeed("produce lines --schema", b"{\"id\":9007199254740992}\n{\"id\":9007199254740993}\n");
    home.succeed(
        "produce lines -H a.b=1 --raw",
        b"{\"id\":9007199254740993}\n{\"id\":null}\n{}\n\0\0\0\0\x63x\n{\"id\":\n",
    );
    home.succeed("produce lines --whole --raw", &7_i64.to_be_bytes());

    let offsets =
        |options: &str, filter: &str| home.filtered(&format!("lines --to-end -F %o,{options}"), filter);
    let (printed, told, code) = offsets("", "value.id = 9007199254740993");
    assert_eq!((printed.as_str(), code), ("1,2,", Some(0)));
    for expected in [
        "lines/0@5: the value is binary, and no schema with the id 99",
        "@6: the value is not JSON",
        "3 records",
    ] {
        assert!(told.contains(expected), "{told}");
    }

    assert_eq!(offsets("", "value.id = null").0, "3,");
    assert_eq!(offsets("", "headers.a.b = 1 and not value.id exists").0, "4,");
    assert_eq!(
        offsets(" --value-as long", "value > 6 and offset > 6"),
        ("7,".into(), String::new(), Some(0))
    );
    let (_, told, code) = offsets("", "id = 1");
    assert!(code == Some(2) && told.contains("the filter needs key, value"), "{told}");
}

#[test]
fn a_group_commits_what_a_filter_has_left_out_and_no_more() {
    let home = Home::start("filter-group");
    home.succeed("produce lines", numbers(0..30_000, |number| format!("{{\"n\":{number}}}")).as_bytes());
    let filter = "value.n = 5 or value.n = 25000 or value.n = 25002";

    assert_eq!(home.filtered("lines -g g -f -n 2 -F %o,", filter).0, "5,25000,");
    assert_eq!(home.lag_of_only_group(), 4_999);
    assert_eq!(home.filtered("lines -g g --to-end -F %o,", filter).0, "25002,");
    assert_eq!(home.lag_of_only_group(), 0);

    // Without its registry the filter cannot tell, and a commit would lose a match.
    home.succeed("produce lines", b"{\"n\":5}\n{}\n\0\0\0\0\x01\x0a");
    let closed = format!("--registry http://127.0.0.1:{} --timeout 3", super::unused_port().unwrap());
    let (printed, told, code) = home.filtered(&format!("lines -g g --to-end -F %o, {closed}"), filter);
    assert_eq!((printed.as_str(), code), ("30000,", Some(1)), "{told}");
    assert!(told.contains("needs the schema of lines/0@30002"), "{told}");
    assert_eq!(home.lag_of_only_group(), 1);
}

#[tokio::test]
async fn formatters_print_the_internal_topics() {
    let home = Home::start("formatters");
    transact(&home, "paid", true).await;
    home.succeed("consume lines -g billing --to-end", b"");
    let records = |topic: &str, formatter: &str| -> Vec<Value> {
        let printed = home.succeed(&format!("consume {topic} --to-end --formatter {formatter}"), b"");
        printed.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    };

    let commits = records("__consumer_offsets", "org.apache.kafka.tools.consumer.OffsetsMessageFormatter");
    let key = json!({"type": 1, "data": {"group": "billing", "topic": "lines", "partition": 0}});
    assert!(commits.iter().all(|commit| commit["key"] == key), "{commits:?}");
    assert_eq!(commits.last().unwrap()["value"]["data"]["offset"], 2);
    let groups = records("__consumer_offsets", "group-metadata");
    assert_eq!(groups[0]["value"]["data"]["protocolType"], "consumer");
    assert_eq!(records("__consumer_offsets", "consumer-offsets").len(), commits.len() + groups.len());

    let ongoing = "key.data.transactionalId = paid and value.data.transactionStatus = 1";
    let (printed, ..) = home.filtered("__transaction_state --to-end --formatter transaction-state", ongoing);
    assert!(
        printed.contains(r#""transactionPartitions":[{"topic":"lines","partitionIds":[0]}]"#),
        "{printed}"
    );
    assert_eq!(records("lines", "consumer-offsets"), [json!({"key": null, "valueBase64": "cGFpZA=="})]);
}

#[test]
fn a_filter_sees_xml_without_indentation() {
    let home = Home::start("filter-xml");
    home.succeed("produce lines", b"<o><id>7</id><s>paid</s></o>\n<o><id>8</id></o>\n");

    let filter = r#"value contains "<id>7</id><s>paid""#;
    let (printed, told, _) = home.filtered("lines --to-end --value-as xml", filter);
    assert_eq!(printed, "<o>\n  <id>7</id>\n  <s>paid</s>\n</o>\n", "{told}");
}

#[test]
fn undecodable_records_are_named_and_counted() {
    let home = Home::start("undecodable");
    home.succeed("produce lines", b"<a/>\n<a>\xe9</a>\n");
    home.succeed("produce lines", "<a>\n".repeat(11).as_bytes());

    let output = home.run("consume lines --to-end --value-as xml", b"");
    let told = String::from_utf8_lossy(&output.stderr);
    for expected in [
        "lines/0@1: the value of 8 bytes cannot be decoded as xml, because it is not UTF-8",
        "lines/0@10: the value of 3 bytes cannot be decoded as xml, because it is not well-formed",
        "printed 12 records with an undecoded key or value",
    ] {
        assert!(told.contains(expected), "{told}");
    }
    assert!(!told.contains("@0") && !told.contains("@11"), "{told}");
}
