//! One broker in its own folder, which has `broker.properties`, `format.log`, `broker.log` and `data/`.

use std::ffi::OsString;
use std::fs::{self, File};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use rustix::process::Signal;

use crate::{Kind, Process, Topology};

/// Dropping it kills the broker. The folder stays.
pub struct Node {
    kind: Kind,
    folder: PathBuf,
    process: Option<Process>,
    /// Options of Kafka's JVM, in place of those for a small heap.
    pub java_options: Vec<String>,
    /// A command line that replaces itself by the broker, such as that of `nsenter`.
    pub wrapper: Vec<String>,
}

impl Node {
    pub fn new(kind: Kind, folder: &Path) -> Result<Node> {
        fs::create_dir_all(folder).with_context(|| format!("cannot create {}", folder.display()))?;
        let folder = std::path::absolute(folder)?;
        Ok(Node { kind, folder, process: None, java_options: Vec::new(), wrapper: Vec::new() })
    }

    pub fn kind(&self) -> &Kind {
        &self.kind
    }

    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The log directory, unless the settings name another one.
    pub fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    /// The output of the broker, from all its starts.
    pub fn log(&self) -> String {
        let bytes = fs::read(self.folder.join("broker.log")).expect("the broker has started");
        String::from_utf8_lossy(&bytes).into_owned()
    }

    fn config(&self) -> PathBuf {
        self.folder.join("broker.properties")
    }

    /// Writes the settings of member `id`. The lines of `more` are added, and replace settings with the same name.
    pub fn configure(&self, topology: &Topology, id: i32, more: &str) -> Result<()> {
        Ok(fs::write(self.config(), topology.settings(id, &self.data(), more)?)?)
    }

    /// Configures the node and formats its log directory, with additional options of `format`.
    pub fn format(&self, topology: &Topology, id: i32, more: &str, options: &[&str]) -> Result<()> {
        self.configure(topology, id, more)?;
        let mut command = self.command(self.kind.format(&self.config()), "format.log")?;
        command.args(topology.format_options(id)?).args(options);
        let status = Process::spawn(&mut command)?.wait()?;
        let log = fs::read_to_string(self.folder.join("format.log"))?;
        ensure!(status.success(), "format ended with {status} in {}:\n{log}", self.folder.display());
        Ok(())
    }

    /// The command that runs the broker.
    pub fn start_command(&self) -> Result<Command> {
        let wrapper = self.wrapper.iter().map(OsString::from);
        self.command(
            wrapper.chain(self.kind.start(&self.config(), &self.java_options)).collect(),
            "broker.log",
        )
    }

    fn command(&self, words: Vec<OsString>, log: &str) -> Result<Command> {
        let log = File::options().create(true).append(true).open(self.folder.join(log))?;
        let mut command = Command::new(&words[0]);
        command.args(&words[1..]).current_dir(&self.folder);
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        Ok(command)
    }

    /// Starts the broker, and does not wait until it answers.
    pub fn start(&mut self) -> Result<()> {
        ensure!(self.process.is_none() || self.ended()?.is_some(), "{} is running", self.folder.display());
        self.process = Some(Process::spawn(&mut self.start_command()?)?);
        Ok(())
    }

    /// The process, from `start` until `stop`.
    pub fn process(&mut self) -> Result<&mut Process> {
        self.process.as_mut().with_context(|| format!("{} is not running", self.folder.display()))
    }

    /// Returns the exit status if the broker has ended without `stop`.
    pub fn ended(&mut self) -> Result<Option<ExitStatus>> {
        self.process.as_mut().map_or(Ok(None), Process::ended)
    }

    /// Polls until a condition holds. Fails at once if the broker ends.
    pub fn wait_until(
        &mut self,
        what: &str,
        limit: Duration,
        mut condition: impl FnMut() -> Result<bool>,
    ) -> Result<()> {
        let began = Instant::now();
        let log = self.folder.join("broker.log");

        while !condition()? {
            if let Some(status) = self.ended()? {
                bail!("the broker ended with {status} before {what}:\n{}", self.log());
            }
            ensure!(began.elapsed() < limit, "not after {limit:?}: {what}; see {}", log.display());
            std::thread::sleep(Duration::from_millis(10));
        }
        Ok(())
    }

    pub fn wait_for_listener(&mut self, address: &str, limit: Duration) -> Result<()> {
        self.wait_until("it listens", limit, || Ok(TcpStream::connect(address).is_ok()))
    }

    pub fn signal(&mut self, signal: Signal) -> Result<()> {
        self.process()?.signal(signal).with_context(|| format!("see {}/broker.log", self.folder.display()))
    }

    /// Sends a signal and waits until the broker has ended.
    pub fn stop(&mut self, signal: Signal) -> Result<ExitStatus> {
        let stopped = self.process()?.stop(signal);
        self.process = None;
        stopped.with_context(|| format!("see {}/broker.log", self.folder.display()))
    }
}
