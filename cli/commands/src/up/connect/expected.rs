//! The connectors that the files ask for, so that a health check misses none that its worker lacks.

use super::definition::Entry;
use klamm_advice::{Activity, Connect, Connector};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

const MISSING: &str =
    "it is in the manifest, but no worker has it; `klamm up` creates it, or says why it cannot";

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Expected {
    /// By name, with true for a table.
    pub connectors: BTreeMap<String, bool>,
    /// False until `klamm up` has tried to create them.
    pub is_due: bool,
}

impl Expected {
    pub(super) fn new(entries: &[Entry]) -> Self {
        let connectors = entries.iter().map(|entry| (entry.name.clone(), entry.is_table)).collect();
        Self { connectors, is_due: false }
    }

    /// Adds those that no worker has. A worker that has not answered may have them.
    pub fn add_missing(&self, connect: &mut Connect) {
        if connect.hidden.is_some() || !connect.silent_workers.is_empty() {
            return;
        }

        let activity = if self.is_due { Activity::Failed } else { Activity::Starting };
        for (name, is_table) in &self.connectors {
            connect.connectors.entry(name.clone()).or_insert_with(|| Connector {
                is_table: *is_table,
                error: self.is_due.then(|| MISSING.to_owned()),
                ..Connector::new("", [activity], Vec::new())
            });
        }
    }
}
