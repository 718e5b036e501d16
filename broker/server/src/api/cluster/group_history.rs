//! The private requests with which tools ask a coordinator for the trends and the history of its groups.

use crate::api::call::Call;
use klamm_evidence::GroupReport;
use klamm_security::acl::{Operation, ResourceType};
use klamm_types::{Mono, Str};
use std::collections::BTreeMap;

pub fn collect(call: &Call, only: Option<&Str>) -> BTreeMap<String, GroupReport> {
    let now = call.broker.node.now().since(Mono(0));
    let history = call.broker.monitor.groups.lock();
    let groups = &history.groups;

    let mut reports: BTreeMap<_, _> = match only {
        Some(id) => groups.report(now, id).map(|report| (id.to_string(), report)).into_iter().collect(),
        None => groups
            .trends()
            .map(|(id, trend)| (id.clone(), GroupReport { trend, ..Default::default() }))
            .collect(),
    };

    // A trend sums up all topics of a group, so it cannot be shown in part.
    reports.retain(|id, _| {
        call.may(Operation::Describe, ResourceType::Group, id)
            && groups.topics(id).all(|topic| call.may_describe_topic(topic))
    });
    reports
}

/// A group that has come from another coordinator has no past here, so the total begins with the last such move.
pub fn total(call: &Call) -> Option<GroupReport> {
    let visible = collect(call, None);
    let now = call.broker.node.now();
    let history = call.broker.monitor.groups.lock();
    let (_, since) = history.coordinated.as_ref().filter(|_| history.missing.is_none())?;

    let reports = visible.keys().filter_map(|id| history.groups.report(now.since(Mono(0)), id));
    Some(GroupReport::total(reports, now.since(*since)))
}
