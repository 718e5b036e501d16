//! Tells the console which file an object is from. The record of `klamm up` has passwords, so this has its own file.

use super::{connect::Outcome, deployment::Deployment};
use crate::local::{Folder, replace_secret};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use klamm_console::Applied;
use klamm_plan::{schema, table, topic::kafka_name};
use std::{collections::BTreeMap, path::PathBuf};

pub fn file(folder: &Folder) -> PathBuf {
    folder.path.join("managed.json")
}

/// Takes in the file of this call. As for connectors, one with the Cluster replaces all earlier files.
pub fn write(deployment: &Deployment, workers: &Outcome) -> anyhow::Result<()> {
    let manifest = &deployment.wanted.manifest;
    let file = file(&deployment.folder);
    let earlier = std::fs::read(&file).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok());
    let mut applied: Applied = earlier.unwrap_or_default();
    applied.bucket = manifest.cluster.spec.bucket.as_ref().map(|bucket| bucket.url.clone());
    applied.has_own_worker = workers.is_forgetful;

    if deployment.wanted.is_new && manifest.text.is_some() {
        let update =
            |files: &mut BTreeMap<String, String>, kind: &str, objects: Vec<(String, &ObjectMeta)>| {
                files.retain(|_, file| !manifest.has_cluster && !manifest.covers(file));
                for (name, resource) in objects {
                    files.insert(
                        name,
                        manifest.origin(kind, resource.name.as_ref()).unwrap_or_else(|| manifest.title()),
                    );
                }
            };
        let topics = manifest.topics.iter().map(|one| (kafka_name(one), &one.metadata));
        let subjects = manifest.schemas.iter().map(|one| (schema::subject(one).to_owned(), &one.metadata));
        let connectors =
            manifest.connectors.iter().filter_map(|one| Some((one.metadata.name.clone()?, &one.metadata)));

        update(&mut applied.topics, "Topic", topics.collect());
        update(&mut applied.subjects, "Schema", subjects.collect());
        update(&mut applied.connectors, "Connector", connectors.collect());
        for topic in manifest.topics.iter().filter(|topic| topic.spec.table.is_some()).map(kafka_name) {
            let file = applied.topics[&topic].clone();
            applied.connectors.insert(table::connector_name(manifest.name(), &topic), file);
        }
    }
    replace_secret(&file, &serde_json::to_string_pretty(&applied)?)
}
