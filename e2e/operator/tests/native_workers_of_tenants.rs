//! A team runs CDC, JDBC and S3 in a worker of its own namespace, under quotas and policies. A second team gets neither
//! its records, nor its schemas, nor its Secrets.

use anyhow::{Result, ensure};
use k8s_openapi::api::core::v1::{Pod, Secret};
use klamm_e2e::connect::Connect;
use klamm_e2e::kubernetes::CONTROL_PLANE;
use klamm_e2e::poll::until;
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Cluster, Shape, Space, faults, inside, operator, report, scenario_in, store};
use serde_json::{Value, json};

use crate::debezium::Shop;

const CONNECTORS: [&str; 4] = ["changes", "poll", "copy", "archive"];
const POOL: &str = "get statefulsets,pods,services,configmaps,secrets,networkpolicies,pdb,ktp,kus -o name";

const PLATFORM: &str = "
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata: {name: orders}
spec:
  pools: [{name: brokers, replicas: 1, storage: {size: 1Gi, onDelete: Delete}}]
  listeners: [{name: secure, port: 9093, tls: {enabled: true}, authentication: {type: scram-sha-512}}]
  authorization: {enabled: true}
  registry: {}
  tenants: [{namespace: workers-shop, prefix: shop.}, {namespace: workers-billing, prefix: billing.}]
---
{apiVersion: v1, kind: Secret, metadata: {name: platform}, stringData: {password: dummy}}
";

/// The limit is below the workers' default.
const SHOP: &str = "
{apiVersion: v1, kind: Secret, metadata: {name: mariadb}, stringData: {password: open-sesame}}
---
{apiVersion: v1, kind: LimitRange, metadata: {name: small}, spec: {limits: [{type: Container, max: {memory: 768Mi}}]}}
";

struct Teams<'a> {
    kafka: &'a Space,
    shop: Space,
    billing: Space,
    database: Shop,
}

#[test]
fn each_team_has_its_own_worker() -> Result<()> {
    scenario_in(Shape::SHARED, "workers", async |kafka| {
        faults::machine()?;
        let shop = kafka.sibling("workers-shop").await?;
        let billing = kafka.sibling("workers-billing").await?;
        operator::install().await?;
        Cluster::apply(kafka, PLATFORM).await?;
        store::start(&shop).await?;

        let teams = Teams { database: Shop::start(&shop, "3308").await?, kafka, shop, billing };
        let app = teams.start().await?;
        teams.check_pipelines(&app).await?;
        teams.check_isolation().await?;
        teams.check_offsets_outlive_the_worker(&app).await?;
        teams.check_removal().await
    })
}

/// The platform's worker writes the tables of both teams, and so may read the schemas of both.
#[test]
fn a_table_does_not_use_the_schema_of_another_team() -> Result<()> {
    scenario_in(Shape::SHARED, "workers", async |kafka| {
        let shop = kafka.sibling("workers-shop").await?;
        let billing = kafka.sibling("workers-billing").await?;
        operator::install().await?;
        store::start(kafka).await?;
        let bucket = "registry: {}\n  bucket: {url: s3://acme/orders, secretRef: {name: s3}}";
        Cluster::apply(kafka, &PLATFORM.replace("registry: {}", bucket)).await?;

        // They get the ids 1 and 2.
        for (team, topic, field) in [(&shop, "shop.sales", "margin"), (&billing, "billing.bills", "amount")] {
            let schema =
                json!({"type": "record", "name": "Row", "fields": [{"name": field, "type": "long"}]});
            let spec = json!({"subject": format!("{topic}-value"), "schema": schema.to_string()});
            apply(kafka, team, "Schema", "row", spec).await?;
            team.kubectl("wait --for=condition=Ready --timeout=240s schema/row", "").await?;
            apply(kafka, team, "Topic", topic, json!({"table": {}})).await?;
        }
        for (team, topic) in [(&shop, "shop.sales"), (&billing, "billing.bills")] {
            let ready = "--for=jsonpath={.status.table.conditions[0].status}=True";
            team.kubectl(&format!("wait {ready} --timeout=240s ktp/{topic}"), "").await?;
        }

        apply(kafka, &billing, "User", "billing.app", json!({"access": [{"produce": "billing.*"}]})).await?;
        let app = UserSecret::read(&billing, "billing.app").await?;
        let records = "\0\0\0\0\x01\x06\n\0\0\0\0\x02\x06\n";
        until("the team writes", async || {
            Ok(app.klamm("produce billing.bills --raw", records).await.is_ok())
        })
        .await?;

        let mut last = String::new();
        let outcome = until("only the record with the team's own schema is a row", async || {
            last = billing.kubectl("get ktp/billing.bills -o jsonpath={.status.table}", "").await?;
            Ok(last.contains("\"rows\":1") && last.contains("Rejected records: 1"))
        });
        outcome.await.map_err(|error| error.context(last))
    })
}

async fn apply(kafka: &Space, team: &Space, kind: &str, name: &str, mut spec: Value) -> Result<()> {
    spec["clusterRef"] = json!({"name": "orders", "namespace": kafka.name()});
    let metadata = json!({"name": name});
    let object =
        json!({"apiVersion": "klamm.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec});
    team.apply(&object.to_string()).await.map(drop)
}

impl Teams<'_> {
    async fn apply(&self, team: &Space, kind: &str, name: &str, spec: Value) -> Result<()> {
        apply(self.kafka, team, kind, name, spec).await
    }

    async fn apply_connectors(&self) -> Result<()> {
        let yaml = include_str!("native_workers_of_tenants.yaml").replace("${kafka}", self.kafka.name());
        self.shop.apply(&yaml.replace("${database}", CONTROL_PLANE)).await.map(drop)
    }

    /// Returns a User that may use all topics of the shop.
    async fn start(&self) -> Result<UserSecret> {
        self.database.run("CREATE DATABASE warehouse; GRANT ALL ON warehouse.* TO debezium").await?;
        self.shop.apply(SHOP).await?;
        let access = json!([{"produce": "shop.*"}, {"consume": "shop.*"}]);
        self.apply(&self.shop, "User", "shop.app", json!({"access": access})).await?;
        self.apply(&self.shop, "Topic", "shop.events", json!({})).await?;
        self.apply_connectors().await?;

        wait_for(&self.shop, "connector/changes", "maximum memory usage per Container is 768Mi").await?;
        let resources = json!({"workerResources": {"limits": {"memory": "512Mi"}}});
        let connect = Connect::of(&self.shop).await?;
        connect.change("changes", resources, "Ready").await?;
        for name in CONNECTORS {
            let status = connect.wait(name, "Ready").await?;
            ensure!(status["tasks"][0]["worker"] == "orders-worker-0", "{name}: {status}");
        }

        let fields = "{.spec.serviceAccountName},{.spec.containers[*].name}";
        let pod = self.shop.kubectl(&format!("get pod orders-worker-0 -o jsonpath={fields}"), "").await?;
        ensure!(pod == "orders-worker,worker agent", "{pod}");
        self.shop.kubectl("delete limitrange small", "").await?;

        UserSecret::read(&self.shop, "shop.app").await
    }

    async fn wait_copied(&self, rows: u32) -> Result<()> {
        let outcome = until(&format!("the warehouse has {rows} rows"), async || {
            let count = self.database.run("SELECT COUNT(*) FROM warehouse.orders").await;
            Ok(count.is_ok_and(|count| count.trim() == rows.to_string()))
        })
        .await;

        if outcome.is_err() {
            eprintln!("{}", report::describe(&self.shop).await);
        }
        outcome
    }

    async fn check_pipelines(&self, app: &UserSecret) -> Result<()> {
        self.wait_copied(20).await?;
        self.database.run("DELETE FROM orders LIMIT 5; ALTER TABLE orders ADD coupon TEXT").await?;
        self.wait_copied(15).await?;

        until("the bucket has the polled rows", async || {
            let folder = "fs.ls /buckets/acme/topics/shop.poll-orders/partition=0";
            Ok(store::shell(&self.shop, folder).await?.contains("+0000000010.json"))
        })
        .await?;

        app.klamm("produce shop.events --raw", "no JSON").await?;
        until("the record is a dead letter", async || {
            Ok(app.klamm("consume shop.dead --to-end", "").await.is_ok_and(|all| all.contains("no JSON")))
        })
        .await?;

        self.check_pattern().await?;

        // Only a resync finds a change that the log lacks.
        self.database.run("SET sql_log_bin = 0; DELETE FROM orders LIMIT 1").await?;
        self.shop.kubectl("annotate connector changes klamm.dev/resync=shop.orders", "").await?;
        self.wait_copied(14).await?;

        let token = self.shop.api::<Secret>().get("orders-worker-secrets").await?;
        let token = String::from_utf8(token.data.unwrap_or_default()["rest-token"].0.clone())?;
        let url = format!("http://token:{token}@{}", self.worker_address().await?);
        app.klamm(&format!("connect verify copy --url {url}"), "").await?;

        let healthy = "wait --for=condition=Healthy --timeout=60s connector/changes connector/copy";
        self.shop.kubectl(healthy, "").await.map(drop)
    }

    /// A pattern for the whole prefix reads the team's topics, and none of the worker's.
    async fn check_pattern(&self) -> Result<()> {
        let bytes = "org.apache.kafka.connect.converters.ByteArrayConverter";
        let config = json!({
            "topics.regex": r"shop\..*",
            "file": "/dev/null",
            "key.converter": bytes,
            "value.converter": bytes,
        });
        self.apply(&self.shop, "Connector", "all", json!({"class": "FileStreamSink", "config": config}))
            .await?;

        let worker = UserSecret::read(&self.shop, "orders-worker").await?;
        let mut group = String::new();
        until("the sink has its partitions", async || {
            group = worker.klamm("groups describe shop.connect-all", "").await.unwrap_or_default();
            Ok(group.contains("shop.poll-orders"))
        })
        .await?;
        ensure!(!group.contains("shop.klamm-worker-"), "{group}");
        self.shop.kubectl("delete connector all", "").await.map(drop)
    }

    async fn worker_address(&self) -> Result<String> {
        let pod = self.shop.api::<Pod>().get("orders-worker-0").await?;
        Ok(format!("{}:8083", pod.status.and_then(|status| status.pod_ip).unwrap_or_default()))
    }

    async fn check_isolation(&self) -> Result<()> {
        let billing = &self.billing;
        let money = r#"{"type": "record", "name": "Money", "fields": []}"#;
        let reference = json!([{"name": "Money", "subject": "shop.money"}]);
        self.apply(&self.shop, "Schema", "money", json!({"subject": "shop.money", "schema": money})).await?;
        wait_for(&self.shop, "schema/money", "The subject has the schema").await?;

        let sink = |topic: &str, secret: &str| {
            let source = json!({"key": "unused", "secretKeyRef": {"name": secret, "key": "password"}});
            let config = json!({"topics": topic, "file": "/dev/null"});
            json!({"class": "FileStreamSink", "config": config, "secretConfig": [source]})
        };
        billing
            .apply("{apiVersion: v1, kind: Secret, metadata: {name: own}, stringData: {password: dummy}}")
            .await?;
        for (kind, name, spec, text) in [
            (
                "Schema",
                "money",
                json!({"subject": "billing.money", "schema": money}),
                "The subject has the schema",
            ),
            ("Schema", "shop.money", json!({"schema": money}), "does not begin with"),
            (
                "Schema",
                "billing.bill",
                json!({"schema": "\"Money\"", "references": reference}),
                "spec.references",
            ),
            ("Connector", "records", sink("shop.poll-orders", "own"), "does not begin with"),
            ("Connector", "of-shop", sink("billing.a", "mariadb"), "the Secret mariadb does not exist"),
            ("Connector", "of-platform", sink("billing.a", "platform"), "the Secret platform does not exist"),
        ] {
            self.apply(billing, kind, name, spec).await?;
            wait_for(billing, &format!("{kind}/{name}"), text).await?;
        }

        // A team can read the credentials of its own worker.
        let worker = UserSecret::read(billing, "orders-worker").await?;
        worker.wait_refused("consume shop.poll-orders --to-end", "authoriz").await?;
        worker.wait_refused("consume _shop.klamm-worker-configs --to-end", "authoriz").await?;
        worker.wait_refused("schemas show shop.db.shop.orders-value", "permission").await?;

        let mut curl = inside::command("curl");
        curl.args(["-s", "-o", "/dev/null", "-w", "%{http_code}", "-u", &worker.0["basic.auth.user.info"]]);
        let code =
            inside::output(curl.arg(format!("http://{}/connectors", self.worker_address().await?))).await?;
        ensure!(code == "401", "the shop's worker answers another team with {code}");
        Ok(())
    }

    async fn check_offsets_outlive_the_worker(&self, app: &UserSecret) -> Result<()> {
        self.shop.kubectl("delete connectors --all", "").await?;
        wait_without_workers(&self.shop).await?;

        self.database.run("DELETE FROM orders LIMIT 2; INSERT INTO orders (item) VALUES ('last')").await?;
        self.apply_connectors().await?;
        // A new snapshot would miss the deletions.
        self.wait_copied(13).await?;

        let polled = async || app.klamm("consume shop.poll-orders --to-end", "").await;
        until("the last row is polled", async || Ok(polled().await?.contains("last"))).await?;
        let count = polled().await?.lines().count();
        ensure!(count == 21, "21 rows were inserted, and {count} polled");
        Ok(())
    }

    async fn check_removal(&self) -> Result<()> {
        let patch = json!([{"op": "remove", "path": "/spec/tenants/0"}]);
        self.kafka.kubectl(&format!("patch kcl/orders --type=json -p {patch}"), "").await?;
        wait_without_workers(&self.shop).await?;
        Connect::of(&self.shop).await?.wait("changes", "NotPermitted").await?;
        ensure!(
            self.billing.kubectl(POOL, "").await?.contains("pod/orders-worker-0"),
            "billing has lost its worker"
        );

        self.kafka.kubectl("delete --wait=false kcl/orders", "").await?;
        wait_without_workers(&self.billing).await
    }
}

/// Waits until the message of the condition Ready has this text.
async fn wait_for(team: &Space, object: &str, text: &str) -> Result<()> {
    let get = format!("get {object} -o jsonpath={{.status.conditions[?(@.type==\"Ready\")].message}}");
    let mut last = String::new();

    let what = format!("{object} says {text:?}");
    let outcome = until(&what, async || {
        last = team.kubectl(&get, "").await?;
        Ok(last.contains(text))
    });
    outcome.await.map_err(|error| error.context(last))
}

async fn wait_without_workers(team: &Space) -> Result<()> {
    until("the workers have no objects", async || {
        Ok(!team.kubectl(POOL, "").await?.contains("orders-worker"))
    })
    .await
}
