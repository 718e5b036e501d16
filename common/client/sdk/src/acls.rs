//! Access control lists.

use crate::{Cluster, Result};
use klamm_client::check_error_code;
use klamm_protocol::{
    ApiVersionsRequest, CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest, ErrorCode,
    create_acls_request::AclCreation,
    delete_acls_request::DeleteAclsFilter,
    describe_acls_response::{AclDescription, DescribeAclsResource},
};
use klamm_security::acl::{Acl, Operation, Pattern, PatternType, Permission, ResourceType};
use klamm_settings::{METADATA_VERSION, METADATA_VERSION_NETWORK_ACLS};
use klamm_types::Str;
use klamm_world::BoxFuture;

/// The code in a filter that matches every value.
const ANY: i8 = 1;

impl Cluster {
    /// Returns all ACLs, except those with codes that this version does not know.
    pub fn acls(&self) -> BoxFuture<'_, Result<Vec<Acl>>> {
        Box::pin(async move {
            let request = DescribeAclsRequest {
                resource_type_filter: ANY,
                resource_name_filter: None,
                pattern_type_filter: ANY,
                principal_filter: None,
                host_filter: None,
                operation: ANY,
                permission_type: ANY,
            };
            let response = self.ask(&request).await?;
            check_error_code(response.error_code, response.error_message.as_ref(), || {
                "list ACLs".to_owned()
            })?;
            let resources = response.resources.iter();
            Ok(resources
                .flat_map(|resource| resource.acls.iter().filter_map(|entry| decode(resource, entry)))
                .collect())
        })
    }

    /// Creates none if one is invalid or too new for the cluster, so that no Allow is stored without its Deny.
    ///
    /// All go in one request: with `allow.everyone.if.no.acl.found`, a Deny that went ahead alone would lock everybody
    /// out, on the cluster also the caller.
    pub fn create_acls<'a>(&'a self, acls: &'a [Acl]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            self.check_new_acls(acls).await?;

            let creation = |acl: &Acl| AclCreation {
                resource_type: acl.pattern.resource_type.code(),
                resource_name: acl.pattern.name.clone(),
                resource_pattern_type: acl.pattern.pattern_type.code(),
                principal: acl.principal.clone(),
                host: acl.host.clone(),
                operation: acl.operation.code(),
                permission_type: acl.permission.code(),
            };
            let creations = starting_with(Permission::Deny, acls).map(creation).collect();
            let response = self.ask(&CreateAclsRequest { creations }).await?;
            response.results.iter().try_for_each(|result| {
                check_error_code(result.error_code, result.error_message.as_ref(), || {
                    "create ACLs".to_owned()
                })
            })
        })
    }

    /// The controller refuses such entries one by one and stores the rest. An older one stores a network, and
    /// ignores it.
    async fn check_new_acls(&self, acls: &[Acl]) -> Result<()> {
        let refuse = |code: ErrorCode, text: String| {
            check_error_code(code.code(), Some(&Str::from(text)), || "create ACLs".to_owned())
        };
        if let Err(invalid) = acls.iter().try_for_each(Acl::validate) {
            return refuse(ErrorCode::InvalidRequest, invalid.to_string());
        }
        if !acls.iter().any(Acl::is_for_network)
            || self.metadata_version().await? >= METADATA_VERSION_NETWORK_ACLS
        {
            return Ok(());
        }

        let existing = self.acls().await?;
        let Some(new) = acls.iter().find(|acl| acl.is_for_network() && !existing.contains(acl)) else {
            return Ok(());
        };
        let text = format!(
            "the host {} needs {METADATA_VERSION} 4.4-IV1: upgrade all nodes, and run `klamm cluster finalize-upgrade`",
            new.host
        );
        refuse(ErrorCode::UnsupportedVersion, text)
    }

    /// Returns the finalized level that one of the brokers knows, or 0.
    pub fn metadata_version(&self) -> BoxFuture<'_, Result<i16>> {
        Box::pin(async move {
            let request = ApiVersionsRequest {
                client_software_name: Str::from_static("klamm"),
                client_software_version: Str::from_static(env!("CARGO_PKG_VERSION")),
                ..Default::default()
            };

            let features = self.ask(&request).await?.finalized_features;
            Ok(features
                .iter()
                .find(|one| one.name == METADATA_VERSION)
                .map_or(0, |one| one.max_version_level))
        })
    }

    pub fn delete_acls<'a>(&'a self, acls: &'a [Acl]) -> BoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let filter = |acl: &Acl| DeleteAclsFilter {
                resource_type_filter: acl.pattern.resource_type.code(),
                resource_name_filter: Some(acl.pattern.name.clone()),
                pattern_type_filter: acl.pattern.pattern_type.code(),
                principal_filter: Some(acl.principal.clone()),
                host_filter: Some(acl.host.clone()),
                operation: acl.operation.code(),
                permission_type: acl.permission.code(),
            };
            self.delete_matching_acls(starting_with(Permission::Allow, acls).map(filter).collect()).await
        })
    }

    /// Deletes all ACLs of a principal, such as `User:ann`.
    pub fn delete_acls_of(&self, principal: Str) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            let filter = |permission: Permission| DeleteAclsFilter {
                resource_type_filter: ANY,
                resource_name_filter: None,
                pattern_type_filter: ANY,
                principal_filter: Some(principal.clone()),
                host_filter: None,
                operation: ANY,
                permission_type: permission.code(),
            };
            self.delete_matching_acls(vec![filter(Permission::Allow), filter(Permission::Deny)]).await
        })
    }

    async fn delete_matching_acls(&self, filters: Vec<DeleteAclsFilter>) -> Result<()> {
        let response = self.ask(&DeleteAclsRequest { filters }).await?;
        response.filter_results.iter().try_for_each(|result| {
            let what = || "delete ACLs".to_owned();
            check_error_code(result.error_code, result.error_message.as_ref(), what)?;

            let mut matching = result.matching_acls.iter();
            matching.try_for_each(|acl| check_error_code(acl.error_code, acl.error_message.as_ref(), what))
        })
    }
}

/// Puts the changes that take access away first, for brokers that apply those of a request one by one.
fn starting_with(first: Permission, acls: &[Acl]) -> impl Iterator<Item = &Acl> {
    let others = acls.iter().filter(move |acl| acl.permission != first);
    acls.iter().filter(move |acl| acl.permission == first).chain(others)
}

fn decode(resource: &DescribeAclsResource, entry: &AclDescription) -> Option<Acl> {
    Some(Acl {
        pattern: Pattern {
            resource_type: ResourceType::from_code(resource.resource_type)?,
            pattern_type: PatternType::from_code(resource.pattern_type)?,
            name: resource.resource_name.clone(),
        },
        principal: entry.principal.clone(),
        host: entry.host.clone(),
        operation: Operation::from_code(entry.operation)?,
        permission: Permission::from_code(entry.permission_type)?,
    })
}
