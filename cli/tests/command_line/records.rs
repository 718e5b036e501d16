//! `klamm produce` and `klamm consume`.

use super::Home;
use klamm_client::Settings;
use klamm_protocol::{
    EndTxnRequest, FindCoordinatorRequest, InitProducerIdRequest, ProduceRequest,
    produce_request::{PartitionProduceData, TopicProduceData},
};
use klamm_records::{BatchBuilder, Compression, Producer};
use klamm_sdk::{Cluster, ResetTo};
use klamm_types::{Offset, PartitionIndex, ProducerEpoch, ProducerId, Sequence, Wall};
use std::{process::Command, time::Duration};

pub fn numbers(range: std::ops::Range<u32>, line: impl Fn(u32) -> String) -> String {
    range.map(|number| line(number) + "\n").collect()
}

pub fn sorted(text: &str) -> Vec<&str> {
    let mut lines: Vec<_> = text.lines().collect();
    lines.sort_unstable();
    lines
}

impl Home {
    pub(super) fn cluster(&self, timeout_seconds: u64) -> Cluster {
        let bootstrap = Settings::parse_bootstrap(&self.address).unwrap();
        let timeout = Duration::from_secs(timeout_seconds);
        let settings = Settings { bootstrap, tls: None, login: None, client_id: "test".into(), timeout };
        Cluster::new(klamm_world::real::world(), settings)
    }

    /// Returns what a terminal receives.
    fn on_terminal(&self, arguments: &str) -> String {
        let line = format!("'{}' {arguments} -b {}", env!("CARGO_BIN_EXE_klamm"), self.address);
        let mut script = Command::new("script");
        script.args(["-qec", &line, "/dev/null"]).env("TERM", "xterm").env_remove("NO_COLOR");
        let output = script.output().unwrap();
        assert!(output.status.success(), "{arguments}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }
}

#[test]
fn json_copies_records_exactly() {
    let home = Home::start("json");
    home.succeed("produce lines -k : -H a=1 -H b -Z -z zstd", b"k:caf\xe9\nk:\n");
    home.succeed("produce lines --whole --key w -z gzip --acks 1", b"two\r\nlines\n");
    let format = r"-F %o|%k|%S|%h;";
    assert_eq!(
        home.succeed(&format!("consume lines --to-end {format}"), b""),
        "0|k|4|a=1,b;1|k|-1|a=1,b;2|w|11|;"
    );
    let json = home.succeed("consume lines --to-end -o json", b"");
    for codec in ["none", "snappy", "lz4"] {
        home.succeed(&format!("topics create {codec}"), b"");
        home.succeed(&format!("produce {codec} --json -z {codec}"), json.as_bytes());
        let copy = home.succeed(&format!("consume {codec} --to-end -o json"), b"");
        assert_eq!(copy, json.replace("\"lines\"", &format!("\"{codec}\"")));
    }
    let far = br#"{"topic":"lines","partition":9,"value":"x"}"#;
    assert!(home.fail("produce --json", far).contains("partitions 0 to 0, but not 9; --repartition"));
    home.succeed("produce --json --repartition", far);
    assert!(
        home.fail("produce lines -p 9", b"x").contains("topic lines has the partitions 0 to 0, but not 9")
    );
}

#[test]
fn files_from_windows_give_the_records_of_clean_ones() {
    let home = Home::start("windows");
    let file = "\u{feff}ann:Ċ\r\nMüller:tea\r\n";
    let utf16: Vec<u8> = file.encode_utf16().flat_map(u16::to_le_bytes).collect();
    home.succeed("produce lines -k :", file.repeat(2).as_bytes());
    home.succeed("produce lines -k :", &utf16);
    assert_eq!(home.succeed("consume lines --to-end -F %k=%s;", b""), "ann=Ċ;Müller=tea;".repeat(3));

    home.succeed("produce lines --whole", &utf16);
    assert_eq!(home.run("consume lines --offset 6 --to-end -F %s", b"").stdout, utf16);
    assert!(
        String::from_utf8_lossy(&home.run("produce lines", b"a\rb\r").stderr)
            .contains("CR alone ends no line")
    );
}

#[test]
fn consume_starts_and_stops_anywhere() {
    let home = Home::start("places");
    let now = milliseconds_now();
    let lines = numbers(0..10, |n| format!(r#"{{"timestamp":{},"value":{n}}}"#, now + u128::from(n)));
    home.succeed("produce lines --json", lines.as_bytes());
    assert!(home.fail("produce other", b"x\n").contains("`klamm topics create other` creates it"));
    home.succeed("topics create other", b"");
    home.succeed("produce --topic other", b"x\n");
    let check = |options: &str, expected: &str| {
        assert_eq!(home.succeed(&format!("consume lines -F %s {options}"), b""), expected, "{options}");
    };
    check("--to-end", "0123456789");
    check("--offset 8 --timeout-ms 1", "89");
    check("--last 3 --to-end", "789");
    check("--last 99 --until 2", "01");
    check("--offset 4 --until 99", "456789");
    check(&format!("--since @{} --until @{}", now + 2, now + 5), "234");
    check(&format!("--since @{} --to-end", now + 99), "");
    check("--since 1h --max-messages 2 --isolation-level read_committed", "01");
    assert!(home.fail("consume lines --offset 11", b"").contains("lines-0 ends at 10"));
    assert_eq!(home.run("consume lines -F %x", b"").status.code(), Some(2));

    let both = ["lines:9", "other:x"];
    assert_eq!(sorted(&home.succeed(r"consume lines other --last 1 --to-end -F %t:%s\n", b"")), both);
    assert_eq!(home.succeed("consume lines other -g both --to-end", b"").lines().count(), 11);
    assert_eq!(home.succeed("consume lines other -g both --to-end", b""), "");
}

/// Writes one record to `lines` in a transaction, and returns when its marker is there.
pub async fn transact(home: &Home, value: &str, committed: bool) {
    let cluster = home.cluster(120);
    let find =
        FindCoordinatorRequest { key_type: 1, coordinator_keys: vec![value.into()], ..Default::default() };
    let init = InitProducerIdRequest {
        transactional_id: Some(value.into()),
        transaction_timeout_ms: 120_000,
        ..Default::default()
    };
    let deadline = std::time::Instant::now() + Duration::from_secs(120);
    let session = loop {
        let _ = cluster.ask(&find).await; // it creates the topic of the transactions
        match cluster.ask(&init).await {
            Ok(session) if session.error_code == 0 => break session,
            other => assert!(std::time::Instant::now() < deadline, "{other:?}"),
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    };

    let mut batch = BatchBuilder::new(Offset(0), Compression::None).producer(Producer {
        id: ProducerId(session.producer_id),
        epoch: ProducerEpoch(session.producer_epoch),
        base_sequence: Sequence(0),
        transactional: true,
    });
    batch.push(Wall(milliseconds_now() as i64), None, Some(value.as_bytes()), &[]);
    let partition_data =
        vec![PartitionProduceData { index: 0, records: Some(batch.build().bytes().clone().into()) }];
    let topic = cluster.topic(&"lines".into()).await.unwrap();
    let topic_data = vec![TopicProduceData { name: topic.name, topic_id: topic.id.0, partition_data }];
    let produce =
        ProduceRequest { transactional_id: Some(value.into()), acks: -1, timeout_ms: 120_000, topic_data };
    assert_eq!(cluster.ask(&produce).await.unwrap().responses[0].partition_responses[0].error_code, 0);

    let end = || home.json("topics describe lines")[0]["details"][0]["end"].clone();
    let before = end();
    let request = EndTxnRequest {
        transactional_id: value.into(),
        producer_id: session.producer_id,
        producer_epoch: session.producer_epoch,
        committed,
    };
    assert_eq!(cluster.ask(&request).await.unwrap().error_code, 0);
    super::up::wait_for("the marker", || end() != before);
}

#[tokio::test]
async fn last_counts_records_and_no_markers() {
    let home = Home::start("last");
    home.succeed("produce lines", b"a\nb\n");
    for (value, committed) in [("c", true), ("x", false), ("y", false)] {
        transact(&home, value, committed).await;
    }

    for (count, all, committed) in [(0, "", ""), (1, "y", "c"), (2, "xy", "bc"), (4, "bcxy", "abc")] {
        let command = format!("consume lines --last {count} --to-end -F %s");
        assert_eq!(home.succeed(&command, b""), committed);
        assert_eq!(home.succeed(&format!("{command} --isolation-level read_uncommitted"), b""), all);
    }
}

#[test]
fn the_spellings_of_other_tools_work() {
    let home = Home::start("spellings");
    home.succeed("topic create counts -c message.timestamp.type=LogAppendTime", b"");
    home.succeed(
        r"produce -t counts -K \t -H a=1 -H b -X client.id=me",
        b"tea\t\0\0\0\0\x01\0\0\x07\n\n  \n",
    );
    let error = home.fail("produce counts -k user1", br#"{"user":"user1"}"#);
    assert!(error.contains("after 0 records") && error.contains("--key the key"), "{error}");
    assert!(home.fail("topics -X linger.ms=5", b"").contains("-X linger.ms would have no effect"));

    let read = |options: &str| home.succeed(&format!("consume --to-end {options}"), b"");
    assert_eq!(read(r"-t counts -K \t -c 1 --value-as long"), "tea\t16777223\n");
    let fields = ["key", "offset", "headers", "partition", "timestamp"]
        .map(|one| format!("--property print.{one}=true"));
    let long = "--property value.deserializer=org.apache.kafka.common.serialization.LongDeserializer";
    let time = read("counts -F %T");
    assert_eq!(
        read(&format!("--include li.*|c.*s {} {long}", fields.join(" "))),
        format!("LogAppendTime:{time}\tPartition:0\tOffset:0\ta:1,b:null\ttea\t16777223\n")
    );
    assert!(home.fail("consume --include count", b"").contains("no topic matches"));
    assert!(home.fail("consume --include (?!li)lines", b"").contains("no topic matches"));

    let json = read("counts -o json --value-as long --key-as hex");
    assert!(json.contains(r#""key":"746561","#) && json.contains(r#""value":16777223,"#), "{json}");
    home.succeed("produce lines --json", json.as_bytes());
    assert_eq!(read("lines -k :"), read("counts -k :"));

    let described = super::admin::column(&home.json("topics --describe"), "topic").to_string();
    assert!(described.contains(r#""counts","lines""#), "{described}");
}

fn milliseconds_now() -> u128 {
    std::time::UNIX_EPOCH.elapsed().unwrap().as_millis()
}

#[test]
fn a_lost_offset_is_told() {
    let home = Home::start("lost");
    home.succeed("produce lines", b"a\nb\nc\nd\n");
    home.succeed("consume lines -g g -f -n 1", b"");
    assert_eq!(home.json("topics delete-records lines --before 3")[0]["deleted"], 3);
    assert_eq!(home.succeed("consume lines --to-end", b""), "a\nb\nc\nd\n", "a preview deletes nothing");
    home.succeed("topics delete-records lines --before 3 --execute", b"");
    for command in ["consume lines --offset 1 --to-end", "consume lines -g g --to-end"] {
        let output = home.run(command, b"");
        let told = "klamm: offset 1 of lines-0 is out of range; continuing at 3\n";
        assert_eq!((&output.stdout[..], &output.stderr[..]), (&b"d\n"[..], told.as_bytes()), "{command}");
    }
}

/// A restore of older data leaves such an offset. No command commits one, so the test uses the library.
#[tokio::test]
async fn an_offset_after_the_end_is_told() {
    let home = Home::start("past-end");
    home.succeed("produce lines", b"a\nb\n");
    let cluster = home.cluster(120);
    let (group, partitions) = ("g".into(), [("lines".into(), PartitionIndex(0))]);
    let mut changes = cluster.preview_reset(&group, Some(&partitions), ResetTo::End).await.unwrap();
    changes[0].target = Offset(500);
    for (start, printed, next) in [(" --from-beginning", "a\nb\n", 0), ("", "", 2)] {
        cluster.reset_offsets(&group, &changes).await.unwrap();
        let output = home.run(&format!("consume lines -g g -e 0{start}"), b"");
        let told = format!("klamm: offset 500 of lines-0 is out of range; continuing at {next}\n");
        assert_eq!((output.stdout, output.stderr), (printed.into(), told.into()));
        assert_eq!(home.json("groups describe g")[0]["committed"], 2);
    }
    let output = home.run("consume lines -g g --to-end", b"");
    assert!(output.stdout.is_empty() && output.stderr.is_empty(), "{output:?}");
    cluster.reset_offsets(&group, &changes).await.unwrap();
    assert_eq!(home.succeed("consume lines -g g --to-end", b""), "a\nb\n");
}

#[test]
fn batches_fit_the_topic() {
    let home = Home::start("sizes");
    home.succeed("topics create small -p 2 -c max.message.bytes=4000", b"");
    let lines = numbers(0..20_000, |n| format!("note {n} of a small file"));
    home.succeed("produce small -p 1", lines.as_bytes());
    assert!(home.succeed("consume small --to-end", b"") == lines);

    home.succeed("topics create large -c max.message.bytes=60000000", b"");
    let value = "0123456789".repeat(5_000_000);
    home.succeed("produce large --whole", value.as_bytes());
    assert!(home.succeed("consume large --to-end -F %s", b"") == value);
}

#[test]
fn traffic_grows_with_the_partitions() {
    let home = Home::start("wide");

    let config = std::fs::read_to_string(home.path.join(".klamm/small/broker-0/broker.yaml")).unwrap();
    let http = config.lines().find_map(|line| line.strip_prefix("klamm.http.listener: ")).unwrap();
    let sent = || {
        use std::io::{Read, Write};
        let (mut socket, mut text) =
            (std::net::TcpStream::connect(http.trim_matches('"')).unwrap(), String::new());
        socket.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        socket.read_to_string(&mut text).unwrap();
        let lines = text.lines().filter(|line| line.starts_with("klamm_network_sent_bytes_total"));
        let of_clients = lines.filter(|line| line.to_lowercase().contains("\"plain\""));
        of_clients.map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap()).sum::<f64>()
    };
    home.succeed("topics create wide -p 300", b"");
    let (lines, before) = (numbers(0..600, |n| format!("{n}:v")), sent());
    home.succeed("produce wide -k :", lines.as_bytes());
    assert_eq!(sorted(&home.succeed("consume wide --to-end -k :", b"")), sorted(&lines));
    let bytes = sent() - before;
    assert!((10_000.0..300_000.0).contains(&bytes), "{bytes} bytes for 300 partitions");
}

#[test]
fn names_and_records_stay_text() {
    let home = Home::start("escapes");
    let hostile = "\x1b]0;title\x07\u{9b}2J\r";
    home.succeed(
        &format!("produce lines --key {hostile} -H {hostile}={hostile} --whole"),
        hostile.as_bytes(),
    );
    assert_eq!(home.succeed(&format!("consume lines -g red\n{hostile} --to-end -F %s"), b""), hostile);
    let shown = r"\u001b]0;title\u0007\u009b2J\r";
    for (command, count) in
        [("consume lines --to-end -o wide", 4), ("consume lines --to-end -o json", 4), ("groups -o json", 1)]
    {
        assert_eq!(home.on_terminal(command).matches(shown).count(), count, "{command}");
    }
    let table = home.succeed("groups", b"");
    assert!(table.lines().count() == 2 && table.contains(&format!(r"red\n{shown}")), "{table}");
    assert!(home.fail(&format!("topics describe {hostile}"), b"").contains(shown));
    assert!(home.on_terminal("topics").starts_with("\x1b[1mTOPIC") && !table.contains('\x1b'));
}
