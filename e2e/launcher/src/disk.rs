//! Faults of a broker's disk: delayed writes, a full file system and a frozen one.

use std::fs::{self, File};
use std::io::{ErrorKind, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use klamm_tools::shell;
use rustix::fs::{FallocateFlags, fallocate, statvfs};

use crate::{Node, Process};

const FILLER: &str = "filler";

/// The command that delays each write and sync of a process, from when it prints "attached" until it ends.
///
/// Kafka uses one system call for files and sockets, so it needs `files`.
pub fn delay_command(pid: i32, seconds: u32, files: &[PathBuf]) -> Command {
    let more = if files.is_empty() { "" } else { ",write,writev" };
    let calls = format!("pwrite64,pwritev,fsync,fdatasync{more}");

    let mut command = Command::new("strace");
    command.args(["-f", "-p", &pid.to_string()]);
    command.args([format!("--trace={calls}"), format!("--inject={calls}:delay_enter={seconds}s")]);
    command.args(files.iter().map(|file| format!("--trace-path={}", file.display())));
    command
}

/// Delays each write and sync of a broker's files, until the returned process ends.
pub fn delay_writes(node: &mut Node, seconds: u32) -> Result<Process> {
    let log = node.folder().join("strace.log");
    let mut command = delay_command(node.process()?.pid().as_raw_nonzero().get(), seconds, &[]);
    let strace = Process::spawn(command.stderr(File::create(&log)?))?;

    let is_attached = || Ok(fs::read_to_string(&log)?.contains("attached"));
    node.wait_until(
        &format!("strace is attached; see {}", log.display()),
        Duration::from_secs(60),
        is_attached,
    )?;

    Ok(strace)
}

/// Fills a file system completely, while the broker may be writing. Another call takes what was freed since.
pub fn fill(mount: &Path) -> Result<()> {
    let is_mounted = mount.metadata()?.dev() != mount.join("..").metadata()?.dev();
    ensure!(is_mounted, "{} has no file system of its own", mount.display());

    let mut file = File::options().create(true).append(true).open(mount.join(FILLER))?;
    let end = file.metadata()?.len();
    let free = statvfs(mount)?;
    // This is fast, and the loop fills the rest.
    let _ = fallocate(&file, FallocateFlags::empty(), end, free.f_bavail * free.f_frsize);

    loop {
        match file.write_all(&[0; 4096]) {
            Ok(()) => {}
            Err(error) if error.kind() == ErrorKind::StorageFull => return Ok(()),
            Err(error) => return Err(error).context("the disk cannot be filled"),
        }
    }
}

/// Frees the space that [`fill`] has taken.
pub fn free(mount: &Path) -> Result<()> {
    fs::remove_file(mount.join(FILLER)).context("the disk cannot be freed")
}

/// The command that blocks all writes to a file system on a loop device, from its first line until its input closes.
///
/// If it is killed, the file system stays frozen, and not even SIGKILL ends a process that waits for it. A suite that
/// cannot rule that out uses [`delay_writes`].
pub fn freeze_command(mount: &Path) -> Result<Command> {
    let options = ["--noheadings", "--output=SOURCE", "--mountpoint"];
    let device = shell::read(Command::new("findmnt").args(options).arg(mount))?;
    ensure!(device.starts_with("/dev/loop"), "{} is on {device}", mount.display());

    let script =
        r#"trap "" PIPE; fsfreeze --freeze "$0" || exit; echo frozen; read _; fsfreeze --unfreeze "$0""#;
    let mut command = Command::new("sh");
    command.args(["-c", script]).arg(mount);
    Ok(command)
}
