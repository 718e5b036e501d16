//! The permissions of a `User`.

use kube::KubeSchema;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Permissions of a producer or a consumer. A name that ends with `*` is a prefix.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[serde(rename_all = "camelCase")]
#[x_kube(validation = Rule::new("has(self.produce) || has(self.consume)").message("an entry needs produce or consume"))]
pub struct Access {
    /// Topic to which the user may produce. A trailing `*` makes it a prefix.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 250), regex(pattern = "^[a-zA-Z0-9._-]*[*]?$"))]
    pub produce: Option<String>,
    /// Transactional id that the producer may use. A trailing `*` makes it a prefix.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub transactional_id: Option<String>,
    /// Topic from which the user may consume. A trailing `*` makes it a prefix.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 250), regex(pattern = "^[a-zA-Z0-9._-]*[*]?$"))]
    pub consume: Option<String>,
    /// Consumer group that the consumer may use. A trailing `*` makes it a prefix.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub group: Option<String>,
}

/// Allows or denies operations on resources.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, KubeSchema)]
#[x_kube(validation = Rule::new("has(self.name) || self.resource == 'cluster'")
    .message("name is required; * stands for all resources"))]
pub struct AclRule {
    /// Type of the resources.
    pub resource: AclResource,
    /// Name of the resource, or `*` for all. The resource cluster needs no name.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 512))]
    pub name: Option<String>,
    /// Matches the whole name of a resource, or its beginning. Default: literal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pattern: Option<AclPattern>,
    /// Kafka's operations.
    #[schemars(length(min = 1, max = 16))]
    pub operations: Vec<AclOperation>,
    /// IP address of the client, or a network in CIDR notation such as `10.0.0.0/8`. Default: `*`, all addresses.
    /// Users of the console have the console's address, and external clients keep theirs only with
    /// `externalTrafficPolicy: Local`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 64))]
    pub host: Option<String>,
    /// Effect of the rule. Default: Allow.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub effect: Option<AclEffect>,
}

/// Type of the resources of an ACL.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub enum AclResource {
    /// Topics.
    #[default]
    Topic,
    /// Consumer groups.
    Group,
    /// The cluster.
    Cluster,
    /// Transactional ids.
    TransactionalId,
    /// Owners of delegation tokens.
    User,
    /// Delegation tokens.
    DelegationToken,
}

/// Matches the whole name of a resource (literal), or its beginning (prefix). Default: literal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum AclPattern {
    /// The whole name of the resource.
    Literal,
    /// The beginning of the names.
    Prefix,
}

/// Effect of an ACL. Deny has precedence. Default: Allow.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AclEffect {
    /// Allows the operations.
    Allow,
    /// Denies the operations.
    Deny,
}

/// An operation of Kafka.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AclOperation {
    /// All operations.
    All,
    /// Fetch records, join groups, commit offsets.
    Read,
    /// Produce records.
    Write,
    /// Create topics.
    Create,
    /// Delete topics, records and groups.
    Delete,
    /// Change partitions, ACLs and users.
    Alter,
    /// Read metadata and offsets.
    Describe,
    /// Send the requests of brokers.
    ClusterAction,
    /// Read settings.
    DescribeConfigs,
    /// Change settings.
    AlterConfigs,
    /// Get a producer id.
    IdempotentWrite,
    /// Create delegation tokens for another user.
    CreateTokens,
    /// Read the delegation tokens of another user.
    DescribeTokens,
}
