//! The tables of a local cluster, as Connectors of its worker.

use crate::up::deployment::Deployment;
use klamm_operator_api::{Config, Connector, ConnectorSpec, Topic};
use klamm_plan::{connect::Settings, table, topic::kafka_name};

const REGISTRY_URL: &str = "schema.registry.url";

/// Returns the Connector of a Topic with a table, and the place of the table.
pub fn connector(deployment: &Deployment, topic: &Topic) -> Option<(Connector, String)> {
    let spec = topic.spec.table.as_ref()?;
    let name = kafka_name(topic);
    let manifest = &deployment.wanted.manifest;

    let mut settings = table::settings(topic, spec);
    let mut place = "its catalog".to_owned();
    if spec.catalog.is_none() {
        let bucket = match &manifest.cluster.spec.bucket {
            Some(bucket) => bucket.url.clone(),
            None => deployment.folder.path.display().to_string(),
        };
        place = format!("{bucket}/tables/{name}");
        settings.insert("table.bucket.url".to_owned(), bucket);
    }

    let config = Config(settings.into_iter().map(|(key, value)| (key, value.into())).collect());
    let spec =
        ConnectorSpec { class: table::CLASS.to_owned(), config: Some(config), ..ConnectorSpec::default() };
    Some((Connector::new(&table::connector_name(manifest.name(), &name), spec), place))
}

/// Returns the reason why the table of this Topic cannot run here.
pub fn obstacle(deployment: &Deployment, topic: &Topic) -> Option<&'static str> {
    let has_bucket = deployment.wanted.manifest.cluster.spec.bucket.is_some();
    match &topic.spec.table.as_ref()?.catalog {
        Some(catalog) if catalog.secret_ref.is_some() => {
            Some("spec.table.catalog.secretRef needs Kubernetes")
        }
        None if !has_bucket && deployment.record.options.connect.url().is_some() => {
            Some("--connect-url needs --bucket, with a place that the worker also reaches")
        }
        _ => None,
    }
}

/// As on Kubernetes, a table that names no registry gets that of the cluster.
pub fn defaults(deployment: &Deployment, connector: &Connector) -> anyhow::Result<Settings> {
    let has_own = connector.spec.config.as_ref().is_some_and(|config| config.0.contains_key(REGISTRY_URL));
    let registry = deployment.access.registry.as_ref();
    let Some(registry) = registry.filter(|_| table::is_class(&connector.spec.class) && !has_own) else {
        return Ok(Settings::new());
    };

    let urls = match deployment.record.options.connect.url() {
        Some(_) => registry.remote_urls(),
        None => registry.local_urls(),
    };
    let mut settings = Settings::from([(REGISTRY_URL.to_owned(), urls)]);
    if let Some(security) = &deployment.access.security {
        settings.extend(security.registry_client()?.map(|(key, value)| (key.to_owned(), value)));
    }
    Ok(settings)
}
