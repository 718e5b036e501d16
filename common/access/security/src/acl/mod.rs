//! Access control lists, and the decisions of Kafka's `StandardAuthorizer`.

mod authorizer;
mod by_type;
mod certificates;
mod codes;
mod entry;
mod filter;
mod index;
mod network;
mod operations;
mod roles;
#[cfg(test)]
mod tests;

pub use authorizer::{Authorizer, Client, Decision, Reason, Resource, host_of};
pub use certificates::REVOCATION_PRINCIPAL;
pub use codes::{Operation, PatternType, Permission, ResourceType};
pub use entry::{Acl, InvalidAcl, Pattern};
pub use filter::{AclFilter, PatternFilter, UnknownFilter};
pub use index::AclIndex;
pub use operations::{operation_bits, supported_operations};
pub use roles::Role;

/// Name of the only resource of type `Cluster`.
pub const CLUSTER_NAME: &str = "kafka-cluster";

/// Matches all hosts, and as the name of a literal pattern all resources.
pub const WILDCARD: &str = "*";

/// Matches all principals of type `User`.
pub const WILDCARD_PRINCIPAL: &str = "User:*";
