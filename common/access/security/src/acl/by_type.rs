//! Authorization for any resource of a type.

use super::{AclIndex, Authorizer, Client, Operation, PatternType, Permission, Resource, ResourceType};
use super::{WILDCARD, WILDCARD_PRINCIPAL};
use std::collections::BTreeSet;

/// Names of the patterns that allow or deny an operation.
#[derive(Default)]
struct Names<'a> {
    literal: BTreeSet<&'a [u8]>,
    prefixed: BTreeSet<&'a [u8]>,
}

impl Authorizer {
    /// Returns true if the client may execute the operation on any resource of the type. Producers with idempotence need `Write` for
    /// any topic. Unlike [`Authorizer::authorize`], no operation implies another one here, as in Kafka.
    #[must_use]
    pub fn authorize_by_resource_type(
        &self,
        acls: &AclIndex,
        client: Client,
        operation: Operation,
        resource_type: ResourceType,
    ) -> bool {
        // Kafka checks this name first. Super users and `allow.everyone.if.no.acl.found` depend on it.
        let resource = Resource { resource_type, name: "hardcode" };
        if self.authorize(acls, client, operation, resource).is_allowed {
            return true;
        }
        let (mut allowed, mut denied) = (Names::default(), Names::default());
        let principals = client.principal.acl_names().chain([WILDCARD_PRINCIPAL]);
        for acl in principals.flat_map(|principal| acls.of_principal(principal)) {
            let concerns_type = acl.pattern.resource_type == resource_type;
            if !concerns_type || !acl.matches_host(client.host) || !acl.names(operation) {
                continue;
            }
            let names = if acl.permission == Permission::Allow { &mut allowed } else { &mut denied };
            match acl.pattern.pattern_type {
                PatternType::Literal => names.literal.insert(acl.pattern.name.bytes()),
                PatternType::Prefixed => names.prefixed.insert(acl.pattern.name.bytes()),
            };
        }
        !denied.has_wildcard() && (allowed.has_wildcard() || allowed.exceed(&denied))
    }
}

impl Names<'_> {
    fn has_wildcard(&self) -> bool {
        self.literal.contains(WILDCARD.as_bytes())
    }

    /// At least one name is not denied.
    fn exceed(&self, denied: &Names) -> bool {
        let has_denied_prefix =
            |name: &[u8]| (1..=name.len()).any(|end| denied.prefixed.contains(&name[..end]));
        self.literal.iter().any(|name| !denied.literal.contains(name) && !has_denied_prefix(name))
            || self.prefixed.iter().any(|name| !has_denied_prefix(name))
    }
}
