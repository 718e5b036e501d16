//! Argo CD, with automatic pruning, drives an adoption, its rollback, its finalization and the removal of Strimzi from
//! Git. No claim, Service or Secret that Kafka or its clients need is deleted.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use klamm_e2e::clients::{Clients, records};
use klamm_e2e::poll::until;
use klamm_e2e::{Cluster, Space, inside, operator, scenario};
use serde_json::{Value, json};

use crate::argo_cd_server::ArgoCd;
use crate::strimzi::{self, GROWN};

const APPLICATION: &str = "orders";
/// The key of the tracking label. The operator cannot know it.
const TRACKING: &str = "example.com/application";
const GUARDED: &str = "persistentvolumeclaims,services,secrets,ingresses";

#[test]
fn nothing_is_pruned() -> Result<()> {
    scenario("argo-adoption", async |space| {
        operator::install().await?;
        let folder = std::env::temp_dir().join(space.name());
        fs::create_dir_all(&folder)?;
        strimzi::install(space, &GROWN, &folder).await?;

        let tracking =
            json!({"application.resourceTrackingMethod": "label", "application.instanceLabelKey": TRACKING});
        let argo_cd = ArgoCd::start(space, tracking).await?;
        let mut test = Test { space, argo_cd: &argo_cd, clients: clients(space, &folder), produced: 0 };
        tokio::select! {
            result = strimzi::keep_pods(space) => result?,
            result = Box::pin(test.run()) => result?,
        }

        strimzi::remove_definitions(space).await?;
        fs::remove_dir_all(&argo_cd.folder)?;
        Ok(fs::remove_dir_all(folder)?)
    })
}

fn clients(space: &Space, folder: &Path) -> Clients {
    let file = |name: &str| folder.join(name).display().to_string();
    Clients::new(format!("orders-kafka-bootstrap.{}.svc:9093", space.name()))
        .with("security.protocol", "SSL")
        .with("ssl.ca.location", &file("cluster-ca.crt"))
        .with("ssl.certificate.location", &file("admin.crt"))
        .with("ssl.key.location", &file("admin.key"))
}

struct Test<'a> {
    space: &'a Space,
    argo_cd: &'a ArgoCd,
    clients: Clients,
    produced: u32,
}

impl Test<'_> {
    async fn run(&mut self) -> Result<()> {
        strimzi::wait_ready(self.space, &GROWN).await?;
        strimzi::pause(self.space).await?;
        self.track_strimzi().await?;
        let mut objects = self.objects().await?;
        self.check(&objects).await?;

        self.reach("Trial", "Trial").await?;
        self.check(&objects).await?;

        self.reach("Return", "Returned").await?;
        self.remove_from_git("klamm.json").await?;
        strimzi::wait_ready(self.space, &GROWN).await?;
        self.check(&objects).await?;

        self.reach("Finish", "Finished").await?;
        self.check(&objects).await?;

        // Only the keys of Kafka's nodes go with Strimzi, and that of the CA, of which the Cluster has a copy.
        let obsolete = ["Secret/orders-brokers-", "Secret/orders-controllers-", "Secret/orders-cluster-ca/"];
        objects.retain(|object| !obsolete.iter().any(|prefix| object.starts_with(prefix)));
        self.remove_from_git("strimzi.json").await?;
        self.check(&objects).await?;

        self.argo_cd.delete(APPLICATION).await?;
        objects.retain(|object| !object.starts_with("Service/")); // those of the listener belong to the Cluster
        self.check_objects(&objects).await
    }

    /// Puts Strimzi's resources into Git, and copies their tracking label to their objects, as Strimzi does.
    async fn track_strimzi(&self) -> Result<()> {
        let mut resources = strimzi::objects(self.space.name(), &GROWN, &|_| String::new());
        resources.retain(|object| object["apiVersion"] == "kafka.strimzi.io/v1");
        // Argo CD shows a paused Kafka as Progressing, and also a KafkaUser without a status.
        for resource in &mut resources {
            resource["metadata"]["annotations"]["argocd.argoproj.io/ignore-healthcheck"] = json!("true");
        }
        self.commit("strimzi.json", &json!({"apiVersion": "v1", "kind": "List", "items": resources})).await?;

        let label = format!("label {GUARDED} -l strimzi.io/cluster {TRACKING}={APPLICATION}");
        self.space.kubectl(&label, "").await?;

        // Without its owner, the Ingress counts for the Application's health. A controller would give it an address.
        let status = json!({"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}});
        let patch = format!("patch ingress orders-kafka-external-bootstrap --subresource=status -p {status}");
        self.space.kubectl(&patch, "").await?;

        let application = json!({
            "apiVersion": "argoproj.io/v1alpha1",
            "kind": "Application",
            "metadata": {"name": APPLICATION, "finalizers": ["resources-finalizer.argocd.argoproj.io"]},
            "spec": {
                "project": "default",
                "source": {"repoURL": format!("file://{}", self.argo_cd.repository().display()), "path": "."},
                "destination": {"name": "in-cluster", "namespace": self.space.name()},
                "syncPolicy": {"automated": {"prune": true, "selfHeal": true}},
            },
        });
        self.argo_cd.space.apply(&application.to_string()).await.map(drop)
    }

    async fn commit(&self, file: &str, content: &Value) -> Result<()> {
        fs::write(self.argo_cd.repository().join(file), content.to_string())?;
        self.argo_cd.git("add .").await?;
        self.argo_cd.git("commit -m change").await.map(drop)
    }

    async fn remove_from_git(&self, file: &str) -> Result<()> {
        self.argo_cd.git(&format!("rm {file}")).await?;
        self.argo_cd.git("commit -m removal").await?;
        self.argo_cd.wait_healthy(APPLICATION).await
    }

    async fn reach(&self, stage: &str, phase: &str) -> Result<()> {
        let mut manifest = strimzi::cluster(self.space.name(), &GROWN);
        manifest["spec"]["adopt"]["stage"] = json!(stage);
        self.commit("klamm.json", &manifest).await?;

        self.argo_cd.wait_healthy(APPLICATION).await?;
        let cluster = Cluster::existing(self.space).await?;
        cluster.wait_status(phase, |status| status["adoption"] == phase).await.map(drop)
    }

    async fn check(&mut self, objects: &BTreeSet<String>) -> Result<()> {
        self.prune().await?;
        self.check_objects(objects).await?;

        self.clients.wait_until_reachable().await?;
        self.clients.produce("orders", &records(self.produced..self.produced + 10)).await?;
        self.produced += 10;
        ensure!(self.clients.consume("orders").await? == records(0..self.produced), "records are missing");
        Ok(())
    }

    /// Waits for a sync that prunes. A decoy with the tracking label and without protection proves that it does.
    async fn prune(&self) -> Result<()> {
        let metadata = json!({"name": "decoy", "labels": {TRACKING: APPLICATION}});
        self.space
            .apply(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata}).to_string())
            .await?;
        self.argo_cd.git("commit --allow-empty -m sync").await?;
        self.argo_cd.wait_healthy(APPLICATION).await?;

        let is_gone =
            async || Ok(self.space.kubectl("get secret decoy --ignore-not-found", "").await?.is_empty());
        until("Argo CD has pruned the decoy", is_gone).await
    }

    async fn check_objects(&self, expected: &BTreeSet<String>) -> Result<()> {
        let deleted = expected - &self.objects().await?;
        ensure!(!expected.is_empty() && deleted.is_empty(), "these were deleted: {deleted:?}");
        Ok(())
    }

    /// A claim that a pod still mounts shows its deletion only by the timestamp.
    async fn objects(&self) -> Result<BTreeSet<String>> {
        let line = r#"{.kind}/{.metadata.name}/{.metadata.uid}/{.metadata.deletionTimestamp}{"\n"}"#;
        let mut kubectl = tokio::process::Command::new("kubectl");
        kubectl.args(["-n", self.space.name(), "get", GUARDED]);
        kubectl.arg(format!("--output=jsonpath={{range .items[*]}}{line}{{end}}"));

        Ok(inside::output(&mut kubectl).await?.lines().map(str::to_owned).collect())
    }
}
