//! DescribeAcls: the ACLs that a filter selects.

use crate::api::call::Call;
use klamm_metadata::decide::Refused;
use klamm_protocol::{
    DescribeAclsRequest, DescribeAclsResponse, ErrorCode,
    describe_acls_response::{AclDescription, DescribeAclsResource},
};
use klamm_security::acl::{Acl, AclFilter, Pattern};
use klamm_types::Str;
use std::{collections::BTreeMap, sync::Arc};

pub async fn handle(call: Arc<Call>, request: DescribeAclsRequest) -> DescribeAclsResponse {
    let refused = |error: Refused| DescribeAclsResponse {
        error_code: error.code.code(),
        error_message: Some(Str::from(error.message)),
        ..Default::default()
    };
    if !call.can_manage_acls() {
        let text = "No Authorizer is configured on the broker; set authorizer.class.name";
        return refused(Refused::new(ErrorCode::SecurityDisabled, text));
    }
    let (kinds, patterns) = (request.resource_type_filter, request.pattern_type_filter);
    let filter = match AclFilter::from_codes(kinds, patterns, request.operation, request.permission_type) {
        Ok(filter) => AclFilter {
            name: request.resource_name_filter,
            principal: request.principal_filter,
            host: request.host_filter,
            ..filter
        },
        Err(error) => return refused(Refused::new(ErrorCode::InvalidRequest, error.to_string())),
    };
    let image = call.broker.metadata.image();
    let mut resources: BTreeMap<&Pattern, Vec<AclDescription>> = BTreeMap::new();
    for (_, acl) in image.security().acls().select(&filter) {
        resources.entry(&acl.pattern).or_default().push(describe(acl));
    }
    let resource = |(pattern, acls): (&Pattern, _)| DescribeAclsResource {
        resource_type: pattern.resource_type.code(),
        resource_name: pattern.name.clone(),
        pattern_type: pattern.pattern_type.code(),
        acls,
    };
    DescribeAclsResponse { resources: resources.into_iter().map(resource).collect(), ..Default::default() }
}

fn describe(acl: &Acl) -> AclDescription {
    AclDescription {
        principal: acl.principal.clone(),
        host: acl.host.clone(),
        operation: acl.operation.code(),
        permission_type: acl.permission.code(),
    }
}
