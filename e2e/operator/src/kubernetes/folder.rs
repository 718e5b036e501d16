//! The folder with all files of a cluster.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::network::Family;
use super::process::line;

/// An empty file that marks a cluster with IPv6.
const IPV6: &str = "ipv6";

/// The folder with all files of a cluster. Its name is the name of the cluster.
#[derive(Clone, Debug)]
pub struct Folder(PathBuf);

impl Folder {
    pub fn new(path: impl Into<PathBuf>) -> Folder {
        Folder(path.into())
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    pub fn join(&self, name: impl AsRef<Path>) -> PathBuf {
        self.0.join(name)
    }

    /// Name of the cluster, unique on this machine. Objects outside of its namespaces, such as cgroups, have this name as a prefix.
    pub fn name(&self) -> String {
        self.0.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default()
    }

    pub fn family(&self) -> Family {
        if self.join(IPV6).exists() { Family::V6 } else { Family::V4 }
    }

    pub fn set_family(&self, family: Family) -> Result<()> {
        if family == Family::V6 {
            self.write(IPV6, "")?;
        }
        Ok(())
    }

    /// Creates a folder in memory for data that ends with the cluster. A real disk may stall all components for seconds.
    pub fn in_memory(&self, name: &str) -> Result<PathBuf> {
        let path = self.join(name);
        std::fs::create_dir_all(&path)?;
        line(&format!("mount -t tmpfs tmpfs {}", path.display()))?;
        Ok(path)
    }

    /// Writes a template after replacing each `${name}` by its value. `${folder}` is this folder, and
    /// [`Family::values`] has the addresses.
    pub fn fill(&self, name: &str, template: &str, values: &[(&str, &str)]) -> Result<PathBuf> {
        let mut text = template.replace("${folder}", &self.0.to_string_lossy());
        for (key, value) in values.iter().chain(&self.family().values()) {
            text = text.replace(&format!("${{{key}}}"), value);
        }
        self.write(name, text)
    }

    pub fn write(&self, name: &str, content: impl AsRef<[u8]>) -> Result<PathBuf> {
        let path = self.join(name);
        let parent = path.parent().expect("a file of the run lies in its folder");
        std::fs::create_dir_all(parent).with_context(|| format!("{} could not be made", parent.display()))?;
        std::fs::write(&path, content).with_context(|| format!("{} could not be written", path.display()))?;
        Ok(path)
    }
}
