//! A broker tells the active controller that it knows a restored topic, and which of its coordinators are done.

use crate::state::Broker;
use klamm_broker_controller::Decision;
use klamm_metadata::{Image, decide::GroupRestore};
use klamm_private::{GroupsRestored, Outcome};
use klamm_protocol::ErrorCode;
use klamm_types::{LeaderEpoch, PartitionIndex, TopicId};
use std::{collections::BTreeMap, time::Duration};

const TIMEOUT: Duration = Duration::from_secs(5);

/// The metadata shows the outcome, and the caller repeats the report until it does.
pub(super) async fn send(broker: &Broker, topic: TopicId, done: &BTreeMap<PartitionIndex, LeaderEpoch>) {
    let report = GroupsRestored { topic, sender: broker.node.id, done: Vec::from_iter(done.clone()) };

    if broker.controller.leadership().active {
        let _ = serve(broker, report).await;
    } else {
        broker.call_controller(&report, broker.node.now().plus(broker.controller.stretch(TIMEOUT))).await;
    }
}

pub(crate) async fn serve(broker: &Broker, report: GroupsRestored) -> Outcome<()> {
    let advance = move |image: &Image| {
        let record = GroupRestore::advance(image, report.topic, report.sender, &report.done);
        Decision { records: record.into_iter().collect(), answer: () }
    };
    broker.controller.decide(advance).await.map_err(|_| ErrorCode::NotController.into())
}
