//! One access control entry.

use super::{CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD, network::Network};
use klamm_types::Str;

/// The resources that an ACL applies to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Pattern {
    pub resource_type: ResourceType,
    pub pattern_type: PatternType,
    pub name: Str,
}

/// Allows or denies an operation on some resources to a principal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Acl {
    pub pattern: Pattern,
    /// Type and name, for example `User:alice`. `User:*` stands for all users.
    pub principal: Str,
    /// Address of the client, a network such as `10.0.0.0/8`, or `*`.
    pub host: Str,
    pub operation: Operation,
    pub permission: Permission,
}

/// An ACL that must not be created. Kafka's error code is `INVALID_REQUEST`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidAcl {
    #[error("the name of the resource is empty")]
    EmptyName,
    #[error("the resource of type CLUSTER has the name {CLUSTER_NAME}")]
    ClusterName,
    #[error("the principal {0:?} has no type: write for example User:alice")]
    Principal(Str),
    #[error("the host is empty: write * for all hosts")]
    EmptyHost,
    #[error("the host {0:?} is not valid CIDR notation: write for example 10.0.0.0/8 or 2001:db8::/32")]
    Network(Str),
}

/// Checks the host of a new ACL.
pub(super) fn check_host(host: &str) -> Result<(), InvalidAcl> {
    if host.is_empty() {
        Err(InvalidAcl::EmptyHost)
    } else if host.contains('/') && Network::parse(host).is_none() {
        Err(InvalidAcl::Network(Str::from(host)))
    } else {
        Ok(())
    }
}

impl Acl {
    /// Checks what the types of the fields do not ensure.
    pub fn validate(&self) -> Result<(), InvalidAcl> {
        let Pattern { resource_type, name, .. } = &self.pattern;
        if *resource_type == ResourceType::Cluster && *name != CLUSTER_NAME {
            Err(InvalidAcl::ClusterName)
        } else if name.is_empty() {
            Err(InvalidAcl::EmptyName)
        } else if !self.principal.contains(':') {
            Err(InvalidAcl::Principal(self.principal.clone()))
        } else {
            check_host(&self.host)
        }
    }

    #[must_use]
    pub fn is_for_network(&self) -> bool {
        Network::parse(&self.host).is_some()
    }

    /// Copies the texts, so that the record or request they come from can be freed.
    pub(super) fn detached(&self) -> Self {
        let pattern = Pattern { name: self.pattern.name.detached(), ..self.pattern.clone() };
        Self { pattern, principal: self.principal.detached(), host: self.host.detached(), ..self.clone() }
    }

    pub(super) fn matches_host(&self, host: &str) -> bool {
        self.host == WILDCARD
            || self.host == host
            || Network::parse(&self.host).is_some_and(|network| network.contains(host))
    }

    /// The ACL decides on `operation`. Only permissions imply other operations: who may read may also describe, but who must not
    /// read may still describe.
    pub(super) fn covers(&self, operation: Operation) -> bool {
        let is_implied = match operation {
            Operation::Describe => {
                use Operation::{Alter, Delete, Read, Write};
                matches!(self.operation, Read | Write | Delete | Alter)
            }
            Operation::DescribeConfigs => self.operation == Operation::AlterConfigs,
            _ => false,
        };
        self.names(operation) || (self.permission == Permission::Allow && is_implied)
    }

    /// The ACL contains `operation` itself, or all operations.
    pub(super) fn names(&self, operation: Operation) -> bool {
        self.operation == operation || self.operation == Operation::All
    }
}
