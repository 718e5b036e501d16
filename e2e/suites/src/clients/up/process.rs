//! A process of `klamm up` and its output.

use anyhow::{Result, bail, ensure};
use klamm_launcher::{Process, Signal};
use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

/// Limit for the start: other tests keep the machine busy.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The message of `klamm up` when the cluster is ready.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Printed {
    /// Addresses, separated by commas.
    pub bootstrap: String,
    pub commands: Vec<String>,
}

impl Printed {
    /// Returns none while the message is incomplete.
    fn parse(text: &str) -> Option<Printed> {
        text.lines().find(|line| line.starts_with("Ctrl-C stops the cluster."))?;
        let bootstrap = text.lines().find_map(|line| line.split_once(" is ready at "))?.1;
        let commands = text.lines().filter_map(|line| line.strip_prefix("  ")).map(str::to_owned);
        Some(Printed { bootstrap: bootstrap.to_owned(), commands: commands.collect() })
    }
}

/// A running `klamm up`. Dropping it stops the cluster.
pub struct Up {
    process: Process,
    pub printed: Printed,
}

impl Up {
    /// Starts `cluster.yaml` of the folder and waits until the cluster is ready.
    pub fn start(klamm: &Path, folder: &Path) -> Result<Up> {
        let (out, log) = (folder.join("up.out"), folder.join("up.log"));
        let mut command = Command::new(klamm);
        command.args(["up", "-f", "cluster.yaml", "--no-console"]).current_dir(folder).stdin(Stdio::null());
        command.stdout(File::create(&out)?).stderr(File::create(&log)?);
        let mut up = Up { process: Process::spawn(&mut command)?, printed: Printed::default() };
        let deadline = Instant::now() + TIMEOUT;
        loop {
            if let Some(printed) = Printed::parse(&fs::read_to_string(&out)?) {
                up.printed = printed;
                return Ok(up);
            }
            if let Some(status) = up.process.ended()? {
                bail!("klamm up ended with {status}\n{}", fs::read_to_string(&log)?);
            }
            ensure!(Instant::now() < deadline, "klamm up is not ready\n{}", fs::read_to_string(&log)?);
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Sends a signal and waits for the exit.
    pub fn end(&mut self, signal: Signal) -> Result<ExitStatus> {
        self.process.stop(signal)
    }
}

impl Drop for Up {
    fn drop(&mut self) {
        let _ = self.end(Signal::TERM); // fails if it has ended
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_is_parsed_when_complete() {
        let text =
            "\nThe cluster small is ready at localhost:1,localhost:2\n\nTry:\n\n  date | a -b c\n  d\n\n";
        assert_eq!(Printed::parse(text), None);
        let printed = Printed::parse(&format!("{text}Ctrl-C stops the cluster. Its data stays in x\n"));
        let commands = vec!["date | a -b c".to_owned(), "d".to_owned()];
        assert_eq!(printed, Some(Printed { bootstrap: "localhost:1,localhost:2".to_owned(), commands }));
    }
}
