//! Tables that take the name of an earlier one, whose rows the topic still has.

use super::{Definitions, online_change::is_helper_of};
use crate::{failure::Result, server::shared_name};
use klamm_cdc::alterations;
use klamm_cdc_mysql_schema::{Change, ChangeKind};

impl Definitions {
    /// Takes the changes of a statement that has been applied.
    pub(super) fn note_replaced(&mut self, changes: &[Change]) -> Result<()> {
        for Change { name, kind } in changes {
            let is_online_change = match kind {
                ChangeKind::Created => false,
                ChangeKind::Renamed { from } => is_helper_of(&from.table, &name.table),
                _ => continue,
            };

            let is_replaced = self.state.captures.contains_key(name) && self.edit().vacated.remove(name);
            if !is_replaced {
                continue;
            }
            self.edit().captures.entry(name.clone()).or_default().successor = Some(rand::random());

            // The stream has all rows of a table that it has seen created.
            let is_renamed = *kind != ChangeKind::Created;
            if is_renamed {
                self.renew(name, Some(alterations::REPLACED.to_owned()))?;
            }
            if !is_online_change {
                let (config, shared) = (&self.server.config, shared_name(name));
                let has_resync = is_renamed && config.may_repeat(&shared)?;
                alterations::report_replacement(config, &self.remarks, &shared, has_resync);
            }
        }
        Ok(())
    }
}
