//! Notices that a name has passed to another table.
//!
//! The stream has no DDL. So the new table claims the name with its first change or its first chunk, whichever comes
//! first. That changes the identity under the same offset, so a whole snapshot always follows.

use crate::server::Context;
use klamm_cdc::{TableName, alterations};
use klamm_connect_api::Result;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// By schema and name. An entry outlasts its table, as the topic does.
#[derive(Default, Deserialize, Serialize)]
pub struct Holders(BTreeMap<String, BTreeMap<String, Holder>>);

/// The table whose rows a topic has.
#[derive(Clone, Copy, Deserialize, Serialize)]
pub struct Holder {
    pub oid: u32,
    /// Counts the claims that a snapshot must follow.
    pub truncates: u32,
}

impl Holders {
    pub fn get(&self, name: &TableName) -> Option<Holder> {
        self.0.get(&name.namespace)?.get(&name.table).copied()
    }

    /// Returns true if the name has passed to this table.
    pub fn claim(&mut self, context: &Context, name: &TableName, oid: u32) -> Result<bool> {
        let schema = self.0.entry(name.namespace.clone()).or_default();
        let holder = schema.entry(name.table.clone()).or_insert(Holder { oid, truncates: 0 });
        if std::mem::replace(&mut holder.oid, oid) == oid {
            return Ok(false);
        }

        let has_snapshot = context.config.may_repeat(name)?;
        alterations::report_replacement(&context.config, &context.remarks, name, has_snapshot);
        holder.truncates += u32::from(has_snapshot);
        Ok(true)
    }
}
