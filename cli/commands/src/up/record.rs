//! What `klamm up` has set in a cluster. A later call needs it to tell that from what people have set.

use super::{connect, groups, options::Options};
use crate::local::replace_secret;
use anyhow::Context;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    io::ErrorKind,
    path::{Path, PathBuf},
};

const FILE: &str = "applied.json";

#[derive(Clone, Serialize, Deserialize)]
pub struct Record {
    pub options: Options,
    pub origin: Origin,
    pub applied: Applied,
}

/// The surroundings of the call that has started the cluster.
#[derive(Clone, Serialize, Deserialize)]
pub struct Origin {
    /// Connectors resolve relative paths in this folder.
    pub directory: PathBuf,
    /// See [`super::options::Given::variables`].
    pub variables: BTreeMap<String, String>,
    /// `KLAMM_CONNECT`, for the console.
    pub connect: Option<String>,
}

/// The part that outlasts `klamm down`.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Applied {
    /// The text of the last file.
    pub file: Option<String>,
    /// The text of the file from which the Cluster is. A later file may have had none.
    pub cluster_file: Option<String>,
    /// The broker settings of `--set`.
    pub settings: BTreeMap<String, String>,
    /// The dynamic settings of all brokers that stand for a change of the Cluster.
    pub dynamic: BTreeMap<String, String>,
    /// By topic, the names of the settings that its Topic has set.
    pub topic_settings: BTreeMap<String, Vec<String>>,
    pub group_settings: groups::Recorded,
    /// The titles of the files that are applied only in part, with true for one that has the Cluster.
    pub unfinished: BTreeMap<String, bool>,
    /// The defaults that [`super::retention`] has suspended, with the ids of the brokers.
    pub suspended: BTreeMap<String, BTreeSet<i32>>,
    pub declared: connect::Declared,
    /// The tables that were in the cluster's folder before it got a bucket.
    pub local_tables: BTreeSet<String>,
    pub connect: connect::Applied,
    pub expected: connect::Expected,
    /// The addresses that the last call has printed, by the names of `klamm status`.
    pub addresses: BTreeMap<String, String>,
}

impl Record {
    /// Returns `None` for a new folder, and for one of a version that kept no record.
    pub fn read(folder: &Path) -> anyhow::Result<Option<Self>> {
        let file = folder.join(FILE);
        match std::fs::read(&file) {
            Ok(bytes) => serde_json::from_slice(&bytes).with_context(|| file.display().to_string()),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| file.display().to_string()),
        }
    }

    pub fn write(&self, folder: &Path) -> anyhow::Result<()> {
        replace_secret(&folder.join(FILE), &serde_json::to_string_pretty(self)?) // connectors have passwords
    }
}
