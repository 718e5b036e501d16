//! The Application in `manifests/gitops`: sync waves, a second sync, a second field manager, reverted commits, and the deletion.

use anyhow::{Context, Result, ensure};
use klamm_e2e::argocd::{Application, Commit, WAVE, render};
use klamm_e2e::clients::records;
use klamm_e2e::shop::{check_records, clients};
use klamm_e2e::{Space, documents, operator, scenario};
use kube::ResourceExt;
use serde_json::{Value, json};

const CLUSTER: &str = "Cluster/staging-orders";
const TOPIC: &str = "Topic/staging-payments";
const USER: &str = "User/staging-checkout";

#[test]
fn syncs_and_reverts() -> Result<()> {
    scenario("gitops", async |space| {
        let operators = operator::install().await?;
        let objects = Vec::from_iter(render(space, "klamm-operator").await?.into_values());
        operators.kubectl("apply --server-side --dry-run=server -f -", &documents::list(&objects)).await?;

        let (mut application, good) = (Application::new(space), render(space, "shop-staging").await?);
        application.sync(&good).await?;
        clients(space).await?.produce("payments", &records(0..1)).await?;

        let before = versions(space).await?;
        application.sync(&good).await?;
        ensure!(versions(space).await? == before, "a second sync has changed some of {before}");
        for (title, object) in good.iter().filter(|(title, _)| !title.starts_with("Deployment")) {
            ensure!(spec(space, title).await? == object.data["spec"], "{title} would be OutOfSync");
        }
        second_manager(space, &mut application, &good).await?;
        reverts(space, &mut application, &good).await
    })
}

/// Another manager sets and removes fields beside those in git, without a conflict.
async fn second_manager(space: &Space, application: &mut Application<'_>, good: &Commit) -> Result<()> {
    let commit = with(good, TOPIC, "config", json!({"retention.ms": 3_600_000}));
    application.sync(&commit).await?;
    for (title, fields, pointer) in [
        (
            CLUSTER,
            json!({"pools": [{"name": "brokers", "storage": {"onDelete": "Retain"}}]}),
            "/pools/0/storage/onDelete",
        ),
        (TOPIC, json!({"config": {"segment.ms": 600_000}}), "/config/segment.ms"),
        (USER, json!({"quotas": {"producerByteRate": 1_000_000}}), "/quotas/producerByteRate"),
    ] {
        let apply = async |content: Value| {
            let object = serde_json::to_string(&commit[title].clone().data(content))?;
            space.kubectl("apply --server-side --field-manager=platform -f -", &object).await
        };
        apply(json!({ "spec": fields })).await?;
        application.sync(&commit).await?;
        ensure!(
            spec(space, title).await?.pointer(pointer) == fields.pointer(pointer),
            "{title} has lost {pointer}"
        );
        apply(json!({})).await?;
        let remaining = spec(space, title).await?;
        ensure!(remaining == commit[title].data["spec"], "{title} has the spec {remaining}");
    }
    Ok(())
}

/// After each revert the Application is healthy, and a client can produce.
async fn reverts(space: &Space, application: &mut Application<'_>, good: &Commit) -> Result<()> {
    let without = |removed: &str| good.clone().into_iter().filter(|(title, _)| title != removed).collect();
    let commits = [
        (with(good, CLUSTER, "config", json!({"log.retention.msec": 1})), Some("InvalidConfig")),
        (with(good, TOPIC, "config", json!({"retention.ms": "long"})), Some("InvalidConfig")),
        (with(good, TOPIC, "config", json!({"max.message.bytes": 1})), None),
        (with(good, TOPIC, "partitions", json!(20_000)), Some("POLICY_VIOLATION")),
        (with(good, TOPIC, "partitions", json!(6)), None),
        (with(good, TOPIC, "replicas", json!(5)), None),
        (with(good, TOPIC, "topicName", json!("other")), Some("never changes")),
        (with(good, USER, "access", json!([])), None),
        (with(good, USER, "authentication", json!({"type": "plain"})), Some("NoListener")),
        (without(TOPIC), None),
        (without(USER), None),
    ];
    for (number, (commit, expected)) in (1..).zip(&commits) {
        let error = application.sync(commit).await.err().map(|error| format!("{error:#}"));
        let is_expected =
            expected.map_or(error.is_none(), |text| error.as_ref().is_some_and(|error| error.contains(text)));
        ensure!(is_expected, "commit {number} has the error {error:?}, not {expected:?}");
        application
            .sync_with_retries(good)
            .await
            .with_context(|| format!("the revert of commit {number}"))?;
        clients(space).await?.produce("payments", &records(number..number + 1)).await?;
    }
    check_records(space, commits.len() as u32 + 1).await
}

#[test]
fn application_life_cycle() -> Result<()> {
    for topic_wave in ["0", "1"] {
        scenario("application", async |space| {
            operator::install().await?;
            let mut commit = with(&render(space, "shop-staging").await?, TOPIC, "onDelete", json!("Delete"));
            commit
                .get_mut(TOPIC)
                .context("no Topic")?
                .annotations_mut()
                .insert(WAVE.into(), topic_wave.into());
            let mut application = Application::new(space);
            application.sync(&commit).await?;
            clients(space).await?.produce("payments", &records(0..10)).await?;

            let broker = async || {
                space.kubectl("get pod staging-orders-brokers-0 -o jsonpath={.metadata.uid}", "").await
            };
            let before = broker().await?;
            application
                .sync(&with(&commit, CLUSTER, "config", json!({"auto.create.topics.enable": true})))
                .await?;
            ensure!(broker().await? != before, "the wave did not wait for the restart of the broker");

            application.delete().await?;
            Application::new(space).sync_with_retries(&commit).await?;
            check_records(space, 10).await
        })?;
    }
    Ok(())
}

/// Returns a commit that sets one field of a spec.
fn with(parent: &Commit, title: &str, field: &str, value: Value) -> Commit {
    let mut commit = parent.clone();
    commit.get_mut(title).expect("the example has the object").data["spec"][field] = value;
    commit
}

async fn spec(space: &Space, title: &str) -> Result<Value> {
    Ok(serde_json::from_str(&space.kubectl(&format!("get {title} -o jsonpath={{.spec}}"), "").await?)?)
}

/// Returns the generations of the objects whose status changes by itself, and the versions of the others.
async fn versions(space: &Space) -> Result<String> {
    let columns = "-o custom-columns=NAME:.metadata.name,UID:.metadata.uid,VERSION:.metadata";
    let generations = space.kubectl(&format!("get kcl,sts,pods {columns}.generation"), "").await?;
    Ok(generations
        + &space.kubectl(&format!("get ktp,kus,secrets,services {columns}.resourceVersion"), "").await?)
}
