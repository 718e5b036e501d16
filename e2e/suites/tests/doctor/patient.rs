//! Clusters to examine, and the command that examines them.

use crate::prometheus::{Prometheus, alerts_of};
use klamm_advice::Severity;
use klamm_client::{Login, Settings};
use klamm_launcher::{Member, Topology, program, unused_address, unused_port};
use klamm_protocol::{
    CreateTopicsRequest,
    create_topics_request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig},
};
use klamm_sdk::{Cluster, NewRecord, NewTopic, Producer, ProducerSettings};
use klamm_types::PartitionIndex;
use serde_json::Value;
use std::{
    collections::BTreeSet,
    net::TcpListener,
    ops::{Deref, DerefMut},
    process::{Command, Output},
    time::{Duration, Instant},
};

/// A timeout that no test reaches, even on a busy machine.
pub const SOON: Duration = Duration::from_secs(120);

/// The wrapper that only runs the broker.
pub const UNWRAPPED: &str = r#"exec "$@""#;

/// The name of a rule, and that of its subject.
pub type Expected = &'static [(&'static str, &'static str)];

/// A broker that is also a controller.
pub fn voter(id: i32) -> Member {
    Member::voter(id, unused_address().unwrap(), unused_address().unwrap())
}

pub fn broker_only(id: i32) -> Member {
    Member { controllers: None, votes: false, ..voter(id) }
}

pub struct Patient {
    /// It has no nodes if `klamm up` runs them.
    launched: klamm_launcher::Cluster,
    pub address: String,
    /// The addresses of the nodes that are brokers.
    pub brokers: Vec<String>,
    /// The address for a Connect worker, if the test starts one.
    pub worker: String,
    prometheus: Option<Prometheus>,
}

impl Patient {
    fn new(name: &str, address: String, members: Vec<Member>) -> Self {
        let brokers = members.iter().filter_map(|member| member.clients.clone()).collect();
        let topology = Topology { members, static_quorum: false };
        Self {
            launched: klamm_launcher::Cluster::temporary(&format!("doctor-{name}"), topology).unwrap(),
            address,
            brokers,
            worker: unused_address().unwrap(),
            prometheus: None,
        }
    }

    /// Starts brokers with additional settings. `wrapper` is a shell command that ends by running the broker, `"$@"`.
    pub fn start(name: &str, brokers: i32, settings: &str, wrapper: &str) -> Self {
        Self::with_members(name, (1..=brokers).map(voter).collect(), settings, wrapper)
    }

    /// Like [`Patient::start`], for nodes with the ids from 1 on. The first is a broker.
    pub fn with_members(name: &str, members: Vec<Member>, settings: &str, wrapper: &str) -> Self {
        let mut patient = Self::new(name, members[0].clients.clone().unwrap(), members);

        let endpoints: Vec<_> = patient.nodes.iter().map(|_| unused_address().unwrap()).collect();
        patient.prometheus = Some(Prometheus::start(&patient.folder, &endpoints, &patient.worker));

        // A busy machine fences no broker, and the first findings need no wait.
        let settings = format!(
            "broker.session.timeout.ms=60000\ngroup.initial.rebalance.delay.ms=0\noffsets.topic.num.partitions=3\n\
             replica.high.watermark.checkpoint.interval.ms=500\nklamm.health.interval.ms=1000\n{settings}"
        );
        let launched = &mut patient.launched;
        let settings_of = |id: i32| {
            let settings = settings.replace("FOLDER", launched[id].folder().to_str().unwrap());
            format!("klamm.http.listener={}\n{settings}", endpoints[id as usize - 1])
        };
        launched.format(&[], settings_of).unwrap();

        for node in &mut launched.nodes {
            node.wrapper = ["sh", "-ec", wrapper, "sh"].map(String::from).into();
        }
        launched.start().unwrap();
        launched[1].wait_for_listener(&patient.address, SOON).unwrap();
        patient
    }

    /// Like [`Patient::start`] without a wrapper. Waits until all brokers serve.
    pub async fn running(name: &str, brokers: i32, settings: &str) -> Self {
        let patient = Self::start(name, brokers, settings, UNWRAPPED);
        patient.until_serving().await;
        patient
    }

    pub async fn until_serving(&self) {
        let (cluster, began) = (self.cluster("test"), Instant::now());
        while !cluster.metadata(Some(&[])).await.is_ok_and(|found| found.brokers.len() == self.brokers.len())
        {
            assert!(began.elapsed() < SOON, "brokers are missing; see {}", self.folder.display());
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Runs `klamm up` with the quickstart on other ports, and with more lines in its `spec.config`.
    pub fn up(name: &str, config: &str, options: &[&str]) -> Self {
        let is_free =
            |port: &u16| [100, 200].iter().all(|step| TcpListener::bind(("127.0.0.1", port + step)).is_ok());
        let mut ports =
            std::iter::repeat_with(|| unused_port().unwrap()).filter(is_free).map(|port| port.to_string());
        let (port, registry) = (ports.next().unwrap(), ports.next().unwrap());
        let mut patient = Self::new(name, format!("localhost:{port}"), Vec::new());
        let quickstart = include_str!("../../../../manifests/examples/quickstart.yaml");
        let manifest =
            quickstart.replace("9092", &port).replace("  config:\n", &format!("  config:\n{config}"));
        std::fs::write(patient.folder.join("cluster.yaml"), manifest).unwrap();
        patient.succeed(
            &[&["up", "--detach", "-f", "cluster.yaml", "--registry-port", &registry], options].concat(),
        );

        if let Some(pair) = options.windows(2).find(|pair| pair[0] == "--connect-port") {
            patient.worker = format!("127.0.0.1:{}", pair[1]);
        }
        patient.prometheus =
            Some(Prometheus::start(&patient.folder, &patient.endpoints_of_up(), &patient.worker));
        patient
    }

    fn endpoints_of_up(&self) -> Vec<String> {
        let homes = std::fs::read_dir(self.folder.join(".klamm/quickstart")).unwrap();
        let configs: String = homes
            .filter_map(|home| std::fs::read_to_string(home.unwrap().path().join("broker.yaml")).ok())
            .collect();

        let endpoints = configs.lines().filter_map(|line| line.strip_prefix("klamm.http.listener: "));
        endpoints.map(|endpoint| endpoint.trim_matches(['"', '\'']).to_owned()).collect()
    }

    /// It scrapes all nodes and the worker.
    pub fn prometheus(&self) -> &Prometheus {
        self.prometheus.as_ref().unwrap()
    }

    pub fn cluster(&self, client_id: &str) -> Cluster {
        self.cluster_as(client_id, None)
    }

    pub fn cluster_as(&self, client_id: &str, login: Option<Login>) -> Cluster {
        let bootstrap = Settings::parse_bootstrap(&self.address).unwrap();
        let settings = Settings { bootstrap, tls: None, login, client_id: client_id.into(), timeout: SOON };
        Cluster::new(klamm_world::real::world(), settings)
    }

    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(program("klamm"));
        command.args(arguments).current_dir(&self.folder).env("KLAMM_BOOTSTRAP", &self.address);
        command.env("KLAMM_UP_NO_CONSOLE", "true"); // its port is the same for all tests
        command
    }

    /// Returns standard output. Other tasks of the test continue meanwhile, on the runtime's threads.
    pub fn succeed(&self, arguments: &[&str]) -> String {
        let Output { status, stdout, stderr } = self.command(arguments).output().unwrap();
        assert!(status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&stderr));
        String::from_utf8(stdout).unwrap()
    }

    pub fn doctor(&self, seconds: u64) -> Value {
        let seconds = seconds.to_string();
        serde_json::from_str(&self.succeed(&[
            "doctor",
            "--seconds",
            &seconds,
            "--timeout",
            "120",
            "-o",
            "json",
        ]))
        .unwrap()
    }

    /// Waits for these findings of the doctor, and for an alert of each rule that has any. So a hint must grow into a
    /// warning. Returns the doctor's advice.
    pub fn until_found(&self, seconds: u64, expected: Expected) -> Value {
        let advice = self.until_advised(seconds, expected);

        for rule in alerting_rules(expected) {
            let mut all = advice["findings"].as_array().unwrap().iter();
            let is_critical = all.any(|one| one["rule"] == rule && one["severity"] == "critical");
            let can_page = alerts_of(rule).iter().any(|alert| alert.severity == Severity::Critical);

            let severity = if is_critical && can_page { Severity::Critical } else { Severity::Warning };
            self.prometheus().until_alert(rule, severity);
        }

        advice
    }

    /// Runs the doctor until it reports all these findings together. For hints, which raise no alert.
    pub fn until_advised(&self, seconds: u64, expected: Expected) -> Value {
        let began = Instant::now();
        loop {
            let advice = self.doctor(seconds);
            let found = findings(&advice);
            let missing =
                expected.iter().find(|(rule, subject)| !found.contains(&(rule, subject.to_string())));
            if missing.is_none() {
                return advice;
            }
            assert!(began.elapsed() < SOON, "no {missing:?} in {advice:#}");
            std::thread::sleep(Duration::from_millis(200));
        }
    }

    /// Waits until all nodes are scraped, and neither Prometheus nor the doctor shows one of these rules.
    pub fn until_clear_of(&self, expected: Expected) {
        self.prometheus().until_scraped(self.nodes.len());
        alerting_rules(expected).for_each(|rule| self.prometheus().until_resolved(rule));
        self.assert_none_of(expected);
    }

    pub fn assert_none_of(&self, expected: Expected) {
        let advice = self.doctor(0);
        let is_early = |(rule, _): &(&str, String)| expected.iter().any(|(later, _)| later == rule);
        assert!(!findings(&advice).iter().any(is_early), "{advice:#}");
    }
}

impl Deref for Patient {
    type Target = klamm_launcher::Cluster;

    fn deref(&self) -> &Self::Target {
        &self.launched
    }
}

impl DerefMut for Patient {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.launched
    }
}

impl Drop for Patient {
    fn drop(&mut self) {
        self.prometheus = None;
        if self.nodes.is_empty() {
            let _ = self.command(&["down"]).output();
        }
    }
}

fn alerting_rules(expected: Expected) -> impl Iterator<Item = &'static str> {
    expected.iter().map(|(rule, _)| *rule).filter(|rule| !alerts_of(rule).is_empty())
}

/// Returns a wrapper that adds the listener `CLIENTS` to a single broker. The doctor uses the inter-broker listener.
pub fn with_client_listener(address: &str, protocol: &str) -> String {
    format!(
        r#"others=$(sed -n 's/^listeners=//p' broker.properties)
        exec "$@" --override "listeners=$others,CLIENTS://{address}" --override inter.broker.listener.name=PLAINTEXT \
            --override listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:{protocol}"#
    )
}

pub async fn eventually(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    let began = Instant::now();
    while !condition().await {
        assert!(began.elapsed() < 2 * SOON, "timed out: {what}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Returns the rule and the subject's name of each finding.
pub fn findings(advice: &Value) -> BTreeSet<(&str, String)> {
    let name = |name: &Value| match name {
        Value::Number(id) => id.to_string(),
        name => name.as_str().unwrap_or_default().to_owned(),
    };
    let all = advice["findings"].as_array().unwrap().iter();
    all.map(|one| (one["rule"].as_str().unwrap(), name(&one["subject"]["name"]))).collect()
}

/// Returns when each partition has a leader.
pub async fn create(cluster: &Cluster, name: &str, partitions: i32, replicas: i16, config: &[(&str, &str)]) {
    let config = config.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
    cluster.create_topic(&NewTopic { name: name.into(), partitions, replicas, config }).await.unwrap();
    until_known(cluster, name).await;
}

/// Like [`create`], with all partitions on these brokers.
pub async fn create_on(
    cluster: &Cluster,
    name: &str,
    partitions: i32,
    brokers: &[i32],
    config: &[(&str, &str)],
) {
    let assignment =
        |partition_index| CreatableReplicaAssignment { partition_index, broker_ids: brokers.to_vec() };
    let entry =
        |&(name, value): &(&str, &str)| CreatableTopicConfig { name: name.into(), value: Some(value.into()) };
    let topic = CreatableTopic {
        name: name.into(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: (0..partitions).map(assignment).collect(),
        configs: config.iter().map(entry).collect(),
    };

    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 60_000, ..Default::default() };
    assert_eq!(cluster.ask(&request).await.unwrap().topics[0].error_code, 0);
    until_known(cluster, name).await;
}

/// Waits until each partition has this many in-sync replicas.
pub async fn until_in_sync(cluster: &Cluster, name: &str, replicas: usize) {
    let has_them = async || {
        let topic = cluster.topic(&name.into()).await;
        topic.is_ok_and(|topic| topic.partitions.iter().all(|partition| partition.isr.len() == replicas))
    };
    eventually(&format!("{name} has {replicas} in-sync replicas"), has_them).await;
}

pub async fn until_known(cluster: &Cluster, name: &str) {
    let began = Instant::now();
    while let Err(error) = cluster.topic(&name.into()).await {
        assert!(began.elapsed() < SOON, "{error}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Writes `count` records to each of the first `partitions`.
pub async fn write(
    cluster: &Cluster,
    settings: ProducerSettings,
    topic: &str,
    partitions: i32,
    count: usize,
    value: &[u8],
) {
    let mut producer = Producer::new(cluster, settings);
    let topic = producer.topic(&topic.into()).await.unwrap();
    for partition in (0..count).flat_map(|_| 0..partitions) {
        let record = NewRecord {
            partition: Some(PartitionIndex(partition)),
            value: Some(value),
            ..Default::default()
        };
        producer.push(topic, &record).unwrap();
    }
    producer.flush().await.unwrap();
}
