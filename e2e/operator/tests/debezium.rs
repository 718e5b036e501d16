//! Debezium copies rows from MariaDB through a Cluster with TLS, SCRAM and ACLs into a file. No row is lost while workers are killed,
//! evicted and replaced.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use k8s_openapi::api::core::v1::{Namespace, Pod};
use klamm_e2e::connect::Connect;
use klamm_e2e::kubernetes::CONTROL_PLANE;
use klamm_e2e::poll::until;
use klamm_e2e::{Cluster, Space, faults, inside, operator, scenario};
use kube::Api;
use serde_json::json;
use tokio::process::{Child, Command};

#[test]
fn debezium_loses_no_row() -> Result<()> {
    let mut namespace = String::new();
    scenario("debezium", async |space| {
        faults::machine()?;
        operator::install().await?;
        space.name().clone_into(&mut namespace);
        let shop = Shop::start(space, "3306").await?;
        let yaml = include_str!("debezium.yaml")
            .replace("${namespace}", space.name())
            .replace("${database}", CONTROL_PLANE);
        let began = Instant::now();
        let cluster =
            Cluster::apply(space, &yaml.replace("${folder}", &shop.folder.to_string_lossy())).await?;
        let connect = Connect::of(space).await?;
        wait_settled(&cluster, &connect).await?;
        let mut times = vec![("ready", began.elapsed())];
        shop.wait_copied().await?;
        tokio::select! {
            result = shop.insert_without_end() => result?,
            result = disturb(space, &cluster, &connect, &shop) => times.extend(result?),
        }
        let inserted = shop.wait_copied().await?;
        check_rows(&shop.copied(), inserted)?;
        println!("times: {times:.1?}");
        Ok(())
    })?;
    scenario("deleted", async |space| {
        let all: Api<Namespace> = Api::all(space.client().clone());
        space.wait(&all, &namespace, "gone", Duration::from_secs(180), |one| one.is_none()).await.map(drop)
    })
}

async fn wait_settled(cluster: &Cluster<'_>, connect: &Connect<'_>) -> Result<()> {
    cluster.wait_in_sync().await?;
    connect.change_pool(json!({})).await?;
    connect.wait("source", "Ready").await?;
    connect.wait("sink", "Ready").await.map(drop)
}

/// Returns each fault with the time until a new row was copied, and the limit of this time.
async fn disturb(
    space: &Space,
    cluster: &Cluster<'_>,
    connect: &Connect<'_>,
    shop: &Shop,
) -> Result<Vec<(&'static str, Duration)>> {
    let worker_of = async |connector: &str| {
        wait_settled(cluster, connect).await?;
        shop.wait_copied().await?;
        let status = connect.wait(connector, "Ready").await?;
        status["tasks"][0]["worker"].as_str().map(str::to_owned).context("a running task has a worker")
    };
    let mut times = vec![];
    for (fault, connector) in [("source killed", "source"), ("sink killed", "sink")] {
        faults::kill_pod(space, &worker_of(connector).await?).await?;
        let began = Instant::now();
        shop.wait_copied().await?;
        times.push((fault, began.elapsed()));
    }
    let pod = space.api::<Pod>().get(&worker_of("source").await?).await?;
    let node = pod.spec.and_then(|spec| spec.node_name).context("the worker has a node")?;
    let began = Instant::now();
    let drain = async {
        inside::output(Command::new("kubectl").args(["drain", "--delete-emptydir-data", &node])).await?;
        shop.wait_copied().await
    };
    let drained = drain.await;
    times.push(("node drained", began.elapsed()));
    inside::output(Command::new("kubectl").args(["uncordon", &node])).await?;
    drained?;
    wait_settled(cluster, connect).await?;
    tokio::select! {
        result = connect.change_pool(json!({"config": {"producer.compression.type": "zstd"}})) => result?,
        result = require_a_ready_worker(space) => result?,
    }
    Ok(times)
}

async fn require_a_ready_worker(space: &Space) -> Result<()> {
    until("the workers are replaced", async || {
        let workers = kube::api::ListParams::default().labels("app.kubernetes.io/component=connect");
        let serves =
            |pod: &Pod| klamm_e2e::cluster::pod_ready(pod) && pod.metadata.deletion_timestamp.is_none();
        ensure!(
            space.api::<Pod>().list(&workers).await?.iter().any(serves),
            "both workers are replaced at once"
        );
        Ok(false)
    })
    .await
}

/// A task may return to an earlier row after a fault, but must never skip one.
fn check_rows(copied: &[u64], inserted: u64) -> Result<()> {
    let mut highest = 0;
    for id in copied {
        ensure!(*id <= highest + 1, "row {id} follows row {highest}");
        highest = highest.max(*id);
    }
    ensure!(highest >= inserted, "{highest} of {inserted} rows");
    println!("{highest} rows, {} duplicates", copied.len() as u64 - highest);
    Ok(())
}

/// MariaDB, and the file of the sink.
pub struct Shop {
    folder: PathBuf,
    server: Child,
}

impl Shop {
    pub async fn start(space: &Space, port: &str) -> Result<Self> {
        let folder = std::env::temp_dir().join(space.name());
        fs::create_dir_all(&folder)?;
        fs::set_permissions(&folder, fs::Permissions::from_mode(0o777))?; // for the workers' user
        let mut script = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../clients/mariadb.sh"));
        let server = script.arg(&folder).args([CONTROL_PLANE, port]).spawn()?;
        let shop = Self { folder, server };
        until("MariaDB accepts rows", async || Ok(shop.insert().await.is_ok())).await?;
        Ok(shop)
    }

    /// Inserts 20 rows and returns the highest id. The lock keeps the ids in the order of the commits.
    pub async fn insert(&self) -> Result<u64> {
        let sql = format!(
            "LOCK TABLES orders WRITE; INSERT INTO orders (item) VALUES {}; SELECT MAX(id) FROM orders",
            ["('tea')"; 20].join(",")
        );
        Ok(self.run(&sql).await?.trim().parse()?)
    }

    pub async fn run(&self, sql: &str) -> Result<String> {
        let mut client = Command::new("mariadb");
        client.args(["-u", "root", "-N", "shop", "-e", sql, "-S"]).arg(self.folder.join("socket"));
        inside::output(&mut client).await
    }

    async fn insert_without_end(&self) -> Result<()> {
        loop {
            self.insert().await?;
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    /// Inserts rows, waits until they are in the file, and returns the highest id.
    async fn wait_copied(&self) -> Result<u64> {
        let id = self.insert().await?;
        until(&format!("row {id} is in the file"), async || Ok(self.copied().contains(&id))).await?;
        Ok(id)
    }

    fn copied(&self) -> Vec<u64> {
        let text = fs::read_to_string(self.folder.join("rows")).unwrap_or_default();
        let rows = text.split(r#""after":{"id":"#).skip(1);
        rows.filter_map(|row| row.split_once(',')?.0.parse().ok()).collect()
    }
}

impl Drop for Shop {
    fn drop(&mut self) {
        let _ = self.server.start_kill(); // fails if the server has ended
        let _ = fs::remove_dir_all(&self.folder);
    }
}
