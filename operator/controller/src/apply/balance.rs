//! Carries out the steps that move partitions.

use crate::{broker_admin::Admin, error::Error};
use klamm_plan::cluster::{BalanceStep, LogMove};
use klamm_protocol::ErrorCode;
use klamm_sdk::ConfigResource;
use klamm_types::Str;

pub(super) async fn carry_out(admin: &Admin, step: &BalanceStep) -> Result<(), Error> {
    let client = admin.client().await;
    let outcome = match step {
        BalanceStep::SetRate(rate) => {
            let change =
                ("follower.replication.throttled.rate".to_owned(), rate.map(|rate| rate.to_string()));
            client.alter_configs(&ConfigResource::AllBrokers, &[change].into()).await
        }
        BalanceStep::Throttle { topic, replicas } => {
            let change = ("follower.replication.throttled.replicas".to_owned(), replicas.clone());
            client.alter_configs(&ConfigResource::Topic(topic.as_str().into()), &[change].into()).await
        }
        BalanceStep::Move { topic, targets, removes_replicas } => {
            let topic = Str::from(topic.as_str());
            let targets = targets
                .iter()
                .map(|(index, target)| ((topic.clone(), *index), Some(target.clone())))
                .collect();
            if *removes_replicas {
                client.reassign(&targets).await
            } else {
                client.move_replicas(&targets).await
            }
        }
        BalanceStep::MoveLog(LogMove { broker, topic, index, target }) => {
            client.alter_replica_log_dir(*broker, &(topic.as_str().into(), *index), target).await
        }
    };
    match outcome {
        Err(error) if error.code() == Some(ErrorCode::UnknownTopicOrPartition) => Ok(()), // the topic was deleted
        outcome => Ok(outcome?),
    }
}
