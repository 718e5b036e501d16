//! Faults of pods, volumes and nodes.

use std::fs;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::{self as core, PersistentVolumeClaim, Pod};
use kube::api::DeleteParams;
use kube::{Api, ResourceExt};
use rustix::process::{Pid, Signal, kill_process};

use crate::cluster::{pod_ready, restarts};
use crate::kubernetes::{Machine, Node};
use crate::space::Space;

/// Limit for the recovery. Kubernetes marks a node as lost after 12 s here (node-monitor-grace-period).
const NODE_WITHIN: Duration = Duration::from_secs(240);
/// Duration of a short fault: longer than several sessions of 600 ms, but too short for Kubernetes to replace the pod.
const SHORT_FAULT: Duration = Duration::from_secs(4);

/// Returns the local Kubernetes. Fails on other clusters, where tests cannot kill nodes.
pub fn machine() -> Result<Machine> {
    Machine::around()?
        .context("this test needs the local Kubernetes: run it with `cargo xtask e2e` and without KUBECONFIG")
}

/// The way in which a node is lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeLoss {
    /// All processes are killed, so their peers see closed connections.
    Killed,
    /// The network is cut before the processes are killed, so their peers get no notice.
    Silent,
}

/// Loses the node of a pod without a notice to its peers, and brings it back.
pub async fn lose_node_of(space: &Space, pod: &str) -> Result<()> {
    lose_node(space, pod, NodeLoss::Silent).await
}

/// Loses the node of a pod and brings it back. Returns when the pod is ready again.
pub async fn lose_node(space: &Space, pod: &str, loss: NodeLoss) -> Result<()> {
    let machine = machine()?;
    let pods = space.api::<Pod>();
    let lost = pods.get(pod).await?;
    let (uid, starts) = (lost.uid(), restarts(&lost));
    let name = lost.spec.and_then(|spec| spec.node_name).context("the pod runs nowhere")?;
    let node = node(&machine, &name)?;
    let nodes: Api<core::Node> = Api::all(space.client().clone());
    if loss == NodeLoss::Silent {
        node.cut()?;
    }
    node.kill()?;
    space.wait(&nodes, &name, "lost", NODE_WITHIN, |node| node.and_then(ready) == Some("Unknown")).await?;
    if loss == NodeLoss::Silent {
        node.join()?;
    }
    node.start()?;
    space.wait(&nodes, &name, "back", NODE_WITHIN, |node| node.and_then(ready) == Some("True")).await?;
    let again = |pod: Option<&Pod>| {
        pod.is_some_and(|pod| (pod.uid() != uid || restarts(pod) > starts) && pod_ready(pod))
    };
    space.wait(&pods, pod, "restarted and ready", NODE_WITHIN, again).await.map(drop)
}

/// Cuts the network of a pod's node for a short time. Its processes continue.
pub async fn cut_off(space: &Space, pod: &str) -> Result<()> {
    let machine = machine()?;
    let pod = space.api::<Pod>().get(pod).await?;
    let node = node(&machine, &pod.spec.and_then(|spec| spec.node_name).context("the pod runs nowhere")?)?;
    node.cut()?;
    tokio::time::sleep(SHORT_FAULT).await;
    node.join()
}

fn node<'a>(machine: &'a Machine, name: &str) -> Result<Node<'a>> {
    Ok(machine.node(name.trim_start_matches('n').parse()?))
}

/// Deletes the volumes of a pod. The pod is recreated with new ones.
pub async fn lose_volume_of(space: &Space, pod: &str) -> Result<()> {
    let claims = space.api::<PersistentVolumeClaim>();
    let names = space.shape().claims(pod);
    let before = claims.get(&names[0]).await?.uid();
    for name in &names {
        claims.delete(name, &DeleteParams::default()).await?;
    }
    kill_pod_for_good(space, pod).await?;
    let another = |claim: Option<&PersistentVolumeClaim>| {
        claim.is_some_and(|claim| claim.uid() != before && claim.metadata.deletion_timestamp.is_none())
    };
    space.wait(&claims, &names[0], "recreated", NODE_WITHIN, another).await.map(drop)
}

fn ready(node: &core::Node) -> Option<&str> {
    let conditions = node.status.as_ref()?.conditions.as_ref()?;
    conditions.iter().find(|condition| condition.type_ == "Ready").map(|condition| condition.status.as_str())
}

/// Sends SIGKILL to all processes of a pod, as the kernel does when memory runs out. Kubernetes restarts the containers.
pub async fn kill_pod(space: &Space, name: &str) -> Result<()> {
    signal_pod(space, name, Signal::KILL).await
}

/// Freezes a pod for a short time.
pub async fn freeze_pod(space: &Space, name: &str) -> Result<()> {
    signal_pod(space, name, Signal::STOP).await?;
    tokio::time::sleep(SHORT_FAULT).await;
    signal_pod(space, name, Signal::CONT).await
}

async fn signal_pod(space: &Space, name: &str, signal: Signal) -> Result<()> {
    let pod = space.api::<Pod>().get(name).await?;
    let uid = pod.uid().context("a pod has a uid")?;
    let pids = processes(&uid)?;
    ensure!(!pids.is_empty(), "no process of pod {name} was found on this machine");
    for pid in pids {
        kill_process(pid, signal)
            .with_context(|| format!("process {pid:?} of pod {name} did not get {signal:?}"))?;
    }
    Ok(())
}

/// Kills a pod and deletes it, so that its controller creates a new one at once. Kubernetes would delay the restarts of a container that
/// dies repeatedly.
pub async fn kill_pod_for_good(space: &Space, name: &str) -> Result<()> {
    kill_pod(space, name).await?;
    space.api::<Pod>().delete(name, &DeleteParams::default().grace_period(0)).await?;
    Ok(())
}

/// Kills and deletes a pod, and waits until its replacement is ready.
pub async fn replace_pod(space: &Space, name: &str) -> Result<()> {
    let pods = space.api::<Pod>();
    let before = pods.get(name).await?.uid();
    kill_pod_for_good(space, name).await?;
    let another = |pod: Option<&Pod>| pod.is_some_and(|pod| pod.uid() != before && pod_ready(pod));
    space.wait(&pods, name, "recreated and ready", NODE_WITHIN, another).await.map(drop)
}

/// Waits until the operator has assigned the new volume of a pod to its cluster.
pub async fn wait_volume_assigned(space: &Space, pod: &str) -> Result<()> {
    let assigned = |claim: Option<&PersistentVolumeClaim>| {
        claim.is_some_and(|claim| claim.annotations().contains_key("klamm.dev/cluster-id"))
    };
    let claims = space.api::<PersistentVolumeClaim>();
    space.wait(&claims, &space.shape().claims(pod)[0], "assigned", NODE_WITHIN, assigned).await.map(drop)
}

/// Finds the processes of a pod by their cgroups, without the pause process that holds its namespaces.
pub(crate) fn processes(uid: &str) -> Result<Vec<Pid>> {
    let pod = format!("pod{uid}/");
    let mut found = Vec::new();
    for entry in fs::read_dir("/proc")?.flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse().ok()).and_then(Pid::from_raw)
        else {
            continue;
        };
        // A process may end meanwhile.
        let cgroup = fs::read_to_string(entry.path().join("cgroup")).unwrap_or_default();
        let program = fs::read_to_string(entry.path().join("comm")).unwrap_or_default();
        if cgroup.contains(&pod) && program.trim() != "pause" {
            found.push(pid);
        }
    }
    Ok(found)
}
