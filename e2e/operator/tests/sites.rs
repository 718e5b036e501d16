//! Argo CD runs two secured sites with a tenant, a CDC connector and a consumer. They switch over and back by commits.
//! Then one is lost, the other takes over, and the first rejoins.

use std::collections::BTreeMap;
use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use klamm_e2e::kubernetes::CONTROL_PLANE;
use klamm_e2e::poll::until;
use klamm_e2e::user::UserSecret;
use klamm_e2e::{Cluster, Space, cluster, faults, operator, scenario};
use serde_json::{Value, json};

use crate::{argo_cd_server::ArgoCd, debezium::Shop};

const ROWS: &str = "shop.db.shop.orders";

struct Site<'a> {
    name: &'static str,
    kafka: &'a Space,
    shop: Space,
}

struct Sites<'a> {
    west: Site<'a>,
    east: Site<'a>,
    argo_cd: ArgoCd,
    operators: Space,
    database: Shop,
}

#[test]
fn two_sites_switch_over_by_commits() -> Result<()> {
    scenario("west", async |west| {
        faults::machine()?;
        let east = west.sibling("east").await?;
        let sites = Sites {
            west: Site { name: "west", kafka: west, shop: west.sibling("west-shop").await? },
            east: Site { name: "east", kafka: &east, shop: west.sibling("east-shop").await? },
            operators: operator::install().await?,
            argo_cd: ArgoCd::start(west, json!({})).await?,
            database: Shop::start(west, "3309").await?,
        };
        let (west, east) = (&sites.west, &sites.east);
        sites.install().await?;
        let brokers = [west.brokers().await?, east.brokers().await?];

        let mut consumed = sites.consume(west).await?;
        for (from, to) in [(west, east), (east, west)] {
            tokio::select! {
                result = sites.insert_without_end() => result?,
                result = sites.switch_over(from, to) => result?,
            }
            consumed.extend(sites.consume(to).await?);
        }
        sites.switch_over_with_kills(west, east).await?;
        consumed.extend(sites.consume(east).await?);

        let last = *consumed.last().context("nothing was consumed")?;
        ensure!(consumed == Vec::from_iter(1..=last), "rows are lost or repeated: {consumed:?}");
        ensure!([west.brokers().await?, east.brokers().await?] == brokers, "a broker was restarted");

        sites.fail_over(east, west).await?;
        Ok(fs::remove_dir_all(&sites.argo_cd.folder)?)
    })
}

impl Site<'_> {
    async fn brokers(&self) -> Result<BTreeMap<String, String>> {
        cluster::pods(self.kafka).await
    }

    async fn status(&self) -> Result<Value> {
        Ok(serde_json::from_str(&self.kafka.kubectl("get kcl/orders -o jsonpath={.status}", "").await?)?)
    }

    async fn wait_for(&self, text: &str) -> Result<()> {
        let has_text = |status: &Value| {
            let conditions = status["conditions"].as_array().into_iter().flatten();
            conditions.filter(|one| one["type"] == "Applied").any(|one| one.to_string().contains(text))
        };
        Cluster::existing(self.kafka).await?.wait_status(text, has_text).await.map(drop)
    }

    /// The Cluster has no open listener.
    async fn klamm(&self, command: &str) -> Result<String> {
        self.kafka.kubectl(&format!("exec {} -c broker -- klamm {command}", Cluster::POD), "").await
    }

    async fn is_writable(&self) -> Result<bool> {
        let status: Value = serde_json::from_str(&self.klamm("standby status -o json").await?)?;
        Ok(status["role"] != "standby")
    }

    async fn app(&self) -> Result<UserSecret> {
        UserSecret::read(&self.shop, "shop.app").await
    }
}

fn ids(records: &str) -> Vec<u64> {
    records.split(r#""after":{"id":"#).skip(1).filter_map(|row| row.split_once(',')?.0.parse().ok()).collect()
}

impl Sites<'_> {
    async fn commit(&self, primary: &str, synced: &[&Site<'_>]) -> Result<()> {
        for site in synced {
            let folder = self.argo_cd.repository().join(site.name);
            let values = [
                ("${kafka}", site.kafka.name()),
                ("${shop}", site.shop.name()),
                ("${west}", self.west.kafka.name()),
                ("${east}", self.east.kafka.name()),
                ("${database}", CONTROL_PLANE),
                ("${primary}", primary),
            ];
            let yaml = values
                .iter()
                .fold(include_str!("sites.yaml").to_owned(), |yaml, (name, value)| yaml.replace(name, value));
            fs::create_dir_all(&folder)?;
            fs::write(folder.join("all.yaml"), yaml)?;
            fs::write(folder.join("kustomization.yaml"), "resources: [all.yaml]\n")?;
        }

        self.argo_cd.git("add .").await?;
        self.argo_cd.git(&format!("commit --allow-empty -m {primary}")).await?;
        let refresh = "annotate --overwrite applications --all argocd.argoproj.io/refresh=normal";
        self.argo_cd.space.kubectl(refresh, "").await.map(drop)
    }

    async fn wait_healthy(&self) -> Result<()> {
        self.argo_cd.wait_healthy("west").await?;
        self.argo_cd.wait_healthy("east").await
    }

    async fn install(&self) -> Result<()> {
        let (west, east) = (&self.west, &self.east);
        for site in [west, east] {
            let source = json!({
                "repoURL": "https://git.example.com/platform.git",
                "path": site.name,
                "kustomize": {"commonAnnotations": {"klamm.dev/site": site.name}},
            });
            let spec = json!({
                "project": "default",
                "source": source,
                "destination": {"server": "https://kubernetes.default.svc"},
                "syncPolicy": {"automated": {"prune": true}, "syncOptions": ["ServerSideApply=true"]},
            });
            let metadata = json!({"name": site.name});
            let application = json!({"apiVersion": "argoproj.io/v1alpha1", "kind": "Application", "metadata": metadata, "spec": spec});
            self.argo_cd.space.apply(&self.argo_cd.with_repository(&application.to_string())).await?;
        }
        self.commit("west", &[west, east]).await?;

        for (site, other) in [(west, east), (east, west)] {
            let login = UserSecret::read(site.kafka, "other-site").await?.0;
            let secret = format!(
                "create secret generic {}-client --from-file=client.properties=/dev/stdin",
                site.name
            );
            other.kafka.kubectl(&secret, &login["client.properties"]).await?;
        }
        self.wait_healthy().await
    }

    async fn insert_without_end(&self) -> Result<()> {
        loop {
            self.database.insert().await?;
            tokio::time::sleep(Duration::from_secs(2)).await;
        }
    }

    /// Inserts rows, and reads on with the group until it has them.
    async fn consume(&self, site: &Site<'_>) -> Result<Vec<u64>> {
        let (last, app, mut read) = (self.database.insert().await?, site.app().await?, vec![]);
        let command = format!("consume {ROWS} --group shop.billing --from-beginning --to-end");
        until(&format!("row {last} is consumed in {}", site.name), async || {
            read.extend(ids(&app.klamm(&command, "").await?));
            Ok(read.contains(&last))
        })
        .await?;
        Ok(read)
    }

    async fn switch_over(&self, from: &Site<'_>, to: &Site<'_>) -> Result<()> {
        let (old, new) = (from.app().await?, to.app().await?);
        let clicks = "consume shop.clicks --group shop.billing";
        old.klamm("produce shop.clicks", "first").await?;
        new.klamm("consume shop.clicks --from-beginning --max 1", "").await?;
        let joined = format!("{clicks} --from-beginning --max 1");
        let joined = tokio::time::timeout(Duration::from_secs(5), new.klamm(&joined, "")).await;
        ensure!(!matches!(joined, Ok(Ok(_))), "it has joined on the standby");

        // The other site is synced late, and the consumer runs on.
        let obstacles = async {
            self.commit(to.name, &[from]).await?;
            from.wait_for("has the same spec.primary").await?;
            self.commit(to.name, &[to]).await?;
            to.wait_for("the group shop.billing still has members").await?;
            old.klamm("produce shop.clicks", "before").await
        };
        tokio::select! {
            result = old.klamm(clicks, "") => anyhow::bail!("the consumer has ended: {result:?}"),
            result = obstacles => drop(result?),
        }

        let produce =
            async |app: &UserSecret| Ok(app.klamm("produce shop.clicks --timeout 1", "one").await.is_ok());
        until("the primary is demoted", async || produce(&old).await.map(|is_taken: bool| !is_taken)).await?;
        let began = Instant::now();
        until("the standby is promoted", async || produce(&new).await).await?;
        println!("producers have waited for {:.1?}", began.elapsed());

        self.wait_healthy().await?;
        ensure!(from.status().await?["standby"]["role"] == "Standby");
        let events = to.kafka.kubectl("get events --field-selector=reason=Promoted", "").await?;
        ensure!(events.contains("cluster/orders"), "{events}");
        Ok(())
    }

    /// Kills the operator after each change of either status.
    async fn switch_over_with_kills(&self, from: &Site<'_>, to: &Site<'_>) -> Result<()> {
        self.commit(to.name, &[from, to]).await?;

        let (began, mut seen) = (Instant::now(), Vec::new());
        loop {
            // In this order, two answers of yes prove that both took records at one time.
            let is_promoted = to.is_writable().await?;
            ensure!(!(is_promoted && from.is_writable().await?), "both sites take records");
            if is_promoted {
                println!("the operator was killed in these phases: {seen:#?}");
                return self.wait_healthy().await;
            }
            ensure!(began.elapsed() < Duration::from_secs(400), "the switchover does not end: {seen:#?}");

            let phase = [from.status().await?, to.status().await?]
                .map(|one| one["standby"]["conditions"][0]["message"].to_string());
            if !seen.contains(&phase) {
                seen.push(phase);
                operator::kill(&self.operators).await?;
            }
        }
    }

    async fn fail_over(&self, lost: &Site<'_>, other: &Site<'_>) -> Result<()> {
        let before = ids(&lost.klamm(&format!("consume {ROWS} --from-beginning --to-end")).await?);
        let read =
            async |site: &Site<'_>| site.klamm(&format!("consume {ROWS} --from-beginning --to-end")).await;
        until("the standby has all rows", async || Ok(ids(&read(other).await?) == before)).await?;

        lost.kafka.kubectl("annotate kcl/orders klamm.dev/pause=true", "").await?;
        lost.wait_for("Paused").await?;
        lost.shop.kubectl("scale statefulset/orders-worker --replicas=0", "").await?;
        lost.kafka.kubectl("scale statefulset/orders-brokers --replicas=0", "").await?;
        until("the site is lost", async || Ok(lost.brokers().await?.is_empty())).await?;
        other.klamm("standby failover --execute").await?;
        other.wait_for("FailedOver").await?;
        other.app().await?.klamm("produce shop.clicks", "after the failover").await?;

        // Git still names the lost site.
        lost.kafka.kubectl("scale statefulset/orders-brokers --replicas=1", "").await?;
        until("the site is back", async || Ok(lost.klamm("produce shop.clicks --timeout 2").await.is_ok()))
            .await?;
        lost.app().await?.klamm("produce shop.clicks", "only here").await?;
        lost.kafka.kubectl("annotate kcl/orders klamm.dev/pause-", "").await?;
        lost.wait_for("FailedOver").await?;
        ensure!(other.is_writable().await? && !lost.is_writable().await?);

        self.commit(other.name, &[lost, other]).await?;
        until("it has rejoined", async || Ok(lost.klamm("standby rejoin --execute").await.is_ok())).await?;
        self.wait_healthy().await?;
        self.consume(other).await?;
        until("it follows", async || Ok(read(lost).await.ok() == Some(read(other).await?))).await?;

        let clicks = lost.klamm("consume shop.clicks --from-beginning --to-end").await?;
        ensure!(clicks.contains("after the failover") && !clicks.contains("only here"), "{clicks}");
        Ok(())
    }
}
