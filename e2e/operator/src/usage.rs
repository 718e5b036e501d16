//! The resources that the process of a pod on this machine uses.

use std::fs;

use anyhow::{Context, Result};
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;

use crate::faults::processes;

#[derive(Debug)]
pub struct Usage {
    /// Largest resident size, including the pages of the program's file.
    pub peak_memory_mib: u64,
    pub open_files: usize,
}

pub fn of_pod(pod: &Pod) -> Result<Usage> {
    let pids = processes(&pod.uid().context("a pod has a uid")?)?;
    let pid = pids.first().context("the pod has no process on this machine")?.as_raw_nonzero();
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.strip_suffix("kB"));
    let peak_kib: u64 = peak.context("the status of the process has no VmHWM")?.trim().parse()?;
    Ok(Usage {
        peak_memory_mib: peak_kib / 1024,
        open_files: fs::read_dir(format!("/proc/{pid}/fd"))?.count(),
    })
}
