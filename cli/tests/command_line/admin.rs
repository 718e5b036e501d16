//! `klamm topics`, `groups` and `quotas`, Kafka's spellings, and completion.

use super::Home;
use klamm_sdk::GroupMember;
use serde_json::{Value, json};
use std::{
    io::{BufRead, BufReader},
    process::Command,
};

/// Returns one field of each row.
pub fn column(rows: &Value, name: &str) -> Value {
    rows.as_array().unwrap().iter().map(|row| row[name].clone()).collect()
}

#[test]
fn topics_are_described_and_changed() {
    let home = Home::start("topics");
    let create =
        format!("topics --bootstrap-server {} --create --topic t --replication-factor 1", home.address);
    assert_eq!(home.json(&format!("{create} --partitions 2 --config retention.ms=60000"))["created"], true);
    assert_eq!(home.json(&format!("{create} --if-not-exists"))["created"], false);
    home.succeed("produce t -p 1", b"a\nb\n");
    home.succeed("topics alter t --set cleanup.policy=compact,delete --unset retention.ms", b"");
    let described = &home.json("topics describe t")[0];
    assert_eq!(described["durability"], "fsync", "the only replica is in one rack");
    assert_eq!((&described["topic"], &described["partitions"]), (&json!("t"), &json!(2)));
    assert_eq!(
        described["settings"],
        json!([{"setting": "cleanup.policy", "value": "compact,delete", "source": "topic"}])
    );
    let size = described["details"][1]["size"].as_u64().filter(|size| *size > 0).unwrap();
    let second = json!({
        "partition": 1, "leader": 0, "epoch": 0, "replicas": [0], "isr": [0], "start": 0, "end": 2, "size": size,
    });
    assert_eq!(described["details"][1], second);
    assert!(home.succeed("topics describe t", b"").contains("PARTITION  LEADER  EPOCH  REPLICAS  ISR"));
    assert!(home.fail("topics alter t -c retention.ms=soon", b"").contains("retention.ms"));
    assert!(home.fail("topics delete-records t --before 1", b"").contains("t-0 ends at offset 0"));
    assert_eq!(home.json("topics --alter --topic t --partitions 3")["partitions"], 3);
    assert_eq!(home.json("topics delete t")["deleted"], true);
    assert_eq!(home.json("topics delete t --if-exists")["deleted"], false);
    assert!(home.fail("topics describe t", b"").contains("topic t does not exist"));
}

#[test]
fn settings_without_effect_are_named() {
    let home = Home::start("no-effect");
    let check = |command: &str, expected: &[&str]| {
        let output = home.run(command, b"");
        assert!(output.status.success(), "{output:?}");
        let notes = String::from_utf8_lossy(&output.stderr);
        let named: Vec<_> =
            notes.lines().filter_map(|line| Some(line.split_once(" has no effect")?.0)).collect();
        assert_eq!(named, expected, "{command}");
    };
    check("cluster config --set num.io.threads=16 --set log.retention.ms=86400000", &["num.io.threads"]);
    check("cluster config --broker 0 --set num.io.threads=12", &["num.io.threads"]);
    check("cluster config --unset num.io.threads", &[]);
    check("topics create t --config preallocate=true --config retention.ms=60000", &["preallocate"]);
    check("topics alter lines --set preallocate=true", &["preallocate"]);
}

#[test]
fn groups_are_reset_and_deleted() {
    let home = Home::start("reset");
    home.succeed("produce lines", b"a\nb\nc\n");
    let mut member = home.command("consume lines -g g -f").spawn().unwrap();
    let mut lines = BufReader::new(member.stdout.take().unwrap()).lines();
    assert_eq!(lines.nth(2).unwrap().unwrap(), "c");
    assert_eq!(column(&home.json("groups members g"), "assignment"), json!(["lines:0"]));
    for refused in ["groups reset g --topic lines --to start --execute", "groups delete g"] {
        assert!(home.fail(refused, b"").contains("group g has members"), "{refused}");
    }
    drop(lines);
    assert!(member.wait().unwrap().success());

    let preview = json!([{"topic": "lines", "partition": 0, "old": 3, "new": 1, "shift": -2, "end": 3}]);
    assert_eq!(home.json("groups reset g --shift-by -2"), preview);
    assert_eq!(home.json("groups describe g")[0]["committed"], 3);
    assert_eq!(home.json("groups reset g --shift-by -2 --execute"), preview);
    assert_eq!(home.succeed("consume lines -g g --to-end", b""), "b\nc\n");
    home.succeed("groups --reset-offsets --group g --all-topics --to-earliest --execute", b"");
    assert_eq!(home.json("groups describe g")[0]["lag"], 3);

    home.succeed("groups reset new --topic lines:0 --to 2 --execute", b"");
    assert_eq!(home.json("groups describe new")[0]["committed"], 2);
    home.succeed("groups delete-offsets new --topic lines", b"");
    assert_eq!(home.succeed("consume lines -g new --to-end", b""), "a\nb\nc\n");
    home.succeed("groups config g --set share.auto.offset.reset=earliest", b"");
    assert!(home.succeed("groups config g", b"").contains("earliest"));
    home.succeed("groups delete g", b"");
    for action in ["describe g", "members g", "delete g", "reset g --to end", "delete-offsets g -t lines"] {
        assert!(home.fail(&format!("groups {action}"), b"").contains("group g does not exist"), "{action}");
    }
}

#[test]
fn a_reset_warns_of_limits_and_recognises_timestamps() {
    let home = Home::start("reset-limits");
    home.succeed("topics create old --partitions 2 -c retention.ms=-1", b"");
    let records = [0, 1, 2, 3].map(|last| format!("{{\"value\":\"a\",\"timestamp\":176722560000{last}}}\n"));
    home.succeed("produce old --json --partition 0", records.concat().as_bytes());
    home.succeed("topics delete-records old -p 0 --before 1 --execute", b"");

    for kind in ["classic", "share"] {
        for (target, offset, warning) in [
            ("--to 4", 4, ""),
            ("--to @1767225600003", 3, ""),
            ("--to 5", 4, "unread records are skipped: old-0."),
            ("--to 0", 1, "before the start"),
            ("--shift-by 9", 4, "past the end"),
            ("--shift-by -9", 1, "before the start"),
            ("--shift-by 1 -t old:1", 2, "nothing changes: old-1."),
            ("--to 2026-02-01", 4, "no record at or after that time"),
            ("--to 2025-01-01", 1, "may have been deleted"),
            ("--to 1767225600002", 2, "taken as a timestamp"),
            ("--to 1767225600", 2, "reset to the time @1767225600000"),
            ("--to 1767225600003000", 2, "reset to the time @1767225600003"),
            ("--to 20260101", 2, "reset to the time 2026-01-01"),
        ] {
            let output =
                home.run(&format!("groups reset {kind} --type {kind} -t old:0 {target} --execute"), b"");
            let told = String::from_utf8(output.stderr).unwrap();

            assert!(
                told.contains(warning) && told.is_empty() == warning.is_empty(),
                "{kind} {target}: {told}"
            );
            assert_eq!(
                home.json(&format!("groups describe {kind}"))[0]["committed"],
                offset,
                "{kind} {target}"
            );
        }
    }
}

#[test]
fn a_reset_creates_a_group_of_the_named_type() {
    let home = Home::start("reset-type");
    home.succeed("produce lines", b"a\nb\nc\n");
    let reset =
        |group: &str, kind: &str| format!("groups reset {group} --type {kind} -t lines --to 2 --execute");

    for (group, kind, other) in [("app", "streams", "share"), ("workers", "share", "classic")] {
        home.succeed(&reset(group, kind), b"");
        home.succeed(&reset(group, kind), b"");
        assert_eq!(home.json(&format!("groups describe {group}"))[0]["committed"], 2);
        assert!(home.fail(&reset(group, other), b"").contains("exists with the type"));
    }
    assert_eq!(column(&home.json("groups --wide"), "type"), json!(["classic", "share"]));
}

/// To the leader of a group, a topic that its broker does not know yet looks like one that is created later.
#[tokio::test]
async fn the_leader_of_a_group_assigns_a_topic_that_it_learns_of_later() {
    let home = Home::start("late-topic");
    let mut member = GroupMember::new(&home.cluster(120), "g".into(), vec!["late".into()]);
    assert_eq!(member.join().await.unwrap().len(), 0);

    home.succeed("topics create late -p 2", b"");
    assert!(GroupMember::must_join(&member.heartbeat().await.unwrap_err()));
    assert_eq!(member.join().await.unwrap().len(), 2);
    member.heartbeat().await.unwrap();
}

#[test]
fn quotas_are_set_and_deleted() {
    let home = Home::start("quotas");
    home.succeed(
        "quotas set --user ann --default-client-id producer_byte_rate=1000 request_percentage=2.5",
        b"",
    );
    let row =
        |name, n| json!({"user": "ann", "client-id": "<default>", "ip": null, "quota": name, "value": n});
    let rate = row("producer_byte_rate", json!(1000));
    assert_eq!(home.json("quotas"), json!([rate, row("request_percentage", json!(2.5))]));
    home.succeed("quotas delete --user ann --default-client-id request_percentage", b"");
    assert_eq!(home.json("quotas"), json!([rate]));
    assert!(home.fail("quotas delete --user ann", b"").contains("user ann has no such quota"));
    assert_eq!(home.run("quotas set producer_byte_rate=1", b"").status.code(), Some(2));
}

#[test]
fn bash_completes_names() {
    let home = Home::start("completion");
    home.succeed("topics create links", b"");
    home.succeed("groups reset billing -t lines --to end --execute", b"");
    home.succeed("profiles add prod -b a:1", b"");
    let complete = |words: &str| {
        let script = r#"source <("$0" completions bash); COMP_LINE="$0 $1"; COMP_POINT=${#COMP_LINE}
            read -ra COMP_WORDS <<< "$COMP_LINE"; [[ $1 == *" " ]] && COMP_WORDS+=("")
            COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
            _klamm "$0" "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"; echo "${COMPREPLY[*]}""#;
        let mut bash = Command::new("bash");
        bash.args(["-c", script, env!("CARGO_BIN_EXE_klamm"), &words.replace('@', &home.address)]);
        let output = bash.env("XDG_CONFIG_HOME", home.path.join("config")).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    assert_eq!(complete("consume -b @ li"), "lines links\n");
    assert_eq!(complete("topics -b @ describe --topic link"), "links\n");
    assert_eq!(complete("groups -b @ reset "), "billing\n");
    assert_eq!(complete("topics --profile p"), "prod\n");
    assert_eq!(complete("quo"), "quotas\n");
}
