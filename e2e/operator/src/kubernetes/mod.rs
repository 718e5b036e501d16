//! A real Kubernetes cluster on one Linux machine. Each node is a network namespace, and one Go program contains all components.
//!
//! The cluster has its own mount, network and process namespaces. The first process in them is our program ([`inside`]). When it ends, the
//! kernel kills all other processes and removes all mounts, so nothing is left after a killed test. Several clusters can run at the same
//! time, and none can reach the outside.
//!
//! ```text
//!  machine ─┬─ its own network namespace: etcd, API server, …, CoreDNS 10.77.0.1, and the tests
//!           │    └─ bridge "fabric" 10.77.0.0/24 ── v1 ─┐
//!           └─ node n1: its own network namespace, eth0 10.77.0.11: containerd, kubelet, kube-proxy
//!                └─ bridge "pods" 10.78.1.0/24 ── one pod each
//! ```
//!
//! With IPv6, the ranges begin with `fd77:`, `fd78:` and `fd79:`.

mod certificates;
mod cgroups;
mod control_plane;
mod folder;
pub mod inside;
mod machine;
mod network;
mod node;
pub(crate) mod process;
mod tools;

pub use machine::Machine;
pub use network::{CONTROL_PLANE, Family};
pub use node::Node;
pub use tools::Tools;
