use super::*;

const JAAS: &str = "\u{feff}// users\r\nKafkaServer {\r\n  org.apache.kafka.common.security.plain.PlainLoginModule required\r\n  \
                    /* one */ user_ann=\"a;}//\";\r\n};\r\nClient { other.Module required; };\r\n";

fn read(file: &str) -> io::Result<Vec<u8>> {
    match file {
        "/jaas.conf" => Ok(JAAS.into()),
        "/open.conf" => Ok("KafkaServer { PlainLoginModule required };".into()),
        "/etc/kafka/secrets/password" => Ok("tea\r\n".into()),
        _ => Err(io::ErrorKind::NotFound.into()),
    }
}

fn node(variables: &str, read: fn(&str) -> io::Result<Vec<u8>>) -> anyhow::Result<Node> {
    let pairs = variables.split_whitespace().filter_map(|pair| pair.split_once('='));
    Environment { variables: pairs.map(|(name, value)| (name.into(), value.into())).collect(), read }
        .node(&[])
}

/// Each of `expected` is a part of the settings, the notes or the error.
fn check(variables: &str, expected: &[&str]) {
    let outcome = match node(variables, read) {
        Ok(Node { settings, cluster_id, voters, notes }) => {
            let lines: Vec<_> =
                settings.values().iter().map(|(name, value)| format!(" {name}={value} ")).collect();
            format!("{} {cluster_id:?} {voters:?} {notes:?}", lines.concat())
        }
        Err(error) => format!("error: {error:#}"),
    };
    for part in expected {
        assert!(outcome.contains(part), "{part} is not in {outcome}");
    }
}

#[test]
fn no_variables_give_one_broker_at_localhost() {
    let listeners = " listeners=PLAINTEXT://:9092,CONTROLLER://127.0.0.1:9093 ";
    check(
        "",
        &[listeners, "=PLAINTEXT://localhost:9092 ", "offsets.topic.replication.factor=1", "Standalone []"],
    );
    assert!(Environment::CLUSTER_ID.parse::<klamm_types::Uuid>().is_ok());
}

#[test]
fn variables_of_all_images_are_settings() {
    check("KAFKA_NUM_PARTITIONS=4 CLUSTER_ID=a", &[" num.partitions=4 ", "Some(\"a\")"]);
    check("KAFKA_NUM_PARTITIONS=4 KAFKA_CFG_NUM_PARTITIONS=5", &[" num.partitions=5 ", "[]"]);
    check(
        "KAFKA_CFG_NODE_ID=0 KAFKA_CFG_NUM_PARTITIONS= KAFKA_KRAFT_CLUSTER_ID=b",
        &[" node.id=0 ", "Some(\"b\")"],
    );
    check(
        "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:9093",
        &["PLAINTEXT://:9093,CONTROLLER://127.0.0.1:9094 "],
    );
    check("KAFKA_NUM_PARTITION=4 KAFKA_JMX_PORT=1", &["did you mean num.partitions?", "setting jmx.port"]);
    check("KAFKA_NUM_PARTITIONS=many", &["error: the KAFKA_ variables: num.partitions takes"]);
    check("KAFKA_AUTHORIZER_CLASS_NAME=my.Authorizer", &["error: "]);
}

#[test]
fn controllers_never_form_clusters_of_their_own() {
    let node = "KAFKA_LISTENERS=PLAINTEXT://:9092,CONTROLLER://:9093 KAFKA_CONTROLLER_QUORUM_";
    check(&format!("{node}VOTERS=1@a:9093,2@b:9093"), &["Controllers("]);
    let dynamic = format!("{node}BOOTSTRAP_SERVERS=a:9093,b:9093");
    check(&dynamic, &["error: ", "a cluster of its own"]);
    let initial = format!("{dynamic} KAFKA_INITIAL_CONTROLLERS=1@a:9093:{}", Environment::CLUSTER_ID);
    check(&initial, &["Controllers("]);
    check(&format!("{initial} KAFKA_NODE_ID=2"), &["None None"]);
}

#[test]
fn only_a_single_broker_starts_without_its_zookeeper() {
    let old = "KAFKA_ZOOKEEPER_CONNECT=zk:2181 KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT";
    check(&format!("{old} KAFKA_BROKER_ID=1"), &["Standalone", "never connects to zookeeper.connect"]);
    check(&format!("{old} KAFKA_BROKER_ID=2"), &["error: Klamm uses no ZooKeeper, and broker.id"]);
    check(&format!("{old} KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=3"), &["error: Klamm uses no ZooKeeper"]);
    check(&format!("{old} KAFKA_BROKER_ID=2 KAFKA_PROCESS_ROLES=broker,controller"), &["Standalone"]);
}

#[test]
fn the_authorizers_of_zookeeper_become_that_of_kraft() {
    let setting = " authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer ";
    for class in ["kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"] {
        check(&format!("KAFKA_AUTHORIZER_CLASS_NAME={class}"), &[setting, &format!("{class} is taken as")]);
        check(&format!("KAFKA_CFG_AUTHORIZER_CLASS_NAME={class}"), &[setting]);
    }
}

#[test]
fn secrets_come_from_files() {
    let stores = "KAFKA_SSL_KEYSTORE_FILENAME=a.jks KAFKA_SSL_KEY_CREDENTIALS=password";
    check(stores, &[" ssl.keystore.location=/etc/kafka/secrets/a.jks ", " ssl.key.password=tea "]);
    check("KAFKA_SSL_KEY_CREDENTIALS=none", &["error: cannot read /etc/kafka/secrets/none"]);
    let sasl = "KAFKA_LISTENERS=SASL_PLAINTEXT://:9092 KAFKA_OPTS=-Djava.security.auth.login.config=";
    let setting = "listener.name.sasl_plaintext.plain.sasl.jaas.config=";
    check(&format!("{sasl}/jaas.conf"), &[&format!("{setting}org.apache"), " user_ann=\"a;}//\"; "]);
    check(&format!("{sasl}/open.conf"), &["error: /open.conf: a semicolon is missing"]);
    let own = "KAFKA_CFG_LISTENER_NAME_SASL_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=own";
    check(&format!("{sasl}/jaas.conf {own}"), &[&format!("{setting}own ")]);
}

#[test]
fn mounts_give_the_log_directory_and_settings() {
    let read = |file: &str| match file {
        "/proc/self/mounts" => Ok("overlay / overlay rw\n/dev/vda /bitnami ext4 rw\n".into()),
        "/mnt/shared/config/server.properties" => Ok("node.id=7\r\nnum.partitions=2\r\n".into()),
        _ => Err(io::ErrorKind::NotFound.into()),
    };
    let settings = node("KAFKA_NUM_PARTITIONS=3", read).unwrap().settings;
    let values = ["log.dirs", "node.id", "num.partitions"].map(|name| settings.values()[name].to_string());
    assert_eq!(values, ["/bitnami/kafka/data", "7", "3"]);
}
