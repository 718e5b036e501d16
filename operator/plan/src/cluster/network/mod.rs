//! The addresses of the listeners, and who may reach them.

pub(super) mod addresses;
pub(super) mod gateway;
pub(super) mod node_addresses;
pub(super) mod node_ports;
pub(crate) mod peers;
