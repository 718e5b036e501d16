//! Makes the layout of a table for the stream and for queries.

use super::Tables;
use crate::{
    catalog::{self, Definition, TableSummary},
    layout::{Layout, Sources},
    pgoutput::{Relation, ReplicaIdentity},
    publication,
    server::Context,
};
use klamm_cdc::{alterations, coverage};
use klamm_connect_api::{Error, Result};
use klamm_connect_core::evolution::Stamp;
use std::{collections::HashMap, sync::Arc, time::Duration};

impl Tables {
    /// Takes a relation of the stream, and returns true if it is a captured table that is new or has changed.
    pub async fn announce(&mut self, context: &mut Context, relation: Relation) -> Result<bool> {
        let oid = relation.oid;
        let name = relation.table_name();
        self.observe_name(oid, &name);

        if !publication::is_captured(&context.config, &name)? {
            self.observe_absence(oid);
            self.layouts.insert(oid, None);
            return Ok(false);
        }

        self.wait_for_catalog(context).await?;
        let definition = catalog::describe(context, &[oid], &relation.columns).await?.remove(0);
        let stamp = self.stamp(context, &relation, &definition).await?;
        let mut layout = self.build(context, relation, &definition, stamp)?;
        if layout.table.key.is_empty() {
            self.observe_key(oid, false);
        }

        let has_changed = match self.layouts.get(&oid) {
            Some(Some(last)) if last.table == layout.table => {
                layout.table = last.table.clone();
                false
            }
            Some(_) => true,
            None => self.listed.get(&name).is_none_or(|(table, _)| table.oid != oid),
        };
        self.layouts.insert(oid, Some(layout));
        Ok(has_changed)
    }

    async fn stamp(
        &mut self,
        context: &mut Context,
        relation: &Relation,
        definition: &Definition,
    ) -> Result<Option<Stamp>> {
        let name = relation.table_name();
        if !self.is_under_root(definition) {
            self.observe_columns(context, &HashMap::from([(relation.oid, name.clone())])).await?;
        }

        let known = self.remembered.entry(relation.oid).or_default();
        let before = known.columns.clone();
        let Some((stamp, altered)) = known.columns.announce(&relation.columns, &definition.attributes) else {
            return Ok(None);
        };

        if known.columns != before || !altered.is_empty() {
            self.encoded = None;
        }
        alterations::report_columns(&context.config, &context.remarks, &name, &altered)?;
        Ok(Some(stamp))
    }

    /// The stream also announces a partition whose rows have the name of its root.
    fn is_under_root(&self, definition: &Definition) -> bool {
        self.is_via_root && definition.ancestors.as_ref().is_none_or(|names| !names.is_empty())
    }

    /// For a query. The caller must have locked the table.
    pub async fn describe(
        &mut self,
        context: &mut Context,
        table: &TableSummary,
    ) -> Result<(Layout, Definition)> {
        self.describe_all(context, &[table]).await?.remove(0)
    }

    /// The same with two queries for all. An inner error comes again when that table is described again.
    pub async fn describe_all(
        &mut self,
        context: &mut Context,
        tables: &[&TableSummary],
    ) -> Result<Vec<Result<(Layout, Definition)>>> {
        let oids = Vec::from_iter(tables.iter().map(|table| table.oid));
        let definitions = catalog::describe(context, &oids, &[]).await?;
        let names: HashMap<_, _> = tables.iter().map(|table| (table.oid, table.table_name())).collect();
        self.observe_columns(context, &names).await?;

        let described = oids.iter().zip(definitions).map(|(oid, definition)| {
            let relation = definition.relation(*oid, &names[oid])?;
            let stamp = self.remembered.get(oid).and_then(|known| known.columns.stamp());
            Ok((self.build(context, relation, &definition, stamp)?, definition))
        });
        Ok(described.collect())
    }

    /// The transaction that the stream is sending can have created or altered the table.
    pub async fn wait_for_catalog(&mut self, context: &mut Context) -> Result<()> {
        let Some(&xid) = self.unseen.last() else { return Ok(()) };

        for attempt in 0..13 {
            if self.take_view(context).await?.has_ended(xid) {
                return Ok(());
            }
            tokio::time::sleep(Duration::from_millis(1 << attempt)).await;
        }

        Err(Error::Retriable(format!(
            "transaction {xid} has committed, but is not visible yet. It may wait for a synchronous standby: \
             synchronous_standby_names must name running standbys, and must not match this connector"
        )))
    }

    fn build(
        &mut self,
        context: &Context,
        relation: Relation,
        definition: &Definition,
        stamp: Option<Stamp>,
    ) -> Result<Layout> {
        let name = relation.table_name();
        self.observe_ancestors(relation.oid, definition.ancestors.as_deref().unwrap_or_default());

        let is_under_root = self.is_under_root(definition);
        let known = self.remembered.entry(relation.oid).or_default();

        for alias in known.ancestors.iter().filter(|_| !is_under_root).chain(&known.former_names) {
            coverage::check_alias(
                &context.config,
                &name,
                alias,
                relation.columns.iter().map(|column| &column.name),
            )?;
        }

        let exists = definition.identity.is_some();
        if !exists && known.key.is_none() && relation.identity == ReplicaIdentity::Full {
            context.remarks.record_incident(
                &format!("key of {name}"),
                format!("{name} was dropped before the connector saw its key, so its last records have none"),
                "Check the consumers of its topic that need keys.",
            );
        }

        // While the stream is behind a change of the table, it still needs the earlier key.
        if exists && definition.relation(relation.oid, &name)? == relation {
            let key = definition.attributes.iter().filter(|attribute| attribute.key_position.is_some());
            let key = Some(key.cloned().collect());

            if known.key != key {
                known.key = key;
                self.encoded = None;
            }
        }

        if known.required.is_none() && self.inserts.sends(&name, relation.oid) {
            let required = definition.attributes.iter().filter(|attribute| attribute.is_required);
            known.required = Some(required.map(|attribute| attribute.name.clone()).collect());
            self.encoded = None;
        }

        let mut revealing = known.revealing.clone();
        revealing.retain(|column| definition.attributes.iter().all(|attribute| attribute.name != *column));
        for (column, inputs) in &definition.inputs {
            revealing.extend(context.config.reveals_input(&name, column, inputs)?.then(|| column.clone()));
        }
        if known.revealing != revealing {
            known.revealing = revealing;
            self.encoded = None;
        }

        let last_key = known.key.as_deref().unwrap_or_default();
        let required = known.required.as_ref();
        let revealing = &known.revealing;
        Layout::new(
            context,
            relation,
            &Sources { definition, last_key, required, revealing, type_names: &self.type_names, stamp },
        )
    }

    /// Returns the layout for a chunk. The task compares its table with the stream's, so the two share one if they
    /// can. The catalog also changes without a word in the stream, as when an enum gets a value.
    pub fn share(&mut self, fresh: Layout) -> Layout {
        match self.layouts.get_mut(&fresh.relation.oid) {
            Some(Some(streamed)) if streamed.relation == fresh.relation => {
                if streamed.declared != fresh.declared {
                    *streamed = fresh;
                }
                streamed.clone()
            }
            _ => fresh,
        }
    }

    /// Takes that layout back after the chunk, whose rows can have made fields optional.
    pub fn keep_relaxed(&mut self, shared: &Layout) {
        if let Some(Some(streamed)) = self.layouts.get_mut(&shared.relation.oid)
            && Arc::ptr_eq(&streamed.declared, &shared.declared)
        {
            streamed.table = shared.table.clone();
        }
    }
}
