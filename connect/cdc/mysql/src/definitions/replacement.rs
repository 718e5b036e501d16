//! Tables that take the name of an earlier one, whose rows the topic still has.

use super::{Definitions, online_change::is_helper_of};
use crate::{failure::Result, server::shared_name};
use klamm_cdc::alterations;
use klamm_cdc_mysql_schema::{Change, ChangeKind};

impl Definitions {
    /// Takes the changes of a statement that has been applied, and returns the truncations that must follow them.
    /// They have the offset that renews the table, so no crash separates them from its rows.
    pub(super) fn empty_replaced(&mut self, changes: &[Change]) -> Result<Vec<Change>> {
        let mut truncations = Vec::new();

        for Change { name, kind } in changes {
            let shared = shared_name(name);
            let (is_online_change, has_all_rows) = match kind {
                ChangeKind::Created => (false, true),
                ChangeKind::Renamed { from } => (
                    is_helper_of(&from.table, &name.table),
                    self.table(name).is_some() && self.server.config.may_repeat(&shared)?,
                ),
                _ => continue,
            };

            let is_replaced = self.state.captures.contains_key(name) && self.edit().vacated.remove(name);
            if !is_replaced {
                continue;
            }
            self.edit().captures.entry(name.clone()).or_default().successor = Some(rand::random());

            let config = &self.server.config;
            if !is_online_change
                && alterations::truncate_or_report(config, &self.remarks, &shared, has_all_rows)?
            {
                truncations.push(Change { name: name.clone(), kind: ChangeKind::Truncated });
            } else if *kind != ChangeKind::Created || config.rereads(&shared)? {
                self.renew(name, Some(alterations::REPLACED.to_owned()))?;
            }
        }
        Ok(truncations)
    }
}
