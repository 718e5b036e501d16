//! The example of docs/guides/users.md: a pod uses the Secrets of Users, and each User has only its own permissions.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Cluster, Space, cluster, documents, operator, scenario};

const WITHIN: Duration = Duration::from_secs(60);
const AS_BILLING: &str = "--command-config /billing/client.properties";

const OTHERS: &str = "
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: orders-ca}
spec: {clusterRef: {name: orders}}
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: second}
spec: {clusterRef: {name: orders}, username: checkout}
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: auditor}
spec:
  clusterRef: {name: orders}
  authentication: {type: scram-sha-512, passwordSecretRef: {name: passwords, key: auditor}}
  acls: [{resource: cluster, operations: [Describe, DescribeConfigs]}]
---
apiVersion: v1
kind: Secret
metadata: {name: passwords}
stringData: {auditor: 'a \"long\" pass\\wörd'}
";

#[test]
fn users_have_their_own_secrets_and_permissions() -> Result<()> {
    scenario("users", async |space| {
        let operator = operator::install().await?;
        Cluster::apply(space, &documents::file("manifests/examples/secure.yaml")?)
            .await?
            .wait_ready()
            .await?;
        let checkout = UserSecret::read(space, "checkout").await?;
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/payments kus/billing", "").await?;
        cluster::wait_pod_restarted(space, "client", 0).await?;
        space.kubectl("exec -i client -- klamm produce payments", "paid\n").await?;
        for user in ["--command-config /checkout/client.properties", AS_BILLING] {
            let read = space
                .kubectl(&format!("exec client -- klamm consume payments -f --max 1 {user}"), "")
                .await?;
            ensure!(read == "paid\n", "{read}");
        }
        wait_refused(space, &format!("produce payments {AS_BILLING}"), "authoriz").await?;

        space.apply(OTHERS).await?;
        let conflict = "--for=jsonpath={.status.conditions[?(@.type==\"Stalled\")].reason}=NameConflict";
        space.kubectl(&format!("wait {conflict} --timeout=60s kus/orders-ca kus/second"), "").await?;
        let auditor = UserSecret::read(space, "auditor").await?;
        let describe =
            async || auditor.tool("kafka-configs", &["--describe", "--entity-type", "users"]).await;
        let users = describe().await?;
        ensure!(
            users.contains("'billing' are consumer_byte_rate") && !users.contains("orders-ca"),
            "{users}"
        );

        space.kubectl("delete kus billing second orders-ca", "").await?;
        wait_refused(space, &format!("topics list {AS_BILLING}"), "authentic").await?;
        let left = describe().await? + &auditor.tool("kafka-acls", &["--list"]).await?;
        ensure!(!left.contains("billing") && left.contains("User:checkout"), "{left}");

        let output = space.kubectl("get klamm,events,configmaps -o yaml", "").await?
            + &space.kubectl("logs -l klamm.dev/cluster=orders --tail=-1", "").await?
            + &operator.kubectl("logs deployment/klamm-operator", "").await?;
        for secret in [checkout.0["password"].as_str(), "wörd", "PRIVATE KEY"] {
            ensure!(!output.contains(secret), "a status, an Event or a log contains {secret}");
        }
        Ok(())
    })
}

/// Repeats a command in the pod until it fails with this text.
async fn wait_refused(space: &Space, command: &str, text: &str) -> Result<()> {
    let began = Instant::now();
    loop {
        let outcome = space.kubectl(&format!("exec -i client -- klamm {command}"), "refused\n").await;
        if outcome.as_ref().is_err_and(|error| error.to_string().to_lowercase().contains(text)) {
            return Ok(());
        }
        ensure!(began.elapsed() < WITHIN, "klamm {command}: {outcome:?}");
    }
}
