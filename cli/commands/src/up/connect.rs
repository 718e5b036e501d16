//! The Connect worker of a local cluster: `klamm connect` with the Connectors of the file.

use super::{manifest::Manifest, security::Security};
use crate::{
    local::{Companion, Folder, write_secret},
    output,
};
use anyhow::{Context, bail};
use clap::Args;
use klamm_operator_api::{Config, Connector, TargetState};
use klamm_plan::connect::{Settings, properties};
use serde_json::json;
use std::{
    net::{IpAddr, SocketAddr, TcpListener},
    path::PathBuf,
    time::{Duration, Instant},
};
use tokio::net::TcpStream;

/// A first start downloads the worker. `klamm up` continues after this time, and so does the download.
const START_MAX: Duration = Duration::from_secs(60);
const READINESS_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Args)]
#[group(id = "connect-options")]
pub struct Options {
    /// Port of Kafka Connect, which starts if the file has a Connector
    #[arg(long, env = "KLAMM_UP_CONNECT_PORT", value_name = "PORT", default_value_t = 8083)]
    #[arg(value_parser = clap::value_parser!(u16).range(1..))]
    connect_port: u16,
    /// Start no Kafka Connect, and none of the Connectors
    #[arg(long, env = "KLAMM_UP_NO_CONNECT", value_parser = clap::builder::FalseyValueParser::new())]
    no_connect: bool,
}

/// Starts the worker and returns its URL. A worker that cannot start is reported, and does not stop the cluster.
///
/// Its REST API has no login and its connectors read files, so it stays on the loopback interface.
pub async fn start(
    options: &Options,
    manifest: &Manifest,
    folder: &Folder,
    security: Option<&Security>,
) -> anyhow::Result<Option<String>> {
    if options.no_connect || manifest.connectors.is_empty() {
        return Ok(None);
    }
    let address = SocketAddr::new(IpAddr::from([127, 0, 0, 1]), options.connect_port);
    let port = address.port();
    if TcpListener::bind(address).is_err() {
        output::progress(format_args!(
            "port {port} is not free, so no Connector runs; --connect-port sets another port"
        ));
        return Ok(None);
    }
    let mut files =
        vec![("worker.properties".to_owned(), properties(&worker(manifest, folder, security, address)?))];
    for (index, one) in manifest.connectors.iter().enumerate() {
        files.push((format!("connector-{index}.json"), connector(one)?));
    }
    let mut arguments = vec![PathBuf::from("connect"), PathBuf::from("--worker=java")];
    for (name, text) in files {
        let file = folder.path.join(name);
        write_secret(&file, &text)?;
        arguments.push(file);
    }
    let worker = Companion::start(&folder.path, "connect", arguments)?;
    output::progress(format_args!("starting Kafka Connect, log in {}", worker.log.display()));
    let began = Instant::now();
    while TcpStream::connect(address).await.is_err() && began.elapsed() < START_MAX {
        if !worker.is_running() {
            output::progress(format_args!("no Connector runs: {}", super::broker::last_line(&worker.log)));
            return Ok(None);
        }
        tokio::time::sleep(READINESS_INTERVAL).await;
    }
    Ok(Some(format!("http://localhost:{port}")))
}

fn worker(
    manifest: &Manifest,
    folder: &Folder,
    security: Option<&Security>,
    address: SocketAddr,
) -> anyhow::Result<Settings> {
    let mut settings = Settings::new();
    for part in ["key", "value"] {
        settings
            .insert(format!("{part}.converter"), "org.apache.kafka.connect.json.JsonConverter".to_owned());
        settings.insert(format!("{part}.converter.schemas.enable"), "false".to_owned());
    }
    let config = manifest.cluster.spec.connect.as_ref().and_then(|connect| connect.config.as_ref());
    settings.extend(as_text(config).context("spec.connect.config")?);
    let servers: Vec<_> = folder.internal_addresses().map(|(host, port)| format!("{host}:{port}")).collect();
    let offsets = folder.path.join("connect.offsets").display().to_string();
    settings.insert("bootstrap.servers".to_owned(), servers.join(","));
    settings.insert("listeners".to_owned(), format!("http://{address}"));
    settings.insert("offset.storage.file.filename".to_owned(), offsets);
    for (name, value) in security.into_iter().flat_map(Security::internal_client) {
        for prefix in ["", "producer.", "consumer.", "admin."] {
            settings.insert(format!("{prefix}{name}"), value.clone());
        }
    }
    Ok(settings)
}

/// The connector as Kafka's worker reads it from a file.
pub fn connector(connector: &Connector) -> anyhow::Result<String> {
    let (name, spec) = (connector.metadata.name.as_deref().unwrap_or_default(), &connector.spec);
    let mut config =
        as_text(spec.config.as_ref()).with_context(|| format!("Connector {name}: spec.config"))?;
    config.insert("connector.class".to_owned(), spec.class.clone());
    config.extend(spec.tasks_max.map(|count| ("tasks.max".to_owned(), count.to_string())));
    if !config.contains_key("topics") && !config.contains_key("topics.regex") {
        // As on Kubernetes, a source creates its topics with the defaults of the brokers.
        for key in ["partitions", "replication.factor"] {
            config.entry(format!("topic.creation.default.{key}")).or_insert_with(|| "-1".to_owned());
        }
    }
    let state = match spec.state.unwrap_or_default() {
        TargetState::Running => "RUNNING",
        TargetState::Paused => "PAUSED",
        TargetState::Stopped => "STOPPED",
    };
    Ok(json!({"name": name, "config": config, "initial_state": state}).to_string())
}

fn as_text(config: Option<&Config>) -> anyhow::Result<Settings> {
    match config.map(Config::values_as_text).transpose() {
        Ok(settings) => Ok(settings.unwrap_or_default()),
        Err(error) => bail!("{} must be text, a number or a boolean", error.key),
    }
}
