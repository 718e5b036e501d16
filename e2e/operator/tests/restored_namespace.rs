//! "A restored namespace" of docs/guides/recovery.md.

use std::time::Duration;

use anyhow::{Result, ensure};
use k8s_openapi::api::core::v1::Namespace;
use klamm_e2e::backup::Backup;
use klamm_e2e::clients::records;
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Clients, Cluster, Space, cluster, operator, poll, scenario};
use kube::Api;

const OBJECTS: &str = "
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata: {name: orders}
spec:
  pools: [{name: brokers, replicas: 3, storage: {size: 1Gi}}]
  listeners: [{name: secure, port: 9093, tls: {enabled: true}, authentication: {type: plain}}]
  authorization: {enabled: true}
---
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: payments}
spec: {clusterRef: {name: orders}, partitions: 3}
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: checkout}
spec:
  clusterRef: {name: orders}
  authentication: {type: plain}
  access: [{produce: payments, consume: payments, group: checkout}]
";

#[test]
fn beside_its_original() -> Result<()> {
    scenario("copy", async |copy| {
        let space = Space::fresh("original").await?;
        let outcome = async {
            let original = Original::fill(&space).await?;
            original.restore(copy).await?;
            let read = original.secret.clients().consume("payments").await?;
            ensure!(sorted(read) == sorted(records(0..200)), "the copy has changed the original");
            // The original's controller refuses the brokers of the copy only after they have joined its quorum.
            let logs = space.kubectl("logs -l klamm.dev/cluster=orders --tail=-1", "").await?;
            ensure!(
                !logs.contains("registration of a broker was refused"),
                "the copy has reached it: {logs}"
            );
            Ok(())
        };
        outcome.await.and(space.remove().await)
    })
}

#[test]
fn after_its_loss_elsewhere() -> Result<()> {
    scenario("elsewhere", async |other| {
        let space = Space::fresh("original").await?;
        let original = Original::fill(&space).await;
        lose(&space).await?;
        original?.restore(other).await
    })
}

#[test]
fn after_its_loss_in_place() -> Result<()> {
    scenario("in-place", async |space| {
        let original = Original::fill(space).await?;
        lose(space).await?;
        space.kubectl(&format!("create namespace {}", space.name()), "").await?;
        original.restore(space).await
    })
}

/// A Cluster with 200 records, of which the group `checkout` has read 100.
struct Original {
    id: String,
    secret: UserSecret,
    backup: Backup,
}

impl Original {
    async fn fill(space: &Space) -> Result<Self> {
        operator::install().await?;
        let cluster = Cluster::apply(space, OBJECTS).await?;
        cluster.wait_in_sync().await?;
        let secret = UserSecret::read(space, "checkout").await?;
        let clients = connect(space, &secret).await?;
        clients.produce("payments", &records(0..100)).await?;
        ensure!(clients.consume_as("checkout", "payments").await?.len() == 100);
        clients.produce("payments", &records(100..200)).await?;
        Ok(Self { id: cluster.id().await?, secret, backup: Backup::take(space).await? })
    }

    /// Restores the backup, and checks the Cluster there. That adds 100 records.
    async fn restore(&self, space: &Space) -> Result<()> {
        self.backup.restore(space).await?;
        let cluster = Cluster::existing(space).await?;
        cluster.wait_ready().await?;
        // The guide lets clients start now, with the address in their Secret.
        let address = format!("orders-bootstrap.{}.svc:9093", space.name());
        let secret = UserSecret::wait(space, "checkout", |one| one.0["bootstrapServers"] == address).await?;
        for key in ["password", "ca.crt"] {
            ensure!(secret.0[key] == self.secret.0[key], "{key} has changed");
        }
        let clients = connect(space, &secret).await?;
        clients.produce("payments", &records(200..300)).await?;
        ensure!(cluster.id().await? == self.id, "the cluster id has changed");
        cluster.wait_in_sync().await?;
        ensure!(sorted(clients.consume("payments").await?) == sorted(records(0..300)));
        ensure!(sorted(clients.consume_as("checkout", "payments").await?) == sorted(records(100..300)));
        Ok(())
    }
}

async fn connect(space: &Space, secret: &UserSecret) -> Result<Clients> {
    space.kubectl("wait --for=condition=Ready --timeout=110s ktp/payments", "").await?;
    let clients = secret.clients();
    clients.wait_until_reachable().await?;
    Ok(clients)
}

async fn lose(space: &Space) -> Result<()> {
    // With pods in it, Kubernetes would look at the namespace again only after half of their grace period.
    space.kubectl("delete kcl/orders --cascade=foreground", "").await?;
    poll::until("the pods have ended", async || Ok(cluster::pods(space).await?.is_empty())).await?;
    space.remove().await?;
    let namespaces: Api<Namespace> = Api::all(space.client().clone());
    space
        .wait(&namespaces, space.name(), "gone", Duration::from_secs(300), |one| one.is_none())
        .await
        .map(drop)
}

fn sorted(mut records: Vec<String>) -> Vec<String> {
    records.sort();
    records
}
