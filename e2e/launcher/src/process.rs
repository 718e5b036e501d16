//! A child process that does not outlive its test.

use std::process::{Child, Command, ExitStatus};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};

/// A process that has not ended after this time hangs.
const HANGS_AFTER: Duration = Duration::from_secs(120);

/// Dropping it kills the process.
pub struct Process(Child);

impl Process {
    pub fn spawn(command: &mut Command) -> Result<Process> {
        command.spawn().map(Process).with_context(|| format!("cannot start {command:?}"))
    }

    pub fn pid(&self) -> Pid {
        Pid::from_child(&self.0)
    }

    /// Returns the exit status if the process has ended.
    pub fn ended(&mut self) -> Result<Option<ExitStatus>> {
        Ok(self.0.try_wait()?)
    }

    /// Fails if the process has ended, because another one may have its id then.
    pub fn signal(&mut self, signal: Signal) -> Result<()> {
        let ended = self.ended()?;
        ensure!(ended.is_none(), "the process has ended: {ended:?}");
        Ok(kill_process(self.pid(), signal)?)
    }

    /// Waits until the process has ended.
    pub fn wait(&mut self) -> Result<ExitStatus> {
        let began = Instant::now();
        loop {
            if let Some(status) = self.ended()? {
                return Ok(status);
            }
            ensure!(began.elapsed() < HANGS_AFTER, "the process has not ended after {HANGS_AFTER:?}");
            std::thread::sleep(Duration::from_millis(2));
        }
    }

    /// Sends a signal and waits until the process has ended.
    pub fn stop(&mut self, signal: Signal) -> Result<ExitStatus> {
        self.signal(signal)?;
        self.wait()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill(); // does nothing if the process has ended
        let _ = self.0.wait();
    }
}
