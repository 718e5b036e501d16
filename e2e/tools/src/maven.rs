//! Single files from a Maven repository, by their checksums.

#[path = "../../../cli/commands/src/connect/maven.rs"]
mod download;

use std::fs;
use std::path::PathBuf;

use anyhow::{Result, ensure};

use crate::shell;

const DEBEZIUM: &str =
    "io/debezium/debezium-connector-mariadb/3.5.0.Final/debezium-connector-mariadb-3.5.0.Final-plugin.tar.gz";
const DEBEZIUM_SHA256: &str = "1ccab832edc5d1e667607361905e70689a308c9e5cb1561d79808084811e938f";

/// Downloads files into the cache, once. Each is a path in the repository and a SHA-256.
pub fn files(files: &[(&str, &str)]) -> Result<Vec<PathBuf>> {
    let cache = shell::cache().join("maven");
    let missing: Vec<_> = files.iter().filter(|(_, sha256)| !cache.join(sha256).exists()).collect();
    if !missing.is_empty() {
        let partial = cache.join(format!("partial-{}", std::process::id()));
        shell::fetch(
            download::copy_command(missing.iter().map(|(path, _)| *path), &partial)?.arg("--quiet"),
        )?;
        for (path, sha256) in missing {
            let file = partial.join(path.rsplit('/').next().unwrap_or(path));
            let actual = shell::read(shell::command("sha256sum").arg(&file))?;
            ensure!(actual.starts_with(sha256), "{path} has other content than expected");
            fs::rename(file, cache.join(sha256))?;
        }
        fs::remove_dir_all(partial)?;
    }
    Ok(files.iter().map(|(_, sha256)| cache.join(sha256)).collect())
}

/// Returns the archive of Debezium's plug-in for MariaDB.
pub fn debezium() -> Result<PathBuf> {
    Ok(files(&[(DEBEZIUM, DEBEZIUM_SHA256)])?.remove(0))
}
