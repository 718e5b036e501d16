//! A cluster that one call of `klamm up` works on, and the steps that a start and a change have in common.

use super::{
    admin_settings, bucket, connect, console,
    endpoints::Endpoints,
    groups, managed,
    ready::{self, Style},
    record::Record,
    registry::Registry,
    sample, schemas,
    settings::{Access, broker_settings, produces_over_http},
    status, topics, unfinished,
    wanted::Wanted,
};
use crate::{local::Folder, output};
use anyhow::ensure;
use klamm_operator_api::Role;
use klamm_plan::{connect::Settings, topic::kafka_name};
use klamm_sdk::Cluster;
use klamm_types::BrokerId;
use std::collections::BTreeMap;

pub struct Deployment {
    pub wanted: Wanted,
    pub record: Record,
    pub folder: Folder,
    pub access: Access,
    /// True while the cluster does without the worker for the console, because `klamm-worker` is not built yet.
    pub defers_spare: bool,
}

impl Deployment {
    pub fn client(&self) -> anyhow::Result<Cluster> {
        Ok(Cluster::new(klamm_world::real::world(), admin_settings(&self.folder)?))
    }

    pub fn save(&self) -> anyhow::Result<()> {
        self.record.write(&self.folder.path)
    }

    pub fn broker_settings(&self, id: BrokerId) -> anyhow::Result<Settings> {
        broker_settings(&self.wanted.cluster, id, &self.folder, &self.folder.home(id), &self.access)
    }

    /// Stores what a later call must know if this one ends halfway.
    pub fn begin(&mut self) -> anyhow::Result<()> {
        if !bucket::is_remembered(&self.folder) {
            self.record.applied.local_tables = connect::local_tables(&self.folder)?;
        }
        unfinished::begin(self)?;
        self.wanted.source.remember(&self.folder)?;
        bucket::remember(&self.wanted.manifest.cluster.spec, &self.folder)
    }

    pub async fn apply_resources(&mut self) -> anyhow::Result<()> {
        self.record.applied.settings.clone_from(&self.wanted.overrides.settings);
        self.apply_file().await?;

        self.wanted.overrides.create_topics(self).await
    }

    /// Records the file, whose Cluster the brokers now have, and applies its Topics, ConsumerGroups and Schemas.
    async fn apply_file(&mut self) -> anyhow::Result<()> {
        let manifest = &self.wanted.manifest;
        self.record.applied.cluster_file = manifest.cluster_text.clone();
        self.record.applied.file = manifest.text.clone();
        self.save()?;
        if !self.wanted.is_new {
            return unfinished::finish(self).await;
        }

        if super::standby::is_standby(self).await? {
            if manifest.text.is_some() && !(manifest.topics.is_empty() && manifest.schemas.is_empty()) {
                output::progress(
                    "a standby gets its topics and schemas from its source, and not from the file",
                );
            }
            self.record.applied.declared = self.wanted.declared.clone();
            return unfinished::finish(self).await;
        }

        let client = self.client()?;
        let mut outcome = Ok(());
        for topic in &manifest.topics {
            let keys = self.record.applied.topic_settings.entry(kafka_name(topic)).or_default();
            outcome = topics::reconcile(&client, topic, keys).await;
            if outcome.is_err() {
                break;
            }
            *keys = topic.spec.config.iter().flat_map(|config| config.0.keys().cloned()).collect();
        }
        self.save().and(outcome)?;

        let outcome = groups::apply(&client, manifest, &mut self.record.applied.group_settings).await;
        self.save().and(outcome)?;

        schemas::register(&client, &manifest.schemas).await?;
        self.record.applied.declared = self.wanted.declared.clone();
        unfinished::finish(self).await
    }

    /// Starts what runs beside the brokers, and prints the addresses.
    pub async fn serve(&mut self, style: Style) -> anyhow::Result<Served> {
        if self.record.options.sample_data {
            sample::start(&self.folder).await?;
        }
        let workers = connect::apply(self).await?;
        self.save()?;
        managed::write(self, &workers)?;
        let [first, second] = [0, 1].map(|at| workers.workers.get(at).map(|(_, url)| url.clone()));

        let spec = &self.wanted.manifest.cluster.spec;
        let hosts = self.access.addresses.bootstrap(&self.wanted.cluster)?;
        let security = self.access.security.as_ref();
        let registry = self.access.registry.as_ref();
        let options = &self.record.options;
        let targets = console::Targets {
            bootstrap: &hosts[0],
            settings: security.map(|security| security.client_settings.as_path()),
            registry: registry.map(Registry::local_urls),
            connect: options.connect.url().or(first.as_deref()).or(self.record.origin.connect.as_deref()),
            has_only_spare: super::workers::has_only_spare(&self.record),
            second_worker: second.as_deref(),
            base_path: spec
                .console
                .as_ref()
                .and_then(|console| console.base_path.as_deref())
                .unwrap_or_default(),
            sso: klamm_plan::console::sso_settings(spec),
            is_read_only: spec.console.as_ref().is_some_and(|console| console.read_only == Some(true)),
        };
        let console = console::start(&options.console, &self.folder, &self.access.addresses, targets).await?;

        let mut endpoints = Endpoints::of_brokers(self)?;
        endpoints.console_url.clone_from(&console);
        endpoints.connect_url.clone_from(&first);
        endpoints.connect_token_file =
            Some(self.folder.path.join(super::security::WORKER_TOKEN_FILE)).filter(|file| file.exists());
        // On Linux the worker knows the owner's account, and a secured one takes the users of the cluster.
        let needed_token = endpoints
            .connect_token_file
            .as_ref()
            .filter(|_| !cfg!(target_os = "linux") && security.is_none());

        let source = match &spec.standby {
            Some(standby) if super::standby::is_standby(self).await? => {
                Some(standby.bootstrap_servers.clone())
            }
            _ => None,
        };
        let is_standby = source.is_some();
        let is_java_second = workers.workers.last().is_some_and(|(name, _)| *name == connect::JAVA);

        let brokers = self.wanted.cluster.with_role(Role::Broker).map(|(_, id)| format!("broker-{id}"));
        let mut addresses: BTreeMap<_, _> = brokers.zip(hosts[0].iter().cloned()).collect();
        addresses.extend(registry.map(|registry| (status::REGISTRY.to_owned(), registry.urls())));
        addresses.extend(console.clone().map(|url| (console::COMPANION.to_owned(), url)));
        addresses.extend(workers.workers.iter().map(|(name, url)| ((*name).to_owned(), url.clone())));

        let produces = !is_standby && produces_over_http(&self.wanted.cluster);
        let produce_url =
            endpoints.registry_url.as_ref().filter(|_| produces).map(|url| format!("{url}/topics/TOPIC"));
        let services = [
            ("console", console),
            ("schema registry", registry.map(Registry::urls)),
            ("HTTP produce API", produce_url),
            ("Connect worker", first),
            (if is_java_second { "Java worker" } else { "native worker" }, second),
            ("worker's token", needed_token.map(|file| file.display().to_string())),
            ("bucket", spec.bucket.clone().map(|bucket| bucket.url)),
            ("source", source),
            ("restored backup", super::bucket::restored(spec, &self.folder).await),
        ];
        self.record.applied.addresses = addresses;
        self.save()?;

        let manifest = &self.wanted.manifest;
        match style {
            Style::Text { is_detached } => {
                let text = ready::message(
                    manifest,
                    &hosts,
                    is_detached,
                    &self.folder,
                    security,
                    &services,
                    is_standby,
                );
                output::write(text.as_bytes())?;
            }
            Style::Json => endpoints.print()?,
            Style::Silent => {}
        }
        workers.failures.iter().for_each(output::progress);
        unfinished::report(&self.record.applied);

        // A call with a file answers only for that file.
        let is_unfinished = !self.wanted.is_new && !self.record.applied.unfinished.is_empty();
        Ok(Served { endpoints, connectors: workers.failures.len(), is_unfinished })
    }
}

/// A cluster that serves, and what in it is not as the file says.
pub struct Served {
    endpoints: Endpoints,
    /// The number of connectors and tables that have failed or were refused.
    connectors: usize,
    is_unfinished: bool,
}

impl Served {
    pub fn has_failed_connectors(&self) -> bool {
        self.connectors > 0
    }

    pub fn into_result(self) -> anyhow::Result<Endpoints> {
        ensure!(!self.is_unfinished, "the cluster runs, with a file that is applied only in part");
        ensure!(
            self.connectors == 0,
            "the cluster runs, with {} in its connectors and tables",
            output::counted(self.connectors, "error")
        );
        Ok(self.endpoints)
    }
}
