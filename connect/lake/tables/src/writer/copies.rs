//! Finds the stored rows of records, for resync and verify.

use super::Writer;
use crate::{
    changes::Change,
    error::Result,
    keys::{Digest, digest},
    rows::Need,
};
use klamm_connect_api::Depth;

impl Writer {
    /// Returns the first of these keys that has a row.
    pub fn find_stored(&self, keys: &[Digest]) -> Result<Option<Digest>> {
        for key in keys {
            if self.stored(*key)?.is_some() {
                return Ok(Some(*key));
            }
        }
        Ok(None)
    }

    /// Returns the keys under which the table may have the row of a record.
    pub fn spell_key(&mut self, key: &[u8]) -> Result<Vec<Digest>, Need> {
        // The record writes nothing, so it cannot double a row.
        let unmatched = self.key_schemas.unmatched.clone();
        let others = self.key_schemas.spell(&mut self.table.keys.forms, key);
        self.key_schemas.unmatched = unmatched;

        Ok([vec![digest(&[key])], others?].concat())
    }

    pub async fn find_row(&mut self, change: &Change<'_>, depth: Depth) -> Result<Option<Digest>> {
        let Some(key) = change.row_key() else { return Ok(None) };
        if let Some(own) = self.find_stored(&[digest(&[key])])? {
            return Ok(Some(own));
        }
        let Some(form) = self.table.keys.forms.of_event(key) else { return Ok(None) };

        // A row straight from the source can have a primary key that no event has had yet.
        if depth != Depth::Keys && self.table.keys.want_aliases(form) {
            self.follow_keys().await?;
        }
        self.find_stored(&self.other_keys(change, form)?)
    }

    /// For a table that equals its source. Returns true if that needs a commit.
    pub fn clear_notices(&mut self) -> bool {
        self.key_schemas.unmatched.clear();
        self.last_form = None;
        if self.changes.is_none() {
            self.forget_lost_values();
        }

        self.rows.dismiss_findings()
    }
}
