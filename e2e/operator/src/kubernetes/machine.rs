//! A local Kubernetes cluster as its users see it: start, enter and stop.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, bail};

use super::folder::Folder;
use super::network::Family;
use super::node::Node;
use super::process::{all, identity, kill, until};
use super::tools::{Tools, cache};
use super::{cgroups, process};

/// Environment variable with the folder of the cluster, for programs that [`Machine::enter`] starts.
const MACHINE: &str = "KLAMM_E2E_MACHINE";

/// A local Kubernetes cluster. It continues to run when this value is dropped.
pub struct Machine {
    tools: Tools,
    folder: Folder,
    /// Process id of the cluster's first process. In the cluster's own pid namespace it is 1.
    first: u32,
}

impl Machine {
    /// Starts a cluster and waits until all nodes are ready.
    pub fn start(nodes: usize, family: Family) -> Result<Machine> {
        let tools = Tools::prepare()?;
        sweep()?;
        let folder = Folder::new(runs().join(format!("klamm-{}", std::process::id())));
        fs::create_dir_all(folder.join("log"))?;
        folder.set_family(family)?;
        let outer = unshare(&folder, nodes)?;
        match wait_ready(&folder, outer) {
            Ok(first) => Ok(Machine { tools, folder, first }),
            Err(error) => {
                kill(outer);
                let log = fs::read_to_string(folder.join("log/machine.log")).unwrap_or_default();
                Err(error.context(format!(
                    "the logs are in {}; the first process printed: {}",
                    folder.join("log").display(),
                    log.trim()
                )))
            }
        }
    }

    /// Opens the running cluster with this folder.
    pub fn at(folder: &Path) -> Result<Machine> {
        let folder = Folder::new(folder);
        let first =
            first(&folder).with_context(|| format!("no Kubernetes runs at {}", folder.path().display()))?;
        Ok(Machine { tools: Tools::prepare()?, folder, first })
    }

    /// Opens the cluster that this process was [started in](Machine::enter). Returns `None` outside of a local cluster.
    pub fn around() -> Result<Option<Machine>> {
        let Some(folder) = std::env::var_os(MACHINE) else { return Ok(None) };
        Ok(Some(Machine { tools: Tools::prepare()?, folder: Folder::new(folder), first: 1 }))
    }

    /// Returns the folders of all running clusters.
    pub fn running() -> Vec<PathBuf> {
        let folders = fs::read_dir(runs()).into_iter().flatten().flatten().map(|entry| entry.path());
        folders.filter(|folder| first(&Folder::new(folder)).is_some()).collect()
    }

    /// Folder with `pki/admin.kubeconfig` and the logs in `log/`.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Returns a command that runs in the network of the cluster, with KUBECONFIG set.
    pub fn enter(&self, program: &[String]) -> Result<Command> {
        let here = std::env::current_dir()?;
        let mut command = Command::new("nsenter");
        command.args(["-t", &self.first.to_string(), "--mount", "--net", "--ipc", "--pid"]);
        command.arg(format!("--wdns={}", here.display())).arg("--").args(program);
        command.env(MACHINE, self.folder.path());
        command.env("KUBECONFIG", self.folder.join("pki/admin.kubeconfig"));
        Ok(command)
    }

    /// Returns the node `n<number>`. Its methods work only in a process that [`Machine::enter`] has started.
    pub fn node(&self, number: usize) -> Node<'_> {
        Node::new(&self.tools, &self.folder, number)
    }

    pub fn nodes(&self) -> usize {
        (1..).take_while(|number| self.folder.join(format!("n{number}")).is_dir()).count()
    }

    /// Stops the cluster and removes its files and cgroups.
    pub fn stop(self) -> Result<()> {
        kill(self.first);
        clear(&self.folder)
    }
}

fn runs() -> PathBuf {
    cache().join("runs")
}

/// Starts the first process in new namespaces. Returns the process that waits for it outside of them.
fn unshare(folder: &Folder, nodes: usize) -> Result<u32> {
    let myself = std::env::current_exe()?;
    let log = File::create(folder.join("log/machine.log"))?;
    let mut command = Command::new("setsid");
    command.args(["unshare", "--mount", "--net", "--ipc", "--pid", "--fork", "--mount-proc", "--kill-child"]);
    command.args(["--propagation", "private", "--"]).arg(myself).arg("inside").arg(folder.path());
    command.arg(nodes.to_string()).stdin(Stdio::null()).stderr(log);
    command.stdout(File::create(folder.join("ready"))?);
    let child = command.spawn().context("unshare could not be started")?;
    let (_, since) = identity(child.id()).context("unshare ended at once")?;
    folder.write("outer", format!("{} {since}", child.id()))?;
    Ok(child.id())
}

/// Waits until the first process prints `ready`, or ends.
fn wait_ready(folder: &Folder, outer: u32) -> Result<u32> {
    let ready = || BufReader::new(File::open(folder.join("ready")).ok()?).lines().next()?.ok();
    let over = || ready().is_some() || identity(outer).is_none();
    until("the cluster is ready", Duration::from_secs(300), over)?;
    if ready().is_none() {
        bail!("the cluster ended before it was ready");
    }
    first(folder).context("the cluster ended when it was ready")
}

/// Finds the first process of a running cluster.
fn first(folder: &Folder) -> Option<u32> {
    let record = fs::read_to_string(folder.join("outer")).ok()?;
    let (outer, since) = record.split_once(' ')?;
    let outer: u32 = outer.parse().ok()?;
    if identity(outer)?.1 != since.parse::<u64>().ok()? {
        return None; // the process id was reused
    }
    all().into_iter().find(|pid| identity(*pid).is_some_and(|(parent, _)| parent == outer))
}

/// Removes the files and cgroups of clusters that were killed.
fn sweep() -> Result<()> {
    for entry in fs::read_dir(runs()).into_iter().flatten().flatten() {
        let folder = Folder::new(entry.path());
        if folder.join("outer").exists() && first(&folder).is_none() {
            clear(&folder)?;
        }
    }
    Ok(())
}

/// Removes the files and cgroups of a cluster after its processes have ended.
fn clear(folder: &Folder) -> Result<()> {
    until("the processes of the cluster have ended", Duration::from_secs(120), || first(folder).is_none())?;
    cgroups::remove(&format!("{}-", folder.name()))?;
    process::until("the folder of the cluster is removed", Duration::from_secs(120), || {
        fs::remove_dir_all(folder.path()).is_ok() || !folder.path().exists()
    })
}
