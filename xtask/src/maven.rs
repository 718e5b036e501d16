//! Single files from a Maven repository, by their checksums.

use std::fs;
use std::path::PathBuf;

use anyhow::{Result, ensure};

use crate::shell;

const CENTRAL: &str = "https://maven.example/maven2";

const DEBEZIUM: &str =
    "io/debezium/debezium-connector-mariadb/3.5.0.Final/debezium-connector-mariadb-3.5.0.Final-plugin.tar.gz";
const DEBEZIUM_SHA256: &str = "1ccab832edc5d1e667607361905e70689a308c9e5cb1561d79808084811e938f";

/// Downloads a file into the cache, once. `KLAMM_MAVEN` names another repository.
pub fn file(path: &str, sha256: &str) -> Result<PathBuf> {
    let file = shell::cache().join("maven").join(sha256);
    if !file.exists() {
        let repository = std::env::var("KLAMM_MAVEN").unwrap_or_else(|_| CENTRAL.to_owned());
        let url = format!("{}/{path}", repository.trim_end_matches('/'));
        let partial = file.with_extension(std::process::id().to_string());
        shell::fetch(
            shell::command("curl").args(["-fsSL", "--retry", "2", "--create-dirs", &url, "-o"]).arg(&partial),
        )?;
        let actual = shell::read(shell::command("sha256sum").arg(&partial))?;
        ensure!(actual.starts_with(sha256), "{url} has other content than expected");
        fs::rename(partial, &file)?;
    }
    Ok(file)
}

/// Returns the archive of Debezium's plug-in for MariaDB.
pub fn debezium() -> Result<PathBuf> {
    file(DEBEZIUM, DEBEZIUM_SHA256)
}
