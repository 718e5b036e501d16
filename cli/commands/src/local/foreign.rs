//! A process that is not a child of this one, so that its id may pass to another process at any time.

use super::pause;
use std::time::{Duration, Instant};
use sysinfo::{Pid, Process, ProcessRefreshKind, ProcessStatus, ProcessesToUpdate, Signal, System};

/// The time between SIGTERM and SIGKILL.
const GRACE: Duration = Duration::from_secs(5);

pub struct ForeignProcess {
    /// A new one would compute other start times after the clock has jumped.
    system: System,
    pid: Pid,
    start_time: u64,
}

impl ForeignProcess {
    pub fn find(pid: u32) -> Option<Self> {
        let mut system = System::new().ok()?;
        let pid = Pid::from_u32(pid);
        let start_time = look_up(&mut system, pid)?.start_time();

        Some(Self { system, pid, start_time })
    }

    pub fn is_running(&mut self) -> bool {
        self.current().is_some()
    }

    /// Sends SIGKILL, or what the system has in its place. Returns false if that has failed.
    pub fn kill(mut self) -> bool {
        self.current().is_none_or(Process::kill)
    }

    /// This process and its descendants, parents first. Empty if it has ended, because its children are then unknown.
    pub fn tree(mut self) -> Vec<Self> {
        if !self.is_running() {
            return Vec::new();
        }

        let details = ProcessRefreshKind::nothing().without_tasks();
        self.system.refresh_processes_specifics(ProcessesToUpdate::All, true, details);

        let mut others: Vec<&Process> = self.system.processes().values().collect();
        let mut tree: Vec<&Process> = others.extract_if(.., |one| one.pid() == self.pid).collect();
        let mut next = 0;
        while let Some(&parent) = tree.get(next) {
            // Windows keeps the id of a parent that has ended, so an older process is the child of another one.
            tree.extend(others.extract_if(.., |one| {
                one.parent() == Some(parent.pid()) && one.start_time() >= parent.start_time()
            }));
            next += 1;
        }

        tree.iter().filter_map(|one| Self::find(one.pid().as_u32())).collect()
    }

    /// Sends SIGTERM where the system has it, and kills those that do not end in time.
    pub fn stop_all(mut processes: Vec<Self>) {
        for process in processes.iter_mut().filter_map(Self::current) {
            if process.kill_with(Signal::Term).is_none() {
                process.kill();
            }
        }

        let began = Instant::now();
        while processes.iter_mut().any(Self::is_running) && began.elapsed() < GRACE {
            std::thread::sleep(pause(began));
        }

        // They may have started further processes meanwhile.
        for mut left in processes.into_iter().flat_map(Self::tree) {
            if let Some(process) = left.current() {
                process.kill();
            }
        }
    }

    fn current(&mut self) -> Option<&Process> {
        let process = look_up(&mut self.system, self.pid)?;
        (process.start_time() == self.start_time && process.status() != ProcessStatus::Zombie)
            .then_some(process)
    }
}

/// The process that has started this one.
pub enum Parent {
    Found(Box<ForeignProcess>),
    Ended,
    /// In a container there may be none.
    Unknown,
}

impl Parent {
    pub fn find() -> Self {
        Self::identify().unwrap_or(Self::Unknown)
    }

    pub fn has_ended(&mut self) -> bool {
        match self {
            Self::Found(process) => !process.is_running(),
            Self::Ended => true,
            Self::Unknown => false,
        }
    }

    /// Unix gives an orphan a new parent, possibly before its first instruction. A process is in the session of its
    /// first parent unless it leads its own, so a parent in another session has adopted it.
    fn identify() -> Option<Self> {
        let mut own = ForeignProcess::find(std::process::id())?;
        let id = own.current()?.parent()?;
        let parent = ForeignProcess::find(id.as_u32());
        if own.current()?.parent() != Some(id) {
            return Some(Self::Ended);
        }

        let mut parent = parent?;
        let session = own.current()?.session_id().filter(|session| cfg!(unix) && *session != own.pid);
        let sessions = session.zip(parent.current().and_then(Process::session_id));
        let has_adopted = sessions.is_some_and(|(own, of_parent)| own != of_parent);

        Some(if has_adopted { Self::Ended } else { Self::Found(Box::new(parent)) })
    }
}

fn look_up(system: &mut System, pid: Pid) -> Option<&Process> {
    let details = ProcessRefreshKind::nothing().without_tasks();
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[pid]), true, details);
    system.process(pid)
}
