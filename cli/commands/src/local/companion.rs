//! Further processes of `klamm` that belong to a local cluster, such as its Connect worker.
//!
//! Each has the files `NAME.pid` and `NAME.log` in the cluster's folder. The state file does not list them, because
//! older versions refuse unknown fields in it. A stop removes `NAME.pid`, so one without a process marks a crash.

use super::processes::{arguments, heir, start_time};
use anyhow::Context;
use std::{
    ffi::OsStr,
    fs::{self, File},
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

pub struct Companion {
    pub name: String,
    pub pid: u32,
    /// Tells the process from a later one with the same id.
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

    /// Starts a process that outlives this one.
    pub fn start(folder: &Path, name: &str, command: &mut Command) -> anyhow::Result<Self> {
        let log = folder.join(format!("{name}.log"));
        let output = File::create(&log).with_context(|| log.display().to_string())?;
        command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output);
        // Ctrl-C reaches `klamm up` only, which then stops all processes in order.
        let pid = command.process_group(0).spawn().with_context(|| format!("cannot start {name}"))?.id();
        let (file, started) = (log.with_extension("pid"), start_time(pid));
        fs::write(&file, format!("{pid} {}", started.unwrap_or_default()))
            .with_context(|| file.display().to_string())?;
        Ok(Self { name: name.to_owned(), pid, started, log })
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

    fn all(folder: &Path) -> Vec<Self> {
        let read = |file: PathBuf| {
            let text = fs::read_to_string(&file).ok()?;
            let (pid, started) = text.split_once(' ')?;
            let name = file.file_stem()?.to_string_lossy().into_owned();
            Some(Self {
                name,
                pid: pid.parse().ok()?,
                started: started.parse().ok(),
                log: file.with_extension("log"),
            })
        };
        let files = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
        let files = files.filter(|file| file.extension().is_some_and(|extension| extension == "pid"));
        files.filter_map(read).map(Self::or_heir).collect()
    }

    /// A killed `klamm connect` leaves its worker running, which then stands for it.
    fn or_heir(self) -> Self {
        if self.is_running() {
            return self;
        }
        match heir(self.pid, &self.log) {
            Some(pid) => Self { pid, started: start_time(pid), ..self },
            None => self,
        }
    }

    /// The companion with this name, if it is running.
    pub fn find(folder: &Path, name: &str) -> Option<Self> {
        Self::running(folder).into_iter().find(|companion| companion.name == name)
    }

    pub fn has_arguments_of(&self, command: &Command) -> bool {
        arguments(self.pid).iter().skip(1).map(|argument| argument.as_os_str()).eq(command.get_args())
    }

    pub fn is_running(&self) -> bool {
        self.started.is_some() && start_time(self.pid) == self.started
    }
}
