//! Decides whether a field that returns is a new column, and remembers the columns that were set aside.

use super::{
    Alteration, Arrival, Backfill, DeclaredField, Difference, Entry, Generation, History, LogPosition,
    Moment, Placed, Presence, Role, Transition,
};
use serde::{Deserialize, Serialize};

/// Shards with different types in one topic would otherwise add columns without end.
const MOST_RETURNS: usize = 9;
/// With its suffix, the name of a column that is set aside fits all databases.
const KEPT_NAME_BYTES: usize = 55;

/// A column that was set aside. It takes the values of the records up to `until`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FormerColumn {
    name: String,
    until: Option<Moment>,
}

/// The definition of a field apart from its type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Constraints {
    is_required: bool,
    has_default: bool,
}

impl Constraints {
    pub(super) fn of(field: &DeclaredField) -> Self {
        Self { is_required: field.is_required, has_default: field.backfill == Backfill::Default }
    }
}

pub(super) fn aside_name(name: &str, number: usize) -> String {
    format!("{}__old_{number}", &name[..name.floor_char_boundary(KEPT_NAME_BYTES)])
}

impl Entry {
    pub(super) fn set_aside_at(&self) -> Option<Moment> {
        self.former_columns.last()?.until
    }

    /// True if one table has had the field, then lacked it, and has it again at `returned`. A source that repeats such
    /// a return does so with the same event, and then repeats all values of the new column.
    fn is_return_logged(&self, returned: Option<LogPosition>) -> bool {
        let (Some(seen), Some(missed), Some(returned)) = (self.seen_in, self.missed_in, returned) else {
            return false;
        };
        let is_repeated = seen == returned && !self.former_columns.is_empty();

        // If the events themselves have not changed, a transformation has hidden the field.
        let is_in_events = missed.columns < seen.columns.max(returned.columns);

        is_in_events && missed.precedes(returned) && (seen.precedes(missed) || is_repeated)
    }
}

impl History {
    /// True if the field is that of a dropped column whose name another one has now. The source has sent the row again
    /// since. The moment must agree, because a new connector starts with generation 0.
    #[must_use]
    pub fn is_superseded(&self, field: &DeclaredField, at: Moment) -> bool {
        let current = self.entry(&field.identity.name).and_then(|entry| entry.generation);
        let is_later =
            |(generation, since)| field.generation < generation && self.is_outdated(at, Some(since));

        !field.is_key && !self.has_topics && current.is_some_and(is_later)
    }

    /// The column for the field in a record of this moment, if that column was set aside since.
    #[must_use]
    pub fn former_column(&self, field: &str, at: Moment) -> Option<&str> {
        self.former_column_of(self.entry(field)?, at)
    }

    /// [`History::former_column`] of all fields.
    pub fn former_columns(&self, at: Moment) -> impl Iterator<Item = &str> {
        self.entries.iter().filter_map(move |entry| self.former_column_of(entry, at))
    }

    #[must_use]
    pub fn is_set_aside(&self, column: &str) -> bool {
        self.entries.iter().flat_map(|entry| &entry.former_columns).any(|former| former.name == column)
            || self.entry(column).is_some_and(|entry| entry.stated.is_set_aside)
    }

    pub(super) fn former_column_of<'a>(&self, entry: &'a Entry, at: Moment) -> Option<&'a str> {
        let is_before = |until| self.is_outdated(at, until) && !self.is_tied(at, until);
        entry.former_columns.iter().find(|former| is_before(former.until)).map(|former| former.name.as_str())
    }
}

impl Transition {
    /// A source that raises the generation of a field also sends all rows again, so no value is lost.
    pub(super) fn follow_generation(&mut self, (at, field): Placed<'_>, arrival: &Arrival<'_>) {
        let entry = &mut self.history.entries[at];
        let known = entry.generation.map_or(Generation::default(), |(generation, _)| generation);
        if arrival.role == Role::Log || field.generation <= known {
            return;
        }

        entry.generation = Some((field.generation, arrival.at));
        if entry.presence != Presence::Unseen && self.set_aside(at, field, None).is_some() {
            self.history.entries[at].presence = Presence::Unseen;
        }
    }

    /// Sets the `dropped` column aside if the field is another one, and then returns true.
    ///
    /// The record without the field may have had an older schema, as a resent dead letter or a second shard has. Then
    /// the field returns as it was. A new column has another definition, other fields `ahead` of it, or a gap in the
    /// log. Only the place is proof, since a source's column filter leaves such a gap too. The others get a notice.
    pub(super) fn replace_column(
        &mut self,
        (at, field): Placed<'_>,
        dropped: &Entry,
        ahead: &[Placed<'_>],
        arrival: &Arrival<'_>,
    ) -> bool {
        let Some(former) = &dropped.ahead else { return false };
        let has_moved = ahead.iter().any(|(other, field)| !field.is_key && !former.contains(other));
        let is_other = has_moved || dropped.is_return_logged(arrival.logged);
        if !is_other && dropped.kind == field.kind && dropped.constraints == Constraints::of(field) {
            return false;
        }

        let Some(name) = self.set_aside(at, field, dropped.changed_at) else { return false };
        let may_be_altered = dropped.kind.zip(field.kind).is_none_or(|(old, new)| old.join(new).is_some());
        if !has_moved && may_be_altered {
            self.add_finding(at, Difference::Replaces(name), arrival);
        }
        true
    }

    /// Returns the new name of the column, unless it must stay.
    pub(super) fn set_aside(
        &mut self,
        at: usize,
        field: &DeclaredField,
        until: Option<Moment>,
    ) -> Option<String> {
        let entry = &self.history.entries[at];
        if field.is_key {
            return None;
        }

        let from = entry.identity.name.clone();
        let mut names =
            (entry.former_columns.len() + 1..=MOST_RETURNS).map(|number| aside_name(&from, number));
        let name = names.find(|name| !self.history.is_set_aside(name))?;

        let entry = &mut self.history.entries[at];
        entry.former_columns.push(FormerColumn { name: name.clone(), until });
        entry.is_inherited = false;

        self.alterations.push(Alteration::SetAside { from, to: name.clone() });
        Some(name)
    }
}
