//! The example of docs/guides/tenants.md: two teams share a Cluster, and neither gets the other's topics or rights.

use anyhow::{Result, ensure};
use klamm_e2e::clients::records;
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Cluster, Space, documents, inside, operator, poll, scenario};

const REASON: &str = "--for=jsonpath={.status.conditions[?(@.type==\"Stalled\")].reason}";

/// Each object asks for something of the shop.
const FOREIGN: &str = "
apiVersion: klamm.dev/v1alpha1
kind: Topic
metadata: {name: shop.carts}
spec: {clusterRef: {name: orders, namespace: kafka}, partitions: 5, onDelete: Delete}
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: shop.app}
spec: {clusterRef: {name: orders, namespace: kafka}}
---
apiVersion: klamm.dev/v1alpha1
kind: User
metadata: {name: billing.reader}
spec: {clusterRef: {name: orders, namespace: kafka}, access: [{consume: shop.carts}]}
";

#[test]
fn tenants_stay_within_their_prefixes() -> Result<()> {
    scenario("tenants", async |space| {
        for name in ["kafka", "team-shop", "team-billing"] {
            space.sibling(name).await?;
        }
        operator::install().await?;
        space.apply(&documents::file("manifests/examples/tenants.yaml")?).await?;
        check(space).await
    })
}

async fn check(stranger: &Space) -> Result<()> {
    let (kafka, shop) = (Space::existing("kafka").await?, Space::existing("team-shop").await?);
    let billing = Space::existing("team-billing").await?;
    let cluster = Cluster::apply(&kafka, "").await?;
    cluster.wait_ready().await?;
    let app = UserSecret::read(&shop, "app").await?;
    for team in [&shop, &billing] {
        team.kubectl("wait --for=condition=Ready --timeout=120s ktp,kus,ksc --all", "").await?;
    }
    let first = records(0..1).concat();
    poll::until("the shop writes", async || Ok(app.klamm("produce shop.carts --raw", &first).await.is_ok()))
        .await?;
    let other = UserSecret::read(&billing, "app").await?;
    other.wait_refused("produce shop.carts", "authoriz").await?;

    for space in [&billing, stranger] {
        space.apply(FOREIGN).await?;
        let objects = "ktp/shop.carts kus/shop.app kus/billing.reader";
        space.kubectl(&format!("wait {REASON}=NotPermitted --timeout=120s {objects}"), "").await?;
        space.kubectl(&format!("delete {objects}"), "").await?;
    }
    let partitions = shop.kubectl("get ktp/shop.carts -o jsonpath={.status.partitions}", "").await?;
    ensure!(partitions == "1", "another namespace has changed the topic");

    check_plan(&shop).await?;
    check_references(&kafka, &shop).await?;

    let tenants = |all: &str| format!("patch kcl/orders --type=merge -p {{\"spec\":{{\"tenants\":{all}}}}}");
    let before = kafka.kubectl("get kcl/orders -o jsonpath={.spec.tenants}", "").await?;
    kafka.kubectl(&tenants("null"), "").await?;
    app.wait_refused("topics list", "authentic").await?;
    shop.kubectl(&format!("wait {REASON}=NotPermitted --timeout=120s ktp,kus --all"), "").await?;
    kafka.kubectl(&tenants(&before), "").await?;
    let read = async || {
        Ok(app.klamm("consume shop.carts -f --max 1", "").await.is_ok_and(|all| all.trim() == first))
    };
    poll::until("the old Secret reads the old record", read).await
}

/// `klamm plan` checks a Schema for a user who has rights only in the team's namespace.
async fn check_plan(shop: &Space) -> Result<()> {
    shop.kubectl("create role schemas --verb=get,list --resource=schemas.klamm.dev", "").await?;
    shop.kubectl("create rolebinding schemas --role=schemas --user=developer", "").await?;
    let mut config: serde_json::Value =
        serde_json::from_str(&shop.kubectl("config view --flatten --minify -o json", "").await?)?;
    config["users"][0]["user"]["as"] = "developer".into();
    let file = std::env::temp_dir().join(format!("klamm-developer-{}.kubeconfig", std::process::id()));
    std::fs::write(&file, config.to_string())?;

    let example = documents::file("manifests/examples/tenants.yaml")?;
    let schema = example.split("---").find(|object| object.contains("kind: Schema")).unwrap_or_default();
    let plan = async |field: &str| {
        let mut klamm = tokio::process::Command::new(klamm_e2e::command_line()?);
        klamm.args(["plan", "-f", "-", "--kubeconfig"]).arg(&file);
        inside::output_with_input(&mut klamm, &schema.replace("}]}", &format!("}}{field}]}}"))).await
    };
    let unchanged = plan("").await;
    let compatible = plan(r#", {"name": "note", "type": "string", "default": ""}"#).await;
    let incompatible = plan(r#", {"name": "note", "type": "string"}"#).await;
    std::fs::remove_file(&file)?;

    ensure!(unchanged?.contains("No subject changes"));
    let compatible = compatible?;
    ensure!(compatible.contains("version 2") && compatible.contains("only with its applied"), "{compatible}");
    ensure!(incompatible.is_err_and(|error| format!("{error:#}").contains("the operator would refuse")));
    Ok(())
}

/// A reference can be corrected until it takes effect, and a default can be written out and left out again.
async fn check_references(kafka: &Space, shop: &Space) -> Result<()> {
    let apply = async |space: &Space, kind: &str, reference: &str, fields: &str| {
        let spec = format!("{{clusterRef: {{{reference}}}, {fields}}}");
        let head = format!("apiVersion: klamm.dev/v1alpha1, kind: {kind}, metadata: {{name: shop.typo}}");
        space.apply(&format!("{{{head}, spec: {spec}}}")).await
    };
    let absent = "--for=jsonpath={.status.conditions[?(@.type==\"Ready\")].reason}=ClusterAbsent";
    let right = "name: orders, namespace: kafka";

    for (kind, fields) in [("Schema", "schema: x"), ("Connector", "class: A, worker: Java"), ("Topic", "")] {
        apply(shop, kind, "name: orders", fields).await?;
        shop.kubectl(&format!("wait {absent} --timeout=120s {kind}/shop.typo"), "").await?;
        apply(shop, kind, right, fields).await?;
    }
    shop.kubectl("delete connector/shop.typo schema/shop.typo", "").await?;
    shop.kubectl("wait --for=condition=Ready --timeout=120s ktp/shop.typo", "").await?;

    for wrong in ["name: orders", "name: others, namespace: kafka"] {
        let error = apply(shop, "Topic", wrong, "").await.err().map(|error| format!("{error:#}"));
        ensure!(
            error.as_ref().is_some_and(|text| text.contains("clusterRef never changes")),
            "{wrong}: {error:?}"
        );
    }

    apply(kafka, "User", "name: orders", "").await?;
    kafka.kubectl("wait --for=condition=Ready --timeout=120s kus/shop.typo", "").await?;
    apply(kafka, "User", right, "username: shop.typo").await?;
    apply(kafka, "User", "name: orders", "").await.map(drop)
}
