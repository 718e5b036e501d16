//! Sends sequences to one broker.

use super::names::Names;
use super::peer::Peer;
use super::request::Request;
use anyhow::{Result, ensure};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// Requests that change the metadata log. The broker applies the change after its answer.
const CHANGES: [&str; 12] = [
    "CreateAcls",
    "DeleteAcls",
    "AlterClientQuotas",
    "AlterUserScramCredentials",
    "CreateTopics",
    "DeleteTopics",
    "CreatePartitions",
    "AlterConfigs",
    "IncrementalAlterConfigs",
    "ElectLeaders",
    "AlterPartitionReassignments",
    "Metadata", // it creates topics
];

/// A topic whose settings change after each change of a sequence. Its name is that of another sequence, so answers leave it out.
const BARRIER: &str = "c0-barrier";

const NOT_LEADER_OR_FOLLOWER: i16 = 6;

/// Kafka refuses requests with it while it ends a transaction, and clients repeat them.
const CONCURRENT_TRANSACTIONS: i16 = 51;

const PATIENCE: Duration = Duration::from_secs(20);

pub struct Player {
    pub peer: Peer,
    /// The broker's folder, which has its log directories.
    folder: String,
    barriers: u64,
}

impl Player {
    /// Waits until the broker coordinates groups and gives producer ids.
    pub fn new(peer: Peer, folder: String) -> Result<Player> {
        let mut player = Player { peer, folder, barriers: 0 };
        player.until("a coordinator", "FindCoordinator", 1, &json!({ "Key": "c0-group" }), |answer| {
            answer["ErrorCode"] == 0
        })?;
        // Enough groups for all partitions of __consumer_offsets.
        for group in 0..40 {
            let group = json!({ "GroupId": format!("c0-{group}"), "Topics": null });
            player.until("a loaded group", "OffsetFetch", 2, &group, |answer| answer["ErrorCode"] == 0)?;
        }
        let producer = json!({ "TransactionalId": null, "TransactionTimeoutMs": 1000 });
        player.until("a producer id", "InitProducerId", 0, &producer, |answer| answer["ErrorCode"] == 0)?;
        let coordinator = json!({ "Key": "c0-x", "KeyType": 1 });
        player.until("a transaction coordinator", "FindCoordinator", 1, &coordinator, |answer| {
            answer["ErrorCode"] == 0
        })?;
        // Enough ids for all partitions of __transaction_state.
        for id in 0..40 {
            let producer = json!({ "TransactionalId": format!("c0-{id}"), "TransactionTimeoutMs": 1000 });
            player.until("a loaded id", "InitProducerId", 0, &producer, |answer| answer["ErrorCode"] == 0)?;
        }
        let topic = json!({ "Name": BARRIER, "NumPartitions": 1, "ReplicationFactor": 1 });
        player.peer.call("CreateTopics", 2, &json!({ "Topics": [topic], "timeoutMs": 10000 }))?;
        player.settle()?;
        player.wait_for_share_coordinators()?;
        Ok(player)
    }

    fn wait_for_share_coordinators(&mut self) -> Result<()> {
        let find = json!({ "KeyType": 2, "CoordinatorKeys": ["c0-group:AAECAwQFBgcICQoLDA0ODw:0"] });
        self.until("a share coordinator", "FindCoordinator", 6, &find, |answer| {
            answer["Coordinators"][0]["ErrorCode"] == 0
        })?;
        // Enough partitions for all coordinators. A loaded one says that they are not initialized.
        const INVALID_REQUEST: i16 = 42;
        let partitions: Vec<_> = (0..400).map(|index| json!({ "Partition": index })).collect();
        let topic = json!({ "TopicId": "0a0b0c0d-0000-4000-8000-000000000000", "Partitions": partitions });
        let read = json!({ "GroupId": "c0-group", "Topics": [topic] });
        self.until("loaded share coordinators", "ReadShareGroupState", 0, &read, |answer| {
            let results = answer["Results"][0]["Partitions"].as_array();
            results.is_some_and(|all| all.iter().all(|one| one["ErrorCode"] == INVALID_REQUEST))
        })
    }

    /// Sends a sequence and returns the answers with symbols. Topics and groups get names with this number, and are deleted at the end.
    pub fn play(&mut self, number: u64, began_ms: i64, sequence: &[Request]) -> Result<Vec<Value>> {
        let mut names = Names::new(number, began_ms, self.peer.port);
        names.add_folder(&self.folder);
        let mut answers = Vec::new();
        for (at, request) in sequence.iter().enumerate() {
            let mut answer = self.peer.call(&request.api, request.version, &names.resolve(&request.body))?;
            if CHANGES.contains(&request.api.as_str()) {
                self.settle()?;
                self.list_topics(&mut names)?;
            }
            if request.api == "Metadata" {
                // Clients repeat it until a new topic is there. Klamm's first answer waits for that.
                answer = self.peer.call(&request.api, request.version, &names.resolve(&request.body))?;
            }
            if ["InitProducerId", "EndTxn"].contains(&request.api.as_str()) {
                let body = names.resolve(&request.body);
                self.wait_for_markers(&body["TransactionalId"])?;
                if answer["ErrorCode"] == CONCURRENT_TRANSACTIONS {
                    answer = self.peer.call(&request.api, request.version, &body)?;
                }
            }
            if request.api == "AlterReplicaLogDirs" {
                self.wait_for_moves()?;
            }
            if request.api == "Produce" {
                self.retry_refused_batches(request.version, &names.resolve(&request.body), &mut answer)?;
            }
            answers.push(names.normalise(at + 1, answer));
        }
        self.clean_up(&mut names)?;
        Ok(answers)
    }

    /// Markers are written after the answer to the request that ends a transaction.
    fn wait_for_markers(&mut self, id: &Value) -> Result<()> {
        if id.is_null() {
            return Ok(());
        }
        self.until("the markers", "DescribeTransactions", 0, &json!({ "TransactionalIds": [id] }), |answer| {
            !answer["TransactionStates"][0]["TransactionState"]
                .as_str()
                .is_some_and(|state| state.starts_with("Prepare"))
        })
    }

    fn wait_for_moves(&mut self) -> Result<()> {
        self.until("the moves of logs", "DescribeLogDirs", 4, &json!({ "Topics": null }), |answer| {
            !answer.to_string().contains(r#""IsFutureKey":true"#)
        })
    }

    /// Retries each batch once after NOT_LEADER_OR_FOLLOWER, as producers do. Klamm refuses an unexpected sequence number with it (ADR 28).
    fn retry_refused_batches(&mut self, version: i16, request: &Value, answer: &mut Value) -> Result<()> {
        let mut names_leader = None; // in the answers to the retries, if there are any
        let topics = answer.get_mut("Responses").and_then(Value::as_array_mut).into_iter().flatten();
        for (topic, sent) in topics.zip(request["TopicData"].as_array().into_iter().flatten()) {
            let results = topic["PartitionResponses"].as_array_mut().into_iter().flatten();
            for (result, batch) in results.zip(sent["PartitionData"].as_array().into_iter().flatten()) {
                if result["ErrorCode"] == NOT_LEADER_OR_FOLLOWER {
                    let mut retry = request.clone();
                    retry["TopicData"] = json!([sent]);
                    retry["TopicData"][0]["PartitionData"] = json!([batch]);
                    let mut second = self.peer.call("Produce", version, &retry)?;
                    *result = second["Responses"][0]["PartitionResponses"][0].take();
                    names_leader = Some(names_leader == Some(true) || second.get("NodeEndpoints").is_some());
                }
            }
        }
        // The first answer has the addresses of the brokers only because of the refusals (KIP-951).
        if let (Some(false), Some(fields)) = (names_leader, answer.as_object_mut()) {
            fields.remove("NodeEndpoints");
        }
        Ok(())
    }

    /// Waits until the broker has applied all earlier changes of the metadata. It shows a change before it has applied all of its
    /// effects, but it begins the second change only after them.
    fn settle(&mut self) -> Result<()> {
        for _ in 0..2 {
            self.barriers += 1;
            let value = (1_000_000 + self.barriers).to_string();
            let setting = json!({ "Name": "retention.ms", "Value": value });
            let resource = json!({ "ResourceType": 2, "ResourceName": BARRIER, "Configs": [setting] });
            self.peer.call("IncrementalAlterConfigs", 0, &json!({ "Resources": [resource] }))?;
            let asked =
                json!({ "ResourceType": 2, "ResourceName": BARRIER, "ConfigurationKeys": ["retention.ms"] });
            self.until(
                "a change of the metadata",
                "DescribeConfigs",
                1,
                &json!({ "Resources": [asked] }),
                |answer| answer["Results"][0]["Configs"][0]["Value"] == value.as_str(),
            )?;
        }
        Ok(())
    }

    /// Returns the topics of the sequence, and remembers their ids.
    fn list_topics(&mut self, names: &mut Names) -> Result<Vec<String>> {
        let all =
            self.peer.call("Metadata", 12, &json!({ "Topics": null, "AllowAutoTopicCreation": false }))?;
        let mut own = Vec::new();
        for topic in all["Topics"].as_array().into_iter().flatten() {
            let name = topic["Name"].as_str().unwrap_or_default();
            if let Some(symbol) = names.own(name) {
                names.add_topic_id(&symbol, topic["TopicId"].as_str().unwrap_or_default());
                own.push(name.to_owned());
            }
        }
        Ok(own)
    }

    fn clean_up(&mut self, names: &mut Names) -> Result<()> {
        let topics = self.list_topics(names)?;
        if !topics.is_empty() {
            self.peer.call("DeleteTopics", 1, &json!({ "TopicNames": topics, "TimeoutMs": 5000 }))?;
        }
        let groups = names.resolve(&json!(["$g0", "$g1"]));
        self.peer.call("DeleteGroups", 0, &json!({ "GroupsNames": groups }))?;
        Ok(())
    }

    fn until(
        &mut self,
        what: &str,
        api: &str,
        version: i16,
        body: &Value,
        holds: impl Fn(&Value) -> bool,
    ) -> Result<()> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let answer = self.peer.call(api, version, body)?;
            if holds(&answer) {
                return Ok(());
            }
            ensure!(
                Instant::now() < deadline,
                "not within {} s: {what}; last answer: {answer}",
                PATIENCE.as_secs()
            );
            std::thread::sleep(Duration::from_millis(1));
        }
    }
}
