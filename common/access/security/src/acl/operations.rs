//! Authorized operations, which `Metadata`, `DescribeGroups` and `DescribeCluster` return as bits.

use super::{AclIndex, Authorizer, Client, Operation, Resource, ResourceType};

/// Operations that exist for a type of resource.
#[must_use]
pub fn supported_operations(resource_type: ResourceType) -> &'static [Operation] {
    use Operation::{
        Alter, AlterConfigs, ClusterAction, Create, CreateTokens, Delete, Describe, DescribeConfigs,
        DescribeTokens, IdempotentWrite, Read, TwoPhaseCommit, Write,
    };
    match resource_type {
        ResourceType::Topic => &[Read, Write, Create, Describe, Delete, Alter, DescribeConfigs, AlterConfigs],
        ResourceType::Group => &[Read, Describe, Delete, DescribeConfigs, AlterConfigs],
        ResourceType::Cluster => {
            &[Create, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite, Alter, Describe]
        }
        ResourceType::TransactionalId => &[Describe, Write, TwoPhaseCommit],
        ResourceType::DelegationToken => &[Describe],
        ResourceType::User => &[CreateTokens, DescribeTokens],
    }
}

/// Sets the bit with the number of each operation.
#[must_use]
pub fn operation_bits(operations: impl IntoIterator<Item = Operation>) -> i32 {
    operations.into_iter().fold(0, |bits, operation| bits | 1 << operation.code())
}

impl Authorizer {
    /// Operations that the client may execute on a resource, as bits.
    #[must_use]
    pub fn authorized_operations(&self, acls: &AclIndex, client: Client, resource: Resource) -> i32 {
        let operations = supported_operations(resource.resource_type).iter().copied();
        operation_bits(operations.filter(|one| self.authorize(acls, client, *one, resource).is_allowed))
    }
}
