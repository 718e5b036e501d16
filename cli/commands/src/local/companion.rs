//! Further processes of `klamm` that belong to a local cluster, such as its Connect worker.
//!
//! Each has the files `NAME.pid` and `NAME.log` in the cluster's folder. A stop removes `NAME.pid`, so one without a
//! process marks a crash.

use super::{orphans::start_time, supervisor};
use anyhow::Context;
use std::{
    ffi::OsStr,
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

pub struct Companion {
    pub name: String,
    pub pid: u32,
    folder: PathBuf,
    /// Tells a process without a supervisor from a later one with the same id.
    started: Option<u64>,
    pub log: PathBuf,
}

impl Companion {
    /// `klamm` with these arguments.
    pub fn command(arguments: impl IntoIterator<Item = impl AsRef<OsStr>>) -> anyhow::Result<Command> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(arguments);
        Ok(command)
    }

    /// Has the supervisor start a process.
    pub fn start(folder: &Path, name: &str, command: &mut Command) -> anyhow::Result<Self> {
        let log = folder.join(format!("{name}.log"));
        File::create(&log).with_context(|| log.display().to_string())?;
        let pid =
            supervisor::start(folder, name, command, &log).with_context(|| format!("cannot start {name}"))?;

        let file = log.with_extension("pid");
        let started = start_time(pid);
        fs::write(&file, format!("{pid} {}", started.unwrap_or_default()))
            .with_context(|| file.display().to_string())?;
        Ok(Self { name: name.to_owned(), pid, folder: folder.to_owned(), started, log })
    }

    /// The companions of the cluster in `folder` that are running.
    pub fn running(folder: &Path) -> Vec<Self> {
        Self::all(folder).into_iter().filter(Self::is_running).collect()
    }

    /// Those that have ended, and are not forgotten yet.
    pub fn ended(folder: &Path) -> Vec<Self> {
        Self::all(folder).into_iter().filter(|one| !one.is_running()).collect()
    }

    pub fn forget(self) {
        let _ = fs::remove_file(self.log.with_extension("pid")); // a file that stays only causes a warning
    }

    pub fn all(folder: &Path) -> Vec<Self> {
        let read = |file: PathBuf| {
            let text = fs::read_to_string(&file).ok()?;
            let (pid, started) = text.split_once(' ')?;
            let name = file.file_stem()?.to_string_lossy().into_owned();
            Some(Self {
                name,
                pid: pid.parse().ok()?,
                folder: folder.to_owned(),
                started: started.parse().ok(),
                log: file.with_extension("log"),
            })
        };
        let files = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
        let files = files.filter(|file| file.extension().is_some_and(|extension| extension == "pid"));
        files.filter_map(read).collect()
    }

    /// The companion with this name, if it is running.
    pub fn find(folder: &Path, name: &str) -> Option<Self> {
        Self::all(folder).into_iter().find(|companion| companion.name == name).filter(Self::is_running)
    }

    pub fn has_arguments_of(&self, command: &Command) -> bool {
        self.child().is_some_and(|child| child.arguments.iter().eq(command.get_args()))
    }

    pub fn is_running(&self) -> bool {
        match self.child() {
            Some(child) => child.exit_status.is_none(),
            None => self.started.is_some() && start_time(self.pid) == self.started,
        }
    }

    fn child(&self) -> Option<supervisor::protocol::Process> {
        supervisor::processes(&self.folder).remove(&self.name).filter(|child| child.pid == self.pid)
    }
}
