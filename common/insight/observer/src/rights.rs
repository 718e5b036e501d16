//! What the user may read (KIP-430). Brokers record each denial in the audit log, so a view leaves out the optional
//! requests that they would deny. If the permissions are unknown, it sends them all.

use crate::{check, patience};
use klamm_client::ClientError;
use klamm_protocol::{DescribeClusterRequest, DescribeGroupsRequest, ErrorCode, MetadataRequest, Request};
use klamm_sdk::Cluster;
use klamm_security::acl::Operation;
use klamm_types::Str;
use std::collections::BTreeSet;

/// The most groups in one DescribeGroups.
const GROUPS_MAX: usize = 500;

/// The operations on one resource as bits. They are negative if unknown.
#[derive(Clone, Copy)]
pub struct Rights(i32);

impl Rights {
    pub async fn on_cluster(cluster: &Cluster) -> Self {
        let request =
            DescribeClusterRequest { include_cluster_authorized_operations: true, ..Default::default() };
        let response = ask(cluster, &request).await.filter(|response| response.error_code == 0);

        Self(response.map_or(-1, |response| response.cluster_authorized_operations))
    }

    fn allow(self, operation: Operation) -> bool {
        self.0 < 0 || self.0 & (1 << operation.code()) != 0
    }

    pub fn may_describe(self) -> bool {
        self.allow(Operation::Describe)
    }

    /// Super users have this permission, and everybody has it without an authorizer. They need no further questions.
    fn is_unrestricted(self) -> bool {
        self.allow(Operation::ClusterAction)
    }

    /// Sends a request that needs `Describe` on the cluster, or returns the error that a broker would.
    pub async fn describe<T>(
        self,
        request: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, ClientError> {
        if !self.may_describe() {
            check(ErrorCode::ClusterAuthorizationFailed.code(), "describe the cluster")?;
        }
        request.await
    }

    /// Removes the topics whose settings the user may not read.
    pub async fn retain_readable_settings(self, cluster: &Cluster, topics: &mut Vec<Str>) {
        if self.is_unrestricted() || topics.is_empty() {
            return;
        }

        let request =
            MetadataRequest { topics: None, include_topic_authorized_operations: true, ..Default::default() };
        let Some(mut response) = ask(cluster, &request).await else { return };

        response
            .topics
            .retain(|one| !Self(one.topic_authorized_operations).allow(Operation::DescribeConfigs));
        let denied: BTreeSet<Str> = response.topics.into_iter().filter_map(|one| one.name).collect();
        topics.retain(|name| !denied.contains(name));
    }

    /// Returns the listed groups that the user may not describe. ListGroups shows such groups only with `Describe` on
    /// the cluster. Any broker can tell, because it checks the permission before it looks for the group.
    pub async fn denied_groups(self, cluster: &Cluster, listed: &[Str]) -> BTreeSet<Str> {
        let mut denied = BTreeSet::new();
        if self.is_unrestricted() || !self.may_describe() {
            return denied;
        }

        for ids in listed.chunks(GROUPS_MAX) {
            let request = DescribeGroupsRequest { groups: ids.to_vec(), include_authorized_operations: true };
            let Some(mut response) = ask(cluster, &request).await else { break };

            response.groups.retain(|one| one.error_code == ErrorCode::GroupAuthorizationFailed.code());
            denied.extend(response.groups.into_iter().map(|one| one.group_id));
        }
        denied
    }
}

pub(crate) fn group_denial(id: &str) -> ClientError {
    let code = ErrorCode::GroupAuthorizationFailed;
    ClientError::Refused { what: format!("describe group {id}"), code, message: None }
}

async fn ask<R: Request>(cluster: &Cluster, request: &R) -> Option<R::Response> {
    tokio::time::timeout(patience(cluster), Box::pin(cluster.ask(request))).await.ok()?.ok()
}
