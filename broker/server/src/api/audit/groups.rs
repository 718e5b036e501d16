//! The changes of groups, their offsets, and transactional ids.

use super::{Audited, Change, Codes, list, topics::name_and_key};
use crate::api::call::Call;
use klamm_private::{ChangeDiscards, Declared, DiscardedRecords, PrivateRequest};
use klamm_protocol::{
    AlterShareGroupOffsetsRequest, DeleteGroupsRequest, DeleteShareGroupOffsetsRequest,
    DescribeConfigsRequest, ErrorCode, InitProducerIdRequest, LeaveGroupRequest, OffsetCommitRequest,
    OffsetDeleteRequest,
};
use klamm_types::Mono;
use std::{
    collections::BTreeMap,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash},
    time::Duration,
};

/// The longest time between two routine commits.
const COMMIT_PAUSE_MAX: Duration = Duration::from_secs(300);

const REMEMBERED_MAX: usize = 10_000;

/// The commits without a member id on one connection.
///
/// A reset is the same request as the commit of a consumer that assigns its partitions itself, such as Flink's. But
/// that consumer goes on committing, and does not move back. So only its first commit is taken for a reset.
#[derive(Default)]
pub struct RecentCommits {
    /// Both keys are hashes, because a name can have 32 KiB.
    times: BTreeMap<u64, Mono>,
    offsets: BTreeMap<u64, i64>,
}

impl RecentCommits {
    /// Remembers a commit. Returns true if it continues the earlier ones.
    fn continue_with(&mut self, request: &OffsetCommitRequest, now: Mono) -> bool {
        if self.times.len() >= REMEMBERED_MAX {
            *self = Self::default();
        }

        let group = hash(&request.group_id);
        let mut continues =
            self.times.insert(group, now).is_some_and(|last| now.since(last) <= COMMIT_PAUSE_MAX);
        for topic in &request.topics {
            let topic_key = hash((group, &topic.name, topic.topic_id));
            for one in &topic.partitions {
                let last = self.offsets.insert(hash((topic_key, one.partition_index)), one.committed_offset);
                continues &= last.is_none_or(|last| last <= one.committed_offset);
                if self.offsets.len() > REMEMBERED_MAX {
                    self.offsets.pop_last();
                }
            }
        }
        continues
    }
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// Recognizes Java's admin client, the command line and the console by their default client ids.
fn is_admin_tool(call: &Call) -> bool {
    call.client_id.starts_with("adminclient-")
        || ["klamm", "klamm-console"].contains(&call.client_id.as_str())
}

fn reset(group: &str, topic: &str, offsets: impl Iterator<Item = (i32, i64)>) -> Change {
    let partitions = offsets.map(|(index, offset)| format!("{topic}-{index} to offset {offset}"));
    Change::new("Group", group, format!("reset {}", list(partitions)))
}

impl Audited for OffsetCommitRequest {
    fn changes(&self, call: &Call) -> Vec<Change> {
        let is_of_member = self.generation_id_or_member_epoch >= 0;
        if is_of_member
            || !is_admin_tool(call) && call.connection.commits.lock().continue_with(self, call.arrived)
        {
            return Vec::new();
        }

        let changes = self.topics.iter().map(|topic| {
            let (name, key) = name_and_key(call, &topic.name, topic.topic_id);
            let offsets = topic.partitions.iter().map(|one| (one.partition_index, one.committed_offset));
            reset(&self.group_id, &name, offsets).with_key(key)
        });
        changes.collect()
    }

    fn codes(call: &Call, response: &Self::Response, codes: &mut Codes) {
        for topic in &response.topics {
            let all = || topic.partitions.iter().map(|one| one.error_code);
            codes.add(&topic.name, all());
            codes.add(topic.topic_id, all());

            // The retry of a failed reset is no routine commit.
            if all().any(|code| code != 0) {
                *call.connection.commits.lock() = RecentCommits::default();
            }
        }
    }
}

impl Audited for AlterShareGroupOffsetsRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        let changes = self.topics.iter().map(|topic| {
            let offsets = topic.partitions.iter().map(|one| (one.partition_index, one.start_offset));
            reset(&self.group_id, &topic.topic_name, offsets).with_key(&topic.topic_name)
        });
        changes.collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        codes.whole = response.error_code;
        for topic in &response.responses {
            codes.add(&topic.topic_name, topic.partitions.iter().map(|one| one.error_code));
        }
    }
}

impl Audited for DescribeConfigsRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        let Some(Ok(ChangeDiscards { group, selection, action })) = ChangeDiscards::from_carrier(self) else {
            return Vec::new();
        };

        let DiscardedRecords { topic, partition, cause, first, last, .. } = selection;
        let detail =
            format!("{action:?} {topic:.250}-{partition}, offsets {first} to {last}, {}", cause.name());
        vec![Change { operation: Some(ChangeDiscards::NAME), ..Change::new("Group", &group, detail) }]
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        if let Some(result) = response.results.first() {
            codes.set_only(result.error_code);
        }
    }
}

impl Audited for OffsetDeleteRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        let changes = self.topics.iter().map(|topic| {
            let partitions =
                topic.partitions.iter().map(|one| format!("{}-{}", topic.name, one.partition_index));
            Change::new("Group", &self.group_id, list(partitions)).with_key(&topic.name)
        });
        changes.collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        codes.whole = response.error_code;
        for topic in &response.topics {
            codes.add(&topic.name, topic.partitions.iter().map(|one| one.error_code));
        }
    }
}

impl Audited for DeleteShareGroupOffsetsRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        let topics = self.topics.iter().map(|one| one.topic_name.as_str());
        topics.map(|topic| Change::new("Group", &self.group_id, topic).with_key(topic)).collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        codes.whole = response.error_code;
        response.responses.iter().for_each(|one| codes.add(&one.topic_name, [one.error_code]));
    }
}

impl Audited for DeleteGroupsRequest {
    fn changes(&self, _: &Call) -> Vec<Change> {
        self.groups_names.iter().map(|group| Change::new("Group", group, "")).collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        response.results.iter().for_each(|one| codes.add(&one.group_id, [one.error_code]));
    }
}

/// The removal of members. The id of one that leaves by itself begins with its own client id or instance id.
impl Audited for LeaveGroupRequest {
    fn changes(&self, call: &Call) -> Vec<Change> {
        let removed = self.members.iter().filter_map(|one| {
            let is_own =
                one.member_id.starts_with(one.group_instance_id.as_deref().unwrap_or(&call.client_id));
            let is_removed = one.member_id.is_empty() || is_admin_tool(call) && !is_own;
            is_removed.then(|| format!("remove {}", one.group_instance_id.as_ref().unwrap_or(&one.member_id)))
        });

        let detail = list(removed);
        Vec::from_iter(
            (!detail.is_empty()).then(|| Change::new("Group", &self.group_id, detail).with_key("")),
        )
    }

    fn codes(call: &Call, response: &Self::Response, codes: &mut Codes) {
        // A static member, such as a sink task, removes its predecessor before it joins. Usually there is none.
        let code = if let [only] = &response.members[..] { only.error_code } else { response.error_code };
        codes.is_routine = code == ErrorCode::UnknownMemberId.code() && !is_admin_tool(call);

        codes.whole = response.error_code;
        codes.add("", response.members.iter().map(|one| one.error_code));
    }
}

/// Tools abort a transaction by fencing its producer.
impl Audited for InitProducerIdRequest {
    fn changes(&self, call: &Call) -> Vec<Change> {
        let fenced = self.transactional_id.iter().filter(|_| is_admin_tool(call));
        fenced.map(|id| Change::new("TransactionalId", id, "fence the producer")).collect()
    }

    fn codes(_: &Call, response: &Self::Response, codes: &mut Codes) {
        codes.set_only(response.error_code);
    }
}
