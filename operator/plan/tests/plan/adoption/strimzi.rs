//! The objects of a Kafka `orders` as Strimzi 1.2 creates them, and the Cluster that adopts it. The end-to-end test
//! runs the same objects with Apache Kafka.
//!
//! It differs from Strimzi's in two points: the pods mount their certificates, and have the test's image.

use k8s_openapi::ByteString;
use serde_json::{Value, json};

pub(crate) struct Layout {
    pub(crate) brokers: &'static [i32],
    pub(crate) controllers: &'static [i32],
    /// Name of the listener on port 9094.
    listener: &'static str,
}

/// Its Cluster declares the listener as internal, and names Strimzi's addresses.
pub(crate) const SIX_NODES: Layout =
    Layout { brokers: &[0, 1, 2], controllers: &[3, 4, 5], listener: "scram" };

/// It has got a broker later, and its Services are named after the pods. Its Cluster inherits them.
pub(crate) const GROWN: Layout = Layout { brokers: &[0, 1, 3], controllers: &[2], listener: "external" };

impl Layout {
    /// Returns the name, the ids and the volumes of each pool. The last volume has the metadata log.
    pub(crate) fn pools(&self) -> [(&'static str, &'static [i32], &'static [&'static str]); 2] {
        [("brokers", self.brokers, &["data-0", "data-1"]), ("controllers", self.controllers, &["data"])]
    }

    fn broker_service(&self, id: i32) -> String {
        match self.listener {
            "external" => format!("orders-brokers-{id}"),
            name => format!("orders-brokers-{name}-{id}"),
        }
    }

    fn bootstrap_service(&self) -> String {
        format!("orders-kafka-{}-bootstrap", self.listener)
    }
}

pub(crate) const CLUSTER_ID: &str = "c3RyaW16aS1hZG9wdGlvbg";

/// `spec.kafka.config`.
const CONFIG: [(&str, &str); 7] = [
    ("auto.create.topics.enable", "true"),
    ("default.replication.factor", "3"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("log.cleaner.dedupe.buffer.size", "2097152"),
    ("log.retention.hours", "720"),
    ("min.insync.replicas", "2"),
    ("offsets.topic.num.partitions", "3"),
];

pub(crate) fn cluster(namespace: &str, layout: &Layout) -> Value {
    let mut listener = json!({
        "name": layout.listener, "port": 9094, "authentication": {"type": "scram-sha-512"}, "tls": {"enabled": true},
    });
    if layout.listener == "external" {
        listener["type"] = json!("cluster-ip");
    } else {
        let address =
            |id: &i32| json!({"id": id, "host": format!("{}.{namespace}.svc", layout.broker_service(*id))});
        listener["tls"]["alternativeNames"] =
            json!([format!("{}.{namespace}.svc", layout.bootstrap_service())]);
        listener["advertised"]["brokers"] = layout.brokers.iter().map(address).collect();
    }

    json!({
        "apiVersion": "klamm.dev/v1alpha1",
        "kind": "Cluster",
        "metadata": {"name": "orders", "namespace": namespace},
        "spec": {
            "adopt": {"strimzi": {"name": "orders"}},
            "pools": [
                {"name": "brokers", "firstId": 0, "roles": ["broker"],
                 "storage": {"size": "1Gi", "volumes": [{"id": 0}, {"id": 1, "metadata": true}]}},
                {"name": "controllers", "firstId": layout.controllers[0], "replicas": layout.controllers.len(),
                 "roles": ["controller"], "storage": {"size": "1Gi"}},
            ],
            "listeners": [
                {"name": "tls", "port": 9093, "tls": {"enabled": true}, "authentication": {"type": "mtls"}},
                listener,
            ],
            "mtlsPrincipal": "Subject",
            "authorization": {"enabled": true, "superUsers": ["User:CN=admin"]},
            "config": CONFIG.into_iter().collect::<Value>(),
        },
    })
}

/// Returns the objects, each after its owner. Their references to owners lack the uid. `file` returns a key or a
/// certificate by its name in `certificates.sh`.
pub(crate) fn objects(namespace: &str, layout: &Layout, file: &dyn Fn(&str) -> String) -> Vec<Value> {
    let listeners = json!([
        {"name": "tls", "port": 9093, "type": "internal", "tls": true, "authentication": {"type": "tls"}},
        {"name": layout.listener, "port": 9094, "type": "cluster-ip", "tls": true,
         "authentication": {"type": "scram-sha-512"}},
    ]);
    let mut all = vec![resource("Kafka", "orders", json!({"kafka": {"listeners": listeners}}))];
    all.extend(layout.pools().map(|(pool, ..)| resource("KafkaNodePool", pool, json!({}))));
    all.extend(["ann", "bob"].map(|user| resource("KafkaUser", user, json!({}))));
    all.extend(secrets(layout, file));
    all.extend([entity_operator(), ingress(&layout.bootstrap_service())]);

    let brokers = labels(&[("strimzi.io/broker-role", "true")]);
    let internal = [("tcp-ctrlplane", 9090), ("tcp-replication", 9091), ("tcp-clientstls", 9093)];
    let mut headless = service("orders-kafka-brokers", labels(&[]), &internal);
    headless["spec"]["clusterIP"] = json!("None");
    headless["spec"]["publishNotReadyAddresses"] = json!(true);
    all.extend([
        headless,
        service("orders-kafka-bootstrap", brokers.clone(), &internal[1..]),
        service(&layout.bootstrap_service(), brokers, &[("tcp-scram", 9094)]),
    ]);

    for (pool, ids, volumes) in layout.pools() {
        for id in ids {
            all.extend(of_node(namespace, layout, pool, *id, volumes));
        }

        let mut set = owned("StrimziPodSet", &format!("orders-{pool}"), ("KafkaNodePool", pool));
        set["apiVersion"] = json!("core.strimzi.io/v1");
        set["metadata"]["annotations"] = json!({"strimzi.io/kafka-version": "4.3.1"});
        set["spec"] = json!({
            "selector": {"matchLabels": labels(&[("strimzi.io/pool-name", pool)])},
            "pods": Vec::from_iter(ids.iter().map(|id| pod(pool, *id, volumes))),
        });
        all.push(set);
    }
    all
}

fn labels(more: &[(&str, &str)]) -> Value {
    let common =
        [("strimzi.io/cluster", "orders"), ("strimzi.io/kind", "Kafka"), ("strimzi.io/name", "orders-kafka")];
    common.iter().chain(more).copied().collect()
}

fn resource(kind: &str, name: &str, spec: Value) -> Value {
    json!({"apiVersion": "kafka.strimzi.io/v1", "kind": kind, "metadata": {"name": name}, "spec": spec})
}

fn owned(kind: &str, name: &str, (owner_kind, owner): (&str, &str)) -> Value {
    let mut labels = labels(&[
        ("app.kubernetes.io/instance", "orders"),
        ("app.kubernetes.io/managed-by", "strimzi-cluster-operator"),
    ]);
    match owner_kind {
        "KafkaNodePool" => labels["strimzi.io/pool-name"] = json!(owner),
        _ => labels["strimzi.io/kind"] = json!(owner_kind),
    }

    let owner =
        json!({"apiVersion": "kafka.strimzi.io/v1", "kind": owner_kind, "name": owner, "controller": false});
    json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "labels": labels, "ownerReferences": [owner]}})
}

fn secrets(layout: &Layout, file: &dyn Fn(&str) -> String) -> Vec<Value> {
    let secret = |name: &str, owner: (&str, &str), files: &[(&str, &str)]| {
        let mut secret = owned("Secret", name, owner);
        secret["data"] =
            files.iter().map(|(key, name)| (*key, json!(ByteString(file(name).into_bytes())))).collect();
        secret
    };

    let kafka = ("Kafka", "orders");
    let mut all = vec![
        secret("orders-cluster-ca", kafka, &[("ca.key", "cluster-ca.key")]),
        secret("orders-cluster-ca-cert", kafka, &[("ca.crt", "cluster-ca.crt")]),
        secret("orders-clients-ca", kafka, &[("ca.key", "clients-ca.key")]),
        secret("orders-clients-ca-cert", kafka, &[("ca.crt", "clients-ca.crt")]),
        secret("ann", ("KafkaUser", "ann"), &[("user.crt", "ann.crt"), ("user.key", "ann.key")]),
        secret("bob", ("KafkaUser", "bob"), &[("password", "bob.password")]),
    ];
    for (pool, ids, _) in layout.pools() {
        let files = [("node.crt", "node.crt"), ("node.key", "node.key")];
        all.extend(
            ids.iter().map(|id| secret(&format!("orders-{pool}-{id}"), ("KafkaNodePool", pool), &files)),
        );
    }
    all
}

/// It has no image, so its pod asks for a node that does not exist.
fn entity_operator() -> Value {
    let labels = labels(&[("strimzi.io/name", "orders-entity-operator")]);
    let mut deployment = owned("Deployment", "orders-entity-operator", ("Kafka", "orders"));
    deployment["apiVersion"] = json!("apps/v1");
    deployment["metadata"]["labels"] = labels.clone();

    let mut spec = pod("brokers", 0, &[])["spec"].take();
    spec["nodeSelector"] = json!({"kubernetes.io/hostname": "none"});
    let template = json!({"metadata": {"labels": labels}, "spec": spec});
    deployment["spec"] = json!({"replicas": 1, "selector": {"matchLabels": labels}, "template": template});
    deployment
}

/// A topic operator that belongs to no Kafka resource.
pub(crate) fn standalone_operator(servers: &str) -> Value {
    let labels = json!({"name": "topics"});
    let mut deployment = entity_operator();
    deployment["metadata"] = json!({"name": "topics"});
    deployment["spec"]["selector"]["matchLabels"] = labels.clone();

    let template = &mut deployment["spec"]["template"];
    template["metadata"]["labels"] = labels;
    template["spec"]["containers"][0]["env"] =
        json!([{"name": "STRIMZI_KAFKA_BOOTSTRAP_SERVERS", "value": servers}]);
    deployment
}

/// It stands for the Ingresses, Routes and TLSRoutes of external listeners.
fn ingress(name: &str) -> Value {
    let mut ingress = owned("Ingress", name, ("Kafka", "orders"));
    ingress["apiVersion"] = json!("networking.k8s.io/v1");
    ingress["spec"] = json!({"defaultBackend": {"service": {"name": name, "port": {"number": 9094}}}});
    ingress
}

fn service(name: &str, selector: Value, ports: &[(&str, i32)]) -> Value {
    let ports = Vec::from_iter(
        ports.iter().map(|(name, port)| json!({"name": name, "port": port, "targetPort": name})),
    );
    let mut service = owned("Service", name, ("Kafka", "orders"));
    service["spec"] = json!({"selector": selector, "ports": ports});
    service
}

fn of_node(namespace: &str, layout: &Layout, pool: &str, id: i32, volumes: &[&str]) -> Vec<Value> {
    let name = format!("orders-{pool}-{id}");
    let mut files = owned("ConfigMap", &name, ("KafkaNodePool", pool));
    files["data"] = json!({
        "server.config": server_config(namespace, layout, pool, id, volumes),
        "cluster.id": CLUSTER_ID,
        "metadata.version": "4.1-IV1",
    });

    // These are the claims of `deleteClaim: true`.
    let mut all = vec![files];
    for volume in volumes {
        let mut claim = owned("PersistentVolumeClaim", &format!("{volume}-{name}"), ("KafkaNodePool", pool));
        claim["metadata"]["annotations"] = json!({"strimzi.io/delete-claim": "true"});
        claim["spec"] =
            json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
        all.push(claim);
    }

    if pool == "brokers" {
        let selector =
            labels(&[("strimzi.io/pool-name", pool), ("statefulset.kubernetes.io/pod-name", &name)]);
        all.push(service(&layout.broker_service(id), selector, &[("tcp-scram", 9094)]));
    }
    all
}

fn server_config(namespace: &str, layout: &Layout, pool: &str, id: i32, volumes: &[&str]) -> String {
    let host = |pool: &str, id: i32| format!("orders-{pool}-{id}.orders-kafka-brokers.{namespace}.svc");
    let own = host(pool, id);
    let voters =
        Vec::from_iter(layout.controllers.iter().map(|id| format!("{id}@{}:9090", host("controllers", *id))))
            .join(",");
    let folders =
        Vec::from_iter(volumes.iter().map(|volume| format!("/var/lib/kafka/{volume}/kafka-log{id}")));

    let mut lines = vec![
        format!("node.id={id}"),
        format!("process.roles={}", pool.trim_end_matches('s')),
        format!("controller.quorum.voters={voters}"),
        format!("log.dirs={}", folders.join(",")),
        format!("metadata.log.dir={}", folders[folders.len() - 1]),
        "controller.listener.names=CONTROLPLANE-9090
         sasl.enabled.mechanisms=
         ssl.endpoint.identification.algorithm=HTTPS
         authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
         super.users=User:CN=orders-kafka,O=io.strimzi;User:CN=cluster-operator,O=io.strimzi;User:CN=admin
         config.providers=strimzidir
         config.providers.strimzidir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider"
            .to_owned(),
        stores("controlplane-9090", Some("cluster-ca")),
    ];
    lines.extend(CONFIG.map(|(key, value)| format!("{key}={value}")));

    if pool == "controllers" {
        lines.push(format!(
            "listeners=CONTROLPLANE-9090://0.0.0.0:9090
             advertised.listeners=CONTROLPLANE-9090://{own}:9090
             listener.security.protocol.map=CONTROLPLANE-9090:SSL"
        ));
        return lines.join("\n");
    }

    let scram = format!("{}.{namespace}.svc", layout.broker_service(id));
    let module = "org.apache.kafka.common.security.scram.ScramLoginModule";
    lines.extend([stores("replication-9091", Some("cluster-ca")), stores("tls-9093", Some("clients-ca"))]);
    lines.extend([stores("scram-9094", None), "inter.broker.listener.name=REPLICATION-9091".to_owned()]);
    lines.push(format!(
        "listeners=REPLICATION-9091://0.0.0.0:9091,TLS-9093://0.0.0.0:9093,SCRAM-9094://0.0.0.0:9094
         advertised.listeners=REPLICATION-9091://{own}:9091,TLS-9093://{own}:9093,SCRAM-9094://{scram}:9094
         listener.security.protocol.map=CONTROLPLANE-9090:SSL,REPLICATION-9091:SSL,TLS-9093:SSL,SCRAM-9094:SASL_SSL
         listener.name.scram-9094.scram-sha-512.sasl.jaas.config={module} required;
         listener.name.scram-9094.sasl.enabled.mechanisms=SCRAM-SHA-512"
    ));
    lines.join("\n")
}

/// Returns the settings of a listener with TLS. It requires a certificate of the `trusted` authority.
fn stores(listener: &str, trusted: Option<&str>) -> String {
    let file = |name: &str| format!("${{strimzidir:/opt/kafka/certs:{name}}}");
    let mut settings = vec![
        format!("keystore.certificate.chain={}", file("node.crt")),
        format!("keystore.key={}", file("node.key")),
        "keystore.type=PEM".to_owned(),
    ];
    if let Some(authority) = trusted {
        settings.push(format!("truststore.certificates={}", file(authority)));
        settings.extend(["truststore.type=PEM", "client.auth=required"].map(str::to_owned));
    }
    Vec::from_iter(settings.iter().map(|setting| format!("listener.name.{listener}.ssl.{setting}")))
        .join("\n")
}

fn pod(pool: &str, id: i32, claims: &[&str]) -> Value {
    let name = format!("orders-{pool}-{id}");
    let is_broker = pool == "brokers";
    let labels = labels(&[
        ("strimzi.io/pool-name", pool),
        ("strimzi.io/broker-role", &is_broker.to_string()),
        ("statefulset.kubernetes.io/pod-name", &name),
    ]);
    let ports: &[(&str, i32)] = match is_broker {
        true => &[("tcp-replication", 9091), ("tcp-clientstls", 9093), ("tcp-scram", 9094)],
        false => &[("tcp-ctrlplane", 9090)],
    };

    let authority = |kind: &str| {
        let items = json!([{"key": "ca.crt", "path": kind}]);
        json!({"secret": {"name": format!("orders-{kind}-cert"), "items": items}})
    };
    let certificates = json!([{"secret": {"name": name}}, authority("cluster-ca"), authority("clients-ca")]);
    let mut volumes = vec![
        json!({"name": "custom-config", "configMap": {"name": name}}),
        json!({"name": "certs", "projected": {"sources": certificates}}),
    ];
    let mut mounts = Vec::from_iter(
        ["custom-config", "certs"]
            .map(|volume| json!({"name": volume, "mountPath": format!("/opt/kafka/{volume}")})),
    );
    for volume in claims {
        volumes.push(
            json!({"name": volume, "persistentVolumeClaim": {"claimName": format!("{volume}-{name}")}}),
        );
        mounts.push(json!({"name": volume, "mountPath": format!("/var/lib/kafka/{volume}")}));
    }

    json!({
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "labels": labels},
        "spec": {
            "hostname": name,
            "subdomain": "orders-kafka-brokers",
            "terminationGracePeriodSeconds": 30,
            "securityContext":
                {"runAsNonRoot": true, "runAsUser": 1001, "fsGroup": 0, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [{
                "name": "kafka",
                "image": "localhost/kafka:1",
                "command": ["/opt/java/bin/java", "@/opt/kafka/java-options"],
                "ports": Vec::from_iter(ports.iter().map(|(name, port)| json!({"name": name, "containerPort": port}))),
                "readinessProbe": {"tcpSocket": {"port": ports[0].1}, "periodSeconds": 2},
                "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
                "volumeMounts": mounts,
            }],
            "volumes": volumes,
        },
    })
}
