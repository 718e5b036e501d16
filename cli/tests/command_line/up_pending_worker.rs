//! `klamm up` while `cargo xtask up` still builds the worker.

use super::{
    Home, unused_port,
    up::wait_for,
    up_changes::{has, reader},
};
use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command},
};

const KLAMM: &str = env!("CARGO_BIN_EXE_klamm");

/// The programs as xtask leaves them after its first build.
struct Build {
    programs: PathBuf,
    lock: File,
}

impl Build {
    fn begin(home: &Home) -> Self {
        let programs = Path::new(env!("CARGO_TARGET_TMPDIR")).join(home.path.file_name().unwrap());
        fs::create_dir_all(&programs).unwrap();
        let lock = File::create(programs.join("klamm-worker.build-lock")).unwrap();
        lock.lock().unwrap();

        let build = Self { programs, lock };
        build.add("klamm");
        build.add("klamm-broker");
        build
    }

    fn add(&self, program: &str) {
        fs::hard_link(Path::new(KLAMM).with_file_name(program), self.programs.join(program)).unwrap();
    }

    fn finish(&self) {
        self.add("klamm-worker");
        self.lock.unlock().unwrap();
    }

    /// Returns when the command waits for the build. The PATH has another worker, which it must not take.
    fn up(&self, home: &Home, options: &str) -> Child {
        let log = File::create(home.path.join("up.log")).unwrap();
        let mut command = Command::new(self.programs.join("klamm"));
        command.arg("up").args(options.split(' ')).current_dir(&home.path);
        command.env("PATH", Path::new(KLAMM).parent().unwrap()).env("XDG_CONFIG_HOME", &home.path);

        let child = command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap();
        wait_for("the notice", || said(home).contains("as soon as klamm-worker is built"));
        child
    }
}

impl Drop for Build {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.programs);
    }
}

fn said(home: &Home) -> String {
    fs::read_to_string(home.path.join("up.log")).unwrap()
}

#[test]
fn the_cluster_serves_first_and_gets_its_worker_later() {
    let home = Home::start_with("late-worker", " --no-registry");
    home.succeed("down", b"");
    let build = Build::begin(&home);

    let mut up =
        build.up(&home, &format!("-f cluster.yaml --no-registry --console-port {}", unused_port().unwrap()));
    has(&said(&home), "The cluster small is ready");
    home.succeed("produce lines", b"a\n");
    assert!(!home.path.join(".klamm/small/connect.pid").exists());

    build.finish();
    wait_for("the worker", || said(&home).contains("the Connect worker is at"));
    home.succeed("down", b"");
    assert!(up.wait().unwrap().success());
}

#[test]
fn a_connector_waits_for_the_build_and_takes_no_other_worker() {
    let home = Home::start_with("awaited-worker", " --no-registry");
    home.write("in.txt", "a\n");
    home.write("reader.yaml", &reader("Running", "1"));
    let options = format!("-f reader.yaml --no-console --connect-port {}", unused_port().unwrap());
    let build = Build::begin(&home);

    let mut up = build.up(&home, &options);
    build.lock.unlock().unwrap();
    assert!(!up.wait().unwrap().success());
    has(&said(&home), "the build of klamm-worker has not finished");

    build.lock.lock().unwrap();
    let mut up = build.up(&home, &options);
    build.finish();
    assert!(up.wait().unwrap().success(), "{}", said(&home));
    assert_eq!(home.succeed("consume lines -f -n 1 -e 60", b""), "a\n");
}
