//! A volume grows by hand, fills up, and grows by itself. The broker does not restart, and a blocked producer continues.

use anyhow::{Result, ensure};
use klamm_e2e::{Cluster, Shape, Space, cluster, faults, inside, operator, scenario_in};
use serde_json::json;

const CLAIM: &str = "pvc/data-orders-brokers-0";

#[test]
fn a_full_volume_grows() -> Result<()> {
    // The test provides one volume.
    scenario_in(Shape { has_two_volumes: false, ..Shape::selected()? }, "volume", async |space| {
        operator::install().await?;
        let class = |expands: bool| {
            json!({
                "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "growing"},
                "provisioner": "kubernetes.io/no-provisioner", "allowVolumeExpansion": expands,
            })
            .to_string()
        };
        provision(space).await?;
        let yaml = |size: &str| cluster::yaml("Delete").replace("1Gi", &format!("{size}, class: growing"));
        space.apply(&class(false)).await?;
        let cluster = Cluster::apply(space, &yaml("180Mi")).await?;
        let clients = cluster.clients().await?;
        space.kubectl("rollout restart statefulset/orders-brokers", "").await?;
        cluster.wait_status("restarted", |status| status["lastRollout"].is_object()).await?;
        let pods = cluster::pods(space).await?;

        space.apply(&yaml("200Mi")).await?;
        cluster.wait_reason("Refused").await?;
        space.apply(&class(true)).await?;
        resize(space, "200Mi").await?;
        cluster.wait_reason("Done").await?;

        let records = vec!["x".repeat(100_000); 2300];
        let grow = async {
            cluster.wait_reason("DiskFull").await?;
            space.apply(&yaml("200Mi, maxSize: 290Mi")).await?;
            resize(space, "290Mi").await
        };
        tokio::try_join!(clients.produce("events", &records), grow)?;
        space.apply(&yaml("180Mi")).await?;
        cluster.wait_reason("Done").await?;
        ensure!(clients.dump("events", "%o\\n").await?.lines().count() == records.len());
        ensure!(cluster::pods(space).await? == pods, "the broker has restarted");
        Ok(())
    })
}

/// The volume is a tmpfs, because a mounted ext4 grows only with a capability that containers often lack.
async fn provision(space: &Space) -> Result<()> {
    let any_node = json!({"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]});
    let volume = json!({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": space.name()},
        "spec": {
            "storageClassName": "growing", "capacity": {"storage": "180Mi"}, "accessModes": ["ReadWriteOnce"],
            "local": {"path": mount(space, "size=180M,X-mount.mkdir").await?},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [any_node]}},
        },
    });
    space.apply(&volume.to_string()).await.map(drop)
}

/// Returns the path. The mount ends with the local Kubernetes.
async fn mount(space: &Space, options: &str) -> Result<std::path::PathBuf> {
    let path = faults::machine()?.folder().join("volumes").join(space.name());
    inside::output(inside::command("mount").args(["-t", "tmpfs", "-o", options, "tmpfs"]).arg(&path)).await?;
    Ok(path)
}

/// Waits for the operator's request, and does the work of a CSI driver, which the local Kubernetes lacks.
async fn resize(space: &Space, size: &str) -> Result<()> {
    space
        .kubectl(
            &format!("wait --for=jsonpath={{.spec.resources.requests.storage}}={size} --timeout=60s {CLAIM}"),
            "",
        )
        .await?;
    mount(space, &format!("remount,size={}", size.trim_end_matches('i'))).await?;
    let status = json!({"status": {"capacity": {"storage": size}}});
    space.kubectl(&format!("patch {CLAIM} --subresource=status -p {status}"), "").await.map(drop)
}
