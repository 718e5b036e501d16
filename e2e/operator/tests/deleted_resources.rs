//! A renamed or recreated resource takes neither records nor passwords from running applications.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use klamm_e2e::clients::records;
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Cluster, Space, cluster, documents, operator, poll, scenario};

fn resource(kind: &str, name: &str, fields: &str) -> String {
    let spec = format!("{{clusterRef: {{name: orders}}, {fields}}}");
    format!("---\napiVersion: klamm.dev/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}}}\nspec: {spec}\n")
}

async fn events(space: &Space, reason: &str) -> Result<String> {
    space.kubectl(&format!("get events --field-selector reason={reason} -o jsonpath={{..message}}"), "").await
}

#[test]
fn a_topic_in_use_is_kept_and_an_unused_one_is_deleted_as_announced() -> Result<()> {
    scenario("topics-in-use", async |space| {
        operator::install().await?;
        let clients = Cluster::apply(space, &cluster::yaml("Delete")).await?.clients().await?;
        space.apply(&(resource("Topic", "busy", "") + &resource("Topic", "unused", ""))).await?;
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/busy ktp/unused", "").await?;
        clients.produce("unused", &records(0..1)).await?;

        let listed = async |field: &str| {
            space.kubectl(&format!("get kcl orders -o jsonpath={{.status.deletions[*].{field}}}"), "").await
        };
        space.kubectl("delete ktp busy unused", "").await?;
        poll::until("both deletions are listed", async || Ok(listed("time").await?.split(' ').count() == 2))
            .await?;
        let announced = events(space, "TopicDeletionScheduled").await?;
        ensure!(announced.contains("busy") && announced.contains("unused"), "{announced}");

        let deadline = Instant::now() + Duration::from_secs(300);
        while !listed("time").await?.is_empty() {
            ensure!(Instant::now() < deadline, "the wait does not end: {}", listed("message").await?);
            clients.produce("busy", &records(0..1)).await?;
            tokio::time::sleep(Duration::from_secs(3)).await;
        }
        ensure!(listed("name").await? == "busy" && listed("message").await?.contains("used by producers"));
        clients.wait_partitions("unused", None).await?;
        ensure!(clients.partitions("busy").await? == Some(1));
        ensure!(events(space, "TopicsDeleted").await?.starts_with("unused: "));

        space.apply(&resource("Topic", "renamed", "topicName: busy")).await?;
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/renamed", "").await?;
        poll::until("the list is empty", async || Ok(listed("name").await?.is_empty())).await
    })
}

#[test]
fn clients_that_move_no_records_keep_their_topics() -> Result<()> {
    scenario("silent-clients", async |space| {
        operator::install().await?;
        let secure = documents::file("manifests/examples/secure.yaml")?;
        Cluster::apply(space, secure.split("---").next().unwrap_or_default()).await?.wait_ready().await?;

        let topics = ["crashed", "denied", "quiet", "unused"];
        let mut objects = String::from_iter(topics.map(|name| resource("Topic", name, "")));
        objects += &resource("User", "reader", "access: [{consume: quiet}]");
        objects += &resource("User", "removed", "access: [{produce: crashed}]");
        space.apply(&objects).await?;
        space.kubectl("wait --for=condition=Ready --timeout=120s ktp --all", "").await?;
        let reader = UserSecret::read(space, "reader").await?;
        let removed = UserSecret::read(space, "removed").await?;
        poll::until("the producer works", async || Ok(removed.klamm("produce crashed", "a").await.is_ok()))
            .await?;

        let listed = async |field: &str| {
            space.kubectl(&format!("get kcl orders -o jsonpath={{.status.deletions[*].{field}}}"), "").await
        };
        let wait = async {
            space.kubectl("delete ktp --all", "").await?;
            space.kubectl("delete kus removed", "").await?;
            removed.wait_refused("topics list", "authentic").await?;
            poll::until("all deletions are listed", async || {
                Ok(listed("time").await?.split(' ').count() == 4)
            })
            .await?;

            let deadline = Instant::now() + Duration::from_secs(300);
            while !listed("time").await?.is_empty() {
                ensure!(Instant::now() < deadline, "the wait does not end: {}", listed("message").await?);
                reader.wait_refused("produce denied", "authoriz").await?;
                tokio::time::sleep(Duration::from_secs(10)).await;
            }
            Ok(())
        };
        // A client program of the tests has two minutes.
        let read = async {
            let _ = reader.klamm("consume quiet", "").await;
            reader.klamm("consume quiet", "").await
        };
        tokio::select! {
            ended = read => bail!("the reader has ended: {ended:?}"),
            waited = wait => waited?,
        }

        let names = listed("name").await?;
        let messages = listed("message").await?;
        ensure!(names == "crashed denied quiet", "{names}: {messages}");
        ensure!(messages.matches("wait for records or are denied").count() == 2, "{messages}");
        ensure!(messages.matches("may have stopped only because").count() == 1, "{messages}");
        ensure!(events(space, "TopicsDeleted").await?.starts_with("unused: "));
        Ok(())
    })
}

#[test]
fn a_recreated_or_renamed_user_keeps_its_password() -> Result<()> {
    scenario("recreated-user", async |space| {
        operator::install().await?;
        Cluster::apply(space, &documents::file("manifests/examples/secure.yaml")?)
            .await?
            .wait_ready()
            .await?;
        let user = |name: &str| resource("User", name, "username: app");
        space.apply(&user("app")).await?;
        let first = UserSecret::read(space, "app").await?;

        for cascade in ["background", "foreground"] {
            space.kubectl(&format!("replace --force --cascade={cascade} -f -"), &user("app")).await?;
            ensure!(UserSecret::read(space, "app").await?.0 == first.0, "{cascade}");
        }

        space.apply(&user("renamed")).await?;
        space.kubectl("delete kus app", "").await?;
        ensure!(UserSecret::read(space, "renamed").await?.0 == first.0);
        first.tool("kafka-topics", &["--list"]).await?;
        ensure!(events(space, "PasswordKept").await?.contains("kubectl delete secret renamed"));

        space.kubectl("delete secret renamed", "").await?;
        UserSecret::wait(space, "renamed", |secret| secret.0["password"] != first.0["password"])
            .await
            .map(drop)
    })
}
