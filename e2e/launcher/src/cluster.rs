//! The nodes of a topology, each in a folder that is named by its id.

use std::fs;
use std::ops::{Index, IndexMut};
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use crate::{Kind, Node, Signal, Topology};

/// `cluster[id]` is a node. Dropping the cluster kills them all.
pub struct Cluster {
    pub folder: PathBuf,
    /// In the order of the topology.
    pub nodes: Vec<Node>,
    topology: Topology,
    is_temporary: bool,
}

impl Cluster {
    /// Creates the folders. `kind` returns the broker for an id.
    pub fn new(folder: &Path, topology: Topology, kind: impl Fn(i32) -> Kind) -> Result<Cluster> {
        fs::create_dir_all(folder)?;
        let nodes =
            topology.members.iter().map(|one| Node::new(kind(one.id), &folder.join(one.id.to_string())));
        let nodes = nodes.collect::<Result<_>>()?;

        Ok(Cluster { folder: folder.to_owned(), nodes, topology, is_temporary: false })
    }

    /// A cluster of this checkout's broker. Its folder stays only if the test panics.
    pub fn temporary(name: &str, topology: Topology) -> Result<Cluster> {
        let folder = std::env::temp_dir().join(format!("klamm-{name}-{}", std::process::id()));
        let _ = fs::remove_dir_all(&folder); // a failed test may have had the same process id

        let mut cluster = Cluster::new(&folder, topology, |_| Kind::Klamm(crate::program("klamm-broker")))?;
        cluster.is_temporary = true;
        Ok(cluster)
    }

    /// Formats each node with these options, and with the lines of settings that `more` returns for it.
    pub fn format(&self, options: &[&str], more: impl Fn(i32) -> String) -> Result<()> {
        let mut ids = self.topology.members.iter().map(|member| member.id);
        ids.try_for_each(|id| self[id].format(&self.topology, id, &more(id), options))
    }

    /// Starts all nodes, and does not wait until they answer.
    pub fn start(&mut self) -> Result<()> {
        self.nodes.iter_mut().try_for_each(Node::start)
    }

    /// Sends SIGTERM to all nodes at once. Fails unless each ends cleanly.
    pub fn stop(&mut self) -> Result<()> {
        self.nodes.iter_mut().try_for_each(|node| node.signal(Signal::TERM))?;

        for node in &mut self.nodes {
            let name = node.folder().display().to_string();
            let status = node.process()?.wait().with_context(|| format!("{name} after SIGTERM"))?;
            ensure!(status.success(), "{name} ended with {status} after SIGTERM:\n{}", node.log());
        }
        Ok(())
    }

    /// The address of a broker for clients.
    pub fn address(&self, id: i32) -> String {
        self.topology.members[self.position(id)].clients.clone().expect("the node is a broker")
    }

    fn position(&self, id: i32) -> usize {
        self.topology.members.iter().position(|member| member.id == id).expect("the node exists")
    }
}

impl Index<i32> for Cluster {
    type Output = Node;

    fn index(&self, id: i32) -> &Node {
        &self.nodes[self.position(id)]
    }
}

impl IndexMut<i32> for Cluster {
    fn index_mut(&mut self, id: i32) -> &mut Node {
        let position = self.position(id);
        &mut self.nodes[position]
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.nodes.clear();

        if std::thread::panicking() {
            eprintln!("the files of the nodes are in {}", self.folder.display());
        } else if self.is_temporary {
            let _ = fs::remove_dir_all(&self.folder);
        }
    }
}
