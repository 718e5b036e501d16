//! Random sequences of the members of a consumer group (KIP-848). Independent random fields would hardly ever have the
//! epoch of a member, so these requests take it, and the member's partitions, from its last answer.

use super::request::Request;
use klamm_schema::Random;
use serde_json::{Value, json};

/// The last one is static.
const MEMBERS: [&str; 3] = ["a", "b", "s"];

pub struct Groups {
    random: Random,
    sequence: Vec<Request>,
    /// The static member has joined and not left. Kafka would refuse a second join, and Klamm accepts it.
    has_instance: bool,
    /// A member may have left since the last join. Kafka would then assign wrongly at a join without topics
    /// (docs/internals/groups.md).
    has_departure: bool,
}

impl Groups {
    pub fn sequence(seed: u64, length: usize) -> Vec<Request> {
        let mut this =
            Self { random: Random(seed), sequence: Vec::new(), has_instance: false, has_departure: false };
        let topic = |name, count| json!({ "Name": name, "NumPartitions": count, "ReplicationFactor": 1 });
        this.add(
            "CreateTopics",
            7,
            json!({ "Topics": [topic("$t0", 3), topic("$t1", 2)], "timeoutMs": 5000 }),
        );
        this.join("a");
        for _ in 0..length {
            let member = this.pick(&MEMBERS);
            match this.random.below(16) {
                0..=2 => this.join(member),
                3..=8 => this.beat(member),
                9 => this.leave(member),
                10..=11 => this.commit(member),
                _ => this.administer(member),
            }
        }
        this.sequence
    }

    fn add(&mut self, api: &str, version: i16, body: Value) {
        self.sequence.push(Request { api: api.to_owned(), version, body });
    }

    fn pick<T: Clone>(&mut self, values: &[T]) -> T {
        values[self.random.below(values.len() as u64) as usize].clone()
    }

    fn heartbeat(&mut self, member: &str, mut body: Value) {
        body["GroupId"] = json!("$g0");
        body["MemberId"] = json!(member);
        body["InstanceId"] = json!((member == "s").then_some("instance"));
        let version = self.pick(&[0, 1, 1]);
        self.add("ConsumerGroupHeartbeat", version, body);
    }

    fn topics(&mut self) -> Value {
        self.pick(&[json!(["$t0"]), json!(["$t0"]), json!(["$t0", "$t1"]), json!(["$t1", "$t9"]), json!([])])
    }

    /// Only the assignor `range` has one right result.
    fn join(&mut self, member: &str) {
        if member == "s" && std::mem::replace(&mut self.has_instance, true) {
            return self.beat(member);
        }
        let mut body =
            json!({ "RebalanceTimeoutMs": 60000, "TopicPartitions": [], "ServerAssignor": "range" });
        body["SubscribedTopicNames"] = self.topics();
        if std::mem::take(&mut self.has_departure) && body["SubscribedTopicNames"] == json!([]) {
            body["SubscribedTopicNames"] = json!(["$t0"]);
        }

        self.heartbeat(member, body);
    }

    fn epoch(&mut self, member: &str) -> Value {
        if self.random.below(6) == 0 {
            json!(1 + self.random.below(5))
        } else {
            json!(format!("<epoch {member}>"))
        }
    }

    fn beat(&mut self, member: &str) {
        if member == "s" && !self.has_instance {
            return self.join(member);
        }
        let owned = json!(format!("<owned {member}>"));
        let mut body = json!({ "MemberEpoch": self.epoch(member) });
        body["TopicPartitions"] = self.pick(&[owned.clone(), owned, Value::Null]);
        if self.random.below(8) == 0 {
            body["SubscribedTopicNames"] = self.topics();
        }
        self.heartbeat(member, body);
    }

    fn leave(&mut self, member: &str) {
        self.has_instance &= member != "s";
        self.has_departure = true;
        let epoch = self.pick(&[-1, -2]);
        self.heartbeat(member, json!({ "MemberEpoch": epoch }));
    }

    fn commit(&mut self, member: &str) {
        let partition =
            json!({ "PartitionIndex": self.random.below(3), "CommittedOffset": self.sequence.len() });
        let mut body = json!({ "GroupId": "$g0", "MemberId": member });
        body["GenerationIdOrMemberEpoch"] = self.epoch(member);
        body["Topics"] = json!([{ "Name": "$t0", "Partitions": [partition] }]);
        let version = self.pick(&[8, 9, 9, 9]);
        self.add("OffsetCommit", version, body);
    }

    fn administer(&mut self, member: &str) {
        let describe = json!({ "GroupIds": ["$g0", "$g1"], "IncludeAuthorizedOperations": true });
        let fetch = json!({ "GroupId": "$g0", "MemberId": member, "MemberEpoch": self.epoch(member), "Topics": null });
        let partitions = json!([{ "Name": "$t0", "Partitions": [{ "PartitionIndex": 0 }] }]);
        let larger = json!([{ "Name": "$t1", "Count": 4, "Assignments": null }]);
        let (api, version, body) = self.pick(&[
            ("ConsumerGroupDescribe", 0, describe.clone()),
            ("ConsumerGroupDescribe", 1, describe),
            ("DescribeGroups", 6, json!({ "Groups": ["$g0"] })),
            ("ListGroups", 5, json!({ "TypesFilter": ["consumer"] })),
            ("OffsetFetch", 9, json!({ "Groups": [fetch] })),
            ("OffsetDelete", 0, json!({ "GroupId": "$g0", "Topics": partitions })),
            ("DeleteGroups", 2, json!({ "GroupsNames": ["$g0"] })),
            ("Heartbeat", 4, json!({ "GroupId": "$g0", "MemberId": member, "GenerationId": 2 })),
            ("LeaveGroup", 5, json!({ "GroupId": "$g0", "Members": [{ "MemberId": "b" }] })),
            ("CreatePartitions", 3, json!({ "Topics": larger, "TimeoutMs": 5000 })),
        ]);
        self.has_departure |= api == "LeaveGroup";
        self.add(api, version, body);
    }
}
