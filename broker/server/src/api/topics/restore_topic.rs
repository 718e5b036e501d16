//! Restores a topic from the bucket.

use super::create_topics::REFUSED_FROM;
use crate::{api::call::Call, undelete::ClosedTopics};
use klamm_broker_controller::{Decision, NotController, random_id};
use klamm_metadata::{
    Image,
    decide::{Refused, check_case, check_deletion_is_enabled, migration_stage},
};
use klamm_private::{RestoreOutcome, RestoreTopic};
use klamm_protocol::ErrorCode;
use klamm_security::acl::{self, Authorizer, Operation, ResourceType};
use klamm_settings::{keys, migration::Stage};
use klamm_tiering::{TopicRequest, TopicRestore};
use klamm_types::{Str, TopicId, Wall};
use std::{collections::BTreeSet, str::FromStr, sync::Arc};

/// The clock of a client may be ahead by this much.
const CLOCK_TOLERANCE_MS: i64 = 60_000;

fn parse_value<T: FromStr>(value: Option<&str>, kind: &str) -> Result<Option<T>, Refused> {
    let Some(text) = value else { return Ok(None) };
    text.parse()
        .map(Some)
        .map_err(|_| Refused::new(ErrorCode::InvalidRequest, format!("{text:?} is not {kind}")))
}

fn parse(topic: &RestoreTopic, now: Wall) -> Result<TopicRequest, Refused> {
    let time = topic.time.as_ref().map(|text| klamm_units::parse_time(text, now.0)).transpose();
    let time =
        time.map_err(|error| Refused::new(ErrorCode::InvalidConfig, format!("klamm.restore.time: {error}")))?;
    if let Some(time) = time.filter(|time| *time > now.0 + CLOCK_TOLERANCE_MS) {
        let [time, now] = [time, now.0].map(klamm_units::time);
        let text = format!("{time} UTC is in the future: it is {now} UTC, and a time without a zone is UTC");
        return Err(Refused::new(ErrorCode::InvalidRequest, text));
    }

    let deleted = parse_value(topic.id.as_deref(), "a topic id")?.map(TopicId);
    if deleted.is_some() && time.is_some() {
        return Err(Refused::new(ErrorCode::InvalidRequest, "give a time or a topic id, not both"));
    }

    Ok(TopicRequest {
        former: topic.former.clone().unwrap_or_default(),
        name: topic.name.clone(),
        deleted,
        time: time.map(Wall),
        replaces: parse_value(topic.replace.as_deref(), "a topic id")?.map(TopicId),
        accepts_loss: parse_value(topic.accept_loss.as_deref(), "true or false")? == Some(true),
        skips_offsets: parse_value(topic.offsets.as_deref(), "true or false")? == Some(false),
        token: topic.token.clone(),
    })
}

pub async fn restore(
    call: &Arc<Call>,
    request: &RestoreTopic,
) -> Result<Result<RestoreOutcome, Refused>, NotController> {
    let (mut found, replaced) = match find(call, request).await {
        Ok(found) => found,
        Err(refused) => return Ok(Err(refused)),
    };

    let validate_only = request.validate_only;
    let replaced = replaced.filter(|_| !validate_only);
    let closed = ClosedTopics::back_up(call.broker.shared(), replaced.as_slice(), request.timeout_ms).await?;
    let backed_up = closed.backed_up.clone();
    if let Some(name) = replaced.filter(|_| backed_up.is_empty()) {
        let loss = format!("the backup lacks the last records of the live topic {name}, which is replaced");
        if let Err(refused) = found.accept(vec![loss]) {
            return Ok(Err(refused));
        }
    }

    let world = &call.broker.node.world;
    let id = TopicId(random_id(world));
    let now = world.clock.majority_time();
    let result = RestoreOutcome {
        id,
        partitions: found.partition_count() as i32,
        time: found.time(),
        has_offsets: found.has_offsets,
        warnings: found.warnings.clone(),
    };
    let decide = move |image: &Image| match found.records(image, id, &backed_up, now) {
        Ok(records) if !validate_only => Decision { records, answer: Ok(result) },
        checked => Decision { records: Vec::new(), answer: checked.map(|_| result) },
    };
    call.controller().decide(decide).await
}

/// Also returns the name if a live topic is replaced.
///
/// The records may have been deleted on purpose, or have belonged to another owner of the name. So it takes the
/// permission with which a client could grant itself any other.
async fn find(call: &Call, topic: &RestoreTopic) -> Result<(TopicRestore, Option<Str>), Refused> {
    let request = parse(topic, call.broker.node.world.clock.majority_time())?;
    let TopicRequest { name, former, .. } = &request;
    let permitted = call.check_cluster(Operation::Alter).and(call.check_topic(Operation::Read, former));
    permitted
        .map_err(|code| Refused::new(code, "a restore needs Alter on the cluster, and Read on the topic"))?;

    let image = call.broker.metadata.image();
    // the records of a restored topic stay in the bucket, where Kafka does not find them
    if migration_stage(&image) == Stage::Trial {
        let text = "Apache Kafka could not take a restored topic back: close the rollback window with \
                    `klamm migrate finish` first, or restore the bucket into a new cluster";
        return Err(Refused::new(ErrorCode::PolicyViolation, text));
    }

    let replaced = request.replaced(&image)?.map(|topic| topic.name.clone());
    if request.replaces.is_some() {
        check_deletion(call, name)?;
    }
    if replaced.is_none() && call.broker.shards.dirs().ignore_case() {
        check_case(&image, name)?;
    }
    if let Some(reader) =
        call.broker.authorizer.as_ref().and_then(|rules| new_reader(&request, rules, &image))
    {
        let text = format!("{reader} may read {name} but not {former}: choose another name");
        return Err(Refused::new(ErrorCode::PolicyViolation, text));
    }

    let found = TopicRestore::find(&*call.broker, &request).await?;
    call.count_changed_partitions(found.partition_count(), REFUSED_FROM)?;
    Ok((found, replaced))
}

fn check_deletion(call: &Call, name: &str) -> Result<(), Refused> {
    check_deletion_is_enabled(call.broker.node.settings.read(keys::DELETE_TOPIC_ENABLE))?;
    if call.may_on_cluster(Operation::Delete) {
        return Ok(());
    }

    let permitted = call.check_topic(Operation::Delete, name);
    permitted.map_err(|code| Refused::new(code, "replacing a topic needs Delete on it"))
}

/// A principal that would get to read the records through their new name. `*` stands for those without an ACL.
fn new_reader<'a>(request: &TopicRequest, rules: &Authorizer, image: &'a Image) -> Option<&'a str> {
    let acls = image.security().acls();
    let mut principals = BTreeSet::from(["User:*"]);
    let mut hosts = BTreeSet::from(["*"]);
    // Anybody may be in a group that is denied the former name.
    let mut memberships = BTreeSet::from([Vec::new()]);
    for (_, acl) in acls.iter() {
        let name = acl.pattern.name.as_str();
        if name == "*" || request.name.starts_with(name) || request.former.starts_with(name) {
            principals.insert(&acl.principal);
            hosts.insert(&acl.host);
            let group =
                acl.principal.strip_prefix("Group:").filter(|_| acl.permission == acl::Permission::Deny);
            memberships.extend(group.map(|name| vec![name.to_owned()]));
        }
    }

    principals.into_iter().find(|text| {
        let Ok(principal) = text.parse::<klamm_security::Principal>() else { return false };
        memberships.iter().any(|groups| {
            let principal = principal.clone().with_groups(groups);
            let may_read = |host, name| {
                let topic = acl::Resource { resource_type: ResourceType::Topic, name };
                rules
                    .authorize(acls, acl::Client { principal: &principal, host }, Operation::Read, topic)
                    .is_allowed
            };
            hosts.iter().any(|host| may_read(host, &request.name) && !may_read(host, &request.former))
        })
    })
}
