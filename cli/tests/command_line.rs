//! The program `klamm`, used as in a shell, with a cluster that it starts itself.

#![allow(clippy::unwrap_used)] // everything here is a test

#[path = "command_line/admin.rs"]
mod admin;
#[path = "command_line/bootstrap.rs"]
mod bootstrap;
#[path = "command_line/bucket.rs"]
mod bucket;
#[path = "command_line/cluster.rs"]
mod cluster;
#[path = "command_line/copies.rs"]
mod copies;
#[path = "command_line/csv.rs"]
mod csv;
#[path = "command_line/filters.rs"]
mod filters;
#[path = "command_line/incidents.rs"]
mod incidents;
#[path = "command_line/members.rs"]
mod members;
#[path = "command_line/ports.rs"]
mod ports;
#[path = "command_line/profiles.rs"]
mod profiles;
#[path = "command_line/records.rs"]
mod records;
#[path = "command_line/redrive.rs"]
mod redrive;
#[path = "command_line/schemas.rs"]
mod schemas;
#[path = "command_line/up.rs"]
mod up;
#[path = "command_line/up_brokers.rs"]
mod up_brokers;
#[path = "command_line/up_changes.rs"]
mod up_changes;
#[path = "command_line/up_connectors.rs"]
mod up_connectors;
#[path = "command_line/up_console_worker.rs"]
mod up_console_worker;
#[path = "command_line/up_failures.rs"]
mod up_failures;
#[path = "command_line/up_files.rs"]
mod up_files;
#[path = "command_line/up_pending_worker.rs"]
mod up_pending_worker;
#[path = "command_line/up_pools.rs"]
mod up_pools;
#[path = "command_line/up_status.rs"]
mod up_status;
#[path = "command_line/up_supervisor.rs"]
mod up_supervisor;

use ports::unused_port;
use std::{
    fmt::Write as _,
    io::Write as _,
    path::PathBuf,
    process::{Command, Output, Stdio},
};

/// A folder with a running cluster of one broker, which has the topic `lines`.
struct Home {
    path: PathBuf,
    address: String,
}

impl Home {
    fn start(name: &str) -> Self {
        Self::start_with(name, "")
    }

    /// Starts the cluster with more options of `klamm up`.
    fn start_with(name: &str, options: &str) -> Self {
        Self::start_brokers(name, options, 1, unused_port().unwrap())
    }

    fn start_brokers(name: &str, options: &str, count: u16, port: u16) -> Self {
        let path = std::env::temp_dir().join(format!("klamm-command-line-{name}-{}", std::process::id()));
        std::fs::create_dir_all(&path).unwrap();
        let manifest = format!(
            "apiVersion: klamm.dev/v1alpha1\r\nkind: Cluster\r\nmetadata: {{name: small}}\r\nspec:\r\n  \
             pools: [{{name: brokers, replicas: {count}}}]\r\n  listeners: [{{name: plain, port: {port}}}]\r\n---\r\n\
             apiVersion: klamm.dev/v1alpha1\r\nkind: Topic\r\nmetadata: {{name: lines}}\r\nspec: {{clusterRef: {{name: small}}}}\r\n"
        );
        // as PowerShell's `>` writes a file
        let bytes: Vec<u8> =
            format!("\u{feff}{manifest}").encode_utf16().flat_map(u16::to_le_bytes).collect();
        std::fs::write(path.join("cluster.yaml"), bytes).unwrap();
        let home = Self { path, address: format!("localhost:{port}") };
        let ready = home.succeed(&format!("up --detach -f cluster.yaml{options}"), b"");
        assert!(ready.contains(&format!("The cluster small is ready at {}", home.address)), "{ready}");
        home
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_klamm"));
        command.args(arguments.split(' ')).current_dir(&self.path).env("KLAMM_BOOTSTRAP", &self.address);
        command.env("XDG_CONFIG_HOME", self.path.join("config")).env("KLAMM_UP_NO_CONSOLE", "true");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    fn run(&self, arguments: &str, input: &[u8]) -> Output {
        let mut child = self.command(arguments).spawn().unwrap();
        let _ = child.stdin.take().unwrap().write_all(input); // a command that fails may stop reading
        child.wait_with_output().unwrap()
    }

    /// Returns standard output.
    fn succeed(&self, arguments: &str, input: &[u8]) -> String {
        let output = self.run(arguments, input);
        assert!(output.status.success(), "{arguments}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Returns standard error.
    fn fail(&self, arguments: &str, input: &[u8]) -> String {
        let output = self.run(arguments, input);
        assert_eq!(output.status.code(), Some(1), "{arguments}: {output:?}");
        String::from_utf8_lossy(&output.stderr).into_owned()
    }
}

impl Drop for Home {
    fn drop(&mut self) {
        let _ = self.command("down --delete-data").output();
        if !std::thread::panicking() {
            let _ = std::fs::remove_dir_all(&self.path);
        }
    }
}

#[test]
fn detached_cluster_runs_until_down() {
    let home = Home::start("detached");
    let pid = home.pid("0");
    assert!(home.succeed("up -f cluster.yaml", b"").contains("The cluster small is ready"));
    assert_eq!(home.pid("0"), pid, "an unchanged file restarts nothing");

    std::fs::remove_file(home.path.join(".klamm/small/applied.json")).unwrap();
    let error = home.fail("up -f cluster.yaml", b"");
    assert!(error.contains("is already running") && error.contains("`klamm down`"), "{error}");

    let data = home.path.join(".klamm").canonicalize().unwrap();
    let down = format!("`klamm down --data {}`", data.display());
    let error = home.fail("up -f cluster.yaml --data elsewhere", b"");
    assert!(error.contains("is in use") && error.contains(&down), "{error}");
    assert!(home.succeed("down --data elsewhere", b"").contains(&down));

    assert!(home.succeed("down --data .", b"").contains(&down), "files beside the clusters are skipped");
    assert!(home.succeed("down", b"").contains("stopped"));
    assert!(home.succeed("down", b"").contains("no cluster is running"));
    assert!(home.succeed("up --detach -f cluster.yaml", b"").contains(" down` stops the cluster"));
    home.succeed("down --delete-data", b"");
    assert!(!data.exists());

    let down = format!(" down --data {}` stops", data.with_file_name("west").display());
    let ready = home.succeed("up --detach -f cluster.yaml --data west", b"");
    let refusal = home.run("up --detach -f cluster.yaml --data west --secure", b"");
    home.succeed("down --data west", b"");
    assert!(ready.contains(&down), "{ready}");
    assert!(String::from_utf8_lossy(&refusal.stderr).contains(&down), "{refusal:?}");
}

#[test]
fn a_hint_to_delete_data_names_its_directory_and_the_other_clusters_there() {
    let home = Home::start("deletion");
    home.succeed("down", b"");
    home.succeed("up --detach --data west --brokers 2 --port 0", b"");
    home.succeed("down --data west", b"");
    let west = home.path.join("west").canonicalize().unwrap();

    let shrink = "up --detach --data west --brokers 1";
    let hint =
        format!("`klamm down --data {} --delete-data` deletes the data of all brokers", west.display());
    let error = home.fail(shrink, b"");
    assert!(error.trim_end().ends_with(&hint), "{error}");

    std::fs::rename(home.path.join(".klamm/small"), west.join("small")).unwrap();
    let error = home.fail(shrink, b"");
    assert!(error.contains(&format!("also the cluster in {}", west.join("small").display())), "{error}");

    let error = home.fail("up --detach --data west --restore-from backup", b"");
    assert!(error.contains(&hint), "{error}");

    // The hint may be pasted into a shell in which the default is another directory.
    let default = west.with_file_name(".klamm");
    std::fs::remove_dir(&default).unwrap();
    std::fs::rename(west, &default).unwrap();
    let error = home.fail("up --detach --brokers 1", b"");
    assert!(error.contains(&format!("`klamm down --data {} --delete-data`", default.display())), "{error}");
}

#[test]
fn values_are_bytes() {
    let home = Home::start("bytes");
    let mut lines: Vec<u8> = (0..20_000).flat_map(|number| format!("{number}\n").into_bytes()).collect();
    lines.extend(b"caf\xe9\nlast\n");
    home.succeed("produce lines --partition 0", &lines);
    let output = home.run("consume lines --from-beginning --max 20002", b"");
    assert!(output.stdout == lines, "{} bytes instead of {}", output.stdout.len(), lines.len());
}

#[test]
fn failed_produce_tells_line_and_count() {
    let home = Home::start("failed");
    let error = home.fail("produce lines --key-separator :", b"a:1\nb:2\nc 3\nd:4\n");
    assert!(error.contains("stopped after 2 records produced to lines: line 3: "), "{error}");
    assert_eq!(home.succeed("consume lines -f -n 2 --partition 0 -k =", b"").lines().count(), 2);

    let mut long = b"short\n".to_vec();
    long.resize(2 << 20, b'x');
    let error = home.fail("produce lines --partition 0", &long);
    assert!(error.contains("stopped after 1 record produced to lines: line 2: "), "{error}");
}

#[test]
fn commands_end_quietly_when_nobody_reads() {
    let home = Home::start("pipe");
    let mut lines = String::new();
    (0..50_000).for_each(|number| writeln!(lines, "{number}").unwrap());
    home.succeed("produce lines", lines.as_bytes());
    for arguments in [
        "consume lines --from-beginning",
        "consume lines",
        "topics",
        "topics describe lines -o json",
        "topics create other",
        "groups",
        "completions bash",
        "down",
        "--help",
    ] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let output = home.command(arguments).stdout(writer).output().unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{arguments}: {output:?}");
    }
}

#[test]
fn klamm_broker_runs_klamm() {
    let output =
        Command::new(env!("CARGO_BIN_EXE_klamm-broker")).args(["klamm", "--version"]).output().unwrap();
    assert!(output.stdout.starts_with(b"klamm ") && output.status.success(), "{output:?}");
}

#[test]
fn a_secure_cluster_serves_users_with_a_password() {
    let home = Home::start_with("secure", " --secure");
    let folder = home.path.join(".klamm/small");
    let admin = format!("--command-config {}", folder.join("client.properties").display());
    home.succeed(&format!("produce lines {admin}"), b"one\n");
    let read = |settings: &str| format!("consume lines --from-beginning --max 1 {settings}");
    assert_eq!(home.succeed(&read(&admin), b""), "one\n");
    let error = home.fail("topics --timeout 5", b"");
    assert!(error.contains("the broker expects TLS"), "{error}");

    home.succeed(&format!("users set ann --password-file - {admin}"), b"tea\r\n");
    assert!(home.succeed(&format!("users {admin}"), b"").contains("ann    SCRAM-SHA-512"));
    let settings = |password: &str| {
        let file = home.path.join(format!("{password}.properties"));
        let secret = std::fs::read_to_string(folder.join("admin.password")).unwrap();
        let printed = std::fs::read_to_string(folder.join("client.properties")).unwrap();
        let text = printed.replace("\"admin\"", "\"ann\"").replace(&secret, password);
        std::fs::write(&file, text).unwrap();
        format!("--command-config {}", file.display())
    };
    // ann has no permission yet, so the list is empty
    assert!(!home.succeed(&format!("topics {}", settings("tea")), b"").contains("lines"));
    let error = home.fail(&format!("topics {}", settings("coffee")), b"");
    assert!(error.contains("SASL_AUTHENTICATION_FAILED") && !error.contains("coffee\""), "{error}");

    home.succeed("down", b"");
    home.succeed("up --detach -f cluster.yaml", b"");
    assert!(
        home.fail("topics --timeout 5", b"").contains("the broker expects TLS"),
        "the data stays secured"
    );
    assert_eq!(home.succeed(&read(&admin), b""), "one\n");
}

#[test]
fn a_group_continues_at_its_offsets_and_shows_its_lag() {
    let home = Home::start("group");
    let lag = |command: &str| {
        let rows: serde_json::Value = serde_json::from_str(&home.succeed(command, b"")).unwrap();
        (rows[0]["lag"].as_i64().unwrap(), rows[0]["seconds"].as_f64().unwrap())
    };
    home.succeed("produce lines --partition 0", b"a\nb\nc\nd\ne\n");
    assert_eq!(home.succeed("consume lines --group g -f --max 2 --rate 2", b""), "a\nb\n");
    for command in ["groups -o json", "groups describe g -o json"] {
        let (messages, seconds) = lag(command);
        assert!(messages == 3 && seconds >= 0.5, "{command}: {messages} messages, {seconds} s");
    }
    assert_eq!(home.succeed("consume lines --group g --exit-after 0", b""), "c\nd\ne\n");
    assert_eq!(lag("groups -o json"), (0, 0.0));
    assert!(home.succeed("groups", b"").contains("Empty"));
    assert_eq!(lag("groups --describe --all-groups -o json"), (0, 0.0));
    assert_eq!(lag("groups --list --state stable,empty -o json"), (0, 0.0));
    assert_eq!(home.json("groups --list --state Stable"), serde_json::json!([]));
    assert_eq!(home.json("groups --describe --group g --state")[0]["state"], "Empty");
    assert!(home.fail("consume missing --group g", b"").contains("does not exist"));
}
