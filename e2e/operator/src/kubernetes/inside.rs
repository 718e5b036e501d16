//! The first process in the namespaces of a cluster. It creates the nodes, starts the components and reaps orphaned processes.
//!
//! The kernel kills all other processes of the cluster when this one ends.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use rustix::io::Errno;
use rustix::process::{WaitOptions, wait};

use super::certificates::Authority;
use super::folder::Folder;
use super::node::Node;
use super::process::{line, start};
use super::tools::Tools;
use super::{control_plane, network};

/// Starts the cluster, prints `ready`, and then runs until it is killed.
pub fn run(folder: &Path, nodes: usize) -> Result<()> {
    let (tools, folder) = (Tools::prepare()?, Folder::new(folder));
    mounts(&folder)?;
    network::control_plane(folder.family())?;
    let authority = Authority::create(&folder)?;
    control_plane::certificates(&authority, folder.family())?;
    let all: Vec<_> = (1..=nodes).map(|number| Node::new(&tools, &folder, number)).collect();
    for node in &all {
        node.create(nodes, &authority)?;
    }
    control_plane::bring_up(&tools, &folder)?;
    for node in &all {
        node.start()?;
    }
    // The tests run in this network namespace, and need the addresses of Services even if nodes are down.
    let values = [("node", "n1")];
    folder.fill("kube-proxy.yaml", include_str!("../../../kubernetes/config/kube-proxy.yaml"), &values)?;
    start(&folder, None, "kube-proxy", &[&tools.program("kube-proxy"), "--config=kube-proxy.yaml"])?;
    for node in &all {
        let wait = format!("wait --for=create --timeout=60s node/{}", node.name());
        control_plane::kubectl(&tools, &folder, &wait)?;
    }
    control_plane::kubectl(&tools, &folder, "wait --for=condition=Ready --timeout=60s nodes --all")?;
    println!("ready");
    std::io::stdout().flush()?;
    reap()
}

/// Mounts private copies of folders with fixed paths that the components write to.
fn mounts(folder: &Folder) -> Result<()> {
    let names = fs::canonicalize("/etc/resolv.conf").unwrap_or_else(|_| PathBuf::from("/etc/resolv.conf"));
    line("mount --make-rshared /")?;
    line("mount -t tmpfs tmpfs /run")?;
    for (name, shared) in [("lib", "/var/lib"), ("log", "/var/log")] {
        if folder.path().starts_with(shared) {
            continue; // the folder of the cluster must stay visible from outside
        }
        let (upper, work) = (format!("/run/overlay/{name}"), format!("/run/overlay/.{name}"));
        fs::create_dir_all(&upper)?;
        fs::create_dir_all(&work)?;
        line(&format!(
            "mount -t overlay overlay -o lowerdir={shared},upperdir={upper},workdir={work} {shared}"
        ))?;
    }
    let search = "default.svc.cluster.local svc.cluster.local cluster.local";
    let cluster =
        format!("nameserver {}\nsearch {search}\noptions ndots:5\n", folder.family().control_plane());
    let cluster = folder.write("resolv.conf", cluster)?;
    if !names.exists() {
        let parent = names.parent().context("/etc/resolv.conf has no parent folder")?;
        fs::create_dir_all(parent)?; // /etc/resolv.conf was a link into /run, which is empty now
        fs::write(&names, "")?;
    }
    line(&format!("mount --bind {} {}", cluster.display(), names.display())).map(drop)
}

/// Reaps orphaned processes, for ever.
fn reap() -> Result<()> {
    loop {
        match wait(WaitOptions::empty()) {
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error).context("no process of the cluster is left"),
        }
    }
}
