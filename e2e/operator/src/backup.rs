//! A stand-in for Velero: the backup of a namespace with its volumes, and its restore.
//!
//! Like Velero, the restore creates objects without uid, owners and status, in Velero's default order, and skips those
//! that exist. The volumes are copied while the brokers run, so this needs the local Kubernetes.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use kube::ResourceExt;
use kube::api::{DynamicObject, ObjectMeta, PostParams};
use serde_json::Value;

use crate::kubernetes::process::run;
use crate::space::title;
use crate::{Space, faults};

const CLAIM: &str = "PersistentVolumeClaim";

/// The other kinds follow in alphabetical order, so a Cluster comes before its StatefulSets, Topics and Users.
const FIRST: [&str; 6] = [CLAIM, "Secret", "ConfigMap", "Pod", "Endpoints", "Service"];

pub struct Backup {
    objects: Vec<DynamicObject>,
    /// Has a folder for each claim.
    volumes: PathBuf,
}

impl Backup {
    pub async fn take(space: &Space) -> Result<Backup> {
        let mut objects = space.objects().await?;
        objects.sort_by_key(|object| {
            (FIRST.iter().position(|first| *first == kind(object)).unwrap_or(FIRST.len()), title(object))
        });
        let volumes = faults::machine()?.folder().join(format!("backup-{}", space.name()));
        let backup = Backup { objects, volumes };
        for claim in backup.objects.iter().filter(|object| kind(object) == CLAIM).map(ResourceExt::name_any) {
            copy(&volume(space, &claim).await?, &backup.volumes.join(claim))?;
        }
        Ok(backup)
    }

    pub async fn restore(&self, space: &Space) -> Result<()> {
        for object in &self.objects {
            let types = object.types.as_ref().context("an object without a kind")?;
            let api = space.dynamic(&types.api_version, &types.kind).await?;
            match api.create(&PostParams::default(), &as_restored(object)).await {
                Err(kube::Error::Api(status)) if status.code == 409 => continue,
                created => created.with_context(|| format!("{} was not restored", title(object)))?,
            };
            if types.kind == CLAIM {
                let claim = object.name_any();
                copy(&self.volumes.join(&claim), &volume(space, &claim).await?)?;
            }
        }
        Ok(())
    }
}

impl Drop for Backup {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.volumes); // it is also removed with the local Kubernetes
    }
}

fn kind(object: &DynamicObject) -> &str {
    object.types.as_ref().map_or("", |types| &types.kind)
}

fn as_restored(original: &DynamicObject) -> DynamicObject {
    let mut object = original.clone();
    let ObjectMeta { name, labels, annotations, .. } = object.metadata;
    object.metadata = ObjectMeta { name, labels, annotations, ..ObjectMeta::default() };
    object.labels_mut().insert("velero.io/restore-name".into(), "test".into());
    object.annotations_mut().retain(|key, _| !key.starts_with("pv.kubernetes.io/"));
    if let Some(fields) = object.data.as_object_mut() {
        fields.remove("status");
    }
    if let Some(spec) = object.data.get_mut("spec").and_then(Value::as_object_mut) {
        let is_headless = spec.get("clusterIP").is_some_and(|address| address == "None");
        spec.retain(|field, _| match field.as_str() {
            "nodeName" | "volumeName" => false,
            "clusterIP" | "clusterIPs" => is_headless,
            _ => true,
        });
    }
    object
}

/// Waits until a claim has a volume, and returns its folder. The annotation of a restored claim names a node, so it
/// needs no pod for that.
async fn volume(space: &Space, claim: &str) -> Result<PathBuf> {
    space
        .kubectl(&format!("wait --for=jsonpath={{.status.phase}}=Bound --timeout=110s pvc/{claim}"), "")
        .await?;
    let name = space.kubectl(&format!("get pvc {claim} -o jsonpath={{.spec.volumeName}}"), "").await?;
    Ok(space.kubectl(&format!("get pv {name} -o jsonpath={{.spec.local.path}}"), "").await?.into())
}

/// A broker may rename a file while `cp` reads the folder, so a failed copy begins again.
fn copy(from: &Path, to: &Path) -> Result<()> {
    std::fs::create_dir_all(to)?;
    let attempt = || run(&[Path::new("cp"), Path::new("-a"), &from.join("."), to]).map(drop);
    attempt().or_else(|_| attempt()).or_else(|_| attempt())
}
