//! An issuer of cert-manager signs the authorities of a Cluster. The CRDs are cert-manager's own. Its controller is not
//! published as a Go module, so the test answers the CertificateRequests.

use anyhow::{Context, Result, ensure};
use k8s_openapi::ByteString;
use klamm_e2e::{Cluster, Space, cluster, documents, operator, poll, scenario};
use kube::ResourceExt;
use kube::api::{DynamicObject, Patch, PatchParams};
use rcgen::{BasicConstraints, CertificateSigningRequestParams, IsCa, KeyIdMethod};
use serde_json::{Value, json};

use crate::own_authority::{Company, check_clients, create_authority};

#[test]
fn the_issuer_signs_both_authorities() -> Result<()> {
    scenario("cert-manager", async |space| {
        operator::install().await?;
        let source = std::env::var("KLAMM_E2E_CERT_MANAGER").context("run `cargo xtask e2e cert_manager`")?;
        space.kubectl(&format!("apply --server-side -f {source}/deploy/crds"), "").await?;
        space.kubectl(&format!("wait --for=condition=Established -f {source}/deploy/crds"), "").await?;
        let company = create_authority(space, "company").await?;
        let cluster =
            Cluster::apply(space, &documents::file("manifests/examples/cert-manager.yaml")?).await?;

        answer(space, |_| Ok(json!({"conditions": [condition("Denied", "a policy forbids it")]}))).await?;
        let status = cluster.wait_reason("InvalidCertificate").await?;
        ensure!(status.to_string().contains("a policy forbids it"), "{status}");
        space.kubectl("delete certificaterequests --all", "").await?;
        answer(space, |request| sign(request, &company)).await?;
        cluster.wait_in_sync().await?;
        let (pods, running) = (cluster::pods(space).await?, check_clients(space, &company).await?);

        space.kubectl("annotate kcl/orders klamm.dev/renew-certificates=1", "").await?;
        answer(space, |request| sign(request, &company)).await?;
        let is_renewed =
            async || Ok(check_clients(space, &company).await?.0["user.key"] != running.0["user.key"]);
        poll::until("the User has a certificate of the new authority", is_renewed).await?;
        cluster.wait_in_sync().await?;
        running.clients().produce("payments", &["with the old Secret".to_owned()]).await?;
        ensure!(cluster::pods(space).await? == pods, "brokers were restarted");
        let left = space.kubectl("get certificaterequests -o name", "").await?;
        ensure!(left.is_empty(), "{left}");
        Ok(())
    })
}

/// Waits for the requests of both authorities, and gives each its status.
async fn answer(space: &Space, status: impl Fn(&DynamicObject) -> Result<Value>) -> Result<()> {
    let (api, mut count) = (space.dynamic("cert-manager.io/v1", "CertificateRequest").await?, 0);
    poll::until("two requests are answered", async || {
        for request in api.list(&Default::default()).await?.iter().filter(|one| one.data["status"].is_null())
        {
            let patch = Patch::Merge(json!({"status": status(request)?}));
            api.patch_status(&request.name_any(), &PatchParams::default(), &patch).await?;
            count += 1;
        }
        Ok(count == 2)
    })
    .await
}

fn sign(request: &DynamicObject, company: &Company) -> Result<Value> {
    let spec = &request.data["spec"];
    ensure!(spec["isCA"] == true && spec["issuerRef"]["name"] == "company", "{spec}");
    let ByteString(text) = serde_json::from_value(spec["request"].clone())?;
    let mut request = CertificateSigningRequestParams::from_pem(&String::from_utf8(text)?)?;
    request.params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    // Go computes other key identifiers than the operator.
    request.params.key_identifier_method = KeyIdMethod::Sha512;
    let [certificate, root] =
        [request.signed_by(company)?.pem(), company.pem()].map(|text| ByteString(text.into()));
    Ok(json!({"certificate": certificate, "ca": root, "conditions": [condition("Ready", "issued")]}))
}

fn condition(kind: &str, message: &str) -> Value {
    json!({"type": kind, "status": "True", "reason": "Test", "message": message})
}
