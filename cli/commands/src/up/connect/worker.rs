//! A worker of a local cluster: a standalone process of `klamm connect`, or the worker of `--connect-url`.

use super::{
    JAVA, NATIVE,
    definition::{Definition, Entry, as_text, kafka_client},
    offsets,
    rest::Rest,
    secrets,
};
use crate::{
    connect::debezium_sources,
    local::{
        Companion, pause,
        ports::{probe, worker_listeners},
        stop_companions, write_secret,
    },
    output,
    up::{broker::last_line, deployment::Deployment, security::Security},
};
use anyhow::{Context, bail, ensure};
use klamm_operator_api::WorkerKind;
use klamm_plan::connect::{Settings, is_sink, properties};
use klamm_security::redaction::is_mask;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::{
    collections::BTreeMap,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    process::Stdio,
    time::{Duration, Instant},
};

/// The first start of Java's worker downloads it.
const OWN_START_MAX: Duration = Duration::from_secs(600);
/// In compose, the worker starts after the brokers.
const OTHER_START_MAX: Duration = Duration::from_secs(120);
const INTERVAL: Duration = Duration::from_millis(100);

const OFFSET_FILE: &str = "offset.storage.file.filename";
const OFFSET_COPY: &str = "klamm.offset.copy.topic";

/// What `klamm up` has set in one worker.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Applied {
    /// How its process was last started.
    pub process: Option<Process>,
    /// The connectors of the file, as they were last sent.
    pub connectors: BTreeMap<String, Definition>,
    /// The connectors that a standalone worker had before its restart, until it has them again.
    pub carried: BTreeMap<String, Definition>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Process {
    pub kind: WorkerKind,
    pub port: u16,
    pub settings: Settings,
    /// The classes of Debezium that Java's worker needs. `klamm connect` downloads those that the user lacks.
    #[serde(default)]
    debezium: Vec<String>,
}

/// A backup needs the offsets in a topic. So does a standby, of which its source knows nothing. A copy that has begun
/// goes on, or it would later bring back offsets that were reset meanwhile.
fn copies_offsets(deployment: &Deployment, entries: &[Entry]) -> bool {
    let spec = &deployment.wanted.manifest.cluster.spec;
    let last = deployment.record.applied.connect.get(NATIVE).and_then(|worker| worker.process.as_ref());

    spec.bucket.is_some()
        || spec.restore_from.is_some()
        || entries.iter().any(|entry| spec.standby.is_some() || !is_sink(&entry.definition.config))
        || last.is_some_and(|process| process.settings.contains_key(OFFSET_COPY))
}

impl Process {
    pub fn new(
        deployment: &Deployment,
        kind: WorkerKind,
        port: u16,
        entries: &[Entry],
    ) -> anyhow::Result<Self> {
        let name = if kind == WorkerKind::Native { NATIVE } else { JAVA };
        let mut settings = Settings::new();
        for part in ["key", "value"] {
            settings.insert(
                format!("{part}.converter"),
                "org.apache.kafka.connect.json.JsonConverter".to_owned(),
            );
            settings.insert(format!("{part}.converter.schemas.enable"), "false".to_owned());
        }
        let connect = deployment.wanted.manifest.cluster.spec.connect.as_ref();
        settings.extend(as_text("spec.connect.config", connect.and_then(|one| one.config.as_ref()))?);
        let native = connect.and_then(|one| one.native.as_ref()).filter(|_| kind == WorkerKind::Native);
        settings.extend(as_text("spec.connect.native.config", native.and_then(|one| one.config.as_ref()))?);

        let folder = &deployment.folder;
        secrets::configure_worker(deployment, &mut settings);
        settings.extend(klamm_plan::console::user_claims(&deployment.wanted.manifest.cluster.spec));
        settings.insert(OFFSET_FILE.to_owned(), offsets::file(deployment, name).display().to_string());
        if kind == WorkerKind::Native && copies_offsets(deployment, entries) {
            settings.insert(OFFSET_COPY.to_owned(), crate::up::standby::OFFSETS_TOPIC.to_owned());
        }
        if kind == WorkerKind::Native {
            settings.insert(
                "klamm.connectors.copy.file".to_owned(),
                copy_file(deployment, name).display().to_string(),
            );
        }
        // The REST API has no TLS and connectors read files, so it stays on the loopback interface.
        settings.insert("listeners".to_owned(), worker_listeners(port));
        let hosts = deployment.access.addresses.hosts().join(",");
        settings.entry("klamm.allowed.hosts".to_owned()).or_insert(hosts);
        let checks_users = kind == WorkerKind::Native && deployment.access.security.is_some();
        Security::configure_worker(&folder.path, checks_users, &mut settings)?;

        for (name, value) in kafka_client(deployment) {
            let clients: &[&str] =
                if name == "bootstrap.servers" { &[] } else { &["producer.", "consumer.", "admin."] };
            settings.extend(clients.iter().map(|prefix| (format!("{prefix}{name}"), value.clone())));
            settings.insert(name, value);
        }

        // A running worker keeps its plug-ins, because a connector from the REST API may use them.
        let mut debezium =
            Self::running(deployment, name).map(|last| last.debezium.clone()).unwrap_or_default();
        if kind == WorkerKind::Java {
            debezium.extend(debezium_sources(entries.iter().map(|entry| entry.definition.class())));
            debezium.sort();
            debezium.dedup();
        }
        Ok(Self { kind, port, settings, debezium })
    }

    /// For a check that reads the offsets of the worker with this name.
    pub fn with_offsets_of(mut self, deployment: &Deployment, name: &str) -> Self {
        self.settings.insert(OFFSET_FILE.to_owned(), offsets::file(deployment, name).display().to_string());
        self
    }

    /// The worker of this name, if it runs.
    pub fn running<'a>(deployment: &'a Deployment, name: &str) -> Option<&'a Self> {
        Companion::find(&deployment.folder.path, name)?;
        deployment.record.applied.connect.get(name)?.process.as_ref()
    }

    pub fn rest(&self, deployment: &Deployment) -> anyhow::Result<Rest> {
        let token = Security::worker_token(&deployment.folder.path)?;
        Rest::new(&format!("http://127.0.0.1:{}", self.port), Some(token))
    }

    /// Writes the files with which `klamm connect` checks this worker and its connectors.
    pub fn draft<'a>(
        &self,
        deployment: &Deployment,
        entries: impl IntoIterator<Item = &'a Entry>,
    ) -> anyhow::Result<Vec<PathBuf>> {
        let folder = deployment.folder.path.join("checked");
        let _ = std::fs::remove_dir_all(&folder); // missing at first
        std::fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;

        let mut files = vec![folder.join("spec.connect.config.properties")];
        write_secret(&files[0], &properties(&self.settings))?;
        for entry in entries {
            let name: String = entry.name.replace('/', "-").chars().take(60).collect();
            let file = folder.join(format!("{}-{name}.json", files.len()));
            write_secret(&file, &json!({"name": entry.name, "config": entry.definition.config}).to_string())?;
            files.push(file);
        }
        Ok(files)
    }

    fn check_port(&self) -> anyhow::Result<()> {
        ensure!(is_free(self.port), "port {} is not free; --connect-port sets another port", self.port);
        Ok(())
    }

    fn command(&self, deployment: &Deployment) -> anyhow::Result<std::process::Command> {
        let mut command = Companion::command(["connect".to_owned(), format!("--worker={:?}", self.kind)])?;
        command.args(self.debezium.iter().map(|class| format!("--debezium={class}")));
        if deployment.record.origin.directory.is_dir() {
            command.current_dir(&deployment.record.origin.directory);
        }
        Ok(command)
    }
}

pub enum Place {
    Own(Process),
    Url(String),
}

pub struct Worker {
    /// Its key in the record. For a process, also the name of its files.
    pub name: &'static str,
    pub place: Place,
    pub entries: Vec<Entry>,
}

impl Worker {
    pub fn url(&self) -> String {
        match &self.place {
            Place::Own(process) => format!("http://localhost:{}", process.port),
            Place::Url(url) => url.clone(),
        }
    }

    pub fn applied<'a>(&self, deployment: &'a mut Deployment) -> &'a mut Applied {
        deployment.record.applied.connect.entry(self.name.to_owned()).or_default()
    }

    /// True for a process that no connector needs. Its failure is no error.
    pub async fn is_idle(&self, deployment: &Deployment) -> bool {
        matches!(self.place, Place::Own(_))
            && self.entries.is_empty()
            && is_empty(deployment, self.name).await
    }

    /// True if [`Worker::open`] will start a process.
    pub fn must_start(&self, deployment: &Deployment) -> bool {
        matches!(&self.place, Place::Own(process) if Process::running(deployment, self.name) != Some(process))
    }

    /// The worker as it runs now. `None` for a process that does not run.
    pub async fn current(&self, deployment: &Deployment) -> anyhow::Result<Option<Rest>> {
        match &self.place {
            Place::Own(_) => {
                Process::running(deployment, self.name).map(|one| one.rest(deployment)).transpose()
            }
            Place::Url(url) => reach(deployment, url).await.map(Some),
        }
    }

    /// Finds out whether a process would start and take its connectors.
    pub async fn check_start(&self, deployment: &Deployment) -> anyhow::Result<()> {
        let Place::Own(process) = &self.place else { return Ok(()) };
        let mut running =
            deployment.record.applied.connect.keys().filter_map(|name| Process::running(deployment, name));
        if running.all(|running| running.port != process.port) {
            process.check_port()?;
        }

        let mut command = tokio::process::Command::from(process.command(deployment)?);
        command.arg("--check").args(process.draft(deployment, &self.entries)?).stdin(Stdio::null());
        let output = command.output().await?;
        let errors = errors_in(&String::from_utf8_lossy(&output.stderr));
        ensure!(
            output.status.success(),
            "{}",
            self.entries.iter().fold(errors, |text, one| one.without_secrets(text))
        );
        Ok(())
    }

    /// Returns when the worker answers. A process that does not run is started.
    pub async fn open(&self, deployment: &mut Deployment) -> anyhow::Result<Rest> {
        let process = match &self.place {
            Place::Own(process) => process,
            Place::Url(url) => return reach(deployment, url).await,
        };
        if self.must_start(deployment) {
            self.start(deployment, process)?;
        }

        let rest = process.rest(deployment)?;
        let log = deployment.folder.path.join(format!("{}.log", self.name));
        let began = Instant::now();
        while !rest.is_ready().await {
            if Companion::find(&deployment.folder.path, self.name).is_none() {
                stop_companions(&deployment.folder, Some(self.name))?; // it had no connectors to lose
                bail!("{}", errors_in(&std::fs::read_to_string(&log).unwrap_or_default()));
            }
            ensure!(began.elapsed() < OWN_START_MAX, "the worker is still starting: {}", last_line(&log));
            tokio::time::sleep(pause(began)).await;
        }
        Ok(rest)
    }

    fn start(&self, deployment: &mut Deployment, process: &Process) -> anyhow::Result<()> {
        process.check_port()?;
        let file = deployment.folder.path.join(format!("{}.properties", self.name));
        write_secret(&file, &properties(&process.settings))?;
        self.applied(deployment).process = Some(process.clone());
        deployment.save()?;

        let worker =
            Companion::start(&deployment.folder.path, self.name, process.command(deployment)?.arg(file))?;
        let kind =
            if process.kind == WorkerKind::Java { " in Java, which a first start downloads" } else { "" };
        output::progress(format_args!("starting Kafka Connect{kind}, log in {}", worker.log.display()));
        Ok(())
    }
}

pub fn is_free(port: u16) -> bool {
    probe(Ipv4Addr::LOCALHOST.into(), port).is_ok()
}

/// True if the process of this name is known to have no connector, and to get none back.
pub async fn is_empty(deployment: &Deployment, name: &str) -> bool {
    if deployment.record.applied.connect.get(name).is_some_and(|worker| !worker.carried.is_empty()) {
        return false;
    }
    let Some(process) = Process::running(deployment, name) else { return true };
    async { process.rest(deployment)?.connectors().await }.await.is_ok_and(|all| all.is_empty())
}

pub fn copy_file(deployment: &Deployment, name: &str) -> PathBuf {
    deployment.folder.path.join(format!("{name}.connectors.json"))
}

fn read_copy(file: &Path) -> anyhow::Result<BTreeMap<String, Definition>> {
    let context = || file.display().to_string();
    serde_json::from_slice(&std::fs::read(file).with_context(context)?).with_context(context)
}

/// Takes over the connectors that no file has from the copy of a native worker that has ended.
pub fn recover(deployment: &mut Deployment, name: &str, entries: &[Entry]) -> anyhow::Result<()> {
    let file = copy_file(deployment, name);
    if Process::running(deployment, name).is_some() || !file.try_exists()? {
        return Ok(());
    }
    let mut copy = read_copy(&file)?;

    let applied = deployment.record.applied.connect.entry(name.to_owned()).or_default();
    copy.retain(|name, _| !applied.connectors.contains_key(name));
    for entry in entries.iter().filter(|entry| entry.obstacle.is_none()) {
        if copy.remove(&entry.name).is_some() {
            output::progress(format_args!("{} replaces the one from the console or REST API", entry.title));
        }
    }
    applied.carried.extend(copy);
    deployment.save()?;
    std::fs::remove_file(&file).with_context(|| file.display().to_string())
}

/// Stops the process of a worker. It has its connectors only in memory, so they are saved first.
pub async fn stop(deployment: &mut Deployment, name: &str, reason: &str) -> anyhow::Result<()> {
    let Some(process) = Process::running(deployment, name) else { return Ok(()) };
    let mut found = process
        .rest(deployment)?
        .connectors()
        .await
        .context("cannot save the connectors before the worker stops")?;

    // The API masks secrets, and the worker's copy has them.
    let file = copy_file(deployment, name);
    for (name, one) in found.iter_mut().filter(|(_, one)| one.settings.values().any(|value| is_mask(value))) {
        let copy = read_copy(&file)?.remove(name).filter(|copy| one.has_settings(&copy.config));
        let outdated = || format!("{} lacks the secrets of connector {name}; save it again", file.display());
        one.settings = copy.with_context(outdated)?.config;
    }

    let applied = deployment.record.applied.connect.entry(name.to_owned()).or_default();
    for (name, one) in found {
        applied
            .carried
            .insert(name, Definition { state: one.target().unwrap_or_default(), config: one.settings });
    }
    deployment.save()?;

    output::progress(format_args!("stopping Kafka Connect, {reason}"));
    stop_companions(&deployment.folder, Some(name)).map(drop)
}

/// Says what a worker has lost if its process has ended by itself.
pub fn note_crash(deployment: &Deployment, name: &str) {
    for worker in Companion::ended(&deployment.folder.path).into_iter().filter(|one| one.name == name) {
        output::progress(format_args!("warning: Kafka Connect has ended: {}", last_line(&worker.log)));
        let lost = match copy_file(deployment, name).exists() {
            true => "changes and pauses of the files' connectors",
            false => "connectors, changes and pauses",
        };
        output::progress(format_args!(
            "warning: {lost} from its REST API or the console are lost, and offsets stay; \
             the connectors of files start as these say"
        ));
        worker.forget();
    }
}

async fn reach(deployment: &Deployment, url: &str) -> anyhow::Result<Rest> {
    let rest = Rest::new(url, deployment.access.security.as_ref().map(Security::admin_credentials))?;
    let began = Instant::now();
    if !rest.is_ready().await {
        output::progress(format_args!("waiting for the worker at {url}"));
        while !rest.is_ready().await && began.elapsed() < OTHER_START_MAX {
            tokio::time::sleep(INTERVAL).await;
        }
        rest.connectors().await.with_context(|| format!("the worker at {url} (--connect-url)"))?;
    }
    Ok(rest)
}

/// The errors about files in the output of `klamm connect`, or else its last line.
fn errors_in(text: &str) -> String {
    let errors: Vec<&str> = text.lines().filter(|line| line.contains(": error: ")).collect();
    match errors.is_empty() {
        true => text.trim_end().lines().last().unwrap_or("the worker has ended").replacen("klamm: ", "", 1),
        false => errors.join("\n"),
    }
}
