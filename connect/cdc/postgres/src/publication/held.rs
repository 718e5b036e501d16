//! Holds back a table without an identity that f4136dd8 has left out, and that only a pattern matches. The sinks of a
//! running pipeline could stop for its topic.

use super::{Gap, Survey};
use crate::catalog::TableSummary;
use klamm_cdc::Config;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// It is stored with the offset.
#[derive(Clone, Default, PartialEq, Eq, Deserialize, Serialize)]
pub struct Held {
    /// By name: the OID of each table that f4136dd8 has left out. Either identifies one, because jobs rename and
    /// recreate them. It is `None` in a state of that version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    left_out: Option<BTreeMap<String, u32>>,
}

impl Held {
    pub fn of_new_connector() -> Self {
        Self { left_out: Some(BTreeMap::new()) }
    }

    /// Gives those tables [`Gap::LeftOut`]. `is_eligible` is false for a table that stays
    /// uncaptured anyway, and needs another remedy.
    pub fn review(
        &mut self,
        config: &Config,
        Survey { tables, plan, .. }: &mut Survey,
        is_eligible: impl Fn(&TableSummary) -> bool,
    ) {
        let is_upgrade = self.left_out.is_none();
        let mut left_out = self.left_out.clone().unwrap_or_default();

        for (gap, index) in plan.gaps.iter_mut().filter(|(gap, _)| *gap == Gap::InsertsOnly) {
            let table = &tables[*index];
            let name = table.table_name();
            let is_same = |known: &String, oid: u32| oid == table.oid || *known == name.to_string();

            if config.names_table(&name) {
                left_out.retain(|known, oid| !is_same(known, *oid));
            } else if is_eligible(table) {
                left_out.extend(is_upgrade.then(|| (name.to_string(), table.oid)));
                if left_out.iter().any(|(known, oid)| is_same(known, *oid)) {
                    *gap = Gap::LeftOut;
                }
            }
        }

        self.left_out = Some(left_out);
    }
}
