//! Client processes that record their operations: `e2e/clients/python/history_client.py`, which uses librdkafka.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Instant;

use anyhow::{Context, Result, ensure};

use crate::history::{Operation, parse};
use crate::kubernetes::process::output;

/// Name of the program. `cargo xtask` adds it to the path.
const PROGRAM: &str = "history-client";

/// The topic of all clients.
#[derive(Clone)]
pub struct Topic {
    pub bootstrap: String,
    pub name: String,
    pub partitions: usize,
}

impl Topic {
    /// Runs a client with a role that ends by itself: `create` or `wait-in-sync`.
    pub fn run(&self, role: &str) -> Result<()> {
        output(self.command(PROGRAM, role).stdin(Stdio::null())).map(drop)
    }

    fn command(&self, program: &str, role: &str) -> Command {
        let mut command = Command::new(program);
        command.args([role, &self.bootstrap, &self.name, &self.partitions.to_string()]);
        command
    }
}

/// A running client.
pub struct Client {
    name: String,
    child: Child,
    output: File,
    errors: PathBuf,
    /// Incomplete last line of the output.
    rest: String,
    /// Position in the output.
    position: u64,
    /// Operations so far.
    pub history: Vec<Operation>,
}

impl Client {
    /// Starts a client. `name` is its process in the history; its output goes to a file in `folder`.
    pub fn start(topic: &Topic, folder: &Path, role: &str, name: &str, number: u32) -> Result<Client> {
        Client::start_program(PROGRAM, topic, folder, role, name, number)
    }

    /// Starts another program with the same arguments and output.
    pub fn start_program(
        program: &str,
        topic: &Topic,
        folder: &Path,
        role: &str,
        name: &str,
        number: u32,
    ) -> Result<Client> {
        let file = folder.join(format!("{}.history", name.replace('/', "-")));
        let errors = file.with_extension("errors");
        let mut command = topic.command(program, role);
        command.args([name, &number.to_string()]).stdin(Stdio::piped());
        command.stdout(File::create(&file)?).stderr(File::create(&errors)?);
        let child = command
            .spawn()
            .with_context(|| format!("{program} is not on the path; use `cargo xtask faults`"))?;
        let (output, name) = (File::open(&file)?, name.to_owned());
        Ok(Client { name, child, output, errors, rest: String::new(), position: 0, history: Vec::new() })
    }

    /// Reads new operations. Fails if the client has ended by itself.
    pub fn update(&mut self) -> Result<()> {
        let ended = self.child.try_wait()?.filter(|_| self.child.stdin.is_some());
        self.read()?;
        ensure!(ended.is_none(), "{} ended by itself: {}", self.name, std::fs::read_to_string(&self.errors)?);
        Ok(())
    }

    fn read(&mut self) -> Result<()> {
        self.output.seek(SeekFrom::Start(self.position))?;
        self.position += self.output.read_to_string(&mut self.rest)? as u64;
        let complete = self.rest.rfind('\n').map_or(0, |end| end + 1);
        let rest = self.rest.split_off(complete);
        self.history.extend(parse(&std::mem::replace(&mut self.rest, rest))?);
        Ok(())
    }

    /// Tells the client to end, by closing its input.
    pub fn stop(&mut self) {
        drop(self.child.stdin.take());
    }

    /// Stops the client, waits until it has ended, and reads its last operations.
    pub fn finish(&mut self, deadline: Instant) -> Result<()> {
        self.stop();
        while self.child.try_wait()?.is_none() {
            ensure!(Instant::now() < deadline, "{} has not ended in time", self.name);
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
        self.read()?;
        let status = self.child.wait()?;
        ensure!(status.success(), "{}: {status}: {}", self.name, std::fs::read_to_string(&self.errors)?);
        Ok(())
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        let _ = self.child.kill(); // fails if it has ended
        let _ = self.child.wait();
    }
}
