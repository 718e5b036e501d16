//! The requests of other brokers to the share coordinators of this one (keys 83 to 87).

use super::refusal;
use crate::api::call::Call;
use futures::future::join_all;
use klamm_security::acl::Operation;
use klamm_share::{ShareKey, StateRequest};
use klamm_share_runtime::ask_here;
use klamm_types::Str;
use std::{collections::BTreeMap, sync::Arc};

pub async fn handle<R: StateRequest>(call: Arc<Call>, request: R) -> R::Response {
    let operations: BTreeMap<_, _> = request.operations().into_iter().collect();
    let partitions: Vec<_> = operations.keys().copied().collect();
    let answers = match (call.check_cluster(Operation::ClusterAction), request.group().map(Str::detached)) {
        (Err(error), _) => vec![Err(refusal(error)); partitions.len()],
        (Ok(()), None) => Vec::new(),
        (Ok(()), Some(group)) => {
            call.exempt_from_quotas();
            let mut answers = Vec::with_capacity(partitions.len());
            for (partition, operation) in operations {
                answers.push(ask_here(
                    &*call.broker,
                    ShareKey { group: group.clone(), partition },
                    operation,
                ));
            }
            join_all(answers).await
        }
    };
    R::response(&partitions.into_iter().zip(answers).collect::<Vec<_>>())
}
