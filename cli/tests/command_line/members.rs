//! `klamm consume --group` when its reader or its cluster stands still.

use super::{
    Home,
    admin::column,
    records::{numbers, sorted},
    up::wait_for,
};
use klamm_protocol::{LeaveGroupRequest, leave_group_request::MemberIdentity};
use serde_json::Value;
use std::{
    fs::File,
    process::{Child, Command},
    time::Duration,
};

fn rows(home: &Home, command: &str) -> Vec<Value> {
    let output = home.run(&format!("groups {command} g -o json"), b"");
    serde_json::from_slice(&output.stdout).unwrap_or_default()
}

fn committed(home: &Home) -> u64 {
    rows(home, "describe").iter().filter_map(|row| row["committed"].as_u64()).sum()
}

fn signal(name: &str, pid: &str) {
    assert!(Command::new("sh").args(["-c", "kill -$0 $1", name, pid]).status().unwrap().success());
}

/// Starts a member whose output nobody reads, and returns when it has committed some records.
fn start_member(home: &Home) -> Child {
    let member = home.command("consume jobs -g g --to-end").spawn().unwrap();
    wait_for("a commit", || committed(home) > 0);
    member
}

#[test]
fn a_member_with_a_full_pipe_hands_over_a_partition_and_no_record_is_repeated() {
    let home = Home::start("slow-rebalance");
    home.succeed("topics create jobs -p 2", b"");
    let lines = numbers(0..8000, |n| format!("{n}:{n:060}"));
    home.succeed("produce jobs -k :", lines.as_bytes());
    let slow = start_member(&home);
    let before = column(&rows(&home, "members").into(), "member");

    let quick = home.succeed("consume jobs -g g --to-end", b"");
    assert_eq!(column(&rows(&home, "members").into(), "member"), before, "the slow member has stayed");

    let slow = slow.wait_with_output().unwrap();
    assert!(slow.status.success() && slow.stderr.is_empty() && !quick.is_empty(), "{:?}", slow.status);
    let both = String::from_utf8(slow.stdout).unwrap() + &quick;
    assert!(sorted(&both) == sorted(&numbers(0..8000, |n| format!("{n:060}"))), "{}", both.lines().count());
}

#[tokio::test]
async fn a_removed_member_says_so_and_completes_its_long_record() {
    let home = Home::start("slow-removed");
    home.succeed("topics create jobs -p 1", b"");
    let lines = numbers(0..30, |n| format!("{n:020000}"));
    home.succeed("produce jobs", lines.as_bytes());
    let member = start_member(&home);

    let id = rows(&home, "members")[0]["member"].clone();
    let members = vec![MemberIdentity { member_id: id.as_str().unwrap().into(), ..Default::default() }];
    let request = LeaveGroupRequest { group_id: "g".into(), members, ..Default::default() };
    home.cluster(120).ask(&request).await.unwrap();
    wait_for("the new join", || rows(&home, "members").iter().any(|row| row["member"] != id));

    let output = member.wait_with_output().unwrap();
    assert_eq!(
        String::from_utf8_lossy(&output.stderr),
        "klamm: group g has removed this member; joining again\n"
    );
    assert!(output.status.success() && output.stdout == lines.as_bytes(), "{} bytes", output.stdout.len());
    assert_eq!(committed(&home), 30);
}

#[test]
fn a_signal_ends_a_member_with_a_full_pipe_after_its_last_written_record() {
    let home = Home::start("slow-signal");
    home.succeed("topics create jobs -p 1", b"");
    let lines = numbers(0..5000, |n| format!("{n:060}"));
    home.succeed("produce jobs", lines.as_bytes());
    let mut member = start_member(&home);

    signal("TERM", &member.id().to_string());
    wait_for("the exit", || member.try_wait().unwrap().is_some());
    let first = String::from_utf8(member.wait_with_output().unwrap().stdout).unwrap();
    assert!(first.len() < lines.len() && first + &home.succeed("consume jobs -g g --to-end", b"") == lines);
}

#[test]
fn a_member_goes_on_after_an_outage_of_all_brokers() {
    let home = Home::start("member-outage");
    home.succeed("produce lines --partition 0", b"before\n");
    let member = home.command("consume lines -g g --from-beginning --max 2 --timeout 120").spawn().unwrap();
    wait_for("a commit", || committed(&home) == 1);

    // The member looks its topics up every 5 s, and the outage must include one lookup.
    home.succeed("down", b"");
    std::thread::sleep(Duration::from_secs(8));
    home.succeed("up --detach -f cluster.yaml", b"");
    home.succeed("produce lines --partition 0", b"after\n");

    let output = member.wait_with_output().unwrap();
    assert!(output.status.success() && output.stdout == b"before\nafter\n", "{output:?}");
}

#[test]
fn a_member_waits_for_a_frozen_broker_until_a_second_signal() {
    let home = Home::start("member-frozen");
    home.succeed("topics create jobs -p 1", b"");
    home.succeed("produce jobs", numbers(0..20_000, |n| n.to_string()).as_bytes());
    home.succeed("produce lines --partition 0", b"only\n");

    let errors = |name: &str| std::fs::read_to_string(home.path.join(name)).unwrap();
    let start = |topic: &str| {
        let mut command = home.command(&format!("consume {topic} -g g -f --rate 100 --timeout 600"));
        command.stderr(File::create(home.path.join(topic)).unwrap()).spawn().unwrap()
    };
    let mut idle = start("lines");
    wait_for("a commit", || committed(&home) == 1);
    let mut busy = start("jobs");
    wait_for("the other commit", || committed(&home) > 1);

    // A repeat of the first signal does not count.
    let broker = Frozen::new(home.pid("0"));
    signal("INT", &idle.id().to_string());
    signal("TERM", &idle.id().to_string());
    wait_for("the notice", || errors("lines").contains("Ctrl-C ends at once"));

    // By now the other member has printed records that it cannot commit.
    wait_for("the exit after further signals", || {
        signal("INT", &busy.id().to_string());
        busy.try_wait().unwrap().is_some()
    });
    assert_eq!(busy.wait().unwrap().code(), Some(1));
    assert!(errors("jobs").contains("group g can repeat records"), "{}", errors("jobs"));
    assert_eq!(idle.try_wait().unwrap(), None, "it waits to leave");

    drop(broker);
    assert!(idle.wait().unwrap().success(), "{}", errors("lines"));
    assert_eq!(rows(&home, "members").len(), 1, "only the other member is left");
}

/// A process that goes on when this is dropped, so that a failed test can still stop its cluster.
struct Frozen(String);

impl Frozen {
    fn new(pid: String) -> Self {
        signal("STOP", &pid);
        Self(pid)
    }
}

impl Drop for Frozen {
    fn drop(&mut self) {
        signal("CONT", &self.0);
    }
}
