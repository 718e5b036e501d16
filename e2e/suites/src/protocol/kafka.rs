//! Unpacked jars of Kafka, with the definitions of its messages and the classes generated from them.

use std::path::PathBuf;

use anyhow::Result;

use crate::shell;

/// Version of Kafka that the schema follows, and with whose answers those of Klamm are compared.
pub const VERSION: &str = "4.4.0";

/// Jars that define messages.
const DEFINING: &[&str] = &[
    "kafka-clients",
    "kafka-raft",
    "kafka-metadata",
    "kafka-group-coordinator",
    "kafka-transaction-coordinator",
    "kafka-share-coordinator",
];
/// Dependency of their classes.
const LOGGING: &str = "org.slf4j:slf4j-api:1.7.36";

/// The folders of the jars that define messages.
pub fn definitions() -> Result<Vec<PathBuf>> {
    DEFINING.iter().map(|jar| folder(&format!("org.apache.kafka:{jar}:{VERSION}"))).collect()
}

/// The class path for the generated classes.
pub fn classes() -> Result<Vec<PathBuf>> {
    let mut folders = definitions()?;
    folders.push(folder(LOGGING)?);
    Ok(folders)
}

pub fn cache() -> PathBuf {
    shell::cache().join("kafka-messages")
}

/// The folder of an unpacked jar; Maven downloads it once.
fn folder(artifact: &str) -> Result<PathBuf> {
    let folder = cache().join(artifact.replace(':', "_"));
    if folder.is_dir() {
        return Ok(folder);
    }
    // The rename at the end keeps unfinished folders from being used. Maven runs in the cache folder because it leaves marker files in
    // its working directory, and skips what they list.
    std::fs::create_dir_all(cache())?;
    let beside = cache().join("part");
    let target = format!("-DoutputDirectory={}", beside.display());
    let maven = ["-q", "-B", "dependency:unpack", &format!("-Dartifact={artifact}"), &target];
    shell::fetch(shell::command("mvn").args(maven).current_dir(cache()))?;
    std::fs::rename(beside, &folder)?;
    Ok(folder)
}
