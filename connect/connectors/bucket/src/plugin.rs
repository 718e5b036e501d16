//! The four classes.

use crate::{
    config::{Config, folders, warnings},
    keys,
    location::{Provider, Service},
    store::within,
    task::BucketTask,
};
use async_trait::async_trait;
use klamm_connect_api::{About, Context, Direction, Error, Plugin, Result, Task};
use klamm_connect_core::{Key, Problem, Settings};
use klamm_world::ObjectError;
use std::{sync::Arc, time::Duration};

const PROBE_PATIENCE: Duration = Duration::from_secs(20);

struct BucketSink {
    about: About,
    service: Service,
}

#[must_use]
pub fn plugins() -> Vec<Arc<dyn Plugin>> {
    vec![
        plugin(Service::S3, &["io.confluent.connect.s3.S3SinkConnector"], keys::S3),
        plugin(Service::Google, &["io.confluent.connect.gcs.GcsSinkConnector"], keys::GCS),
        plugin(
            Service::Azure,
            &["io.confluent.connect.azure.blob.AzureBlobStorageSinkConnector"],
            keys::AZURE,
        ),
        plugin(Service::Any, &["klamm.BucketSink"], keys::ANY),
    ]
}

fn plugin(service: Service, classes: &'static [&'static str], keys: &'static [Key]) -> Arc<dyn Plugin> {
    // `confluent.` has the licence of Confluent's connectors.
    let (direction, prefixes) = (Direction::Sink, &["confluent."]);
    let about = About { classes, direction, keys, prefixes, takes_bytes: false, reads_committed: true };
    Arc::new(BucketSink { about, service })
}

#[async_trait]
impl Plugin for BucketSink {
    fn about(&self) -> &About {
        &self.about
    }

    fn check(&self, settings: &Settings) -> Vec<Problem> {
        [Config::new(self.service, settings).err().unwrap_or_default(), warnings(settings)].concat()
    }

    fn java_only(&self, settings: &Settings) -> Vec<Problem> {
        if matches!(self.service, Service::Any) {
            return Vec::new();
        }
        let mut problems = settings.java_features(&[keys::REFUSED, keys::JAVA_ONLY].concat());
        problems.extend(settings.foreign_classes(keys::CLASSES, "io.confluent."));
        if settings.given(&keys::EXTRACTOR).is_some_and(|class| class.starts_with("io.confluent.")) {
            problems.push(Problem::needs_java(keys::EXTRACTOR.name));
        }
        if Provider::of(settings).is_none() {
            problems.push(Problem::needs_java(keys::S3_PROVIDER.name));
        }
        match (settings.text(&keys::S3_ENCRYPTION), settings.text(&keys::S3_KMS_KEY)) {
            ("" | "AES256", "") | ("aws:kms" | "aws:kms:dsse", _) => {}
            (_, "") => problems.push(Problem::needs_java(keys::S3_ENCRYPTION.name)),
            _ => problems.push(Problem::needs_java(keys::S3_KMS_KEY.name)),
        }
        if settings.given(&keys::DIRECTORY_DELIMITER).is_some_and(|delimiter| delimiter != "/") {
            problems.push(Problem::needs_java(keys::DIRECTORY_DELIMITER.name));
        }
        problems
    }

    async fn probe(&self, settings: &Settings) -> Vec<Problem> {
        let key = self.service.bucket_key();
        let half_a_key =
            settings.text(&keys::S3_KEY_ID).is_empty() != settings.text(&keys::S3_SECRET).is_empty();
        if settings.text(key).is_empty()
            || half_a_key
            || folders(settings).any(|name| matches!(name, "." | ".."))
        {
            return Vec::new();
        }
        let objects = match self.service.open(settings) {
            Ok(objects) => objects,
            Err(problem) => return vec![problem],
        };
        let folder = folders(settings).chain(["_klamm"]).collect::<Vec<_>>().join("/");
        match within(PROBE_PATIENCE, objects.folders(&folder)).await {
            Err(ObjectError::Refused(cause)) => {
                vec![Problem::error(key.name, format!("{}: {cause}", objects.url()))]
            }
            Err(ObjectError::Unavailable(cause)) => {
                vec![Problem::outage(key.name, format!("{} does not answer: {cause}", objects.url()))]
            }
            _ => Vec::new(),
        }
    }

    async fn start(&self, settings: &Settings, context: &Context) -> Result<Task> {
        let config = Config::new(self.service, settings).map_err(|problems| {
            Error::Fatal(problems.iter().map(Problem::to_string).collect::<Vec<_>>().join("; "))
        })?;
        let objects = self.service.open(settings).map_err(|problem| Error::Fatal(problem.to_string()))?;
        let clock = Box::new(|| jiff::Timestamp::now().as_millisecond());
        let memory = context.memory.buffers.join();
        let task =
            BucketTask::new(config, objects, &context.connector, memory, context.remarks.clone(), clock);
        Ok(Task::Sink(Box::new(task)))
    }
}
