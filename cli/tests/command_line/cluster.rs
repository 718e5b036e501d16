//! `klamm cluster`, and records while a leader fails, on three brokers.

use super::{Home, admin::column, records::numbers, unused_port};
use serde_json::{Value, json};
use std::{
    io::{BufRead, BufReader, Write},
    process::Command,
    time::{Duration, Instant},
};

fn start(name: &str) -> Home {
    Home::start_brokers(name, " --no-registry", 3, unused_port().unwrap())
}

/// A broker learns of a change a moment after the controller.
fn eventually(expected: &Value, actual: impl Fn() -> Value) {
    let deadline = Instant::now() + Duration::from_secs(120);
    while actual() != *expected && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(100));
    }
    assert_eq!(actual(), *expected);
}

impl Home {
    fn details(&self, name: &str) -> Value {
        let output = self.run("topics describe t -o json", b"");
        let described = serde_json::from_slice::<Value>(&output.stdout);
        described.map_or(Value::Null, |described| column(&described[0]["details"], name))
    }

    fn signal(&self, broker: u8, signal: &str) {
        let config =
            self.path.canonicalize().unwrap().join(format!(".klamm/small/broker-{broker}/broker.yaml"));
        let is_broker = |entry: &std::fs::DirEntry| {
            let line = std::fs::read_to_string(entry.path().join("cmdline")).unwrap_or_default();
            line.split('\0').any(|word| config == *word)
        };
        let pid = std::fs::read_dir("/proc").unwrap().flatten().find(is_broker).unwrap().file_name();
        assert!(
            Command::new("sh").args(["-c", "kill -s $0 $1", signal]).arg(&pid).status().unwrap().success()
        );
        // The other threads go on answering until one has had the processor and has taken the signal.
        if signal == "STOP" {
            eventually(&json!(true), || {
                let threads = std::fs::read_dir(format!("/proc/{}/task", pid.display())).unwrap().flatten();
                let mut states =
                    threads.filter_map(|thread| std::fs::read_to_string(thread.path().join("stat")).ok());
                json!(states.all(|state| state.contains(") T ")))
            });
        }
    }
}

#[test]
fn replicas_move_and_records_survive_a_leader() {
    let home = start("three");
    home.succeed("cluster health --until-healthy", b"");
    assert_eq!(column(&home.json("cluster"), "state"), json!(["running", "running", "running"]));
    assert_eq!(home.succeed("cluster quorum", b"").matches("leader").count(), 1);
    home.write("new.properties", "log.retention.ms = 86400000");
    home.succeed("cluster config --set-file new.properties", b"");
    eventually(&json!(true), || json!(home.succeed("cluster config --broker 2", b"").contains("86400000")));

    home.succeed("topics create t -p 3 -r 1", b"");
    home.succeed("produce t -p 0", b"first\n");
    let before = home.details("replicas");
    assert_eq!(column(&home.json("cluster reassign t --to 2"), "new"), json!([[2], [2]]));
    assert_eq!(home.details("replicas"), before, "a preview moves nothing");
    home.succeed("cluster reassign t --to 2 --execute", b"");
    assert_eq!(home.details("replicas"), json!([[2], [2], [2]]));
    assert!(home.fail("cluster reassign t --to 7", b"").contains("there is no broker 7"));
    assert!(
        home.fail("cluster reassign --drain 2", b"")
            .contains("no other broker can take the replica of lines-0")
    );
    home.succeed("topics delete lines", b"");
    home.succeed("cluster reassign --drain 2 --execute", b"");
    assert_eq!(home.json("cluster")[2]["replicas"], 0);
    home.succeed("cluster reassign --balance --execute", b"");
    assert_eq!(column(&home.json("cluster"), "replicas"), json!([1, 1, 1]));
    home.succeed("cluster reassign t --replicas 3 --execute", b"");
    assert_eq!(home.json("topics")[0]["replicas"], 3);
    let entries: Vec<_> =
        (0..3).map(|index| json!({"topic": "t", "partition": index, "replicas": [1, 2, 0]})).collect();
    home.write("moves.json", &json!({"version": 1, "partitions": entries}).to_string());
    home.succeed("cluster reassign --file moves.json --execute", b"");
    eventually(&json!([1, 1, 1]), || {
        home.run("cluster elect t", b"");
        home.details("leader")
    });
    assert_eq!(home.json("cluster reassignments --watch"), json!([]));

    // The leader is killed with requests in flight.
    let mut consumer = home.command("consume t -p 0 --offset 1 -n 60000 --timeout 120").spawn().unwrap();
    let mut consumed = BufReader::new(consumer.stdout.take().unwrap()).lines();
    let mut producer = home.command("produce t -p 0 --timeout 120").spawn().unwrap();
    let (mut input, line) = (producer.stdin.take().unwrap(), |n| format!("{n:0100}"));
    input.write_all(numbers(0..1, line).as_bytes()).unwrap();
    assert_eq!(consumed.next().unwrap().unwrap(), line(0));
    input.write_all(numbers(1..30_000, line).as_bytes()).unwrap();
    home.signal(1, "KILL");
    input.write_all(numbers(30_000..60_000, line).as_bytes()).unwrap();
    drop(input);
    let output = producer.wait_with_output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "60000 records produced to t\n");
    assert!(consumed.map(Result::unwrap).eq((1..60_000).map(line)) && consumer.wait().unwrap().success());
    eventually(&json!([60_001, 0, 0]), || home.details("end"));
    assert_eq!(home.run("cluster health", b"").status.code(), Some(1));
}

#[test]
fn a_throttle_holds_a_move_back_and_is_removed() {
    let home = start("throttle");
    let throttles = || {
        let settings = home.succeed("cluster config", b"") + &home.succeed("topics describe t", b"");
        json!(settings.matches("replication.throttled").count())
    };
    home.succeed("topics create t -p 1 -r 1", b"");
    home.succeed("cluster reassign t --to 0 --execute", b"");
    home.succeed("produce t", numbers(0..8_000, |n| format!("{n:01000}")).as_bytes());

    // At this rate the copy would take two hours.
    let mut slow = home.command("cluster reassign t --to 1 --throttle 1000 --execute").spawn().unwrap();
    eventually(&json!([[1]]), || column(&home.json("cluster reassignments"), "adding"));
    slow.kill().unwrap();
    slow.wait().unwrap();
    eventually(&json!(2), throttles);
    let refusal = home.fail("cluster reassign lines --replicas 2 --throttle 5000 --execute", b"");
    assert!(refusal.contains("there is a throttle already, for all brokers"), "{refusal}");
    assert_eq!(column(&home.json("cluster reassignments"), "adding"), json!([[1]]));

    let notes = String::from_utf8(home.run("cluster reassignments", b"").stderr).unwrap();
    assert!(notes.contains("There is a throttle for topic t, which can slow its moves."), "{notes}");

    home.succeed("cluster reassignments --unthrottle", b"");
    eventually(&json!([[1]]), || home.details("replicas"));
    eventually(&json!(0), throttles);

    let began = Instant::now();
    home.succeed("cluster reassign t --to 2 --throttle 4000000 --execute", b"");
    assert!(began.elapsed() > Duration::from_millis(1500), "8 MB in {:?}", began.elapsed());
    eventually(&json!(0), throttles);
}

#[test]
fn records_get_past_a_silent_leader_that_is_the_only_bootstrap_address() {
    let home = start("silent");
    home.succeed("topics create t -p 1 -r 3", b"");
    eventually(&json!([0]), || {
        home.run("cluster reassign t --to 0,1,2 --execute", b"");
        home.run("cluster elect t", b"");
        home.details("leader")
    });
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let cluster = runtime.block_on(async { home.cluster(8) });
    let library = async || cluster.metadata(None).await.map(|metadata| metadata.topics);
    runtime.block_on(library()).unwrap();
    let mut consumer = home.command("consume t -f -n 2").spawn().unwrap();
    let mut consumed = BufReader::new(consumer.stdout.take().unwrap()).lines();
    let mut producer = home.command("produce t").spawn().unwrap();
    let mut input = producer.stdin.take().unwrap();
    input.write_all(b"before\n").unwrap();
    assert_eq!(consumed.next().unwrap().unwrap(), "before");
    home.signal(0, "STOP");
    input.write_all(b"after\n").unwrap();
    drop(input);
    let topics = runtime.block_on(library());
    let (produced, last) = (producer.wait_with_output().unwrap(), consumed.next());
    let ended = consumer.wait_with_output().unwrap();
    home.signal(0, "KILL");
    assert!(produced.status.success() && ended.status.success(), "{produced:?} {ended:?}");
    assert_eq!(topics.unwrap().len(), 2);
    assert_eq!(last.unwrap().unwrap(), "after");
}
