//! Kafka clients in the network of the cluster: kcat, which uses librdkafka, and the command line tools of Apache Kafka.

use std::time::Duration;

use anyhow::{Context, Result, bail};
use serde_json::Value;

use crate::inside;

/// Time that clients wait for a broker that is restarting or has a new address.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Clients of one Cluster. kcat reads with `-E`, so that it reconnects after a refused connection instead of ending.
pub struct Clients {
    bootstrap: String,
    /// Further arguments of kcat.
    settings: Vec<String>,
}

impl Clients {
    /// Creates clients with this bootstrap address.
    pub fn new(bootstrap: String) -> Clients {
        Clients { bootstrap, settings: vec![] }
    }

    /// Adds a setting of librdkafka.
    pub fn with(mut self, name: &str, value: &str) -> Clients {
        self.settings.extend(["-X".to_owned(), format!("{name}={value}")]);
        self
    }

    /// Waits until a client can connect. kube-proxy routes to a ready pod with a delay, and DNS returns the old address of a recreated Service
    /// for up to 30 s.
    pub async fn wait_until_reachable(&self) -> Result<()> {
        let deadline = tokio::time::Instant::now() + TIMEOUT;
        loop {
            let listed = inside::output(self.kcat(&["-L", "-m", "5"]).args(["-b", &self.bootstrap])).await;
            match listed {
                Ok(_) => return Ok(()),
                Err(error) if tokio::time::Instant::now() > deadline => return Err(error),
                Err(_) => {} // kcat has waited
            }
        }
    }

    /// Produces one record per line with acks=all. Returns when all are acknowledged.
    pub async fn produce(&self, topic: &str, lines: &[String]) -> Result<()> {
        let timeout = format!("message.timeout.ms={}", TIMEOUT.as_millis());
        let arguments =
            ["-P", "-t", topic, "-X", "acks=all", "-X", &timeout, "-X", "enable.idempotence=true"];
        let mut kcat = self.kcat(&arguments);
        inside::output_with_input(kcat.args(["-b", &self.bootstrap]), &lines.join("\n")).await.map(drop)
    }

    /// Reads all records of a topic.
    pub async fn consume(&self, topic: &str) -> Result<Vec<String>> {
        Ok(self.dump(topic, "%s\n").await?.lines().map(str::to_owned).collect())
    }

    /// Reads all records of a topic that the group has not committed yet, and commits them.
    pub async fn consume_as(&self, group: &str, topic: &str) -> Result<Vec<String>> {
        let mut kcat = self.kcat(&["-e", "-q", "-E", "-X", "auto.offset.reset=earliest"]);
        self.lines(kcat.args(["-b", &self.bootstrap, "-G", group, topic])).await
    }

    /// Returns the number of partitions of a topic, or `None` if the topic does not exist.
    pub async fn partitions(&self, topic: &str) -> Result<Option<usize>> {
        Ok(self.describe_partitions(topic).await?.as_ref().map(Vec::len))
    }

    /// Returns the broker of each replica of a topic.
    pub async fn replicas(&self, topic: &str) -> Result<Vec<i64>> {
        let partitions =
            self.describe_partitions(topic).await?.with_context(|| format!("no topic {topic}"))?;
        let replicas = partitions.iter().filter_map(|partition| partition["replicas"].as_array()).flatten();
        Ok(replicas.filter_map(|replica| replica["id"].as_i64()).collect())
    }

    async fn describe_partitions(&self, topic: &str) -> Result<Option<Vec<Value>>> {
        let listed =
            inside::output(self.kcat(&["-L", "-J", "-m", "30"]).args(["-b", &self.bootstrap])).await?;
        let listed: Value = serde_json::from_str(&listed).context("kcat -J prints JSON")?;
        let topics = listed["topics"].as_array().context("kcat lists topics")?;
        let topic = topics.iter().find(|found| found["topic"] == topic);
        Ok(topic.and_then(|topic| topic["partitions"].as_array()).cloned())
    }

    /// Waits until a topic has this number of partitions. `None` waits until it does not exist.
    pub async fn wait_partitions(&self, topic: &str, expected: Option<usize>) -> Result<()> {
        let deadline = tokio::time::Instant::now() + TIMEOUT;
        loop {
            let found = self.partitions(topic).await?;
            if found == expected {
                return Ok(());
            }
            if tokio::time::Instant::now() > deadline {
                bail!("topic {topic} has {found:?} partitions, not {expected:?}");
            }
        }
    }

    /// Returns the broker id of a partition's leader.
    pub async fn leader(&self, topic: &str, partition: usize) -> Result<i64> {
        let listed =
            inside::output(self.kcat(&["-L", "-J", "-m", "30", "-t", topic]).args(["-b", &self.bootstrap]))
                .await?;
        let listed: Value = serde_json::from_str(&listed).context("kcat -J prints JSON")?;
        let leader = listed["topics"][0]["partitions"][partition]["leader"].as_i64();
        leader.filter(|id| *id >= 0).with_context(|| format!("{topic}-{partition} has no leader: {listed}"))
    }

    /// Reads all records of a topic and prints them in kcat's `format`.
    pub async fn dump(&self, topic: &str, format: &str) -> Result<String> {
        let mut kcat =
            self.kcat(&["-C", "-t", topic, "-m", "30", "-o", "beginning", "-e", "-q", "-E", "-f", format]);
        inside::output(kcat.args(["-b", &self.bootstrap])).await
    }

    /// Returns a kcat command that the caller starts and ends.
    pub(crate) fn kcat_command(&self, arguments: &[&str]) -> std::process::Command {
        let mut kcat = self.kcat(&[]).into_std();
        kcat.args(["-b", &self.bootstrap]).args(arguments);
        kcat
    }

    /// Runs a command line tool of Apache Kafka, such as `kafka-topics`, and returns its output.
    pub async fn tool(&self, name: &str, arguments: &[&str]) -> Result<String> {
        let mut tool = inside::command(name);
        inside::output(tool.args(arguments).args(["--bootstrap-server", &self.bootstrap])).await
    }

    /// Runs a command line tool of Apache Kafka with `input` as its standard input.
    pub async fn tool_with_input(&self, name: &str, arguments: &[&str], input: &str) -> Result<String> {
        let mut tool = inside::command(name);
        inside::output_with_input(tool.args(arguments).args(["--bootstrap-server", &self.bootstrap]), input)
            .await
    }

    fn kcat(&self, arguments: &[&str]) -> tokio::process::Command {
        let mut kcat = inside::command("kcat");
        kcat.args(&self.settings).args(arguments);
        kcat
    }

    async fn lines(&self, command: &mut tokio::process::Command) -> Result<Vec<String>> {
        Ok(inside::output(command).await?.lines().map(str::to_owned).collect())
    }
}

/// Creates distinct records, one for each number.
pub fn records(range: std::ops::Range<u32>) -> Vec<String> {
    range.map(|number| format!("record {number}")).collect()
}
