//! The requests with which Argo CD syncs and deletes an Application, and the health that it shows.
//!
//! The model follows the page "Sync Phases and Waves" of Argo CD's manual. Lua runs the rule in `manifests/gitops/argocd-cm.yaml`.

use std::collections::BTreeMap;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use futures::future::try_join_all;
use kube::api::{DynamicObject, Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::Value;

use crate::documents;
use crate::space::{Space, title};

pub const WAVE: &str = "argocd.argoproj.io/sync-wave";
const WITHIN: Duration = Duration::from_secs(240);

/// The objects of a commit by `Kind/name`.
pub type Commit = BTreeMap<String, DynamicObject>;

/// Renders the source of an Application in `manifests/gitops/applications.yaml` with Kustomize.
pub async fn render(space: &Space, name: &str) -> Result<Commit> {
    let all = documents::parse(&documents::file("manifests/gitops/applications.yaml")?)?;
    let application =
        all.iter().find(|one| one.name_any() == name).context("there is no such Application")?;
    let path = application.data["spec"]["source"]["path"].as_str().context("the Application has no path")?;
    let objects = documents::parse(&space.kubectl(&format!("kustomize ../../{path}"), "").await?)?;
    Ok(objects.into_iter().map(|object| (title(&object), object)).collect())
}

/// An Application with pruning and server-side apply.
pub struct Application<'a> {
    space: &'a Space,
    tracked: Commit,
}

impl<'a> Application<'a> {
    pub fn new(space: &'a Space) -> Self {
        Self { space, tracked: Commit::new() }
    }

    /// Applies each wave when the previous one is healthy. A degraded object fails the sync.
    pub async fn sync(&mut self, commit: &Commit) -> Result<()> {
        let pruned = self.tracked.extract_if(.., |title, _| !commit.contains_key(title)).collect();
        self.delete_in_waves(&pruned).await?;
        let parameters = PatchParams::apply("argocd-controller").force();
        for wave in waves(commit)?.values() {
            for object in wave {
                self.api(object).await?.patch(&object.name_any(), &parameters, &Patch::Apply(object)).await?;
                self.tracked.insert(title(object), (*object).clone());
            }
            try_join_all(wave.iter().map(|object| self.wait_healthy(object))).await?;
        }
        Ok(())
    }

    /// Makes the first retries of the example's `syncPolicy`. A recreated object has a NameConflict until Kubernetes has deleted the
    /// objects that its predecessor owned.
    pub async fn sync_with_retries(&mut self, commit: &Commit) -> Result<()> {
        for backoff_seconds in [5, 10, 20, 40] {
            match self.sync(commit).await {
                Err(error) if error.to_string().contains("NameConflict") => {
                    tokio::time::sleep(Duration::from_secs(backoff_seconds)).await
                }
                outcome => return outcome,
            }
        }
        self.sync(commit).await
    }

    pub async fn delete(self) -> Result<()> {
        self.delete_in_waves(&self.tracked).await
    }

    async fn delete_in_waves(&self, objects: &Commit) -> Result<()> {
        let delete = async |object: &DynamicObject| {
            self.space.delete(&self.api(object).await?, &object.name_any(), WITHIN).await
        };
        for wave in waves(objects)?.values().rev() {
            try_join_all(wave.iter().map(|object| delete(object))).await?;
        }
        Ok(())
    }

    async fn wait_healthy(&self, object: &DynamicObject) -> Result<()> {
        // The items of a list of built-in objects have no kind.
        let health =
            |live: &DynamicObject| health(&DynamicObject { types: object.types.clone(), ..live.clone() });
        let is_final = |live: Option<&DynamicObject>| {
            live.is_some_and(|live| !matches!(health(live).as_deref(), Ok("Progressing" | "Suspended")))
        };
        let live = self
            .space
            .wait(&self.api(object).await?, &object.name_any(), "healthy", WITHIN, is_final)
            .await?;
        let live = live.context("the object vanished")?;
        match health(&live)?.as_str() {
            "Healthy" => Ok(()),
            health => bail!("{} is {health}: {}", title(object), live.data["status"]),
        }
    }

    async fn api(&self, object: &DynamicObject) -> Result<Api<DynamicObject>> {
        let types = object.types.as_ref().context("an object without a kind")?;
        self.space.dynamic(&types.api_version, &types.kind).await
    }
}

fn waves(commit: &Commit) -> Result<BTreeMap<i32, Vec<&DynamicObject>>> {
    let mut waves = BTreeMap::<_, Vec<_>>::new();
    for object in commit.values() {
        waves
            .entry(object.annotations().get(WAVE).map_or(Ok(0), |wave| wave.parse())?)
            .or_default()
            .push(object);
    }
    Ok(waves)
}

/// Returns the health status of an object.
pub fn health(object: &DynamicObject) -> Result<String> {
    let kind = object.types.as_ref().map_or("Cluster", |types| &types.kind);
    if kind == "Deployment" {
        let is_available = object.data["status"]["availableReplicas"] == object.data["spec"]["replicas"];
        return Ok(if is_available { "Healthy" } else { "Progressing" }.to_owned());
    }
    let patch: Value = serde_saphyr::from_str(&documents::file("manifests/gitops/argocd-cm.yaml")?)?;
    let rule = patch["data"][format!("resource.customizations.health.klamm.dev_{kind}")].as_str();
    let rule = rule.with_context(|| format!("there is no rule for {kind}"))?;
    let object = lua(&serde_json::to_value(object)?);
    let program = format!("local function health(obj)\n{rule}\nend\nio.write(health({object}).status)");
    let output = Command::new("lua5.4").args(["-e", &program]).output();
    let output = output.context("lua5.4 is missing: run `apt-get install lua5.4`")?;
    if !output.status.success() {
        bail!("the rule for {kind} failed: {}", String::from_utf8_lossy(&output.stderr));
    }
    Ok(String::from_utf8(output.stdout)?)
}

/// Returns a JSON value as a Lua expression.
fn lua(value: &Value) -> String {
    let list = |fields: Vec<String>| format!("{{{}}}", fields.join(","));
    match value {
        Value::Null => "nil".to_owned(),
        Value::Array(items) => list(items.iter().map(lua).collect()),
        Value::Object(fields) => {
            list(fields.iter().map(|(name, value)| format!("[{}]={}", text(name), lua(value))).collect())
        }
        Value::String(value) => text(value),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
    }
}

/// Returns a Lua string. Its bytes are written as decimal escapes.
fn text(value: &str) -> String {
    let bytes: String = value.bytes().map(|byte| format!("\\{byte:03}")).collect();
    format!("\"{bytes}\"")
}
