//! The supervisor: one process for each running cluster, and the parent of all its other processes
//! (docs/internals/local-clusters.md).
//!
//! This file has the side of its callers. A process runs for as long as its standard input is open, so it ends with
//! its parent, however that ends. This holds for the supervisor too, until it is detached.

pub mod protocol;
pub mod server;

use super::Companion;
use anyhow::{Context, bail, ensure};
use klamm_world::real::platform;
use protocol::{Contact, Launch, Processes, Request};
use std::{
    io::{self, BufRead, BufReader, PipeReader, Write},
    path::Path,
    process::{Child, Command, Stdio},
};

/// A supervisor that this process has started. Dropping it stops the cluster.
pub struct Supervisor {
    /// `None` once it is detached.
    process: Option<Child>,
    messages: BufReader<PipeReader>,
}

impl Supervisor {
    /// Returns when it takes requests. At its end it deletes the directory `temporary`.
    pub fn launch(folder: &Path, temporary: Option<&Path>) -> anyhow::Result<Self> {
        let (messages, writer) = io::pipe()?;
        let mut command = Companion::command(["supervise", "--"])?;
        command.arg(folder).args(temporary).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(writer);
        command.env_remove(platform::SUPERVISED); // it reads its input itself
        platform::detach(&mut command); // Ctrl-C reaches `klamm up` only

        let process = command.spawn().context("cannot start the supervisor")?;
        drop(command); // it would keep the pipe open
        let mut this = Self { process: Some(process), messages: BufReader::new(messages) };

        let mut line = String::new();
        this.messages.read_line(&mut line)?;
        ensure!(line.trim() == protocol::READY, "cannot start the supervisor: {}", reason(&line));

        #[cfg(unix)]
        warn_if_readable(&folder.join(protocol::CONTACT_FILE));
        Ok(this)
    }

    /// Lets the cluster outlive this process.
    pub fn detach(mut self) -> anyhow::Result<()> {
        let input = self.process.take().and_then(|process| process.stdin);
        input.map_or(Ok(()), |mut input| input.write_all(b"\n")).context("the supervisor has exited")
    }

    /// Has a child and its descendants stopped if this process ends first. Call it before waiting, which frees the id.
    pub fn adopt(folder: &Path, pid: u32) -> anyhow::Result<()> {
        protocol::send(folder, &Request::Adopt(pid)).map(drop)
    }

    pub fn is_running(&mut self) -> bool {
        self.process.as_mut().is_some_and(|process| matches!(process.try_wait(), Ok(None)))
    }

    /// Returns when all processes have ended.
    pub fn stop(mut self) -> anyhow::Result<()> {
        let Some(process) = &mut self.process else { return Ok(()) };
        let status = process.wait()?; // closes its standard input
        if !status.success() {
            let messages = io::read_to_string(&mut self.messages)?;
            bail!("the supervisor has exited ({status}): {}", reason(&messages));
        }
        Ok(())
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        let _ = self.process.as_mut().map(Child::wait);
    }
}

/// File systems such as exFAT ignore the mode of a new file.
#[cfg(unix)]
fn warn_if_readable(contact: &Path) {
    use std::os::unix::fs::MetadataExt;

    if contact.metadata().is_ok_and(|metadata| metadata.mode() & 0o044 != 0) {
        crate::output::progress(format_args!(
            "warning: the file system lets other users read {}, whose token allows starting programs as you; on a \
             shared machine, keep the data on a file system with permissions",
            contact.display()
        ));
    }
}

fn reason(message: &str) -> &str {
    let reason = message.trim().trim_start_matches("klamm: ");
    if reason.is_empty() { "it gave no reason" } else { reason }
}

/// The last process of each name. Empty without a supervisor that answers.
pub fn processes(folder: &Path) -> Processes {
    protocol::send(folder, &Request::List).unwrap_or_default()
}

/// Starts a process with the environment of this one, and returns its id. The caller has the cluster's lock.
pub fn start(folder: &Path, name: &str, command: &Command, log: &Path) -> anyhow::Result<u32> {
    if Contact::read(folder)?.is_none() {
        Supervisor::launch(folder, None)?.detach()?; // the last one has ended
    }

    let processes = protocol::send(folder, &Request::Start(name.to_owned(), Launch::new(command, log)?))?;
    Ok(processes.get(name).context("the supervisor has exited")?.pid)
}
