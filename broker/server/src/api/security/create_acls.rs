//! CreateAcls: adds permissions and denials.

use crate::api::call::Call;
use klamm_broker_controller::{NotController, random_id};
use klamm_metadata::decide::{Refused, create_acls};
use klamm_protocol::{
    CreateAclsRequest, CreateAclsResponse, ErrorCode, create_acls_request::AclCreation,
    create_acls_response::AclCreationResult,
};
use klamm_security::acl::{Acl, Operation, Pattern, PatternType, Permission, ResourceType};
use klamm_types::Str;
use std::sync::Arc;

pub async fn decide(
    call: Arc<Call>,
    request: CreateAclsRequest,
) -> Result<CreateAclsResponse, NotController> {
    if !call.can_manage_acls() {
        return Ok(error_response(&request, &no_authorizer()));
    }
    let acls: Vec<Result<Acl, Refused>> = request.creations.iter().map(parse).collect();
    let caller = Arc::clone(&call);
    let controller = call.controller();
    let decided = controller.decide(move |image| {
        let (records, answer) = create_acls(image, &acls, || random_id(&caller.broker.node.world));
        caller.bounded_decision(records, answer, false)
    });
    let results = match decided.await? {
        Ok(results) => results.into_iter().map(|created| result(created.err().as_ref())).collect(),
        Err(error) => return Ok(error_response(&request, &error)),
    };
    Ok(CreateAclsResponse { results, ..Default::default() })
}

pub fn error_response(request: &CreateAclsRequest, error: &Refused) -> CreateAclsResponse {
    let results = request.creations.iter().map(|_| result(Some(error))).collect();
    CreateAclsResponse { results, ..Default::default() }
}

/// The error of changes of ACLs if the broker does not check them.
pub fn no_authorizer() -> Refused {
    Refused::new(ErrorCode::SecurityDisabled, "No Authorizer is configured. Set authorizer.class.name.")
}

fn result(error: Option<&Refused>) -> AclCreationResult {
    AclCreationResult {
        error_code: error.map_or(ErrorCode::None, |error| error.code).code(),
        error_message: error.map(|error| Str::from(error.message.as_str())),
    }
}

fn parse(one: &AclCreation) -> Result<Acl, Refused> {
    let invalid = |field: &str| {
        Refused::new(ErrorCode::InvalidRequest, format!("the ACL has an {field} that only filters may have"))
    };
    Ok(Acl {
        pattern: Pattern {
            resource_type: ResourceType::from_code(one.resource_type)
                .ok_or_else(|| invalid("resource type"))?,
            pattern_type: PatternType::from_code(one.resource_pattern_type)
                .ok_or_else(|| invalid("pattern type"))?,
            name: one.resource_name.detached(),
        },
        principal: one.principal.detached(),
        host: one.host.detached(),
        operation: Operation::from_code(one.operation).ok_or_else(|| invalid("operation"))?,
        permission: Permission::from_code(one.permission_type).ok_or_else(|| invalid("permission type"))?,
    })
}
