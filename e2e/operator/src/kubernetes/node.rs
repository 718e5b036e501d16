//! A node: containerd, kubelet and kube-proxy in a network namespace.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;

use super::certificates::{Authority, Identity};
use super::folder::Folder;
use super::process::{all, command_line, kill, recorded, run, start, until};
use super::tools::Tools;
use super::{cgroups, network};

/// A node of the local Kubernetes. Its methods work only in a process that [`Machine::enter`](super::Machine::enter) has started.
pub struct Node<'a> {
    tools: &'a Tools,
    folder: &'a Folder,
    number: usize,
}

impl<'a> Node<'a> {
    pub(super) fn new(tools: &'a Tools, folder: &'a Folder, number: usize) -> Node<'a> {
        Node { tools, folder, number }
    }

    /// Name of the Kubernetes node and of its network namespace.
    pub fn name(&self) -> String {
        format!("n{}", self.number)
    }

    /// Creates the network, the certificate, the cgroup and the configuration of the node.
    pub(super) fn create(&self, nodes: usize, authority: &Authority<'_>) -> Result<()> {
        let family = self.folder.family();
        let (name, pods, address) = (self.name(), family.pods(self.number), family.node(self.number));
        network::node(family, self.number, nodes)?;
        authority.issue(&Identity {
            file: &name,
            user: &format!("system:node:{name}"),
            group: Some("system:nodes"),
            names: &[&name, &address],
        })?;
        cgroups::create(&self.cgroup())?;
        self.folder.in_memory(&format!("{name}/containerd"))?;
        let values = [("node", &*name), ("pods", &*pods), ("cgroup", &*self.cgroup())];
        for (file, template) in [
            ("containerd.toml", include_str!("../../../kubernetes/config/containerd.toml")),
            ("kubelet.yaml", include_str!("../../../kubernetes/config/kubelet.yaml")),
            ("kube-proxy.yaml", include_str!("../../../kubernetes/config/kube-proxy.yaml")),
            ("cni/pods.conflist", include_str!("../../../kubernetes/config/pods.conflist")),
        ] {
            self.folder.fill(&format!("{name}/{file}"), template, &values)?;
        }
        Ok(())
    }

    /// Starts the programs of the node, also after it was [killed](Node::kill).
    pub fn start(&self) -> Result<()> {
        self.start_in(&format!("zone-{}", self.number))
    }

    /// Starts the node in another zone than its own.
    pub fn start_in(&self, zone: &str) -> Result<()> {
        let name = self.name();
        let socket = self.socket();
        let _ = std::fs::remove_file(&socket); // left by a killed containerd
        self.program("containerd", &["containerd", "-c", &format!("{name}/containerd.toml")])?;
        until("containerd accepts connections", Duration::from_secs(30), || socket.exists())?;
        for image in self.tools.images() {
            self.load(&image)?;
        }
        let kubelet = [
            &self.tools.program("kubelet"),
            &format!("--config={name}/kubelet.yaml"),
            &format!("--kubeconfig=pki/{name}.kubeconfig"),
            &format!("--hostname-override={name}"),
            &format!("--node-ip={}", self.folder.family().node(self.number)),
            &format!("--root-dir={}", self.folder.join(format!("{name}/kubelet")).display()),
            &format!("--cert-dir={}", self.folder.join(format!("{name}/pki")).display()),
            &format!("--node-labels=topology.kubernetes.io/zone={zone}"),
        ];
        self.program("kubelet", &kubelet.map(String::as_str))?;
        self.program(
            "kube-proxy",
            &[&self.tools.program("kube-proxy"), &format!("--config={name}/kube-proxy.yaml")],
        )
    }

    /// Imports an image archive. Pods use its images with `imagePullPolicy: Never` or `IfNotPresent`.
    pub fn load(&self, archive: &Path) -> Result<()> {
        let (socket, archive) = (self.socket(), archive.to_string_lossy().into_owned());
        run(&["ctr", "-a", &socket.to_string_lossy(), "-n", "k8s.io", "image", "import", &archive]).map(drop)
    }

    /// Gives an image a second name.
    pub fn tag(&self, image: &str, name: &str) -> Result<()> {
        run(&[
            "ctr",
            "-a",
            &self.socket().to_string_lossy(),
            "-n",
            "k8s.io",
            "image",
            "tag",
            "--force",
            image,
            name,
        ])
        .map(drop)
    }

    /// Cuts the network of the node. Its programs continue, and its peers get no notice.
    pub fn cut(&self) -> Result<()> {
        network::link(self.number, false)
    }

    /// Restores the network of the node.
    pub fn join(&self) -> Result<()> {
        network::link(self.number, true)
    }

    /// Kills all processes of the node, as a power failure does. If the network was not [cut](Node::cut) before, the peers see closed
    /// connections.
    pub fn kill(&self) -> Result<()> {
        for program in ["kubelet", "containerd", "kube-proxy"] {
            if let Some(pid) = recorded(self.folder, &format!("{}-{program}", self.name())) {
                kill(pid);
            }
        }
        let socket = self.socket().to_string_lossy().into_owned();
        until("all processes of the node have ended", Duration::from_secs(30), || {
            let mut processes = cgroups::processes(&self.cgroup());
            processes.extend(all().into_iter().filter(|pid| {
                let line = command_line(*pid);
                line.contains("containerd-shim") && line.contains(&socket)
            }));
            processes.iter().for_each(|pid| kill(*pid));
            processes.is_empty()
        })
    }

    fn program(&self, name: &str, words: &[&str]) -> Result<()> {
        start(self.folder, Some(&self.name()), &format!("{}-{name}", self.name()), words)
    }

    fn socket(&self) -> PathBuf {
        self.folder.join(format!("{}/containerd.sock", self.name()))
    }

    fn cgroup(&self) -> String {
        format!("{}-{}", self.folder.name(), self.name())
    }
}
