//! "Other platforms" of docs/start/install.md: the quickstart, a secured Cluster, its roll and a connector work with
//! IPv6 only, and where the platform assigns the user ids.

use std::net::Ipv6Addr;

use anyhow::{Result, ensure};
use klamm_e2e::clients::records;
use klamm_e2e::connect::Connect;
use klamm_e2e::load::Load;
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Clients, Cluster, Space, cluster, documents, inside, operator, poll, scenario};

const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../charts/klamm");
const ASSIGNED_ID: &str = "1000650000";

/// The kcat of Debian 12 can neither log in with SCRAM nor verify an IPv6 address, so the load has its own listener.
const LISTENERS: &str = "listeners:
  - {name: load, port: 9094, tls: {enabled: true}, authentication: {type: mtls}}
  - {name: outside, port: 9095, type: nodeport, tls: {enabled: true}, authentication: {type: scram-sha-256}}";

const USERS_AND_CONNECTOR: &str = "
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: load}
spec:
  clusterRef: {name: orders}
  authentication: {type: mtls}
  access: [{produce: payments, consume: payments, group: load}]
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: outside}
spec: {clusterRef: {name: orders}, authentication: {type: scram-sha-256}, access: [{consume: payments}]}
---
apiVersion: klamm.dev/v1alpha1
kind: Connector
metadata: {name: printer}
spec:
  clusterRef: {name: orders}
  class: FileStreamSink
  config: {topics: payments, value.converter: org.apache.kafka.connect.storage.StringConverter}
";

#[test]
fn ipv6_only() -> Result<()> {
    scenario("ipv6", async |space| {
        operator::install().await?;
        quickstart(space).await?;
        secured_cluster_and_roll(space).await?;
        let addresses = space.kubectl("get pods -o jsonpath={.items[*].status.podIPs[*].ip}", "").await?;
        let is_ipv6 = |address: &str| address.parse::<Ipv6Addr>().is_ok();
        ensure!(addresses.split(' ').all(is_ipv6), "{addresses}: run `cargo xtask e2e --on ipv6`");
        Ok(())
    })
}

#[test]
fn assigned_user_ids() -> Result<()> {
    scenario("assigned", async |space| {
        let operators = operator::install().await?;
        let policy = include_str!("assigned_ids.yaml").replace("${namespace}", space.name());
        space.apply(&policy).await?;
        operators.kubectl("scale deployment klamm-operator --replicas=0", "").await?;
        let outcome = with_assigned_ids(space).await;
        operators.kubectl("scale deployment klamm-operator --replicas=1", "").await?;
        outcome.and(space.kubectl("delete -f -", &policy).await.map(drop))
    })
}

/// Installs an operator in the namespace, so that the policy covers its pod too.
async fn with_assigned_ids(space: &Space) -> Result<()> {
    poll::until("the policy assigns ids and refuses others", async || {
        let assigned = admit(space, "").await.unwrap_or_default();
        let refusal = admit(space, "runAsUser: 65532,").await.err().map(|error| error.to_string());
        Ok(assigned == ASSIGNED_ID && refusal.is_some_and(|text| text.contains("outside of the range")))
    })
    .await?;
    let mut helm = tokio::process::Command::new("helm");
    helm.args(["install", "klamm", CHART, "-n", space.name(), "--set", "crds=false,assignedUserId=true"]);
    inside::output(&mut helm).await?;
    quickstart(space).await?;
    secured_cluster_and_roll(space).await?;
    let ids = space.kubectl("get pods -o jsonpath={.items[*].spec.securityContext.runAsUser}", "").await?;
    ensure!(ids.split(' ').all(|id| id == ASSIGNED_ID), "{ids}");
    Ok(())
}

/// Returns the user id that a pod with these fields in its security context would get.
async fn admit(space: &Space, fields: &str) -> Result<String> {
    let pod = format!(
        "apiVersion: v1
kind: Pod
metadata: {{name: probe}}
spec:
  securityContext: {{{fields} runAsNonRoot: true, seccompProfile: {{type: RuntimeDefault}}}}
  containers:
  - {{name: a, image: a, securityContext: {{allowPrivilegeEscalation: false, capabilities: {{drop: [ALL]}}}}}}"
    );
    space.kubectl("create --dry-run=server -f - -o jsonpath={.spec.securityContext.runAsUser}", &pod).await
}

async fn quickstart(space: &Space) -> Result<()> {
    space.apply(&documents::file("manifests/examples/quickstart.yaml")?).await?;
    let topics = space.dynamic("klamm.dev/v1alpha1", "Topic").await?;
    space.wait_condition(&topics, "hello", "Ready", std::time::Duration::from_secs(300)).await?;
    let clients = Clients::new(format!("quickstart-bootstrap.{}.svc:9092", space.name()));
    clients.wait_until_reachable().await?;
    space.kubectl("exec -i quickstart-brokers-0 -- klamm produce hello", "record 0\n").await?;
    ensure!(clients.consume("hello").await? == records(0..1));
    space.kubectl("delete kcl quickstart --cascade=foreground", "").await.map(drop)
}

async fn secured_cluster_and_roll(space: &Space) -> Result<()> {
    let example = documents::file("manifests/examples/secure.yaml")?;
    let cluster = Cluster::apply(space, &example.replace("listeners:", LISTENERS)).await?;
    space.apply(USERS_AND_CONNECTOR).await?;
    cluster.wait_in_sync().await?;
    space.kubectl("wait --for=condition=Ready --timeout=110s ktp/payments", "").await?;
    let clients = UserSecret::read(space, "load").await?.clients();
    clients.wait_until_reachable().await?;

    let (load, pods) = (Load::start(&clients, "payments")?, cluster::pods(space).await?);
    load.wait_for_progress().await?;
    space.kubectl("annotate kcl orders klamm.dev/restart=now", "").await?;
    cluster::wait_replaced(space, &pods).await?;
    cluster.wait_in_sync().await?;
    println!("{:?}", load.finish(&clients).await?);

    let outside = UserSecret::read(space, "outside").await?;
    ensure!(outside.tool("kafka-get-offsets", &["--topic", "payments"]).await?.lines().count() == 3);
    cluster::wait_pod_restarted(space, "client", 0).await?;
    space.kubectl("exec -i client -- klamm produce payments", "paid\n").await?;
    let connect = Connect::of(space).await?;
    connect.change_pool(serde_json::json!({"replicas": 1})).await?;
    connect.wait("printer", "Ready").await?;
    poll::until("the connector prints the record", async || {
        Ok(space.kubectl("logs orders-connect-0", "").await?.lines().any(|line| line == "paid"))
    })
    .await
}
