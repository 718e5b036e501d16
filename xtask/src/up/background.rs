//! Builds the worker while `klamm up` runs. cli/commands/src/connect/pending_build.rs is the side that waits.
//!
//! xtask becomes `klamm up`, so a second xtask runs the build. That one leads a process group with cargo and its
//! compilers, and ends the group when its parent has ended, whether by Ctrl-C, `klamm down` or a kill.

use std::fs::{self, File};
use std::os::unix::process::{CommandExt, parent_id};
use std::process::{self, Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, thread};

use anyhow::{Context, Result, ensure};
use rustix::process::{Signal, kill_current_process_group, nice};

use crate::{images::programs::WORKER, profile::Profile, shell};

/// Within this time cargo finds that the worker is up to date, and the cluster then starts with it.
const CHECK_MAX: Duration = Duration::from_secs(3);
const INTERVAL: Duration = Duration::from_millis(50);

#[derive(clap::Args)]
pub struct Args {
    #[arg(long)]
    profile: Profile,
    #[arg(long)]
    parent: u32,
}

pub fn start(profile: Profile) -> Result<()> {
    let worker = shell::program(profile.folder(), WORKER);
    let marker = worker.with_extension("build-lock");
    let lock = File::create(&marker).with_context(|| format!("cannot create {}", marker.display()))?;
    lock.lock()?;

    // The worker may be stale. If it is not, cargo only restores the link to its own copy.
    if worker.exists() {
        fs::remove_file(&worker).with_context(|| format!("cannot delete {}", worker.display()))?;
    }

    // The lock passes to the child as its standard input, and so lasts exactly as long as that process.
    let mut child = Command::new(env::current_exe()?)
        .args(["build-worker", profile.option(), &format!("--parent={}", process::id())])
        .stdin(lock)
        .stdout(Stdio::null())
        .process_group(0)
        .spawn()?;

    let began = Instant::now();
    while began.elapsed() < CHECK_MAX {
        if let Some(status) = child.try_wait()? {
            ensure!(status.success(), "the cluster was not started");
            break;
        }
        thread::sleep(INTERVAL);
    }
    Ok(())
}

pub fn run(args: &Args) -> Result<()> {
    let parent = args.parent;
    thread::spawn(move || {
        while parent_id() == parent {
            thread::sleep(INTERVAL);
        }
        kill_current_process_group(Signal::TERM)
    });

    let _ = nice(10); // it only lets the brokers answer sooner
    super::build_worker(args.profile)
}
