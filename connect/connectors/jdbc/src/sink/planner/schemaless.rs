//! The plans for records without a schema.

use super::{Planner, guard};
use crate::{
    database::{Cause, Connection, Failure},
    sink::{
        keyless,
        layout::Part,
        names::find_table,
        plain::{self, Description},
        plan::Plan,
        state::TableState,
        table::Table,
    },
};
use klamm_connect_api::SinkRecord;

impl Planner {
    /// No value tells a type, so the table stays as it is.
    pub(super) async fn prepare_plain(
        &mut self,
        connection: &mut Connection,
        record: &SinkRecord,
        parts: &[Part],
    ) -> Result<Plan, Failure> {
        // Only a new description can refuse a record, because a user may have added its column.
        let topic = &record.record.topic;
        if let Some(known) = self.descriptions.get(topic)
            && let Ok(plan) = self.bind_plain(connection, known, record, parts)
        {
            return Ok(plan);
        }

        let (name, columns) = find_table(&self.settings, connection, topic).await?;
        if columns.is_empty() {
            return Err(plain::missing_table(&self.settings, &name, record));
        }
        crate::mapping::check_sink_key(&self.address, connection, &name, &columns).await?;

        let description = Description::read(connection, name, columns).await?;
        let plan = self.bind_plain(connection, &description, record, parts);
        self.descriptions.insert(topic.clone(), description);
        plan
    }

    fn bind_plain(
        &self,
        connection: &mut Connection,
        description: &Description,
        record: &SinkRecord,
        parts: &[Part],
    ) -> Result<Plan, Failure> {
        let table = Table::described(connection, description);
        let mut parts = parts.to_vec();
        keyless::fit_parts(&self.settings, &self.connector, &table, record, &mut parts)
            .map_err(|why| Failure::new(Cause::Row, why))?;

        let mut plan = Plan::new(&self.settings, &table, record, &parts, self.replaces_rows);
        plan.bind(&table, &self.name(&parts), &TableState::default(), &self.intervals)?;
        if self.needs_guard(&plan.target) {
            guard(description.unique_keys.as_deref(), &mut plan.target)?;
        }
        Ok(plan)
    }
}
