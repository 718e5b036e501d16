//! manifests/examples/registry.yaml: the registry is turned on for a running Cluster, and a User's Secret opens it.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Cluster, documents, inside, operator, scenario};

const WITHIN: Duration = Duration::from_secs(120);

#[test]
fn a_user_registers_the_schemas_of_its_topic() -> Result<()> {
    scenario("registry", async |space| {
        operator::install().await?;
        let example =
            documents::file("manifests/examples/registry.yaml")?.replace("replicas: 3", "replicas: 1");
        let cluster = Cluster::apply(space, &example.replace("  registry: {}\n", "")).await?;
        cluster.wait_ready().await?;
        ensure!(!UserSecret::read(space, "checkout").await?.0.contains_key("schema.registry.url"));

        space.apply(&example).await?;
        let status = cluster.wait_status("a registry", |status| status["registry"].is_object()).await?;
        let user = UserSecret::wait(space, "checkout", |secret| secret.0.contains_key("schema.registry.url"))
            .await?;
        ensure!(status["registry"]["url"] == user.0["schema.registry.url"], "{status}");
        register(&user, "payments-value", r#""id":1"#).await?;
        register(&user, "salaries-value", r#""error_code":40301"#).await?;

        cluster.wait_ready().await?;
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/payments", "").await?;
        // The Secret's client.properties lead `klamm` to the registry, with TLS and the password.
        user.klamm("produce payments --schema", "7\n").await?;
        let subjects = user.klamm("schemas list", "").await?;
        ensure!(subjects.contains("payments-value"), "{subjects}");
        let refused = user.klamm("produce payments --raw", "paid\n").await;
        ensure!(
            refused.as_ref().is_err_and(|error| error.to_string().contains("INVALID_RECORD")),
            "{refused:?}"
        );
        Ok(())
    })
}

/// Repeats the request until its answer has this text: the broker is restarted meanwhile.
async fn register(user: &UserSecret, subject: &str, expected: &str) -> Result<()> {
    let (url, began) =
        (format!("{}/subjects/{subject}/versions", user.0["schema.registry.url"]), Instant::now());
    loop {
        let mut curl = inside::command("curl");
        curl.args(["-sS", "--noproxy", "*", "--max-time", "30", "--cacert", "/dev/stdin", "--user"]);
        curl.args([&user.0["basic.auth.user.info"], "--data", r#"{"schema": "\"int\""}"#, &url]);
        let answer = inside::output_with_input(&mut curl, &user.0["schema.registry.ca.crt"]).await;
        if answer.as_ref().is_ok_and(|text| text.contains(expected)) {
            return Ok(());
        }
        ensure!(began.elapsed() < WITHIN, "{url}: {answer:?}");
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}
