//! What a destination remembers about the fields of its records. Where their source states no column ids
//! ([`History::follow_stamp`]), it infers the changes:
//!
//! 1. Each field has the [`Moment`] of its last change. A record that is not after it comes from a rewind or from a
//!    lagging partition. It is **outdated** for that field, and changes nothing here.
//! 2. A field that a later record lacks is dropped. Its column stays, because absence is no proof.
//! 3. In a replica, a dropped field that returns is a new column if its place, its definition or the database's log
//!    shows that. The old one is set aside under another name, and records from before the drop write to it. That needs
//!    a **clean** drop: the destination had no record after it, so the old column has no value of the new one.
//! 4. A source that repeats its events after a crash seems to undo its last changes and to make them again. That is
//!    safe, because it also repeats each value that step 3 sets aside.
//! 5. Whatever may have changed rows of the source without an event becomes a [`Finding`].

mod layout;
mod returns;
mod stated;

pub use stated::Target;

use super::{Backfill, ColumnType, DeclaredField, Difference, Finding, Generation, Identity, LogPosition};
use layout::ahead_of;
use returns::{Constraints, FormerColumn};
use serde::{Deserialize, Serialize};
use stated::{Lineage, Stated};
use std::collections::BTreeMap;

/// No destination has more columns.
const MOST_FIELDS: usize = 4096;
const MOST_FINDINGS: usize = 100;

/// The place of a record in the history of its source. `sequence` orders only the records of one partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Moment {
    pub time_ms: i64,
    pub sequence: i64,
}

/// What the rows of a destination stand for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Each row is one record.
    Log,
    /// Each row is the latest record of its key. Producers may have different schemas at the same time.
    Latest,
    /// The rows of a database's table, which has one schema at a time.
    Replica,
}

#[derive(Clone, Copy, Debug)]
pub struct Arrival<'a> {
    pub topic: &'a str,
    pub partition: i32,
    pub at: Moment,
    pub logged: Option<LogPosition>,
    /// It is certain that the destination has no later record of any partition.
    pub is_newest: bool,
    pub role: Role,
    pub now_ms: i64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Alteration {
    Rename {
        from: String,
        to: String,
    },
    /// A rename after which the field gets a new column.
    SetAside {
        from: String,
        to: String,
    },
    /// The key of the records had these fields until now.
    Rekey {
        former: Vec<String>,
    },
}

/// The destination makes the alterations, and then stores the history.
pub struct Transition {
    pub history: History,
    pub alterations: Vec<Alteration>,
    /// The record is not outdated for any field in which it differs. See [`History::ignores`].
    pub is_settled: bool,
    /// One for each field, if ids have decided. If it is settled, they hold for all records of the same schema and
    /// stamp until the history changes.
    pub targets: Option<Vec<Target>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct History {
    entries: Vec<Entry>,
    /// The entries of the newest schema in their order, and those of its key.
    layout: Vec<usize>,
    key: Vec<usize>,
    layout_at: Option<Moment>,
    /// The settings that have chosen `key`.
    key_settings: String,
    /// The topic and partition of the first record.
    origin: Option<(String, i32)>,
    has_partitions: bool,
    has_topics: bool,
    /// The columns that are older than the history had no values.
    began_empty: bool,
    findings: Vec<Finding>,
    lineage: Option<Lineage>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Entry {
    identity: Identity,
    kind: Option<ColumnType>,
    constraints: Constraints,
    presence: Presence,
    changed_at: Option<Moment>,
    /// The first event that has had the field since it last appeared, and the first that has lacked it.
    seen_in: Option<LogPosition>,
    missed_in: Option<LogPosition>,
    /// With the moment of its first record.
    generation: Option<(Generation, Moment)>,
    /// For a dropped field, the entries that were before it in the layout.
    ahead: Option<Vec<usize>>,
    former_columns: Vec<FormerColumn>,
    /// The column is older than the history of its field.
    is_inherited: bool,
    is_retyped: bool,
    was_required: bool,
    stated: Stated,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
enum Presence {
    /// The column is older than the history, and no record has had its field since.
    #[default]
    Unseen,
    Present,
    Dropped {
        is_clean: bool,
    },
}

impl History {
    /// For a destination that has these columns and no history yet.
    pub fn of_columns<'a>(names: impl Iterator<Item = &'a String>) -> Self {
        Self::of_identities(names.map(Identity::named), false)
    }

    /// Like [`History::of_columns`], for columns with aliases, and for a destination that has no rows.
    pub fn of_identities(columns: impl Iterator<Item = Identity>, began_empty: bool) -> Self {
        let entries = columns.map(|identity| Entry { identity, is_inherited: true, ..Entry::default() });
        Self { entries: entries.collect(), began_empty, ..Self::default() }
    }

    #[must_use]
    pub fn follow(&self, fields: &[DeclaredField], arrival: &Arrival<'_>) -> Transition {
        let mut history = self.clone();
        history.note_origin(arrival);

        // Each topic has its own schemas.
        let role = if history.has_topics { Role::Log } else { arrival.role };
        let arrival = &Arrival { role, ..*arrival };
        let fields = &fields[..fields.len().min(MOST_FIELDS)];

        let mut transition = Transition::unchanged(history);
        let placed = transition.place_fields(fields);
        let vanished = transition.drop_others(&placed, arrival);
        let mut appeared = Vec::new();
        for (place, &(at, field)) in placed.iter().enumerate() {
            if transition.follow_field((at, field), &placed[..place], arrival) || at >= self.entries.len() {
                appeared.push((at, field));
            }
        }

        if !self.entries.is_empty() {
            transition.judge_new_fields(&appeared, &vanished, arrival);
        }
        for (place, &(at, field)) in placed.iter().enumerate() {
            if role == Role::Replica && transition.is_swapped(self, (at, field), &placed[..place], &vanished)
            {
                transition.add_finding(at, Difference::Swapped, arrival);
                appeared.push((at, field));
            }
        }
        transition.follow_layout(&placed, &appeared, arrival);
        transition
    }

    fn note_origin(&mut self, arrival: &Arrival<'_>) {
        let origin = self.origin.get_or_insert_with(|| (arrival.topic.to_owned(), arrival.partition));
        self.has_topics |= origin.0 != arrival.topic;
        self.has_partitions |= origin.1 != arrival.partition || self.has_topics;
    }

    /// True if [`History::follow`] would change nothing for another record of a settled schema.
    #[must_use]
    pub fn ignores(&self, arrival: &Arrival<'_>) -> bool {
        let knows_origin = self.origin.as_ref().is_some_and(|(topic, partition)| {
            (self.has_topics || topic == arrival.topic)
                && (self.has_partitions || *partition == arrival.partition)
        });
        let is_affected = |entry: &Entry| {
            let drops = entry.presence == Presence::Unseen && self.drops_unseen(arrival);
            let cleans = arrival.is_newest && entry.presence == Presence::Dropped { is_clean: false };
            drops || cleans || self.is_outdated(arrival.at, entry.set_aside_at())
        };

        knows_origin && !self.entries.iter().any(is_affected)
    }

    /// The rows from before the history can be of any partition, so only a record after them all proves a drop.
    fn drops_unseen(&self, arrival: &Arrival<'_>) -> bool {
        arrival.is_newest && arrival.role == Role::Replica && !self.has_topics && !self.began_empty
    }

    fn entry(&self, field: &str) -> Option<&Entry> {
        let exact = self.entries.iter().find(|entry| entry.identity.name == field);
        exact.or_else(|| self.entries.iter().find(|entry| entry.identity.has_name(field)))
    }

    /// The name that a field of any schema has now.
    #[must_use]
    pub fn current_name<'a>(&'a self, field: &'a str) -> &'a str {
        self.entry(field).map_or(field, |entry| &entry.identity.name)
    }

    /// A key that other settings choose is no change of the source, and so no [`Alteration::Rekey`].
    pub fn choose_key(&mut self, settings: String) {
        if self.key_settings != settings && !self.has_topics {
            self.key_settings = settings;
            self.key.clear();
        }
    }

    /// Records that somebody else has added the first column of this field.
    pub fn inherit(&mut self, field: &str) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.identity.name == field) {
            entry.is_inherited = entry.former_columns.is_empty();
        }
    }

    /// True if the destination has created this column for a field of the history.
    #[must_use]
    pub fn owns(&self, column: &str) -> bool {
        self.entry(column).is_some_and(|entry| !entry.is_inherited) || self.is_set_aside(column)
    }

    /// True if the field was seen, and has not changed at or after this moment.
    #[must_use]
    pub fn precedes(&self, field: &str, at: Moment) -> bool {
        let changed_at = self.entry(field).and_then(|entry| entry.changed_at);
        changed_at.is_some() && !self.is_outdated(at, changed_at)
    }

    /// The names of the fields in the newest key. Several topics have no common one.
    pub fn key(&self) -> impl Iterator<Item = &String> {
        self.key
            .iter()
            .filter(|_| !self.has_topics)
            .filter_map(|at| Some(&self.entries.get(*at)?.identity.name))
    }

    #[must_use]
    pub fn kind(&self, field: &str) -> Option<ColumnType> {
        self.entry(field)?.kind
    }

    /// True if records have had different types for the field.
    #[must_use]
    pub fn is_retyped(&self, field: &str) -> bool {
        self.entry(field).is_some_and(|entry| entry.is_retyped)
    }

    /// For a column that the destination has given another type than that of its field.
    pub fn mark_retyped(&mut self, field: &str) {
        if let Some(entry) = self.entries.iter_mut().find(|entry| entry.identity.name == field) {
            entry.is_retyped = true;
        }
    }

    /// True if a schema has forbidden null for the field.
    #[must_use]
    pub fn was_required(&self, field: &str) -> bool {
        self.entry(field).is_some_and(|entry| entry.was_required)
    }

    #[must_use]
    pub fn is_present(&self, field: &str) -> bool {
        self.entry(field).is_some_and(|entry| entry.presence == Presence::Present)
    }

    #[must_use]
    pub fn is_dropped(&self, field: &str) -> bool {
        self.entry(field).is_some_and(|entry| matches!(entry.presence, Presence::Dropped { .. }))
    }

    /// True if the database's log proves that the field is dropped. A resent record can lack it too.
    #[must_use]
    pub fn is_drop_logged(&self, field: &str) -> bool {
        let positions = self.entry(field).and_then(|entry| entry.seen_in.zip(entry.missed_in));
        let is_stated = self.entry(field).is_some_and(|entry| entry.stated.is_dropped);

        self.is_dropped(field) && (is_stated || positions.is_some_and(|(seen, missed)| seen.precedes(missed)))
    }

    #[must_use]
    pub fn findings(&self) -> &[Finding] {
        &self.findings
    }

    pub fn add_finding(&mut self, column: &str, difference: Difference, now_ms: i64) {
        let is_known =
            self.findings.iter().any(|known| known.column == column && known.difference == difference);
        if !is_known && self.findings.len() < MOST_FINDINGS {
            self.findings.push(Finding { column: column.to_owned(), difference, found_ms: now_ms });
        }
    }

    pub fn dismiss_findings(&mut self, reviewed_ms: i64) {
        self.findings.retain(|finding| finding.found_ms > reviewed_ms);
    }

    fn is_outdated(&self, at: Moment, change: Option<Moment>) -> bool {
        change.is_some_and(|change| at <= change) || self.is_tied(at, change)
    }

    /// Nothing orders the records of different partitions within a millisecond.
    fn is_tied(&self, at: Moment, change: Option<Moment>) -> bool {
        self.has_partitions && change.is_some_and(|change| at.time_ms == change.time_ms)
    }
}

/// A field with the position of its entry.
type Placed<'a> = (usize, &'a DeclaredField);

impl Transition {
    #[must_use]
    pub fn unchanged(history: History) -> Self {
        Self { history, alterations: Vec::new(), is_settled: true, targets: None }
    }

    /// Finds, renames or adds the entry of each field.
    fn place_fields<'a>(&mut self, fields: &'a [DeclaredField]) -> Vec<Placed<'a>> {
        let entries = &mut self.history.entries;
        let siblings = || fields.iter().map(|field| &field.identity.name);
        let mut positions = BTreeMap::new();
        for (at, Entry { identity, .. }) in entries.iter_mut().enumerate() {
            // Beside the new name, the former one is another field.
            if !identity.aliases.is_empty() && siblings().any(|name| *name == identity.name) {
                identity.aliases.retain(|alias| siblings().all(|name| name != alias));
            }
            positions.insert(identity.name.clone(), at);
        }

        let mut placed = Vec::new();
        for field in fields {
            let name = &field.identity.name;
            let is_free = |entry: &Entry| siblings().all(|sibling| *sibling != entry.identity.name);
            let known = positions.get(name).copied();
            let known =
                known.or_else(|| entries.iter().position(|one| one.identity.has_name(name) && is_free(one)));

            let at = if let Some(at) = known {
                at
            } else if let Some(at) =
                entries.iter().position(|one| field.identity.continues(&one.identity, siblings()))
            {
                let from = entries[at].identity.name.clone();
                self.alterations.push(Alteration::Rename { from, to: name.clone() });
                entries[at].identity.rename(name);
                at
            } else if entries.len() < MOST_FIELDS {
                let mut identity = field.identity.clone();
                identity.aliases.retain(|alias| siblings().all(|name| name != alias));
                entries.push(Entry { identity, ..Entry::default() });
                entries.len() - 1
            } else {
                continue;
            };
            placed.push((at, field));
        }
        placed
    }

    /// Returns the entries that were present and that the record lacks.
    fn drop_others(&mut self, placed: &[Placed<'_>], arrival: &Arrival<'_>) -> Vec<usize> {
        let history = &mut self.history;
        let is_clean = arrival.is_newest || !history.has_partitions || arrival.role != Role::Replica;
        let mut is_lacking = vec![true; history.entries.len()];
        placed.iter().for_each(|(at, _)| is_lacking[*at] = false);

        let mut vanished = Vec::new();
        for at in (0..is_lacking.len()).filter(|at| is_lacking[*at]) {
            let Entry { presence, changed_at, .. } = history.entries[at];
            match presence {
                Presence::Present => vanished.push(at),
                Presence::Dropped { is_clean: false } if is_clean => {}
                Presence::Dropped { .. } => continue,
                Presence::Unseen => {
                    vanished.extend(history.layout_at.is_none().then_some(at));
                    if !history.drops_unseen(arrival) {
                        continue;
                    }
                }
            }

            if history.is_outdated(arrival.at, changed_at) {
                self.is_settled = false;
            } else {
                history.entries[at].presence = Presence::Dropped { is_clean };
                history.entries[at].changed_at = Some(arrival.at);
                history.entries[at].missed_in = arrival.logged;
                if let Some(ahead) = ahead_of(at, &history.layout) {
                    history.entries[at].ahead = Some(ahead);
                }
            }
        }
        vanished
    }

    /// Returns true if the field has got a new column.
    fn follow_field(&mut self, (at, field): Placed<'_>, ahead: &[Placed<'_>], arrival: &Arrival<'_>) -> bool {
        if self.history.is_superseded(field, arrival.at) {
            self.is_settled = false;
            return false;
        }
        self.follow_generation((at, field), arrival);

        let Entry { presence, kind, changed_at, .. } = self.history.entries[at];
        let is_outdated = self.history.is_outdated(arrival.at, changed_at);
        let is_tied = self.history.is_tied(arrival.at, changed_at);
        if self.history.is_tied(arrival.at, self.history.entries[at].set_aside_at()) {
            self.add_finding(at, Difference::Returned, arrival);
        }

        let entry = &mut self.history.entries[at];
        let is_redefined = arrival.role == Role::Replica && entry.constraints != Constraints::of(field);
        entry.seen_in = entry.seen_in.or(arrival.logged.filter(|_| !is_outdated));
        entry.was_required |= field.is_required;
        entry.is_retyped |= presence != Presence::Unseen && kind != field.kind;
        match presence {
            Presence::Unseen => entry.identity.tag.clone_from(&field.identity.tag),
            Presence::Present if kind == field.kind && !is_redefined => return false,
            _ if arrival.role != Role::Replica => {
                let is_wider = kind.zip(field.kind).is_some_and(|(old, new)| old.join(new) == Some(new));
                entry.kind = if is_wider { field.kind } else { kind };
                return false;
            }
            _ if is_outdated => {
                if is_tied && presence != Presence::Present {
                    entry.presence = Presence::Dropped { is_clean: false };
                }
                self.is_settled = false;
                return false;
            }
            _ => {}
        }

        let former = entry.clone();
        if presence != Presence::Present {
            entry.seen_in = arrival.logged;
        }
        entry.ahead = None;
        entry.presence = Presence::Present;
        entry.kind = field.kind;
        entry.constraints = Constraints::of(field);
        entry.changed_at = Some(arrival.at);

        let types = kind.zip(field.kind);
        let is_exact = kind == field.kind || types.is_some_and(|(old, new)| old.converts_exactly(new));
        let is_convertible = types.is_none_or(|(old, new)| old.join(new).is_some());
        let difference = match presence {
            Presence::Unseen => return false,
            Presence::Present if is_exact => return false,
            Presence::Present => Difference::Converted,
            Presence::Dropped { is_clean: true }
                if self.replace_column((at, field), &former, ahead, arrival) =>
            {
                return true;
            }
            Presence::Dropped { .. } => Difference::Returned,
        };
        self.add_finding(at, difference, arrival);

        let before = Moment { sequence: arrival.at.sequence.saturating_sub(1), ..arrival.at };
        !is_convertible && self.set_aside(at, field, Some(before)).is_some()
    }

    /// In change events, a rename looks like a dropped and an added column.
    fn judge_new_fields(&mut self, appeared: &[Placed<'_>], vanished: &[usize], arrival: &Arrival<'_>) {
        for &(at, field) in appeared {
            let candidates = || vanished.iter().map(|at| &self.history.entries[*at]);
            let of_same_type = candidates().find(|entry| entry.kind == field.kind);
            let former = match arrival.role {
                Role::Replica => of_same_type.or(candidates().next()),
                Role::Latest => of_same_type,
                Role::Log => None,
            };

            if let Some(former) = former {
                self.add_finding(at, Difference::Replaces(former.identity.name.clone()), arrival);
            } else if arrival.role == Role::Replica && field.backfill == Backfill::Unknown {
                self.add_finding(at, Difference::NoBackfill, arrival);
            }
        }
    }

    fn add_finding(&mut self, at: usize, difference: Difference, arrival: &Arrival<'_>) {
        let column = self.history.entries[at].identity.name.clone();
        self.history.add_finding(&column, difference, arrival.now_ms);
    }
}
