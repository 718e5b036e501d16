//! The tables of a local cluster, as Connectors of its worker.

use crate::{local::Folder, up::deployment::Deployment};
use anyhow::{Context, ensure};
use klamm_operator_api::{Config, Connector, ConnectorSpec, Topic};
use klamm_plan::{table, topic::kafka_name};
use std::{collections::BTreeSet, io::ErrorKind};

/// The names of the tables in the cluster's folder.
pub fn local_tables(folder: &Folder) -> anyhow::Result<BTreeSet<String>> {
    let path = folder.path.join("tables");
    match std::fs::read_dir(&path) {
        Ok(entries) => entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect(),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Ok(BTreeSet::new())
        }
        Err(error) => Err(error).with_context(|| path.display().to_string()),
    }
}

/// Such a table stays in the cluster's folder, because a new one would lack the rows that the topic has deleted.
fn is_older_than_bucket(deployment: &Deployment, name: &str) -> bool {
    deployment.wanted.manifest.cluster.spec.bucket.is_some()
        && deployment.record.applied.local_tables.contains(name)
        && deployment.folder.path.join("tables").join(name).exists()
}

/// Returns the Connector of a Topic with a table, and the place of the table.
pub fn connector(deployment: &Deployment, topic: &Topic) -> Option<(Connector, String)> {
    let spec = topic.spec.table.as_ref()?;
    let name = kafka_name(topic);
    let manifest = &deployment.wanted.manifest;

    let mut settings = table::settings(topic, spec);
    let mut place = "its catalog".to_owned();
    if spec.catalog.is_none() {
        let stays = is_older_than_bucket(deployment, &name);
        let bucket = match &manifest.cluster.spec.bucket {
            Some(bucket) if !stays => bucket.url.clone(),
            _ => deployment.folder.path.display().to_string(),
        };
        place = format!("{bucket}/tables/{name}");
        if stays {
            place += ", where it stays, because it is older than the bucket";
        }
        settings.insert("table.bucket.url".to_owned(), bucket);
        let source = manifest.cluster.spec.restore_from.as_ref();
        settings.extend(source.map(|source| ("table.restore.url".to_owned(), source.url.clone())));
    }

    let config = Config(settings.into_iter().map(|(key, value)| (key, value.into())).collect());
    let spec =
        ConnectorSpec { class: table::CLASS.to_owned(), config: Some(config), ..ConnectorSpec::default() };
    Some((Connector::new(&table::connector_name(manifest.name(), &name), spec), place))
}

/// Gives the Connector of a table the login of its catalog. Fails if its worker cannot reach the table.
pub fn connect(deployment: &Deployment, topic: &Topic, connector: &mut Connector) -> anyhow::Result<()> {
    let Some(catalog) = topic.spec.table.as_ref().and_then(|table| table.catalog.as_ref()) else {
        return check_place(deployment, topic);
    };
    let Some(name) = catalog.secret_ref.as_ref().map(|secret| &secret.name) else { return Ok(()) };

    connector.metadata.namespace.clone_from(&topic.metadata.namespace);
    let secrets = deployment.wanted.declared.secrets_in(topic.metadata.namespace.as_ref());
    let secret = secrets
        .get(name)
        .with_context(|| format!("spec.table.catalog.secretRef: the Secret {name} does not exist"))?;

    let keys = secret.data.iter().flat_map(|data| data.keys().cloned()).collect();
    connector.spec.secret_config = serde_json::from_value(table::catalog_secret_config(name, &keys)?)?;
    Ok(())
}

fn check_place(deployment: &Deployment, topic: &Topic) -> anyhow::Result<()> {
    if deployment.record.options.connect.url().is_some() {
        ensure!(
            deployment.wanted.manifest.cluster.spec.bucket.is_some(),
            "--connect-url needs --bucket, with a place that the worker also reaches"
        );
        ensure!(
            !is_older_than_bucket(deployment, &kafka_name(topic)),
            "it is in the cluster's directory, which --connect-url cannot use"
        );
    }
    Ok(())
}
