//! Random sequences of one transactional producer. Independent random fields would hardly ever have its epoch, so this
//! generator follows the state of the transaction, and sometimes sends a request that does not fit it.

use super::request::Request;
use super::schema::Api;
use klamm_schema::Random;
use serde_json::{Value, json};

/// The producer id in the answer to the second request.
const PRODUCER: &str = "<2>";

/// The first versions of KIP-890.
const BUMPING_END: i16 = 5;
const ADDING_PRODUCE: i16 = 12;

pub struct Transactions<'a> {
    apis: &'a [Api],
    random: Random,
    sequence: Vec<Request>,
    /// The state if all earlier requests were served as expected.
    epoch: i64,
    added: [bool; 2],
    has_offsets: bool,
    has_ended_in_epoch: bool,
    next_sequences: [i64; 2],
}

impl<'a> Transactions<'a> {
    pub fn sequence(apis: &'a [Api], seed: u64, length: usize) -> Vec<Request> {
        let (random, sequence) = (Random(seed), Vec::new());
        let mut this = Self {
            apis,
            random,
            sequence,
            epoch: -1,
            added: [false; 2],
            has_offsets: false,
            has_ended_in_epoch: false,
            next_sequences: [0; 2],
        };
        let topic = json!({ "Name": "$t0", "NumPartitions": 2, "ReplicationFactor": 1 });
        this.add("CreateTopics", |_| json!({ "Topics": [topic], "timeoutMs": 5000 }));
        this.init(false);
        for _ in 0..length {
            match this.random.below(16) {
                0 => this.init(false),
                1 => this.init(true),
                2..=4 => this.add_partition(),
                5 => this.add_offsets(),
                6..=8 => this.produce(),
                9..=11 => this.end(),
                _ => this.look(),
            }
        }
        this.sequence
    }

    /// Adds a request in the newest or a random version, and returns this version.
    fn add(&mut self, name: &str, body: impl FnOnce(i16) -> Value) -> i16 {
        let Some(api) = self.apis.iter().find(|api| api.name == name) else { return -1 };
        let count = u64::from((api.versions.to - api.versions.from + 1).cast_unsigned());
        let version = api.versions.to - (self.random.below(count) * self.random.below(2)) as i16;
        self.sequence.push(Request { api: name.to_owned(), version, body: body(version) });
        version
    }

    fn some_epoch(&mut self) -> i64 {
        match self.random.below(10) {
            0 => (self.epoch - 1).max(0),
            1 => self.epoch + 1,
            _ => self.epoch,
        }
    }

    fn is_open(&self) -> bool {
        self.has_offsets || self.added.contains(&true)
    }

    fn close(&mut self, bumps: i64) {
        (self.epoch, self.added, self.has_offsets) = (self.epoch + bumps, [false; 2], false);
        self.has_ended_in_epoch = bumps == 0;
        if bumps > 0 {
            self.next_sequences = [0; 2];
        }
    }

    /// The epoch is always right: with a wrong one Kafka aborts the open transaction, and Klamm does not.
    fn init(&mut self, continues: bool) {
        const EXPECTED_FROM: i16 = 3;
        let mut body = json!({ "TransactionalId": "$x0", "TransactionTimeoutMs": 60000 });
        let epoch = self.epoch;
        let version = self.add("InitProducerId", |version| {
            if continues && version >= EXPECTED_FROM {
                (body["ProducerId"], body["ProducerEpoch"]) = (json!(PRODUCER), json!(epoch));
            }
            body
        });
        let is_new = !continues || version < EXPECTED_FROM;
        self.close(1 + i64::from(is_new && self.is_open()));
    }

    fn add_partition(&mut self) {
        const OF_BROKERS_FROM: i16 = 4;
        let (epoch, index) = (self.some_epoch(), self.random.below(2) as usize);
        let (is_unknown, verifies) = (self.random.below(10) == 0, self.random.below(3) == 0);
        let topics =
            json!([{ "Name": "$t0", "Partitions": if is_unknown { vec![index, 7] } else { vec![index] } }]);
        let version = self.add("AddPartitionsToTxn", |version| match version {
            OF_BROKERS_FROM.. => json!({ "Transactions": [{
                "TransactionalId": "$x0", "ProducerId": PRODUCER, "ProducerEpoch": epoch,
                "VerifyOnly": verifies, "Topics": topics,
            }] }),
            _ => json!({
                "V3AndBelowTransactionalId": "$x0", "V3AndBelowProducerId": PRODUCER,
                "V3AndBelowProducerEpoch": epoch, "V3AndBelowTopics": topics,
            }),
        });
        self.added[index] |= epoch == self.epoch && !is_unknown && !(verifies && version >= OF_BROKERS_FROM);
    }

    fn add_offsets(&mut self) {
        const TOPIC_IDS_FROM: i16 = 6;
        let epoch = self.some_epoch();
        let body = json!({
            "TransactionalId": "$x0", "ProducerId": PRODUCER, "ProducerEpoch": epoch, "GroupId": "$g0",
        });
        self.add("AddOffsetsToTxn", |_| body.clone());
        self.has_offsets |= epoch == self.epoch;
        let mut commit = body;
        let partition = json!({ "PartitionIndex": 0, "CommittedOffset": self.sequence.len() });
        self.add("TxnOffsetCommit", |version| {
            let (field, topic) =
                if version >= TOPIC_IDS_FROM { ("TopicId", "<$t0>") } else { ("Name", "$t0") };
            commit["Topics"] = json!([{ field: topic, "Partitions": [partition] }]);
            commit
        });
    }

    fn produce(&mut self) {
        const TRANSACTIONAL: i64 = 0x10;
        const TOPIC_IDS_FROM: i16 = 13;
        // After a batch with an epoch that nobody has had, Kafka refuses the right sequence numbers too.
        let (epoch, index) = (self.some_epoch().min(self.epoch), self.random.below(2) as usize);
        let batch = json!({
            "Attributes": TRANSACTIONAL, "BaseTimestamp": "now-1000", "ProducerId": PRODUCER, "ProducerEpoch": epoch,
            "BaseSequence": if epoch == self.epoch { self.next_sequences[index] } else { 0 },
            "Records": [{ "Value": "a" }],
        });
        let version = self.add("Produce", |version| {
            let (field, topic) =
                if version >= TOPIC_IDS_FROM { ("TopicId", "<$t0>") } else { ("Name", "$t0") };
            let topic = json!({ field: topic, "PartitionData": [{ "Index": index, "Records": [batch] }] });
            json!({ "TransactionalId": "$x0", "Acks": -1, "TimeoutMs": 5000, "TopicData": [topic] })
        });
        if epoch == self.epoch {
            self.added[index] |= version >= ADDING_PRODUCE;
            self.next_sequences[index] += i64::from(self.added[index]);
        }
    }

    fn end(&mut self) {
        // Kafka takes the previous epoch for a repetition, even if the last transaction was one of the present epoch.
        let lowest = if self.has_ended_in_epoch { self.epoch } else { 0 };
        let (epoch, commits) = (self.some_epoch().max(lowest), self.random.below(2) == 0);
        let body = json!({
            "TransactionalId": "$x0", "ProducerId": PRODUCER, "ProducerEpoch": epoch, "Committed": commits,
        });
        let bumps = self.add("EndTxn", |_| body) >= BUMPING_END;
        if epoch == self.epoch && (self.is_open() || bumps && !commits) {
            self.close(bumps.into());
        }
    }

    fn look(&mut self) {
        let partitions = |fields: Value| {
            let with_index = |index| {
                fields.as_object().into_iter().flatten().map(move |(name, value)| {
                    (name.clone(), if value.is_null() { json!(index) } else { value.clone() })
                })
            };
            [0, 1].map(|index| with_index(index).collect::<Value>())
        };
        let (api, version, body) = match self.random.below(7) {
            0 | 1 => ("DescribeTransactions", 0, json!({ "TransactionalIds": ["$x0", "$x9"] })),
            2 => {
                let states =
                    [json!([]), json!(["Ongoing", "nonsense"]), json!(["Empty", "CompleteAbort", "Dead"])];
                let states = &states[self.random.below(3) as usize];
                ("ListTransactions", 2, json!({ "StateFilters": states, "TransactionalIdPattern": "$x.*" }))
            }
            3 => {
                ("DescribeProducers", 0, json!({ "Topics": [{ "Name": "$t0", "PartitionIndexes": [0, 1] }] }))
            }
            4 => {
                let partitions = partitions(json!({ "PartitionIndex": null, "Timestamp": -1 }));
                let topics = json!([{ "Name": "$t0", "Partitions": partitions }]);
                ("ListOffsets", 7, json!({ "ReplicaId": -1, "IsolationLevel": 1, "Topics": topics }))
            }
            5 => {
                let topics = json!([{ "Name": "$t0", "PartitionIndexes": [0] }]);
                ("OffsetFetch", 7, json!({ "GroupId": "$g0", "Topics": topics, "RequireStable": true }))
            }
            _ => {
                let partitions = partitions(json!({ "Partition": null, "PartitionMaxBytes": 1_000_000 }));
                let topics = json!([{ "Topic": "$t0", "Partitions": partitions }]);
                ("Fetch", 12, json!({ "IsolationLevel": 1, "MaxBytes": 1_000_000, "Topics": topics }))
            }
        };
        self.sequence.push(Request { api: api.to_owned(), version, body });
    }
}
