//! Permissions of clients. Each handler checks the resources of its request here, since a request may name allowed and forbidden ones.
//!
//! The `check_` methods record a denial in the audit log. The `may` methods do not: they filter lists, and try
//! alternatives.

use super::{call::Call, cluster_permission};
use klamm_audit::{AuditEvent, AuditResult};
use klamm_broker_controller::NotController;
use klamm_metadata::decide::Refused;
use klamm_protocol::{ErrorCode, Request};
use klamm_security::acl::{
    Authorizer, CLUSTER_NAME, Client, Operation, Reason, Resource, ResourceType, operation_bits,
    supported_operations,
};
use klamm_types::Uuid;
use std::{future::Future, sync::Arc};
use tracing::debug;

/// Kafka's value for operations that the client has not requested.
const NOT_REQUESTED: i32 = i32::MIN;

impl Call {
    /// Returns true if the client may perform the operation on a resource. Without an authorizer every client may do everything.
    pub fn may(&self, operation: Operation, kind: ResourceType, name: &str) -> bool {
        let Some(authorizer) = self.authorizer() else { return true };
        let image = self.broker.metadata.peek();
        let resource = Resource { resource_type: kind, name };
        let decision = authorizer.authorize(image.security().acls(), self.acl_client(), operation, resource);
        if !decision.is_allowed {
            debug!(principal = %self.client.principal, host = %self.client.host, ?operation, ?kind, name, "denied");
        }
        decision.is_allowed
    }

    pub fn may_describe_topic(&self, name: &str) -> bool {
        self.may(Operation::Describe, ResourceType::Topic, name)
    }

    /// Like [`Call::may`], and records a denial.
    pub(super) fn check(&self, operation: Operation, kind: ResourceType, name: &str) -> bool {
        let is_allowed = self.may(operation, kind, name);
        if !is_allowed {
            self.audit_denial(self.key.name(), operation, kind, name);
            if matches!(operation, Operation::Read | Operation::Write) {
                self.record_denial(operation, kind, name);
            }
        }
        is_allowed
    }

    #[cold]
    pub(super) fn audit_denial(&self, request: &str, operation: Operation, kind: ResourceType, name: &str) {
        let event =
            self.audit_event(request, format!("{kind:?}:{name:.300}"), format!("needs {operation:?}"));
        self.broker.audit.record(AuditEvent { result: AuditResult::Denied, ..event });
    }

    pub(super) fn deny_on_cluster(&self, operation: Operation) {
        self.audit_denial(self.key.name(), operation, ResourceType::Cluster, CLUSTER_NAME);
    }

    /// Records for the health checks that a client cannot work.
    pub(super) fn record_denial(&self, operation: Operation, kind: ResourceType, name: &str) {
        // A console lists all groups with this permission, and then finds out which of them it may show.
        if (operation, kind) == (Operation::Describe, ResourceType::Group)
            && self.may_on_cluster(Operation::Describe)
        {
            return;
        }

        let principal = self.client.principal.to_string();
        let denial = format!("{operation:?} on {kind:?} {name:.250} to {principal:.250}");

        *self.broker.monitor.last_denial.lock() = Some(denial);
        self.broker.node.metrics.health.denials.inc();

        let image = self.broker.metadata.peek();
        let topic = image.topic(name).filter(|_| kind == ResourceType::Topic).map(|topic| topic.id);
        self.broker.shards.outbox().topic_traffic.record_denial(
            self.broker.node.now(),
            self.client.principal.name(),
            topic,
        );
    }

    /// Returns true if the client may perform the operation on at least one resource of this type.
    pub fn may_on_some(&self, operation: Operation, kind: ResourceType) -> bool {
        let Some(authorizer) = self.authorizer() else { return true };
        let image = self.broker.metadata.peek();
        authorizer.authorize_by_resource_type(image.security().acls(), self.acl_client(), operation, kind)
    }

    /// Returns false if the broker has no authorizer. The operator manages ACLs anyway, so that they exist before the first broker enforces
    /// them.
    pub fn can_manage_acls(&self) -> bool {
        self.broker.authorizer.is_some() || self.client.is_member()
    }

    /// Returns true if the client is a super user, or an ACL permits the operation. Defaults that permit everything do not count.
    pub(super) fn is_granted_on_cluster(&self, operation: Operation) -> bool {
        let Some(authorizer) = &self.broker.authorizer else { return false };
        let image = self.broker.metadata.peek();
        let cluster = Resource { resource_type: ResourceType::Cluster, name: CLUSTER_NAME };
        let decision = authorizer.authorize(image.security().acls(), self.acl_client(), operation, cluster);
        decision.is_allowed && decision.reason != Reason::ResourceWithoutAcls
    }

    /// Returns `None` if the client may do everything.
    fn authorizer(&self) -> Option<&Authorizer> {
        self.broker.authorizer.as_ref().filter(|_| !self.client.is_member())
    }

    fn acl_client(&self) -> Client<'_> {
        Client { principal: &self.client.principal, host: &self.client.host }
    }

    pub fn may_on_cluster(&self, operation: Operation) -> bool {
        self.may(operation, ResourceType::Cluster, CLUSTER_NAME)
    }

    /// # Errors
    /// `CLUSTER_AUTHORIZATION_FAILED`.
    pub fn check_cluster(&self, operation: Operation) -> Result<(), ErrorCode> {
        self.check(operation, ResourceType::Cluster, CLUSTER_NAME)
            .then_some(())
            .ok_or(ErrorCode::ClusterAuthorizationFailed)
    }

    /// # Errors
    /// `TOPIC_AUTHORIZATION_FAILED`.
    pub fn check_topic(&self, operation: Operation, name: &str) -> Result<(), ErrorCode> {
        self.check(operation, ResourceType::Topic, name)
            .then_some(())
            .ok_or(ErrorCode::TopicAuthorizationFailed)
    }

    /// Like [`Call::check_topic`]. An unknown id passes, because the handler has a better error for it.
    ///
    /// # Errors
    /// `TOPIC_AUTHORIZATION_FAILED`.
    pub fn check_topic_id(&self, operation: Operation, id: Uuid) -> Result<(), ErrorCode> {
        if self.authorizer().is_none() {
            return Ok(());
        }
        let image = self.broker.metadata.peek();
        image
            .topic_by_id(klamm_types::TopicId(id))
            .map_or(Ok(()), |topic| self.check_topic(operation, &topic.name))
    }

    /// # Errors
    /// `GROUP_AUTHORIZATION_FAILED`.
    pub fn check_group(&self, operation: Operation, id: &str) -> Result<(), ErrorCode> {
        self.check(operation, ResourceType::Group, id)
            .then_some(())
            .ok_or(ErrorCode::GroupAuthorizationFailed)
    }

    /// # Errors
    /// `TRANSACTIONAL_ID_AUTHORIZATION_FAILED`.
    pub fn check_transactional_id(&self, operation: Operation, id: &str) -> Result<(), ErrorCode> {
        let allowed = self.check(operation, ResourceType::TransactionalId, id);
        allowed.then_some(()).ok_or(ErrorCode::TransactionalIdAuthorizationFailed)
    }

    /// The operations that the client may perform on a resource, as a bit set (KIP-430). The response has them only on request.
    pub fn authorized_operations(&self, requested: bool, kind: ResourceType, name: &str) -> i32 {
        if !requested {
            return NOT_REQUESTED;
        }
        let operations = supported_operations(kind).iter().copied();
        operation_bits(operations.filter(|operation| self.may(*operation, kind, name)))
    }

    /// The operations that the client may perform on the cluster. As in Kafka, none are shown to a client that may not describe it.
    pub fn authorized_cluster_operations(&self, requested: bool) -> i32 {
        match requested && !self.may_on_cluster(Operation::Describe) {
            true => 0,
            false => self.authorized_operations(requested, ResourceType::Cluster, CLUSTER_NAME),
        }
    }
}

/// Decides a request on the active controller if the client has the permission on the cluster that it needs.
pub async fn decide_allowed<R, D, W>(
    call: &Arc<Call>,
    request: R,
    decide: &D,
    error_response: fn(&R, &Refused) -> R::Response,
) -> Result<R::Response, NotController>
where
    R: Request,
    D: Fn(Arc<Call>, R) -> W,
    W: Future<Output = Result<R::Response, NotController>>,
{
    let checked = cluster_permission(R::KEY).map_or(Ok(()), |operation| call.check_cluster(operation));
    match checked {
        Ok(()) => {
            let _turn = call.wait_for_controller().await;
            decide(Arc::clone(call), request).await
        }
        Err(error) => Ok(error_response(&request, &Refused::new(error, error.message()))),
    }
}
