//! Finds new tables that changed before they were published: the server has counted changes, and has streamed none.

use super::{Held, Survey};
use crate::server::Context;
use klamm_connect_api::Result;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeSet, HashMap},
    time::Duration,
};
use tokio::time::Instant;

/// A session that has gone idle reports its counters within ten seconds.
const COUNTER_DELAY: Duration = Duration::from_secs(15);

/// It is stored with the offset, because tables are also created while the connector is stopped.
#[derive(Default, Deserialize, Serialize)]
pub struct NewTables {
    /// The OIDs of all tables that are not new. A table that the user includes later has missed nothing.
    settled: Option<BTreeSet<u32>>,
    /// It lies here because f4136dd8 ignores further fields, but refuses a further part of the state.
    #[serde(flatten)]
    pub held: Held,
    #[serde(skip)]
    listed_at: HashMap<u32, Instant>,
}

impl NewTables {
    pub fn new(held: Held) -> Self {
        Self { held, ..Self::default() }
    }

    pub fn is_new(&self, oid: u32) -> bool {
        self.settled.as_ref().is_some_and(|settled| !settled.contains(&oid))
    }

    /// Returns true if the stored part has changed.
    pub async fn review(
        &mut self,
        context: &mut Context,
        Survey { tables, plan, .. }: &Survey,
        streaming: &BTreeSet<u32>,
    ) -> Result<bool> {
        let mut watched: BTreeSet<_> =
            plan.gaps.iter().map(|(_, index)| tables[*index].oid).filter(|oid| self.is_new(*oid)).collect();

        for table in plan.streamed.iter().map(|(index, _)| &tables[*index]) {
            watched.remove(&table.oid);
            if !self.is_new(table.oid) || !table.was_published_later || streaming.contains(&table.oid) {
                continue;
            }

            let name = table.table_name();
            let mut oids = vec![table.oid];
            oids.extend(plan.partitions.get(&table.oid).into_iter().flat_map(|partitions| partitions.keys()));

            // A snapshot makes up for inserts and updates.
            let writes = if context.config.wants_snapshot(&name)? { "0" } else { "n_tup_ins + n_tup_upd" };
            let sql = format!(
                "SELECT 1 FROM pg_stat_all_tables WHERE relid = ANY (ARRAY{oids:?}::oid[])
                    AND ({writes} + n_tup_del > 0 OR NOT current_setting('track_counts')::bool)"
            );

            if !context.connection.query(&sql).await?.is_empty() {
                context.remarks.record_drift(
                    &name.to_string(),
                    Some(klamm_connect_api::DriftKind::Values),
                    "published",
                    format!(
                        "the new table {name} may have changed before it was published, which sends no events"
                    ),
                    "A snapshot has only its current rows. If consumers need every change, run \
                     ALTER PUBLICATION ... ADD TABLE in the transaction that creates a table.",
                );
            } else if self.listed_at.entry(table.oid).or_insert_with(Instant::now).elapsed() < COUNTER_DELAY {
                watched.insert(table.oid);
            }
        }

        self.listed_at.retain(|oid, _| watched.contains(oid));
        let settled = tables.iter().map(|table| table.oid).filter(|oid| !watched.contains(oid));
        let before = self.settled.replace(settled.collect());
        Ok(before != self.settled)
    }
}
