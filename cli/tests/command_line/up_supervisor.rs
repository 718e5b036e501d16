//! The supervisor of `klamm up`: kills, and requests without its token.

use super::{
    Home, unused_port,
    up::{has_ended, is_running, wait_for},
};
use serde_json::Value;
use std::{
    fs::{self, File},
    io::{Read, Write},
    net::TcpStream,
    os::unix::fs::PermissionsExt,
    path::PathBuf,
    process::Command,
};

fn file(home: &Home, name: &str) -> PathBuf {
    home.path.canonicalize().unwrap().join(".klamm/small").join(name)
}

fn json(home: &Home, name: &str) -> Value {
    serde_json::from_slice(&fs::read(file(home, name)).unwrap()).unwrap()
}

fn kill(pid: &str) {
    assert!(Command::new("sh").args(["-c", "kill -9 $0", pid]).status().unwrap().success());
}

#[test]
fn a_cluster_stops_cleanly_if_klamm_up_or_its_supervisor_is_killed() {
    let home = Home::start_with("killed", " --no-registry");
    home.succeed("down", b"");

    for kills_supervisor in [false, true] {
        let log = home.path.join("up.log");
        let port = unused_port().unwrap();
        let mut command = home.command(&format!("up -f cluster.yaml --no-registry --console-port {port}"));
        command.env_remove("KLAMM_UP_NO_CONSOLE").stdout(File::create(&log).unwrap());
        let mut up = command.spawn().unwrap();
        wait_for("the cluster", || fs::read_to_string(&log).unwrap().contains("is ready"));

        let supervisor = json(&home, "supervisor.json")["pid"].to_string();
        let console = fs::read_to_string(file(&home, "console.pid")).unwrap();
        let pids = [supervisor.clone(), home.pid("0"), console.split(' ').next().unwrap().to_owned()];
        assert!(pids.iter().all(|pid| is_running(pid)));

        kill(&if kills_supervisor { supervisor } else { up.id().to_string() });
        assert!(!up.wait().unwrap().success());
        wait_for("the end of all processes", || pids.iter().all(|pid| has_ended(pid)));
        assert!(file(&home, "broker-0/data/.kafka_cleanshutdown").exists());
    }
}

#[test]
fn only_the_owner_can_command_the_supervisor() {
    let home = Home::start_with("token", " --no-registry");
    assert_eq!(fs::metadata(file(&home, "supervisor.json")).unwrap().permissions().mode() & 0o077, 0);

    let contact = json(&home, "supervisor.json");
    let token = contact["token"].as_str().unwrap();
    let connect = || TcpStream::connect(format!("127.0.0.1:{}", contact["port"])).unwrap();
    let ask = |token: &str, request: &str| {
        let mut stream = connect();
        stream.write_all(format!("{token}\"{request}\"\n").as_bytes()).unwrap();
        let mut answer = String::new();
        let _ = stream.read_to_string(&mut answer); // a refusal resets the connection
        answer
    };

    let _silent = connect();
    assert_eq!(ask(&"x".repeat(token.len()), "Exit"), "");
    assert!(ask(token, "List").contains("broker 0") && is_running(&home.pid("0")));
}

#[test]
fn a_copy_of_the_directory_does_not_control_the_original() {
    let home = Home::start_with("copied", " --no-registry");
    assert!(Command::new("cp").args(["-r", ".klamm", "copy"]).current_dir(&home.path).status().is_ok());

    assert_eq!(home.succeed("down --data copy --delete-data", b""), "deleted copy/small\n");
    assert!(is_running(&home.pid("0")) && !home.path.join("copy").exists());
}
