//! Starts, finds and kills processes. Only processes of the cluster are killed: their ids come from its own records.

use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process};

use super::folder::Folder;

/// Starts a program in the background. Its output goes to `log/<name>.log` and its process id to `pid/<name>`.
pub fn start(folder: &Folder, network: Option<&str>, name: &str, program: &[&str]) -> Result<()> {
    std::fs::create_dir_all(folder.join("log"))?;
    let log = File::options().create(true).append(true).open(folder.join(format!("log/{name}.log")))?;
    let mut command = match network {
        // `ip netns exec` would mount a new /sys, which hides the cgroups from the kubelet.
        Some(network) => {
            let mut nsenter = Command::new("nsenter");
            nsenter.arg(format!("--net=/run/netns/{network}")).args(program);
            nsenter
        }
        None => {
            let mut command = Command::new(program[0]);
            command.args(&program[1..]);
            command
        }
    };
    command.current_dir(folder.path()).process_group(0).stdin(Stdio::null());
    let child = command.stdout(log.try_clone()?).stderr(log).spawn();
    let child = child.with_context(|| format!("{} could not be started", program[0]))?;
    folder.write(&format!("pid/{name}"), child.id().to_string())?;
    Ok(())
}

/// Runs a program and returns its output.
pub fn run<S: AsRef<OsStr>>(program: &[S]) -> Result<String> {
    output(Command::new(&program[0]).args(&program[1..]))
}

/// Runs a command line. No word may contain a space.
pub fn line(words: &str) -> Result<String> {
    run(&words.split_whitespace().collect::<Vec<_>>())
}

/// Runs a command and returns its output. If it fails, the error has what it printed.
pub fn output(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("{command:?} could not be started"))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        bail!("{command:?} failed ({}): {}", output.status, stderr.trim());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Polls until a condition holds. `what` describes it.
pub fn until(what: &str, within: Duration, mut condition: impl FnMut() -> bool) -> Result<()> {
    let start = Instant::now();
    while !condition() {
        if start.elapsed() > within {
            bail!("timed out after {} s; expected: {what}", within.as_secs());
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    Ok(())
}

/// Reads the process id of a program that [`start`] has started.
pub fn recorded(folder: &Folder, name: &str) -> Option<u32> {
    std::fs::read_to_string(folder.join(format!("pid/{name}"))).ok()?.trim().parse().ok()
}

/// Sends SIGKILL. Does nothing if the process has ended.
pub fn kill(pid: u32) {
    if let Some(pid) = i32::try_from(pid).ok().and_then(Pid::from_raw) {
        let _ = kill_process(pid, Signal::KILL);
    }
}

/// Returns all visible processes.
pub fn all() -> Vec<u32> {
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect()
}

/// Returns the command line of a process, with spaces between the arguments.
pub fn command_line(pid: u32) -> String {
    let words = std::fs::read(Path::new("/proc").join(pid.to_string()).join("cmdline")).unwrap_or_default();
    String::from_utf8_lossy(&words).replace('\0', " ")
}

/// Returns the parent of a process and its start time in ticks since boot. The process id and the start time identify a process.
pub fn identity(pid: u32) -> Option<(u32, u64)> {
    let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let fields: Vec<_> = stat.rsplit_once(')')?.1.split_whitespace().collect(); // the name may contain spaces and brackets
    if fields.first() == Some(&"Z") {
        return None; // a zombie
    }
    Some((fields.get(1)?.parse().ok()?, fields.get(19)?.parse().ok()?))
}
