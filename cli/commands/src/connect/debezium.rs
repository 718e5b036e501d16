//! The plug-ins of Debezium's sources. Those in `debezium.txt` are downloaded once, unless the user has them.

use super::{
    classes::{PLUGIN_PATH, may_be_installed, own_places},
    jars::{self, Jar},
    settings::Files,
};
use crate::output;
use anyhow::{Context, ensure};
use klamm_connect_core::{Problem, common, file::File, resolve_class};
use std::{
    fs,
    path::{Path, PathBuf},
};
use tokio::process::Command;

/// The archives, in the format of `jars.txt`.
const LIST: &str = include_str!("debezium.txt");

/// Each class with the name of its artifact.
const SOURCES: [(&str, &str); 5] = [
    ("io.debezium.connector.mariadb.MariaDbConnector", "debezium-connector-mariadb"),
    ("io.debezium.connector.mongodb.MongoDbConnector", "debezium-connector-mongodb"),
    ("io.debezium.connector.mysql.MySqlConnector", "debezium-connector-mysql"),
    ("io.debezium.connector.postgresql.PostgresConnector", "debezium-connector-postgres"),
    ("io.debezium.connector.sqlserver.SqlServerConnector", "debezium-connector-sqlserver"),
];

const UNWRAPPING: [&str; 2] =
    ["io.debezium.transforms.ExtractNewRecordState", "io.debezium.transforms.UnwrapFromEnvelope"];

/// They are in the jar `debezium-scripting`.
const SCRIPTING: [&str; 2] = ["io.debezium.transforms.Filter", "io.debezium.transforms.ContentBasedRouter"];

/// Settings of earlier versions that these ignore without a word, each with its successor.
const REMOVED: [(&str, &str); 6] = [
    (".delete.handling.mode", "delete.tombstone.handling.mode"),
    (".drop.tombstones", "delete.tombstone.handling.mode"),
    (".add.source.fields", "add.fields"),
    (".operation.header", "add.headers"),
    (".whitelist", "the name with include.list"),
    (".blacklist", "the name with exclude.list"),
];

/// The plug-ins that the connectors need and the worker lacks.
pub struct Missing(Vec<&'static str>);

impl Missing {
    /// Also adds warnings to the files that were written for an earlier version. `later` are the classes of connectors
    /// that will come through the REST API.
    pub fn find(files: &mut Files, later: &[String]) -> Self {
        let places = own_places(&files.worker.settings.0);
        // Of two versions of a plug-in the worker takes the newer, so a download must not join the user's own.
        let missing = |given: &str| {
            source(given).filter(|(class, _)| !may_be_installed(&places, class)).map(|(_, artifact)| artifact)
        };

        let mut artifacts: Vec<_> = later.iter().filter_map(|class| missing(class)).collect();
        for file in &mut files.connectors {
            if let Some(artifact) = missing(file.settings.text(&common::CLASS)) {
                artifacts.push(artifact);
                warn_of_removed(file);
            }
        }
        artifacts.sort_unstable();
        artifacts.dedup();
        Self(artifacts)
    }

    /// Each plug-in also has Debezium's transformations and converters, except for those with scripts.
    pub fn may_bring(&self, class: &str) -> bool {
        let is_shared =
            class.starts_with("io.debezium.") && !class.ends_with("Connector") && !SCRIPTING.contains(&class);

        source(class).is_some() || (is_shared && !self.0.is_empty())
    }

    /// Adds the plug-ins to the settings of the worker.
    pub async fn install(&self, worker: &mut File, cache: &Path) -> anyhow::Result<()> {
        // These plug-ins and Kafka's own list their classes, which spares the worker a scan of all jars.
        if !self.0.is_empty() && own_places(&worker.settings.0).is_empty() {
            worker
                .settings
                .0
                .entry("plugin.discovery".to_owned())
                .or_insert_with(|| "service_load".to_owned());
        }

        for artifact in &self.0 {
            let folder = unpack(artifact, &cache.join("debezium")).await.with_context(|| {
                format!(
                    "cannot get {artifact}; install Maven, or set KLAMM_MAVEN to the address of a Maven repository, \
                     or unpack the plug-in in plugin.path"
                )
            })?;
            output::progress(format_args!("taking the plug-in in {}", folder.display()));

            let path = worker.settings.0.entry(PLUGIN_PATH.to_owned()).or_default();
            let separator = if path.trim().is_empty() { "" } else { "," };
            *path = format!("{path}{separator}{}", folder.display());
        }
        Ok(())
    }
}

fn source(given: &str) -> Option<(&'static str, &'static str)> {
    SOURCES.into_iter().find(|(class, _)| resolve_class(given, &[class], "Connector"))
}

/// Returns the full names of those classes whose plug-ins can be downloaded.
pub fn debezium_sources<'a>(classes: impl Iterator<Item = &'a str>) -> impl Iterator<Item = String> {
    classes.filter_map(source).map(|(class, _)| class.to_owned())
}

/// True if a file leaves deletions to the default of a transformation that the user has installed. That default has
/// changed in Debezium 3.2, and the native worker has the new one.
pub fn needs_own_default(files: &Files) -> bool {
    const MODES: [&str; 3] = ["delete.tombstone.handling.mode", "delete.handling.mode", "drop.tombstones"];

    let places = own_places(&files.worker.settings.0);
    files.connectors.iter().any(|file| {
        file.settings.list(&common::TRANSFORMS).into_iter().any(|name| {
            let own = file.settings.below(&format!("transforms.{name}.")).0;
            let class = own.get("type").map_or("", |class| class.trim());

            UNWRAPPING.contains(&class)
                && !MODES.iter().any(|mode| own.contains_key(*mode))
                && may_be_installed(&places, class)
        })
    })
}

fn warn_of_removed(file: &mut File) {
    for name in file.settings.0.keys() {
        // ReplaceField had a whitelist too.
        if name.starts_with("transforms.") && name.ends_with("list") {
            continue;
        }
        if let Some((_, successor)) = REMOVED.iter().find(|(ending, _)| name.ends_with(ending)) {
            file.problems
                .push(Problem::warning(name, format!("has no effect in this Debezium; use {successor}")));
        }
    }
}

/// Returns a folder for `plugin.path`.
async fn unpack(artifact: &str, cache: &Path) -> anyhow::Result<PathBuf> {
    let archive = Jar::list(LIST).into_iter().find(|archive| archive.name().starts_with(artifact));
    let archive = archive.context("it has no pinned version")?;
    let file = cache.join(archive.name());
    let name = archive.name().trim_end_matches("-plugin.tar.gz");
    let folder = cache.join(name);
    if folder.exists() {
        return Ok(folder);
    }
    jars::download(name, vec![archive], cache).await?;

    // The folder appears only when it is complete. Another worker may do the same meanwhile.
    let partial = cache.join(format!("{name}.{}", std::process::id()));
    fs::create_dir_all(&partial)?;
    let mut tar = Command::new("tar");
    let status =
        tar.arg("-xozf").arg(file).arg("-C").arg(&partial).status().await.context("cannot start tar")?;
    if !status.success() || fs::rename(&partial, &folder).is_err() {
        fs::remove_dir_all(partial)?;
    }
    ensure!(folder.exists(), "cannot unpack it into {}", folder.display());
    Ok(folder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_source_has_an_archive() {
        let archives = Jar::list(LIST);
        assert!(
            SOURCES.iter().all(|(_, name)| archives.iter().any(|archive| archive.name().starts_with(name)))
        );
    }

    #[test]
    fn only_what_the_user_lacks_is_missing() {
        let folder = std::env::temp_dir().join(format!("klamm-plugins-{}", std::process::id()));
        fs::create_dir_all(folder.join("own/lib")).unwrap();
        fs::write(folder.join("own/lib/all.jar"), "io/debezium/connector/mysql/MySqlConnector.class")
            .unwrap();

        let classes = ["MySqlConnector", "Postgres", "PostgresConnector", "FileStreamSource"];
        let mut files = Files {
            worker: File::read("w", format!("plugin.path=/absent, {}", folder.display()).as_bytes()),
            connectors: classes
                .map(|class| {
                    File::read("c", format!("connector.class={class}\ncolumn.blacklist=a").as_bytes())
                })
                .into(),
        };

        let missing = Missing::find(&mut files, &["MongoDbConnector", "MySqlConnector"].map(String::from));
        assert_eq!(missing.0, ["debezium-connector-mongodb", "debezium-connector-postgres"]);
        assert!(missing.may_bring(UNWRAPPING[0]) && !missing.may_bring("io.debezium.transforms.Filter"));
        assert_eq!(Vec::from_iter(files.connectors.iter().map(|file| file.problems.len())), [0, 1, 1, 0]);
        fs::remove_dir_all(folder).unwrap();
    }
}
