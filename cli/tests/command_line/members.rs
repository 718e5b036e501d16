//! `klamm consume --group` when its reader or its cluster stands still.

use super::{
    Home,
    admin::column,
    records::{numbers, sorted},
    up::wait_for,
    up_changes::has,
};
use klamm_protocol::{LeaveGroupRequest, leave_group_request::MemberIdentity};
use serde_json::Value;
use std::{
    fs::File,
    io::Read,
    process::{Child, Command, Stdio},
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

/// Starts a member of whose output only the first `bytes` are read. Returns them when it has committed a record.
fn start_member(home: &Home, bytes: usize) -> (Child, String) {
    let mut member = home.command("consume jobs -g g --to-end").spawn().unwrap();
    let mut taken = vec![0; bytes];
    member.stdout.as_mut().unwrap().read_exact(&mut taken).unwrap();

    wait_for("a commit", || committed(home) > 0);
    (member, String::from_utf8(taken).unwrap())
}

#[test]
fn a_member_with_a_full_pipe_hands_over_a_partition_and_no_record_is_repeated() {
    let home = Home::start("slow-rebalance");
    home.succeed("topics create jobs -p 2", b"");
    let lines = numbers(0..8000, |n| format!("{n}:{n:060}"));
    home.succeed("produce jobs -k :", lines.as_bytes());
    let (slow, taken) = start_member(&home, 61);
    let before = column(&rows(&home, "members").into(), "member");

    let quick = home.succeed("consume jobs -g g --to-end", b"");
    assert_eq!(column(&rows(&home, "members").into(), "member"), before, "the slow member has stayed");

    let slow = slow.wait_with_output().unwrap();
    assert!(slow.status.success() && slow.stderr.is_empty() && !quick.is_empty(), "{:?}", slow.status);
    let both = taken + str::from_utf8(&slow.stdout).unwrap() + &quick;
    assert!(sorted(&both) == sorted(&numbers(0..8000, |n| format!("{n:060}"))), "{}", both.lines().count());
}

#[tokio::test]
async fn a_removed_member_says_so_and_completes_its_long_record() {
    let home = Home::start("slow-removed");
    home.succeed("topics create jobs -p 1", b"");
    let lines = numbers(0..30, |n| format!("{n:020000}"));
    home.succeed("produce jobs", lines.as_bytes());
    let (member, taken) = start_member(&home, 20_001);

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
    assert!(
        output.status.success() && output.stdout == lines.as_bytes()[taken.len()..],
        "{} bytes",
        output.stdout.len()
    );
    assert_eq!(committed(&home), 30);
}

#[test]
#[cfg(target_os = "linux")]
fn a_signal_ends_a_member_with_a_full_pipe_after_its_last_taken_record() {
    let home = Home::start("slow-signal");
    home.succeed("topics create jobs -p 1", b"");
    let lines = numbers(0..5000, |n| format!("{n:060}"));
    home.succeed("produce jobs", lines.as_bytes());
    let (mut member, taken) = start_member(&home, 3 * 61);

    signal("TERM", &member.id().to_string());
    wait_for("the exit", || member.try_wait().unwrap().is_some());
    has(&String::from_utf8(member.wait_with_output().unwrap().stderr).unwrap(), "which will be repeated");
    assert!(taken + &home.succeed("consume jobs -g g --to-end", b"") == lines);
}

#[test]
#[cfg(target_os = "linux")]
fn a_member_commits_nothing_that_the_reader_of_its_pipe_has_left() {
    let home = Home::start("closed-pipe");
    home.succeed("topics create jobs -p 1", b"");
    home.succeed("produce jobs", numbers(0..50, |n| format!("{n:09}")).as_bytes());

    home.succeed("topics create copy -p 1", b"");
    home.succeed("topics create small -p 1 -c max.message.bytes=70", b"");
    let relay = |group: &str, target: &str| {
        let mut member = home.command(&format!("consume jobs -g {group} --to-end -o json")).spawn().unwrap();
        let mut producer = home.command(&format!("produce {target}"));
        let output = producer.stdin(member.stdout.take().unwrap()).output().unwrap();
        drop(producer); // it has the reading end
        assert!(member.wait().unwrap().success());
        String::from_utf8(output.stderr).unwrap()
    };
    for (target, error) in [
        ("misspelt --json", "does not exist"),
        ("copy -p 7 --json", "but not 7"),
        ("small --json", "max.message.bytes"),
        ("copy --whole", "read ahead"),
        ("copy --csv", "read ahead"),
    ] {
        has(&relay("g", target), error);
        assert_eq!(committed(&home), 0, "{target}");
    }
    has(&relay("other", "copy --json"), "50 records produced");
    relay("other", "copy --json");
    assert_eq!(home.succeed("consume copy --from-beginning --to-end", b"").lines().count(), 50);

    // The third record is taken only in part.
    let (mut member, _) = start_member(&home, 25);
    drop(member.stdout.take());
    assert!(member.wait().unwrap().success());
    assert_eq!(committed(&home), 2);
}

#[test]
fn a_member_goes_on_after_an_outage_of_all_brokers() {
    let home = Home::start("member-outage");
    home.succeed("produce lines --partition 0", b"before\n");
    let mut member =
        home.command("consume lines -g g --from-beginning --max 2 --timeout 120").spawn().unwrap();
    member.stdout.as_mut().unwrap().read_exact(&mut [0; b"before\n".len()]).unwrap();
    wait_for("a commit", || committed(&home) == 1);

    // The member looks its topics up every 5 s, and the outage must include one lookup.
    home.succeed("down", b"");
    std::thread::sleep(Duration::from_secs(8));
    home.succeed("up --detach -f cluster.yaml", b"");
    home.succeed("produce lines --partition 0", b"after\n");

    let output = member.wait_with_output().unwrap();
    assert!(output.status.success() && output.stdout == b"after\n", "{output:?}");
}

#[test]
fn a_member_waits_for_a_frozen_broker_until_a_second_signal() {
    let home = Home::start("member-frozen");
    home.succeed("topics create jobs -p 1", b"");
    home.succeed("produce jobs", numbers(0..20_000, |n| n.to_string()).as_bytes());
    home.succeed("produce lines --partition 0", b"only\n");

    let errors = |name: &str| std::fs::read_to_string(home.path.join(name)).unwrap();
    let start = |topic: &str| {
        let mut command = home.command(&format!("consume {topic} -g g -f --rate 100 --timeout 10m"));
        command.stdout(Stdio::null());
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
