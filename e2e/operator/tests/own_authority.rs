//! All certificates of a Cluster lead to the user's own CA, which can change without a restart.

use anyhow::{Result, ensure};
use klamm_e2e::clients::records;
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Cluster, Space, cluster, documents, operator, poll, scenario};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use serde_json::json;

pub type Company = CertifiedIssuer<'static, KeyPair>;

#[test]
fn clients_need_only_the_companys_root() -> Result<()> {
    scenario("own-ca", async |space| {
        operator::install().await?;
        let first = create_authority(space, "first").await?;
        let cluster = Cluster::apply(space, &documents::file("manifests/examples/own-ca.yaml")?).await?;
        cluster.wait_in_sync().await?;
        let (pods, running) = (cluster::pods(space).await?, check_clients(space, &first).await?);

        let second = create_authority(space, "second").await?;
        check_clients(space, &second).await?;
        cluster.wait_in_sync().await?;
        running.clients().produce("payments", &records(0..1)).await?;
        ensure!(cluster::pods(space).await? == pods, "brokers were restarted");
        Ok(())
    })
}

/// Writes a new CA into the Secret that the examples name.
pub async fn create_authority(space: &Space, name: &str) -> Result<Company> {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, name);
    let company = CertifiedIssuer::self_signed(params, KeyPair::generate()?)?;
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": "company-ca"}, "type": "kubernetes.io/tls",
        "stringData": {"tls.crt": company.pem(), "tls.key": company.key().serialize_pem()},
    });
    space.apply(&secret.to_string()).await?;
    Ok(company)
}

/// Checks that librdkafka works with the company's root alone, and with the whole Secret.
pub async fn check_clients(space: &Space, company: &Company) -> Result<UserSecret> {
    let root = company.pem();
    let has_chain = |secret: &UserSecret| {
        secret.0["ca.crt"].contains(&root) && secret.0["user.crt"].matches("BEGIN CERTIFICATE").count() == 2
    };
    let secret = UserSecret::wait(space, "checkout", has_chain).await?;
    space.kubectl("wait --for=condition=Ready --timeout=60s ktp/payments", "").await?;
    for trusted in [root, secret.0["ca.crt"].clone()] {
        let mut only = UserSecret(secret.0.clone());
        only.0.insert("ca.crt".to_owned(), trusted);
        let clients = only.clients();
        clients.wait_until_reachable().await?;
        // The second broker may load its certificate later than the first.
        poll::until("a record is written", async || {
            Ok(clients.produce("payments", &records(0..1)).await.is_ok())
        })
        .await?;
    }
    Ok(secret)
}
