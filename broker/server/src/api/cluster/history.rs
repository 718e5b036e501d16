//! The private requests that ask for past rates, the writers of topics, and the timeline.

use crate::api::call::Call;
use klamm_broker_controller::Controller;
use klamm_evidence::history::{
    Answer,
    event::Access,
    journal::{Cursor, Page},
    period::Period,
    rates::RatesAnswer,
    timeline::{Coverage, TimelineAnswer},
    writers::{Writer, WritersAnswer},
};
use klamm_monitor::history::{copying, millis};
use klamm_private::Outcome;
use klamm_protocol::ErrorCode;
use klamm_security::acl::{Operation, ResourceType};
use std::time::Duration;

/// The longest wait for the newest events of the voters. A reader waits at least twice as long for this broker.
const COPY_MAX: Duration = Duration::from_secs(2);

pub fn copy(call: &Call, cursor: Cursor) -> Page {
    call.broker.history.journal.lock().page(cursor, copying::PAGE_EVENTS)
}

pub fn rates(call: &Call, topic: Option<&str>, span_millis: u64) -> Outcome<RatesAnswer> {
    let image = call.broker.metadata.image();
    let rates = call.broker.history.rates.lock();
    let now = millis(call.broker.node.now());

    if let Some(name) = topic {
        call.check_topic(Operation::Describe, name)?;
        let topic = image.topic(name).ok_or(ErrorCode::UnknownTopicOrPartition)?;
        return Ok(rates.of_topic(now, span_millis, topic.id));
    }

    // Deleted topics and those that did not fit have no name to check.
    Ok(rates.total(now, span_millis, |id| match id.and_then(|id| image.topic_by_id(id)) {
        Some(topic) => call.may_describe_topic(&topic.name),
        None => call.may_on_cluster(Operation::Describe),
    }))
}

pub fn writers(call: &Call) -> WritersAnswer {
    // Produce requests need this lock, so the ACLs are checked after it.
    let Answer { head, items } = call.broker.history.writers.lock().report(millis(call.arrived));

    let image = call.broker.metadata.image();
    let visible = items.into_iter().filter_map(|(id, writer)| {
        let name = &image.topic_by_id(id)?.name;
        call.may_describe_topic(name).then_some(())?;
        Some(Writer { topic: name.to_string(), ..writer })
    });
    Answer { head, items: visible.collect() }
}

pub async fn timeline(call: &Call, period: Period) -> TimelineAnswer {
    let copies = copying::copy_all(&*call.broker, COPY_MAX).await;
    let voters =
        copies.into_iter().map(|(id, result)| (id.0, result.err().map(|error| error.to_string()))).collect();
    let file_error = call.broker.history.file_error();

    let journal = call.broker.history.journal.lock();
    let head = Coverage {
        begins: journal.begins(),
        is_full: journal.is_full(),
        voters,
        file_error,
        full_kinds: journal.full_kinds(),
    };
    let events = journal.within(period);
    drop(journal);

    let visible = events.into_iter().filter_map(|event| event.visible(|access| may_see(call, access)));
    Answer { head, items: visible.collect() }
}

fn may_see(call: &Call, access: &Access) -> bool {
    match access {
        Access::Cluster => true,
        Access::ClusterConfigs => call.may_on_cluster(Operation::DescribeConfigs),
        Access::Topic(name) => call.may_describe_topic(name),
        Access::TopicConfigs(name) => call.may(Operation::DescribeConfigs, ResourceType::Topic, name),
        Access::GroupConfigs(name) => call.may(Operation::DescribeConfigs, ResourceType::Group, name),
        Access::Admin => call.may_on_cluster(Operation::Alter),
    }
}

impl Call {
    /// The controller for a change that this client requests. The timeline shows its principal.
    pub(crate) fn controller(&self) -> Controller {
        self.broker.controller.on_behalf_of(self.client.principal.as_str())
    }
}
