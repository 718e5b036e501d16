//! Follows the column ids that a source states. The [`History`] decides, and this file alters the columns.
//!
//! New names get a commit of their own, together with the history. A column that gets a new type loses its id, and the
//! [rewrite](super::Migration) then finds its values by name. That would fail if the name moved in the same commit.

use super::{
    Envelope, Need, Rows, Typed,
    column::{self, Column},
    schemas::initial_member,
};
use crate::changes::Change;
use klamm_connect_columns::{Datum, Member, Shape, Slot};
use klamm_connect_core::evolution::{Alteration, Backfill, Difference, History, Identity, Role, Target};
use std::{collections::BTreeMap, sync::Arc};

/// Where the fields of one version of the source's table go.
pub struct Placement {
    /// With the names of the columns.
    pub shape: Shape,
    /// The columns of the fields that have another name now.
    moved: BTreeMap<String, String>,
    /// The values of the columns that were added after this version.
    defaults: Vec<Member<'static>>,
}

impl Placement {
    /// Returns `None` if the row can stay as it is.
    pub fn apply<'a>(&self, row: &Typed<'a>) -> Option<Typed<'a>> {
        if self.moved.is_empty() && self.defaults.is_empty() {
            return None;
        }

        let mut members = row.value.members().to_vec();
        for (name, _) in &mut members {
            if let Some(column) = self.moved.get(&**name) {
                *name = column.clone().into();
            }
        }

        members.extend_from_slice(&self.defaults);
        Some(Typed { shape: self.shape.clone(), value: Datum::Object(members) })
    }
}

/// True for a whole change event. Its header is about the fields of `after`, and not about its own.
pub fn is_whole_event(has_field: impl Fn(&str) -> bool) -> bool {
    ["op", "source", "after"].into_iter().all(has_field)
}

/// Returns the former and the new names, in the order in which they change.
fn renames(alterations: &[Alteration]) -> impl Iterator<Item = (&str, &str)> {
    alterations.iter().filter_map(|alteration| match alteration {
        Alteration::Rename { from, to } | Alteration::SetAside { from, to } => {
            Some((from.as_str(), to.as_str()))
        }
        Alteration::Rekey { .. } => None,
    })
}

fn name_after<'a>(name: &'a str, alterations: &'a [Alteration]) -> &'a str {
    renames(alterations).fold(name, |name, (from, to)| if name == from { to } else { name })
}

fn is_same(one: &str, other: &str) -> bool {
    one.to_lowercase() == other.to_lowercase()
}

impl Rows {
    /// Gives the table the columns of an event, so that its key finds the stored rows. It adds no row.
    pub fn follow_columns(&mut self, envelope: &Envelope<'_>, change: &Change<'_>) -> Result<(), Need> {
        let Some(row) = change.row() else { return Ok(()) };
        self.set_role(Role::Replica);
        self.growth.has_rows = self.len() > 0;

        self.prepare_columns(envelope, row, Some(change)).map(drop)
    }

    /// Returns the name under which the last row has a field of its record.
    pub fn destination(&self, field: &str) -> String {
        let moved = self.placement.as_ref().and_then(|placement| placement.moved.get(field));
        moved.map_or(field, String::as_str).to_owned()
    }

    /// Alters the columns from the history `before` to `after`, and keeps that.
    pub(super) fn follow_ids(
        &mut self,
        before: &History,
        mut after: History,
        alterations: &[Alteration],
    ) -> Result<(), Need> {
        for column in self.root.children_mut().iter_mut().filter(|column| !column.notes.is_reserved) {
            let name = before.current_name(&column.name);
            let types = [before.kind(name), after.kind(name_after(name, alterations))];
            self.growth.follow_change(column, types)?;
        }
        if !alterations.is_empty() && (self.growth.has_rows || self.growth.is_altered) {
            return Err(Need::Commit);
        }

        self.former_names.extend(renames(alterations).map(|(from, _)| (from.to_owned(), from.to_owned())));
        for name in self.former_names.values_mut() {
            *name = name_after(name, alterations).to_owned();
        }
        for alteration in alterations {
            if let Some((column, difference)) = self.alter(alteration) {
                after.add_finding(column, difference, self.now_ms);
            }
        }

        // A former name that another column of the source has taken no longer leads to this one.
        let is_known = |name: &str| after.is_present(name) || after.is_dropped(name);
        for Column { name, notes, .. } in
            self.root.children_mut().iter_mut().filter(|one| is_known(&one.name))
        {
            notes
                .aliases
                .retain(|alias| !is_known(alias) || after.current_name(alias) == after.current_name(name));
        }
        column::index(&mut self.root);

        let names = self.former_names.len();
        self.former_names.retain(|name, _| !is_current_name(&after, name));
        self.history = Some(after);
        self.settled.clear();
        self.declared.clear();

        if alterations.is_empty() && names == self.former_names.len() { Ok(()) } else { Err(Need::Commit) }
    }

    /// Returns a finding if the table cannot make the alteration.
    fn alter<'a>(&mut self, alteration: &'a Alteration) -> Option<(&'a str, Difference)> {
        let (from, to) = renames(std::slice::from_ref(alteration)).next()?;

        // What a user has dropped from the table stays out of it under any name.
        for gone in self.root.notes.dropped.iter_mut().filter(|gone| gone.has_name(from)) {
            *gone = Identity::named(to);
        }

        let at = column::find(&self.root, from)?;
        let holder = self.root.children().iter().position(|column| is_same(&column.name, to));
        if holder.is_some_and(|holder| holder != at) {
            return Some((to, Difference::Replaces(from.to_owned())));
        }

        for column in self.root.children_mut() {
            column.notes.aliases.retain(|alias| !is_same(alias, to));
        }
        column::index(&mut self.root);

        if matches!(alteration, Alteration::SetAside { .. }) {
            return (!self.set_aside(from, to)).then_some((from, Difference::Returned));
        }
        let may_rewrite = self.growth.is_rewritable;
        self.growth.rename(&mut self.root, at, to, may_rewrite);
        None
    }

    /// `is_old` is true if the table has had a later version.
    pub(super) fn place(
        &mut self,
        slots: &[Slot],
        targets: Vec<Target>,
        is_old: bool,
    ) -> Result<Arc<Placement>, Need> {
        klamm_types::invariant("each field has a target", slots.len() == targets.len());
        let mut moved = BTreeMap::new();
        let mut placed = Vec::new();
        let mut filled = Vec::new();

        for (slot, target) in slots.iter().zip(targets) {
            filled.extend(column::find(&self.root, &target.column));
            if !is_same(&target.column, &self.growth.dialect.column_name(&slot.name)) {
                moved.insert(slot.name.clone(), target.column);
            }

            let name = moved.get(&slot.name).unwrap_or(&slot.name);
            let initial = slot.initial.clone().filter(|_| target.backfill == Backfill::Default);
            placed.push(Slot { initial, ..Slot::new(name, slot.shape.clone()) });
        }

        // A table that has read the later version first has seen no rename. The key index learns of it from a commit.
        let names = self.former_names.len();
        for (field, column) in &moved {
            if !self.history().is_some_and(|history| is_current_name(history, field)) {
                self.former_names.entry(field.clone()).or_insert_with(|| column.clone());
            }
        }
        if self.former_names.len() > names {
            return Err(Need::Commit);
        }

        let lacking =
            self.root.children().iter().enumerate().filter(|(at, _)| is_old && !filled.contains(at));
        let defaults = lacking.filter_map(|(_, column)| initial_member(column)).collect();
        Ok(Arc::new(Placement { shape: Shape::Struct(placed.into()), moved, defaults }))
    }
}

fn is_current_name(history: &History, name: &str) -> bool {
    history.is_present(name) && history.current_name(name) == name
}
