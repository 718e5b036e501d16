//! A client reaches all brokers through one address. The CRDs are those of the Gateway API. The test itself is the
//! Gateway: it forwards each connection as the TLSRoute of its server name says.

use anyhow::{Context, Result, ensure};
use klamm_e2e::{Cluster, Space, cluster, documents, operator, poll, scenario, user::UserSecret};
use kube::ResourceExt;
use kube::api::{DynamicObject, Patch, PatchParams};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

#[test]
fn one_address_leads_to_all_brokers() -> Result<()> {
    scenario("gateway", async |space| {
        operator::install().await?;
        let source = std::env::var("KLAMM_E2E_GATEWAY_API").context("run `cargo xtask e2e gateway_api`")?;
        for kind in ["gateways", "tlsroutes"] {
            let file = format!("{source}/config/crd/standard/gateway.networking.k8s.io_{kind}.yaml");
            space.kubectl(&format!("apply --server-side -f {file}"), "").await?;
            space.kubectl(&format!("wait --for=condition=Established -f {file}"), "").await?;
        }
        let cluster = Cluster::apply(space, &documents::file("manifests/examples/gateway.yaml")?).await?;
        let routes = accept_routes(space).await?;
        cluster.wait_in_sync().await?;
        let secret = UserSecret::read(space, "partner").await?;
        ensure!(secret.0["bootstrapServers"] == "bootstrap.kafka.example.com:9443");

        // Pods reach the network of the test at the address of the API server.
        let query = "get -n default endpointslices/kubernetes -o jsonpath={.endpoints[0].addresses[0]}";
        let address = space.kubectl(query, "").await?;
        let listener = TcpListener::bind((address.as_str(), 9443)).await?;
        space.apply(&client(&address, &routes)).await?;
        tokio::spawn(serve(listener, routes));
        cluster::wait_pod_restarted(space, "client", 0).await?;
        space.kubectl("wait --for=condition=Ready --timeout=60s ktp/payments", "").await?;
        // Each broker leads one partition.
        for partition in 0..2 {
            space
                .kubectl(
                    &format!("exec -i client -- klamm produce payments --partition {partition}"),
                    "paid\n",
                )
                .await?;
        }
        let read = space.kubectl("exec client -- klamm consume payments -f --max 2", "").await?;
        ensure!(read == "paid\npaid\n", "{read}");
        Ok(())
    })
}

async fn accept_routes(space: &Space) -> Result<Vec<DynamicObject>> {
    let api = space.dynamic("gateway.networking.k8s.io/v1", "TLSRoute").await?;
    let list = async || anyhow::Ok(api.list(&Default::default()).await?.items);
    poll::until("there are three routes", async || Ok(list().await?.len() == 3)).await?;
    for route in list().await? {
        let parent = &route.data["spec"]["parentRefs"][0];
        ensure!(
            parent["kind"] == "Gateway" && parent["name"] == "edge" && parent["sectionName"] == "kafka",
            "{parent}"
        );
        let accepted = json!({
            "type": "Accepted", "status": "True", "reason": "Accepted", "message": "",
            "observedGeneration": route.metadata.generation, "lastTransitionTime": route.creation_timestamp(),
        });
        let status =
            json!({"parentRef": parent, "controllerName": "example.com/test", "conditions": [accepted]});
        let patch = Patch::Merge(json!({"status": {"parents": [status]}}));
        api.patch_status(&route.name_any(), &PatchParams::default(), &patch).await?;
    }
    list().await
}

/// A pod in which the names of all routes have the Gateway's address.
fn client(address: &str, routes: &[DynamicObject]) -> String {
    let names = Vec::from_iter(routes.iter().map(|route| &route.data["spec"]["hostnames"][0]));
    let container = json!({
        "name": "klamm", "image": operator::broker_image(), "command": ["klamm", "produce", "payments"], "stdin": true,
        "env": [
            {"name": "KLAMM_BOOTSTRAP", "value": "bootstrap.kafka.example.com:9443"},
            {"name": "KLAMM_COMMAND_CONFIG", "value": "/user/client.properties"},
        ],
        "volumeMounts": [{"name": "user", "mountPath": "/user"}],
        "securityContext": {
            "runAsNonRoot": true, "allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]},
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    });
    let spec = json!({
        "terminationGracePeriodSeconds": 1, "hostAliases": [{"ip": address, "hostnames": names}],
        "containers": [container], "volumes": [{"name": "user", "secret": {"secretName": "partner"}}],
    });
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "client"}, "spec": spec}).to_string()
}

async fn serve(listener: TcpListener, routes: Vec<DynamicObject>) {
    while let Ok((client, _)) = listener.accept().await {
        tokio::spawn(forward(client, routes.clone())); // the client reports a failure
    }
}

async fn forward(mut client: TcpStream, routes: Vec<DynamicObject>) -> Result<()> {
    let mut hello = vec![0; 5];
    client.read_exact(&mut hello).await?;
    hello.resize(5 + usize::from(u16::from_be_bytes([hello[3], hello[4]])), 0);
    client.read_exact(&mut hello[5..]).await?;
    let mut acceptor = rustls::server::Acceptor::default();
    acceptor.read_tls(&mut hello.as_slice())?;
    let accepted = acceptor.accept().map_err(|(error, _)| error)?.context("no ClientHello")?;
    let name = accepted.client_hello().server_name().context("no server name")?.to_owned();
    let route = routes.iter().find(|route| route.data["spec"]["hostnames"][0] == name).context("no route")?;
    let (backend, namespace) = (&route.data["spec"]["rules"][0]["backendRefs"][0], route.namespace());
    let (service, namespace) = backend["name"].as_str().zip(namespace).context("no backend")?;
    let mut broker = TcpStream::connect(format!("{service}.{namespace}.svc:{}", backend["port"])).await?;
    broker.write_all(&hello).await?;
    tokio::io::copy_bidirectional(&mut client, &mut broker).await?;
    Ok(())
}
