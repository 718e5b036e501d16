//! The settings that the other images add to the variables, and the replacement of ZooKeeper.

use super::{Environment, Pairs};
use anyhow::{Context, ensure};
use klamm_settings::{elements, parse_listeners};

const OFFSET_REPLICAS: &str = "offsets.topic.replication.factor";

const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// Kafka's authorizers that store their ACLs in ZooKeeper. They have the rules and settings of [`AUTHORIZER`].
const ZOOKEEPER_AUTHORIZERS: [&str; 2] =
    ["kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"];

/// The default log directories of the other images, each with the mount points that make it persistent.
const LOG_DIRS: [(&str, &[&str]); 5] = [
    ("/var/lib/kafka/data", &["/var/lib/kafka/data", "/var/lib/kafka"]),
    ("/bitnami/kafka/data", &["/bitnami/kafka/data", "/bitnami/kafka", "/bitnami"]),
    ("/tmp/kraft-combined-logs", &["/tmp/kraft-combined-logs"]),
    ("/tmp/kafka-logs", &["/tmp/kafka-logs"]),
    ("/data", &["/data"]),
];

pub fn add(environment: &Environment, pairs: &mut Pairs, notes: &mut Vec<String>) -> anyhow::Result<()> {
    replace_zookeeper(pairs, notes)?;
    replace_authorizer(pairs, notes);
    pairs.retain(|name, value| name != "broker.id" || value != "-1");
    if !pairs.contains_key("broker.id") {
        set_default(pairs, "node.id", "1");
    }
    set_default(pairs, "process.roles", "broker,controller");
    set_default(pairs, "controller.listener.names", "CONTROLLER");
    if !pairs.contains_key("log.dir") {
        set_default(pairs, "log.dirs", log_dir(environment));
    }
    add_listeners(environment, pairs);
    let is_alone = ["voters", "bootstrap.servers"]
        .iter()
        .all(|name| pairs.get(&format!("controller.quorum.{name}")).is_none_or(String::is_empty));
    if is_alone && pairs["process.roles"].contains("controller") {
        add_own_quorum(pairs)?;
    }
    if is_alone || environment.is_for_bitnami() {
        set_default(pairs, OFFSET_REPLICAS, "1");
    }
    // Files for one broker often lower only the replicas of the offsets.
    if pairs.get(OFFSET_REPLICAS).is_some_and(|count| count == "1") {
        for topic in ["transaction.state.log", "share.coordinator.state.topic"] {
            if set_default(pairs, &format!("{topic}.replication.factor"), "1") == "1" {
                set_default(pairs, &format!("{topic}.min.isr"), "1");
            }
        }
    }
    Ok(())
}

pub fn set_default<'a>(pairs: &'a mut Pairs, name: &str, default: &str) -> &'a str {
    let value = pairs.entry(name.to_owned()).or_default();
    if value.is_empty() {
        default.clone_into(value);
    }
    value
}

/// Removes the settings of ZooKeeper. Brokers that found each other through it would now form one cluster each, so
/// settings that point to several brokers are refused.
fn replace_zookeeper(pairs: &mut Pairs, notes: &mut Vec<String>) -> anyhow::Result<()> {
    let address = pairs.remove("zookeeper.connect").filter(|address| !address.is_empty());
    pairs.retain(|name, _| !name.starts_with("zookeeper."));
    if address.is_none() {
        return Ok(());
    }
    let is_above_one = |name: &&str| pairs.get(*name).and_then(|value| value.parse::<i32>().ok()) > Some(1);
    let several = ["broker.id", OFFSET_REPLICAS, "default.replication.factor"].into_iter().find(is_above_one);
    ensure!(
        pairs.contains_key("process.roles") || several.is_none(),
        "Klamm uses no ZooKeeper, and {} suggests a cluster of several brokers: give each of them \
         KAFKA_PROCESS_ROLES=broker,controller, a listener CONTROLLER and KAFKA_CONTROLLER_QUORUM_VOTERS. A single \
         broker needs only KAFKA_PROCESS_ROLES",
        several.unwrap_or_default()
    );
    let note = "Klamm keeps the metadata itself, and never connects to zookeeper.connect; without \
                controller.quorum.voters this broker is a cluster of its own";
    notes.push(note.to_owned());
    Ok(())
}

fn replace_authorizer(pairs: &mut Pairs, notes: &mut Vec<String>) {
    if let Some(class) = pairs.get_mut("authorizer.class.name")
        && ZOOKEEPER_AUTHORIZERS.contains(&class.as_str())
    {
        notes.push(format!(
            "{class} is taken as {AUTHORIZER}; ACLs that are stored in ZooKeeper are not read"
        ));
        AUTHORIZER.clone_into(class);
    }
}

fn log_dir(environment: &Environment) -> &'static str {
    let mounts = (environment.read)("/proc/self/mounts").unwrap_or_default();
    let mounts = String::from_utf8_lossy(&mounts);
    let is_mounted = |point: &&str| mounts.lines().any(|line| line.split(' ').nth(1) == Some(point));
    LOG_DIRS.iter().find(|(_, points)| points.iter().any(is_mounted)).unwrap_or(&LOG_DIRS[0]).0
}

/// Without `listeners`, the advertised ports are open on all interfaces.
fn add_listeners(environment: &Environment, pairs: &mut Pairs) {
    if pairs.get("listeners").is_some_and(|listeners| !listeners.is_empty()) {
        return;
    }
    let default =
        if environment.is_for_bitnami() { "PLAINTEXT://:9092" } else { "PLAINTEXT://localhost:9092" };
    let advertised = parse_listeners(set_default(pairs, "advertised.listeners", default)).unwrap_or_default();
    let listeners: Vec<_> = advertised.iter().map(|one| format!("{}://:{}", one.name, one.port)).collect();
    pairs.insert("listeners".to_owned(), listeners.join(","));
}

/// Makes this node the only voter. A missing controller listener is added on the loopback interface.
fn add_own_quorum(pairs: &mut Pairs) -> anyhow::Result<()> {
    let name = elements(&pairs["controller.listener.names"]).next().unwrap_or_default().to_owned();
    let text = pairs["listeners"].clone();
    let Some(listeners) = parse_listeners(&text) else { return Ok(()) }; // the validation reports it
    let address = if let Some(own) = listeners.iter().find(|one| one.name.eq_ignore_ascii_case(&name)) {
        let is_local = own.host.is_empty() || own.host == "0.0.0.0" || own.host.contains(':');
        format!("{}:{}", if is_local { "localhost" } else { own.host }, own.port)
    } else {
        let is_free = |port: &u16| listeners.iter().all(|one| one.port != *port);
        let port = (9093..u16::MAX).find(is_free).context("no port is free")?;
        pairs.insert("listeners".to_owned(), format!("{text},{name}://127.0.0.1:{port}"));
        if let Some(map) = pairs.get_mut("listener.security.protocol.map")
            && !elements(map).any(|entry| entry.starts_with(&format!("{name}:")))
        {
            *map = format!("{map},{name}:PLAINTEXT");
        }
        format!("127.0.0.1:{port}")
    };
    pairs.insert("controller.quorum.bootstrap.servers".to_owned(), address);
    Ok(())
}
