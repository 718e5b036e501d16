//! Addresses and links of the nodes. No namespace has a route to the outside.

use anyhow::Result;

use super::process::line;

/// Address of the control plane and of the cluster's DNS server, in a cluster with IPv4.
pub const CONTROL_PLANE: &str = "10.77.0.1";

/// The only address family of a cluster's nodes, pods and Services.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    V4,
    V6,
}

impl Family {
    fn choose<T>(self, v4: T, v6: T) -> T {
        if self == Family::V4 { v4 } else { v6 }
    }

    /// Address of the control plane and of the cluster's DNS server.
    pub(super) fn control_plane(self) -> &'static str {
        self.choose(CONTROL_PLANE, "fd77::1")
    }

    /// Address range of Services.
    pub(super) fn services(self) -> &'static str {
        self.choose("10.79.0.0/16", "fd79::/112")
    }

    /// Address of the Service `kubernetes`, by which pods reach the API server.
    pub(super) fn api_service(self) -> &'static str {
        self.choose("10.79.0.1", "fd79::1")
    }

    pub(super) fn unspecified(self) -> &'static str {
        self.choose("0.0.0.0", "::")
    }

    pub(super) fn node(self, node: usize) -> String {
        format!("{}{node}", self.control_plane())
    }

    /// Address range of a node's pods.
    pub(super) fn pods(self, node: usize) -> String {
        self.choose(format!("10.78.{node}.0/24"), format!("fd78:{node}::/64"))
    }

    /// Values for the templates in `kubernetes/config`.
    pub(super) fn values(self) -> [(&'static str, &'static str); 4] {
        [
            ("control-plane", self.control_plane()),
            ("api-server", self.choose("10.77.0.1:6443", "[fd77::1]:6443")),
            ("all-pods", self.choose("10.78.0.0/16", "fd78::/16")),
            ("unspecified", self.unspecified()),
        ]
    }

    fn prefix_length(self) -> u8 {
        self.choose(24, 64)
    }

    /// Kernel settings of a router. Detection of duplicate addresses would make each new one unusable for a second.
    fn kernel_settings(self) -> &'static str {
        self.choose(
            "net.ipv4.ip_forward=1",
            "net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0",
        )
    }
}

/// Creates the bridge that connects all nodes, in the network namespace of the machine.
pub fn control_plane(family: Family) -> Result<()> {
    line(&format!("sysctl -qw {}", family.kernel_settings()))?;
    line("ip link set lo up")?;
    line("ip link add fabric type bridge")?;
    line(&format!("ip addr add {}/{} dev fabric", family.control_plane(), family.prefix_length()))?;
    line("ip link set fabric up")?;
    // Connections to a Service address that kube-proxy does not know must fail here.
    line(&format!("ip route add {} dev fabric", family.services())).map(drop)
}

/// Creates the network namespace `n<i>` of a node, its link `v<i>` to the bridge, and the routes to all pods.
pub fn node(family: Family, node: usize, nodes: usize) -> Result<()> {
    let own = family.node(node);
    for words in [
        format!("ip netns add n{node}"),
        format!("nsenter --net=/run/netns/n{node} sysctl -qw {}", family.kernel_settings()),
        format!("ip -n n{node} link set lo up"),
        format!("ip link add v{node} type veth peer name eth0 netns n{node}"),
        format!("ip link set v{node} master fabric up"),
        format!("ip -n n{node} addr add {own}/{} dev eth0", family.prefix_length()),
        format!("ip -n n{node} link set eth0 up"),
        format!("ip -n n{node} route add default via {}", family.control_plane()),
        format!("ip route add {} via {own}", family.pods(node)),
    ] {
        line(&words)?;
    }
    for other in (1..=nodes).filter(|other| *other != node) {
        line(&format!("ip -n n{node} route add {} via {}", family.pods(other), family.node(other)))?;
    }
    Ok(())
}

/// Connects a node to the bridge, or disconnects it. The peers get no notice.
pub fn link(node: usize, up: bool) -> Result<()> {
    line(&format!("ip link set v{node} {}", if up { "up" } else { "down" })).map(drop)
}
