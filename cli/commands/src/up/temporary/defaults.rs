//! The options and settings in which a temporary cluster differs from a lasting one.

use crate::up::{Arguments, check_name, contents::USERS_NOTE, manifest::Manifest, options::Options};
use clap::{Args, Command, FromArgMatches};
use klamm_operator_api::{GROUP, Topic};
use klamm_world::real::platform;
use serde_json::json;
use std::path::{Path, PathBuf};

const OPTIONS: [&str; 5] =
    ["--port=0", "--registry-port=0", "--connect-port=0", "--console-port=0", "--no-console"];

/// The first group or transaction would otherwise wait for three seconds, and for fifty new partitions.
const SETTINGS: [(&str, u32); 5] = [
    ("group.initial.rebalance.delay.ms", 0),
    ("group.streams.initial.rebalance.delay.ms", 0),
    ("offsets.topic.num.partitions", 1),
    ("share.coordinator.state.topic.num.partitions", 1),
    ("transaction.state.log.num.partitions", 1),
];

/// Takes only the options of the command line. The variables describe a lasting cluster, with its ports and bucket.
pub fn options(arguments: &Arguments) -> anyhow::Result<Options> {
    let command = Options::augment_args(Command::new("up").no_binary_name(true));
    let command = command.mut_args(|option| option.env(None::<&'static str>));
    let matches = command.try_get_matches_from(OPTIONS)?;

    Options::from_arg_matches(&matches)?.overridden(&arguments.options, &arguments.given.typed)
}

/// Reads the files, and adds a Cluster if they have none.
pub fn manifest(files: &[PathBuf]) -> anyhow::Result<Manifest> {
    if files.is_empty() {
        return one_broker("temporary");
    }
    let mut manifest = Manifest::read(files)?;
    check_name(&manifest)?;

    if manifest.notes.remove(USERS_NOTE) {
        manifest.notes.retain(|note| !note.contains("the kind Secret")); // they may have the passwords
    }
    if manifest.has_cluster {
        return Ok(manifest);
    }

    let cluster = one_broker(manifest.name())?;
    Ok(manifest.with_cluster_of(cluster))
}

fn one_broker(name: &str) -> anyhow::Result<Manifest> {
    let cluster = json!({
        "apiVersion": format!("{GROUP}/v1alpha1"),
        "kind": "Cluster",
        "metadata": {"name": name},
        "spec": {"pools": [{"name": "brokers", "replicas": 1}], "config": {"auto.create.topics.enable": true}},
    });
    Manifest::parse(&cluster.to_string())
}

/// Adds the default settings, and keeps backup and tables in `data`: the file may be that of a production cluster.
pub fn adapt(manifest: &mut Manifest, data: &Path) -> anyhow::Result<()> {
    let own_bucket = platform::canonical(data)?.join(manifest.name()).join("bucket");
    let spec = &mut manifest.cluster.spec;
    let config = spec.config.get_or_insert_default();
    for (name, value) in SETTINGS {
        config.0.entry(name.to_owned()).or_insert(json!(value));
    }

    let mut note = |text: &str| manifest.notes.insert(format!("a temporary cluster {text}"));
    if let Some(bucket) = spec.bucket.as_mut().filter(|bucket| !bucket.url.is_empty()) {
        bucket.url = own_bucket.display().to_string();
        bucket.secret_ref = None;
        note("replaces spec.bucket with a temporary directory, unless `klamm up --temporary` has --bucket");
    } else if manifest.topics.iter().any(is_tiered) {
        spec.bucket.get_or_insert_default().url = own_bucket.display().to_string();
    }
    if spec.standby.take().is_some() {
        note("ignores spec.standby; `klamm up --temporary` takes --standby-of");
    }
    if spec.restore_from.take().is_some() {
        note("ignores spec.restoreFrom; `klamm up --temporary` takes --restore-from");
    }

    for table in manifest.topics.iter_mut().filter_map(|topic| topic.spec.table.as_mut()) {
        if table.catalog.take().is_some() {
            note("ignores spec.table.catalog, and keeps the table with its own data");
        }
    }
    Ok(())
}

fn is_tiered(topic: &Topic) -> bool {
    let value = topic.spec.config.as_ref().and_then(|config| config.0.get("remote.storage.enable"));
    value.is_some_and(|value| *value == true || *value == "true")
}
