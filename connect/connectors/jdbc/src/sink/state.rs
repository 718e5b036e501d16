//! What the sink remembers about a table that it evolves.
//!
//! MySQL commits each `ALTER TABLE`, and two columns that swap their names cannot do so twice. So the renames and the
//! key that a source states are stored first, and are struck off as they are made.

use super::table::Table;
use klamm_connect_core::evolution::{Alteration, History};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableState {
    #[serde(flatten)]
    pub history: History,
    /// The history has these already, and the table has at most the first.
    #[serde(default)]
    pub due_renames: Vec<(String, String)>,
    /// The table does not have the key of the history yet.
    #[serde(default)]
    pub is_key_due: bool,
    /// Newest first. They identify the rows in which the present key is NULL. Meanwhile that is only a unique index.
    #[serde(default)]
    pub former_keys: Vec<Vec<String>>,
    /// The table has been equal to its source since it got its key.
    #[serde(default)]
    pub is_key_confirmed: bool,
    /// Counts the changes of the key, so that the [claims](super::claims) of one key match no row by another.
    #[serde(default)]
    pub key_number: usize,
    /// Newest first, until the key is confirmed. Rows may have their claims by these.
    #[serde(default)]
    pub claimed_keys: Vec<Vec<String>>,
}

impl From<History> for TableState {
    fn from(history: History) -> Self {
        Self { history, ..Self::default() }
    }
}

impl TableState {
    pub fn key(&self) -> Vec<String> {
        self.history.key().cloned().collect()
    }

    /// False if the user has given the table another primary key than that of its records.
    pub fn follows_key(&self, table: &Table<'_>) -> bool {
        let key = self.key();
        !key.is_empty() && (!self.former_keys.is_empty() || table.has_key(&key))
    }

    pub fn schedule(&mut self, alterations: &[Alteration], may_replace_key: bool) {
        for alteration in alterations {
            match alteration {
                Alteration::Rename { from, to } | Alteration::SetAside { from, to } => {
                    self.due_renames.push((from.clone(), to.clone()));
                    let keys = self.former_keys.iter_mut().chain(&mut self.claimed_keys);
                    for name in keys.flatten().filter(|name| *name == from) {
                        name.clone_from(to);
                    }
                }
                Alteration::Rekey { former } if may_replace_key => {
                    self.former_keys.insert(0, former.clone());
                    self.claimed_keys.insert(0, former.clone());
                    self.key_number += 1;
                    self.is_key_due = true;
                    self.is_key_confirmed = false;
                }
                Alteration::Rekey { .. } => {}
            }
        }
    }
}

/// Neither order nor case counts.
pub fn is_same_key(one: &[String], other: &[String]) -> bool {
    let is_shared = |name: &String| other.iter().any(|own| own.to_lowercase() == name.to_lowercase());
    one.len() == other.len() && one.iter().all(is_shared)
}
