//! Describes the records of one decision as events. `image` is always the metadata before these records.

#[cfg(test)]
mod tests;

use klamm_evidence::history::event::{Access, EXAMPLES_MAX, Event, Level, shorten};
use klamm_metadata::{Image, Partition, Record, Resource, ResourceKind};
use klamm_protocol::{
    AccessControlEntryRecord, BrokerRegistrationChangeRecord, ClientQuotaRecord, ConfigRecord,
    PartitionChangeRecord,
};
use klamm_security::{
    acl::{Acl, Operation, Pattern, PatternType, Permission, ResourceType},
    redaction::shown_value,
    scram::Mechanism,
};
use klamm_settings::{broker_def, client_metrics_def, group_def, topic_def};
use klamm_types::{BrokerId, PartitionIndex, Str, TopicId};
use klamm_units::counted;
use std::collections::{BTreeMap, BTreeSet};

/// One request must not push all earlier events out.
const EVENTS_MAX: usize = 500;

const VALUE_BYTES_MAX: usize = 200;

pub fn describe(image: &Image, records: &[Record]) -> Vec<Event> {
    let single = records.iter().filter_map(|record| describe_record(image, record));
    let mut all = new_partitions(image, records).chain(single).chain(deleted_acls(image, records));

    let mut events: Vec<_> = all.by_ref().take(EVENTS_MAX).collect();
    let omitted = all.count();
    if omitted > 0 {
        let text = format!("Not listed: {} of the same request", counted(omitted, "more change"));
        events.push(Event::new("gap", Level::Warning, text));
    }

    events.extend(changed_partitions(image, records));
    events
}

fn info(kind: &str, text: String) -> Event {
    Event::new(kind, Level::Info, text)
}

fn of_topic(kind: &str, name: &str, what: &str) -> Event {
    Event { access: Access::Topic(name.to_owned()), ..info(kind, format!("Topic {name} {what}")) }
}

fn describe_record(image: &Image, record: &Record) -> Option<Event> {
    Some(match record {
        Record::RegisterBroker(one) => {
            info("broker-registered", format!("Broker {} registered", one.broker_id))
        }
        Record::UnregisterBroker(one) => {
            info("broker-unregistered", format!("Broker {} was unregistered", one.broker_id))
        }
        Record::BrokerRegistrationChange(one) => broker_change(image, one)?,
        Record::RemoveTopic(one) => {
            of_topic("topic-deleted", &image.topic_by_id(TopicId(one.topic_id))?.name, "was deleted")
        }
        Record::Config(one) => config_change(image, one)?,
        Record::FeatureLevel(one) => {
            info("feature-changed", format!("Feature {} was set to level {}", one.name, one.feature_level))
        }
        Record::AccessControlEntry(one) => acl_change("created", &acl_of(one)?),
        Record::ClientQuota(one) => quota_change(one),
        Record::UserScramCredential(one) => user_change(&one.name, one.mechanism, "set")?,
        Record::RemoveUserScramCredential(one) => user_change(&one.name, one.mechanism, "deleted")?,
        Record::DelegationToken(one) => {
            let end = klamm_units::time(one.expiration_timestamp);
            token_change(&one.token_id, &format!("of {} is valid until {end} UTC", one.owner))
        }
        Record::RemoveDelegationToken(one) => token_change(&one.token_id, "was removed"),
        _ => return None,
    })
}

fn broker_change(image: &Image, record: &BrokerRegistrationChangeRecord) -> Option<Event> {
    let broker = image.broker(BrokerId(record.broker_id))?;
    let has_lost_directory = (1..broker.directories.len()).contains(&record.log_dirs.len());

    let (kind, level, what) = match record.fenced {
        1 if broker.in_controlled_shutdown => {
            ("broker-fenced", Level::Info, "was fenced in a controlled shutdown")
        }
        1 => ("broker-fenced", Level::Warning, "was fenced"),
        -1 => ("broker-unfenced", Level::Info, "was unfenced"),
        _ if record.in_controlled_shutdown == 1 => {
            ("broker-stopping", Level::Info, "began a controlled shutdown")
        }
        _ if has_lost_directory => ("log-directory-failed", Level::Critical, "lost a log directory"),
        _ => return None,
    };
    Some(Event::new(kind, level, format!("Broker {} {what}", broker.id)))
}

fn config_change(image: &Image, record: &ConfigRecord) -> Option<Event> {
    let ConfigRecord { resource_name: owner, name, .. } = record;
    let kind = ResourceKind::from_wire(record.resource_type)?;
    let (subject, definition, access) = match kind {
        ResourceKind::Topic => {
            (format!("Topic {owner}"), topic_def(name), Access::TopicConfigs(owner.to_string()))
        }
        ResourceKind::Group => {
            (format!("Group {owner}"), group_def(name), Access::GroupConfigs(owner.to_string()))
        }
        ResourceKind::Broker if owner.is_empty() => {
            ("All brokers".into(), broker_def(name), Access::ClusterConfigs)
        }
        ResourceKind::Broker => (format!("Broker {owner}"), broker_def(name), Access::ClusterConfigs),
        ResourceKind::ClientMetrics => {
            (format!("Client metrics subscription {owner}"), client_metrics_def(name), Access::ClusterConfigs)
        }
    };

    // Klamm keeps state of its own under such names, and DescribeConfigs hides them too.
    if definition.is_err() && name.starts_with("klamm.") {
        return None;
    }

    // A custom setting may be a password.
    let is_public = definition.is_ok_and(|definition| !definition.is_sensitive());
    let shown = |value: &Str| shorten(&shown_value(name, value), VALUE_BYTES_MAX);
    let before = image.config(&Resource { kind, name: owner.clone() }).get(name);
    let what = match (before, &record.value) {
        (None, None) => return None,
        (_, Some(_)) if !is_public => "was set (the value is hidden)".to_owned(),
        (_, None) if !is_public => "was removed".to_owned(),
        (Some(before), Some(value)) if before != value => {
            format!("was changed from {} to {}", shown(before), shown(value))
        }
        (_, Some(value)) => format!("was set to {}", shown(value)),
        (Some(before), None) => format!("was removed (it was {})", shown(before)),
    };
    Some(Event { access, ..info("config-changed", format!("{subject}: {name} {what}")) })
}

fn acl_of(record: &AccessControlEntryRecord) -> Option<Acl> {
    let resource_type = ResourceType::from_code(record.resource_type)?;
    let pattern_type = PatternType::from_code(record.pattern_type)?;

    Some(Acl {
        pattern: Pattern { resource_type, pattern_type, name: record.resource_name.clone() },
        principal: record.principal.clone(),
        host: record.host.clone(),
        operation: Operation::from_code(record.operation)?,
        permission: Permission::from_code(record.permission_type)?,
    })
}

fn acl_change(verb: &str, acl: &Acl) -> Event {
    let Acl { pattern, principal, host, operation, permission } = acl;
    let resource = format!("{:?} {} ({:?})", pattern.resource_type, pattern.name, pattern.pattern_type);

    let text =
        format!("ACL {verb}: {permission:?} {principal} from host {host} to {operation:?} on {resource}");
    info(&format!("acl-{verb}"), text)
}

fn deleted_acls(image: &Image, records: &[Record]) -> impl Iterator<Item = Event> {
    let mut ids = BTreeSet::new();
    for record in records {
        if let Record::RemoveAccessControlEntry(removed) = record {
            ids.insert(removed.id);
        }
    }

    // The search ends with the last one, and so does not begin for other decisions.
    let count = ids.len();
    let deleted = image.security().acls().iter().filter(move |(id, _)| ids.contains(id)).take(count);
    deleted.map(|(_, acl)| acl_change("deleted", acl))
}

fn quota_change(record: &ClientQuotaRecord) -> Event {
    let parts = record.entity.iter().map(|part| match &part.entity_name {
        Some(name) => format!("{} {name}", part.entity_type),
        None => format!("the default {}", part.entity_type),
    });
    let what = if record.remove { "removed".to_owned() } else { format!("set to {}", record.value) };

    let text = format!("Quota {} of {} was {what}", record.key, Vec::from_iter(parts).join(" and "));
    Event { access: Access::ClusterConfigs, ..info("quota-changed", text) }
}

fn user_change(name: &str, mechanism: i8, verb: &str) -> Option<Event> {
    let mechanism = Mechanism::from_code(mechanism)?.name();
    Some(info("user-changed", format!("The {mechanism} password of user {name} was {verb}")))
}

fn token_change(id: &str, what: &str) -> Event {
    Event { access: Access::Admin, ..info("token-changed", format!("Delegation token {id} {what}")) }
}

fn new_partitions(image: &Image, records: &[Record]) -> impl Iterator<Item = Event> {
    let mut created = BTreeMap::new();
    let mut counts: BTreeMap<_, usize> = BTreeMap::new();
    for record in records {
        match record {
            Record::Topic(topic) => _ = created.insert(topic.topic_id, &topic.name),
            Record::Partition(partition) => *counts.entry(partition.topic_id).or_default() += 1,
            _ => {}
        }
    }

    counts.into_iter().filter_map(move |(id, count)| {
        let partitions = counted(count, "partition");
        Some(match created.get(&id) {
            Some(name) => of_topic("topic-created", name, &format!("was created with {partitions}")),
            None => of_topic(
                "topic-grown",
                &image.topic_by_id(TopicId(id))?.name,
                &format!("grew by {partitions}"),
            ),
        })
    })
}

/// The kind, the level, and the text before the number of partitions.
type PartitionEvent = (&'static str, Level, String);

/// Returns one event for all partitions with the same change.
fn changed_partitions(image: &Image, records: &[Record]) -> impl Iterator<Item = Event> {
    let mut events: BTreeMap<PartitionEvent, Event> = BTreeMap::new();
    for record in records {
        let Record::PartitionChange(change) = record else { continue };
        let Some(topic) = image.topic_by_id(TopicId(change.topic_id)) else { continue };
        let Some(before) = topic.partition(PartitionIndex(change.partition_id)) else { continue };

        for key in election(before, change).into_iter().chain(reassignment(before, change)) {
            let event = events.entry(key).or_default();
            event.partitions += 1;
            if event.examples.len() < EXAMPLES_MAX {
                event.examples.push((topic.name.to_string(), change.partition_id));
            }
        }
    }

    events.into_iter().map(|((kind, level, text), event)| {
        let text = format!("{text} {}", counted(event.partitions, "partition"));
        Event { kind: kind.to_owned(), level, text, ..event }
    })
}

fn election(before: &Partition, change: &PartitionChangeRecord) -> Option<PartitionEvent> {
    const UNCHANGED: i32 = -2;

    let leader = BrokerId(change.leader);
    if change.leader == UNCHANGED || leader == before.leader {
        return None;
    }

    // The end of a reassignment can add a replica to the ISR and elect it in one record. An unclean election leaves
    // the partition recovering, but the record repeats that state only if it is new.
    let was_eligible = before.isr.contains(&leader) || before.elr.contains(&leader);
    let stays_recovering = before.recovery_state == 1 && change.leader_recovery_state < 0;
    let is_unclean = change.leader_recovery_state == 1 || stays_recovering && !was_eligible;

    Some(if leader == BrokerId::NONE {
        ("partitions-offline", Level::Critical, "No leader is left for".to_owned())
    } else if is_unclean {
        let text =
            format!("Unclean leader election, records may be lost: broker {leader} became the leader of");
        ("unclean-election", Level::Critical, text)
    } else {
        ("leader-election", Level::Info, format!("Broker {leader} became the leader of"))
    })
}

fn reassignment(before: &Partition, change: &PartitionChangeRecord) -> Option<PartitionEvent> {
    let lists = [&change.adding_replicas, &change.removing_replicas];
    let (kind, text) = if lists.into_iter().flatten().any(|ids| !ids.is_empty()) {
        ("reassignment-started", "Reassignment started for")
    } else {
        if change.replicas.is_none() && lists.iter().all(|list| list.is_none()) {
            return None;
        }

        let stays = |id: &BrokerId| change.replicas.as_ref().is_none_or(|ids| ids.contains(&id.0));
        match before.adding.iter().all(stays) && !before.removing.iter().any(stays) {
            true => ("reassignment-completed", "Reassignment completed for"),
            false => ("reassignment-cancelled", "Reassignment cancelled or replaced for"),
        }
    };

    Some((kind, Level::Info, text.to_owned()))
}
