//! A tenant shares a topic with a second one, which reads it, scales by its lag, and loses it again. A third never
//! gets in.

use anyhow::{Result, ensure};
use klamm_e2e::poll::until;
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Cluster, Shape, Space, operator, scenario_in};
use serde_json::{Value, json};

const PLATFORM: &str = "
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata: {name: orders}
spec:
  pools: [{name: brokers, replicas: 1, storage: {size: 1Gi, onDelete: Delete}}]
  listeners: [{name: secure, port: 9093, tls: {enabled: true}, authentication: {type: scram-sha-512}}]
  registry: {}
  tenants:
  - {namespace: readers-shop, prefix: shop., budget: {partitions: 3, storage: 100Mi, producerByteRate: 8000000}}
  - {namespace: readers-billing, prefix: billing.}
  - {namespace: readers-ads, prefix: ads.}
";

const APPLIED: &str = "wait --for=condition=Applied --timeout=240s";
const READ: &str = "consume shop.sales --from-beginning --to-end";

async fn apply(kafka: &Space, team: &Space, kind: &str, name: &str, mut spec: Value) -> Result<()> {
    spec["clusterRef"] = json!({"name": "orders", "namespace": kafka.name()});
    let object =
        json!({"apiVersion": "klamm.dev/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec});
    team.apply(&object.to_string()).await.map(drop)
}

async fn wait_for(team: &Space, object: &str, text: &str) -> Result<()> {
    let get = format!("get {object} -o jsonpath={{.status}}");
    until(&format!("{object} says {text}"), async || Ok(team.kubectl(&get, "").await?.contains(text))).await
}

fn topic(readers: &[&str]) -> Value {
    json!({"partitions": 2, "config": {"retention.bytes": 10_000_000}, "readers": readers})
}

#[test]
fn native_workers_and_users_read_a_shared_topic() -> Result<()> {
    scenario_in(Shape::SHARED, "readers", async |kafka| {
        let shop = &kafka.sibling("readers-shop").await?;
        let billing = &kafka.sibling("readers-billing").await?;
        let ads = &kafka.sibling("readers-ads").await?;
        operator::install().await?;
        Cluster::apply(kafka, PLATFORM).await?;

        let schema = json!({"type": "record", "name": "Sale", "fields": [{"name": "id", "type": "long"}]});
        apply(kafka, shop, "Topic", "shop.sales", topic(&["readers-billing"])).await?;
        apply(
            kafka,
            shop,
            "Schema",
            "sale",
            json!({"subject": "shop.sales-value", "schema": schema.to_string()}),
        )
        .await?;
        apply(kafka, shop, "User", "shop.app", json!({"access": [{"produce": "shop.*"}]})).await?;
        let access = json!({"access": [{"consume": "shop.sales", "group": "billing.app"}]});
        apply(kafka, billing, "User", "billing.app", access).await?;
        apply(kafka, ads, "User", "ads.app", json!({"access": [{"consume": "ads.*"}]})).await?;
        shop.kubectl(&format!("{APPLIED} ktp/shop.sales schema/sale kus/shop.app"), "").await?;

        let owner = UserSecret::read(shop, "shop.app").await?;
        let (reader, third) =
            (UserSecret::read(billing, "billing.app").await?, UserSecret::read(ads, "ads.app").await?);
        let sales = "\0\0\0\0\x01\x02\n".repeat(400);
        until("the owner writes", async || Ok(owner.klamm("produce shop.sales --raw", &sales).await.is_ok()))
            .await?;
        ensure!(reader.klamm(READ, "").await?.contains(r#""id":1"#), "the reader does not get the schema");
        reader.wait_refused("produce shop.sales --raw", "authoriz").await?;

        // Neither a User nor a Topic of its own lets the third one in.
        apply(kafka, ads, "User", "ads.app", json!({"access": [{"consume": "shop.sales"}]})).await?;
        apply(kafka, ads, "Topic", "shop.sales", topic(&["readers-ads"])).await?;
        wait_for(ads, "ktp/shop.sales", "NotPermitted").await?;
        wait_for(ads, "kus/ads.app", "spec.readers").await?;
        third.wait_refused(READ, "authoriz").await?;

        check_budget(kafka, shop).await?;
        scale(kafka, billing, &owner).await?;
        let sink = json!({"topics": "shop.sales", "file": "/dev/null", "value.converter": "org.apache.kafka.connect.converters.ByteArrayConverter"});
        let class = "org.apache.kafka.connect.file.FileStreamSinkConnector";
        apply(kafka, billing, "Connector", "copy", json!({"class": class, "config": sink})).await?;
        billing.kubectl(&format!("{APPLIED} connector/copy"), "").await?;

        apply(kafka, shop, "Topic", "shop.sales", topic(&[])).await?;
        reader.wait_refused(READ, "authoriz").await?;
        ensure!(reader.klamm("schemas get shop.sales-value", "").await.is_err());
        wait_for(billing, "connector/copy", "spec.readers").await?;
        wait_for(billing, "kcg/billing.app", "LagUnknown").await?;
        until("the autoscaler gets no lag", async || {
            Ok(lag(kafka, billing).await.is_err_and(|error| format!("{error:#}").contains("spec.readers")))
        })
        .await?;

        let acls = kafka.kubectl(&format!("exec {} -c broker -- klamm acls", Cluster::POD), "").await?;
        ensure!(!acls.contains("shop.sales"), "{acls}");
        Ok(())
    })
}

async fn check_budget(kafka: &Space, shop: &Space) -> Result<()> {
    for (partitions, bytes, expected) in [
        (2, 1000, "the 3 of its budget"),
        (1, -1, "needs retention.bytes"),
        (1, 90_000_000, "100Mi"),
        (1, 1000, "Done"),
    ] {
        let spec = json!({"partitions": partitions, "config": {"retention.bytes": bytes}});
        apply(kafka, shop, "Topic", "shop.more", spec).await?;
        wait_for(shop, "ktp/shop.more", expected).await?;
    }

    let quotas = kafka.kubectl(&format!("exec {} -c broker -- klamm quotas", Cluster::POD), "").await?;
    ensure!(quotas.contains("shop.app"), "{quotas}");
    Ok(())
}

async fn lag(kafka: &Space, team: &Space) -> Result<String> {
    let path =
        format!("/apis/external.metrics.k8s.io/v1beta1/namespaces/{}/klamm_group_lag_seconds", team.name());
    let selector = format!("cluster=orders,clusterNamespace={},group=billing.app", kafka.name());
    team.kubectl(&format!("get --raw {path}?labelSelector={selector}"), "").await
}

/// The example of the manual, with the shared topic.
async fn scale(kafka: &Space, billing: &Space, owner: &UserSecret) -> Result<()> {
    let example = klamm_e2e::documents::file("manifests/examples/autoscaling.yaml")?;
    let objects = Vec::from_iter(example.split("---\n").skip(3)).join("---\n");
    let selector = format!("clusterNamespace: {}, group: billing.app", kafka.name());
    let objects = objects
        .replace("jobs, --group=workers", "shop.sales, --group=billing.app")
        .replace("--rate=20", "--rate=2")
        .replace("{name: workers, key:", "{name: billing.app, key:")
        .replace("secretName: workers", "secretName: billing.app")
        .replace("group: workers", &selector);
    apply(kafka, billing, "ConsumerGroup", "billing.app", json!({"maxLag": "10s"})).await?;
    billing.apply(&objects).await?;

    until("a second consumer runs", async || {
        owner.klamm("produce shop.sales --raw -k :", "a:1\nb:2\nc:3\nd:4\n").await?;
        Ok(billing.kubectl("get deployment/workers -o jsonpath={.spec.replicas}", "").await? == "2")
    })
    .await?;
    wait_for(billing, "kcg/billing.app", "LimitExceeded").await
}
