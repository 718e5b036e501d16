//! The bucket of a local cluster, and the backup that it starts with.

use super::{broker::ask, manifest::Manifest};
use crate::{
    backup::{iso, parse_past_time},
    local::Folder,
    output,
};
use anyhow::{Context, bail, ensure};
use clap::Args;
use futures::future::join_all;
use klamm_operator_api::{Bucket, ClusterSpec, RestoreSource};
use klamm_types::Wall;
use serde::{Deserialize, Serialize};
use std::{
    path::Path,
    time::{Duration, Instant},
};

/// Files in the cluster's folder. A later start needs the same buckets, because old records may be only there.
const BUCKET_FILE: &str = "bucket.url";
const SOURCE_FILE: &str = "restore.url";
const TIME_FILE: &str = "restore.time";

const INTERVAL: Duration = Duration::from_secs(1);
/// `klamm up` goes on after this time if the bucket has not answered.
const FIRST_ANSWER_MAX: Duration = Duration::from_secs(10);
const FIRST_ANSWER_INTERVAL: Duration = Duration::from_millis(50);
/// A restore that fails for this time ends the start.
const FAILURE_MAX: Duration = Duration::from_secs(15);

#[derive(Args, Clone, Serialize, Deserialize)]
#[group(id = "bucket-options")]
pub struct Options {
    /// Bucket or directory for the backup, tiered storage and tables, such as s3://acme/orders or ./lake
    #[arg(long, env = "KLAMM_UP_BUCKET", value_name = "URL|DIR")]
    bucket: Option<String>,
    /// Start a new cluster with the backup in this bucket or directory, which stays unchanged
    #[arg(long, env = "KLAMM_UP_RESTORE_FROM", value_name = "URL|DIR")]
    restore_from: Option<String>,
    /// Restore the cluster as it was at this time, such as 2027-01-31T09:30:00Z, or 10m (ago) [default: the latest]
    #[arg(long, env = "KLAMM_UP_RESTORE_TIME", value_name = "TIME", value_parser = fixed_time)]
    restore_time: Option<String>,
    /// Restore although the restore point is stale, or some of its partitions are behind the others
    #[arg(long, env = "KLAMM_UP_ACCEPT_LOSS", value_parser = clap::builder::FalseyValueParser::new())]
    #[serde(default)]
    accept_loss: bool,
}

/// An age becomes a date, so that it means the same later. Compose passes an empty variable.
fn fixed_time(text: &str) -> anyhow::Result<String> {
    if text.trim().is_empty() {
        Ok(String::new())
    } else {
        parse_past_time(text).map(|millis| iso(Wall(millis)))
    }
}

impl Options {
    /// Makes folders absolute, so that they mean the same to a later call in another folder.
    pub fn resolve(&mut self) -> anyhow::Result<()> {
        for place in
            self.bucket.iter_mut().chain(&mut self.restore_from).filter(|text| !text.trim().is_empty())
        {
            *place = absolute(place)?;
        }
        Ok(())
    }
}

/// Puts the buckets into the spec: those of the options, else those of the file, else those of the last start.
pub fn select(options: &Options, manifest: &mut Manifest, data: &Path) -> anyhow::Result<()> {
    let path = data.join(manifest.cluster.metadata.name.as_deref().unwrap_or_default());
    let (spec, notes) = (&mut manifest.cluster.spec, &mut manifest.notes);
    if spec.replication_bucket.take().is_some() {
        notes.insert(
            "spec.replicationBucket has no effect here, because all brokers are in one zone".to_owned(),
        );
    }

    let mut wanted = |option: &Option<String>, url: String, needs_secret: bool, name: &str, flag: &str| {
        // Such a file describes a real cluster, and this one must not write into its tables.
        if needs_secret && option.is_none() {
            notes.insert(format!(
                "spec.{name} has no effect here, because it needs a Secret; {flag} takes its place"
            ));
        }
        let mut given = option.clone().into_iter().chain((!needs_secret).then_some(url));
        given.find(|text| !text.trim().is_empty()).as_deref().map(absolute).transpose()
    };
    let Bucket { url, secret_ref, history } = spec.bucket.take().unwrap_or_default();
    let bucket = wanted(&options.bucket, url, secret_ref.is_some(), "bucket", "--bucket")?;
    let RestoreSource { url, secret_ref, time, accept_loss } = spec.restore_from.take().unwrap_or_default();
    let accept_loss = options.accept_loss.then_some(true).or(accept_loss);
    let source = wanted(&options.restore_from, url, secret_ref.is_some(), "restoreFrom", "--restore-from")?;
    let time =
        options.restore_time.clone().filter(|time| !time.is_empty()).or(time.filter(|_| source.is_some()));

    let [last_bucket, last_source, last_time] =
        [BUCKET_FILE, SOURCE_FILE, TIME_FILE].map(|file| std::fs::read_to_string(path.join(file)).ok());
    let has_new_time = time.is_some() && time != last_time;
    ensure!(!has_new_time || source.is_some(), "--restore-time needs --restore-from");
    if let Some(source) = source.as_ref().filter(|_| source != last_source || has_new_time) {
        check_restore(source, &path)?;
    }
    if let Some(last) = last_bucket.as_ref().filter(|_| bucket != last_bucket) {
        let file = path.join(BUCKET_FILE);
        ensure!(
            bucket.is_none(),
            "this data has the bucket {last}, and old records may be only there; delete {} to leave that bucket",
            file.display()
        );
    }
    spec.bucket = bucket.or(last_bucket).map(|url| Bucket { url, secret_ref: None, history });
    spec.restore_from = source.or(last_source).map(|url| RestoreSource {
        url,
        secret_ref: None,
        time: time.or(last_time),
        accept_loss,
    });
    Ok(())
}

/// Leaves `s3:/acme` to the validation, which explains it.
fn absolute(place: &str) -> anyhow::Result<String> {
    let place = place.trim();
    if place.contains(":/") {
        return Ok(place.trim_end_matches('/').to_owned());
    }
    let path = std::path::absolute(place).with_context(|| place.to_owned())?;
    Ok(klamm_world::real::platform::with_slashes(&path.components().collect::<std::path::PathBuf>()))
}

fn check_restore(source: &str, path: &Path) -> anyhow::Result<()> {
    if let Some(existing) = Folder::read(path)? {
        bail!(
            "{} has the data of a cluster, and a restore starts a new one; --data names another directory, and {}",
            path.display(),
            existing.deletion_hint()?
        );
    }
    ensure!(
        !source.starts_with('/') || Path::new(source).join("cluster").is_dir(),
        "{source} has no backup; --restore-from takes the directory that --bucket has named"
    );
    Ok(())
}

pub fn is_remembered(folder: &Folder) -> bool {
    folder.path.join(BUCKET_FILE).exists()
}

pub fn remember(spec: &ClusterSpec, folder: &Folder) -> anyhow::Result<()> {
    let source = spec.restore_from.as_ref();
    let files = [
        (BUCKET_FILE, spec.bucket.as_ref().map(|bucket| &bucket.url)),
        (SOURCE_FILE, source.map(|source| &source.url)),
        (TIME_FILE, source.and_then(|source| source.time.as_ref())),
    ];
    for (file, text) in files {
        if let Some(text) = text.filter(|_| !folder.path.join(file).exists()) {
            std::fs::write(folder.path.join(file), text)
                .with_context(|| folder.path.display().to_string())?;
        }
    }
    Ok(())
}

/// The brokers' view of their buckets.
enum Health {
    Untried,
    Works,
    Fails(String),
}

async fn health(folder: &Folder) -> Health {
    let answers = join_all(folder.state.brokers.values().map(|node| ask(node.ports.http, "/bucketz"))).await;
    let with = |wanted| answers.iter().flatten().find(|(status, _)| *status == wanted);
    match (with(503), with(202)) {
        (Some((_, cause)), _) => Health::Fails(cause.clone()),
        (None, Some(_)) => Health::Untried,
        (None, None) => Health::Works,
    }
}

/// The source of a restored cluster, with the time of its restore point.
pub async fn restored(spec: &ClusterSpec, folder: &Folder) -> Option<String> {
    let url = &spec.restore_from.as_ref()?.url;
    let answers = join_all(folder.state.brokers.values().map(|node| ask(node.ports.http, "/bucketz"))).await;
    let time = answers.iter().flatten().find_map(|(_, text)| text.split_once("; restored to "));
    Some(time.map_or_else(|| url.clone(), |(_, time)| format!("{url}, as of {}", time.trim())))
}

/// Returns only if the cluster restores a backup that it cannot read. The brokers would try without end.
pub async fn failed_restore(spec: &ClusterSpec, folder: &Folder) -> anyhow::Result<()> {
    let Some(RestoreSource { url, .. }) = &spec.restore_from else { return std::future::pending().await };
    let mut worked = Instant::now();
    loop {
        tokio::time::sleep(INTERVAL).await;
        match health(folder).await {
            Health::Fails(cause) if worked.elapsed() > FAILURE_MAX => bail!(
                "cannot restore from {url}: {cause}; a start from another source needs an empty directory, and {}",
                folder.deletion_hint()?
            ),
            Health::Fails(_) => {}
            Health::Untried | Health::Works => worked = Instant::now(),
        }
    }
}

/// Prints when the bucket begins to fail, and when it works again.
pub struct Watch<'a> {
    /// `None` without a bucket.
    folder: Option<&'a Folder>,
    is_failing: bool,
}

impl<'a> Watch<'a> {
    /// Waits for the first answer of the bucket.
    pub async fn start(spec: &ClusterSpec, folder: &'a Folder) -> Self {
        let has_bucket = spec.bucket.is_some() || spec.restore_from.is_some();
        let (mut this, began) =
            (Self { folder: has_bucket.then_some(folder), is_failing: false }, Instant::now());
        while !this.report().await {
            if began.elapsed() > FIRST_ANSWER_MAX {
                output::progress("warning: the bucket has not answered yet, so there is no backup");
                break;
            }
            tokio::time::sleep(FIRST_ANSWER_INTERVAL).await;
        }
        this
    }

    /// Never returns.
    pub async fn follow(mut self) -> anyhow::Result<()> {
        while self.folder.is_some() {
            tokio::time::sleep(INTERVAL).await;
            self.report().await;
        }
        std::future::pending().await
    }

    /// Returns false while a broker has not tried the bucket.
    async fn report(&mut self) -> bool {
        let Some(folder) = self.folder else { return true };
        match (health(folder).await, self.is_failing) {
            (Health::Untried, _) => return false,
            (Health::Fails(cause), false) => {
                output::progress(format_args!(
                    "warning: the bucket fails, and the cluster goes on without it: {cause}"
                ));
            }
            (Health::Works, true) => output::progress("the bucket works again"),
            (Health::Fails(_), true) | (Health::Works, false) => return true,
        }
        self.is_failing = !self.is_failing;
        true
    }
}
