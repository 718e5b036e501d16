//! The certificate authorities, a password and a user's own certificate are replaced under load. No broker restarts, and clients with the
//! old files see no error.

use std::cell::Cell;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use klamm_e2e::load::{EVENTS, Load};
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Cluster, Space, cluster, inside, operator, scenario};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use serde_json::json;

/// The load logs in with PLAIN, because Debian's kcat cannot use SCRAM. Both check the same credentials.
const RESOURCES: &str = "
apiVersion: klamm.dev/v1alpha1
kind: Cluster
metadata: {name: orders}
spec:
  pools: [{name: brokers, replicas: 3, storage: {size: 1Gi}}]
  listeners:
  - {name: own, port: 9093, tls: {certificateRef: {name: own}}, authentication: {type: plain}}
  - {name: outside, port: 9094, type: nodeport, tls: {enabled: true}, authentication: {type: mtls}}
  authorization: {enabled: true}
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: ann}
spec: {clusterRef: {name: orders}, authentication: {type: plain}, access: [{produce: events, consume: events, group: load}]}
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: bob}
spec: {clusterRef: {name: orders}, authentication: {type: mtls}, access: [{consume: events}]}
";

#[test]
fn rotation_under_load() -> Result<()> {
    scenario("rotation", async |space| {
        operator::install().await?;
        let authority = authority()?;
        issue(space, &authority, "first").await?;
        let cluster = Cluster::apply(space, &format!("{RESOURCES}---{EVENTS}")).await?;
        cluster.wait_in_sync().await?;
        let (ann, bob) = (UserSecret::read(space, "ann").await?, UserSecret::read(space, "bob").await?);
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/events", "").await?;
        ann.clients().wait_until_reachable().await?;
        bob.clients().wait_until_reachable().await?;
        let before = restarts_and_failures(space).await?;
        let (load, began) = (Load::start(&ann.clients(), "events")?, Instant::now());

        issue(space, &authority, "second").await?;
        space.kubectl("annotate kcl orders klamm.dev/renew-certificates=1", "").await?;
        let is_done = Cell::new(false);
        let renewal = async {
            let renewed =
                UserSecret::wait(space, "bob", |new| new.0["user.crt"] != bob.0["user.crt"]).await?;
            cluster.wait_in_sync().await?;
            is_done.set(true);
            anyhow::Ok(renewed)
        };
        let (renewed, handshakes) = tokio::try_join!(renewal, connect_repeatedly(space, &bob, &is_done))?;
        let duration = began.elapsed();
        let served = inside::output(inside::command("openssl").args([
            "s_client",
            "-connect",
            &ann.0["bootstrapServers"],
        ]))
        .await?;
        ensure!(served.replace(' ', "").contains("subject=CN=second"), "{served}");

        space.kubectl("delete secret ann", "").await?;
        let rotated = UserSecret::wait(space, "ann", |new| new.0["password"] != ann.0["password"]).await?;
        // The counters are read before the tools run, which may end in the middle of a handshake.
        let after = restarts_and_failures(space).await?;
        ensure!(after == before, "before: {before:?}, after: {after:?}");
        for secret in [&bob, &renewed] {
            // Each leader answers, so each node port leads to the right broker.
            let offsets = secret.tool("kafka-get-offsets", &["--topic", "events"]).await?;
            ensure!(offsets.lines().count() == 6, "{offsets}");
            ensure!(secret.clients().partitions("events").await? == Some(6));
        }
        let result = load.finish(&renewed.clients()).await?;
        rotated.clients().wait_until_reachable().await?;
        let refusal = ann.tool("kafka-topics", &["--list"]).await;
        ensure!(
            refusal.is_err_and(|error| error.to_string().contains("Authentication failed")),
            "the old password works"
        );
        println!(
            "both authorities renewed after {:.1} s and {handshakes} handshakes; {result:?}",
            duration.as_secs_f64()
        );
        Ok(())
    })
}

/// Connects to the bootstrap servers in turn, and returns the number of handshakes.
async fn connect_repeatedly(space: &Space, secret: &UserSecret, is_done: &Cell<bool>) -> Result<usize> {
    let file = std::env::temp_dir().join(format!("klamm-{}.pem", space.name()));
    std::fs::write(&file, ["user.crt", "user.key", "ca.crt"].map(|key| secret.0[key].as_str()).concat())?;
    let (mut count, mut interval) = (0, tokio::time::interval(Duration::from_millis(100)));
    for address in secret.0["bootstrapServers"].split(',').cycle().take_while(|_| !is_done.get()) {
        interval.tick().await;
        let mut openssl = inside::command("openssl");
        openssl.args(["s_client", "-verify_return_error", "-connect", address]);
        inside::output(openssl.arg("-cert").arg(&file).arg("-CAfile").arg(&file)).await?;
        count += 1;
    }
    std::fs::remove_file(file)?;
    Ok(count)
}

/// Returns uid and restarts of each broker's pod, and its counters of failed handshakes and logins.
async fn restarts_and_failures(space: &Space) -> Result<Vec<String>> {
    let mut all = vec![];
    for (pod, uid) in cluster::pods(space).await? {
        all.push(format!("{uid}: {} restarts", cluster::restarts(&space.api().get(&pod).await?)));
        let path = format!("/api/v1/namespaces/{}/pods/{pod}:9644/proxy/metrics", space.name());
        let metrics = space.kubectl(&format!("get --raw {path}"), "").await?;
        for name in ["klamm_tls_handshakes_failed", "klamm_failed_authentications"] {
            ensure!(metrics.contains(name), "the metric {name} is missing");
            all.extend(
                metrics.lines().filter(|line| line.starts_with(name)).map(|line| format!("{pod} {line}")),
            );
        }
    }
    all.sort();
    Ok(all)
}

fn authority() -> Result<CertifiedIssuer<'static, KeyPair>> {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    Ok(CertifiedIssuer::self_signed(params, KeyPair::generate()?)?)
}

/// Writes the Secret `own` as cert-manager does.
async fn issue(space: &Space, authority: &CertifiedIssuer<'_, KeyPair>, name: &str) -> Result<()> {
    let (mut params, key) =
        (CertificateParams::new([format!("*.{}.svc", space.name())])?, KeyPair::generate()?);
    params.distinguished_name.push(DnType::CommonName, name);
    let certificate = params.signed_by(&key, authority)?.pem();
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "own"}, "type": "kubernetes.io/tls",
        "stringData": {"tls.crt": certificate, "tls.key": key.serialize_pem(), "ca.crt": authority.pem()},
    });
    space.apply(&secret.to_string()).await.map(drop)
}
