//! Follows the column ids that a source states in a [`Stamp`].
//!
//! 1. A value goes to the column with its id. That holds for any order of records, and for repeated ones.
//! 2. A column without an id gets one by its name. A new lineage begins by forgetting all ids.
//! 3. The record with the highest version is **current**. It alone decides names, types and the key. A column that is
//!    in the way of a name, or that cannot hold a new type, is set aside. So no value is ever overwritten.
//! 4. A record from before the lineage has the columns' first names.
//! 5. If an older lineage goes on beside the newest, two tables feed the destination, and neither may rename its
//!    columns. Then the inference of [`History::follow`] decides, as it does for records without a stamp.
//! 6. The source repairs or reports what its DDL does to rows. Findings are only about what it has not stated, such
//!    as the work of an SMT or of a column filter.

use super::{
    Alteration, Arrival, Backfill, Constraints, DeclaredField, Difference, Entry, History, Identity,
    MOST_FIELDS, Moment, Placed, Presence, Role, Transition, layout::ahead_of, returns::aside_name,
};
use crate::evolution::{ColumnId, ColumnType, Stamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The destination of a field of a record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// Its name after the alterations. The destination adds it if it is missing.
    pub column: String,
    /// The value of existing rows then. It overrides the field's schema.
    pub backfill: Backfill,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Lineage {
    id: u64,
    version: u64,
    since: Moment,
    is_shared: bool,
}

/// The facts that stamps have given an entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Stated {
    id: Option<ColumnId>,
    pub(super) is_dropped: bool,
    pub(super) is_set_aside: bool,
    /// It has the values from before an unrelated type, and another entry has the same id.
    has_former_type: bool,
    /// Its first record could no longer tell its initial value.
    lacks_backfill: bool,
}

impl History {
    /// Like [`History::follow`], for a record that may have a stamp. The stamp must spell names as `fields` do.
    #[must_use]
    pub fn follow_stamp(
        &self,
        fields: &[DeclaredField],
        arrival: &Arrival<'_>,
        stamp: Option<&Stamp>,
    ) -> Transition {
        if arrival.role == Role::Log || (stamp.is_none() && self.lineage.is_none()) {
            return self.follow(fields, arrival);
        }

        let mut history = self.clone();
        history.note_origin(arrival);
        let names: BTreeSet<_> = fields.iter().map(|field| field.identity.name.to_lowercase()).collect();
        if history.has_topics || names.len() < fields.len() || self.entries.len() + fields.len() > MOST_FIELDS
        {
            return self.follow(fields, arrival);
        }

        let begun = stamp.filter(|stamp| self.lineage.is_none_or(|known| known.id < stamp.lineage));
        if let Some(stamp) = begun {
            history.entries.iter_mut().for_each(|entry| entry.stated.id = None);
            history.lineage =
                Some(Lineage { id: stamp.lineage, version: 0, since: arrival.at, is_shared: false });
            history.layout_at = None;
        }
        let Some(lineage) = history.lineage.filter(|lineage| !lineage.is_shared) else {
            return self.follow(fields, arrival);
        };

        let is_earlier = history.is_outdated(arrival.at, Some(lineage.since));
        match stamp {
            Some(stamp) if stamp.lineage == lineage.id => history.follow_ids(fields, arrival, stamp, lineage),
            _ if is_earlier && lineage.version > 0 => Transition {
                is_settled: false,
                ..history.follow_ids(fields, arrival, &Stamp::default(), lineage)
            },
            Some(_) if is_earlier => Transition { is_settled: false, ..self.follow(fields, arrival) },
            Some(_) => {
                history.lineage = Some(Lineage { is_shared: true, ..lineage });
                history.follow(fields, arrival)
            }
            None => self.follow(fields, arrival),
        }
    }

    /// The column of a key field in a delete, which changes no history.
    #[must_use]
    pub fn column_of<'a>(&'a self, field: &'a str, stamp: Option<&Stamp>) -> &'a str {
        let Some(stamp) = stamp else { return self.current_name(field) };
        let id = stamp.id(field);

        let holds_id =
            |entry: &&Entry| entry.stated.id.as_ref() == Some(&id) && !entry.stated.has_former_type;
        let by_id = self.followed(stamp).and_then(|_| self.entries.iter().find(holds_id));
        let by_first_name = || if let ColumnId::First(first) = &id { self.entry(first) } else { None };

        let entry = by_id.or_else(|| self.entry(field)).or_else(by_first_name);
        entry.map_or(field, |entry| &entry.identity.name)
    }

    /// True if the destination has had a record of a later version.
    #[must_use]
    pub fn is_ahead_of(&self, stamp: &Stamp) -> bool {
        self.followed(stamp).is_some_and(|lineage| stamp.version < lineage.version)
    }

    fn followed(&self, stamp: &Stamp) -> Option<Lineage> {
        self.lineage.filter(|known| known.id == stamp.lineage && !known.is_shared && !self.has_topics)
    }

    fn follow_ids(
        &self,
        fields: &[DeclaredField],
        arrival: &Arrival<'_>,
        stamp: &Stamp,
        lineage: Lineage,
    ) -> Transition {
        let is_same_version = stamp.version == lineage.version;
        if stamp.version < lineage.version {
            return self.apply(fields, arrival, stamp, false);
        }

        let mut transition = self.apply(fields, arrival, stamp, true);
        if is_same_version && transition.history == *self {
            return transition;
        }
        // Only settings give one version two schemas, and only time orders those.
        if is_same_version && self.is_outdated(arrival.at, self.layout_at) {
            return Transition { is_settled: false, ..self.apply(fields, arrival, stamp, false) };
        }

        transition.history.lineage = Some(Lineage { version: stamp.version, ..lineage });
        transition.history.layout_at = Some(arrival.at);
        transition
    }

    fn apply(
        &self,
        fields: &[DeclaredField],
        arrival: &Arrival<'_>,
        stamp: &Stamp,
        is_current: bool,
    ) -> Transition {
        let mut transition = Transition::unchanged(self.clone());
        let placed = transition.place_by_id(fields, stamp, is_current);
        if is_current {
            transition.judge_unstated(self, &placed, arrival, stamp);
            transition.adopt_layout(&placed, arrival);
        }

        let mut targets = Vec::new();
        for (at, field) in placed {
            let initial = stamp.altered.get(&field.identity.name).and_then(|(_, initial)| *initial);
            // The source counts on the destination to express a declared default.
            let backfill = initial.filter(|initial| *initial != Backfill::Default).unwrap_or(field.backfill);
            let is_new = at >= self.entries.len();

            let entry = &mut transition.history.entries[at];
            entry.is_retyped |= entry.presence != Presence::Unseen && entry.kind != field.kind;

            let stated = &mut entry.stated;
            stated.lacks_backfill |= is_new && backfill != Backfill::Default && initial.is_some();
            if initial == Some(Backfill::Default) && std::mem::take(&mut stated.lacks_backfill) {
                transition.add_finding(at, Difference::NoBackfill, arrival);
            }

            let entry = &transition.history.entries[at];
            let former = self.former_column_of(entry, arrival.at).filter(|_| self.followed(stamp).is_none());
            targets.push(Target { column: former.unwrap_or(&entry.identity.name).to_owned(), backfill });
        }
        Transition { targets: Some(targets), ..transition }
    }

    /// Returns the entry that has this id, or else the one that should get it. No entry takes two fields.
    fn find_by_id(
        &self,
        id: &ColumnId,
        field: &DeclaredField,
        taken: &[Option<usize>],
        is_current: bool,
    ) -> Option<usize> {
        let find = |test: &dyn Fn(&Entry) -> bool| {
            (0..self.entries.len()).find(|at| test(&self.entries[*at]) && !taken.contains(&Some(*at)))
        };
        let unclaimed = |name: &str| find(&|entry| entry.stated.id.is_none() && entry.is_named(name));
        let presence = |at: &usize| self.entries[*at].presence;

        let known = find(&|entry| entry.stated.id.as_ref() == Some(id) && !entry.stated.has_former_type);
        let by_name = || match id {
            // Columns that have had no record were made for the present names.
            ColumnId::First(first) => unclaimed(first)
                .filter(|at| presence(at) == Presence::Present)
                .or_else(|| unclaimed(&field.identity.name))
                .or_else(|| find(&|entry| entry.stated.id.is_none() && entry.identity.has_name(first)))
                .or_else(|| field.identity.aliases.iter().find_map(|alias| unclaimed(alias))),
            ColumnId::Added(_) => {
                unclaimed(&field.identity.name).filter(|at| !matches!(presence(at), Presence::Dropped { .. }))
            }
        };
        // An SMT may give a field the name that its column had when it was added.
        let by_kept_name = || {
            let is_unstated =
                is_current && matches!(id, ColumnId::First(first) if *first == field.identity.name);
            find(&|entry| {
                is_unstated && entry.is_named(&field.identity.name) && entry.presence == Presence::Present
            })
        };

        known.or_else(by_name).or_else(by_kept_name)
    }

    fn free_name(&self, name: &str) -> String {
        let mut number = 1;
        loop {
            let candidate = aside_name(name, number);
            if self.entry(&candidate).is_none() && !self.is_set_aside(&candidate) {
                return candidate;
            }
            number += 1;
        }
    }
}

impl Entry {
    fn is_named(&self, name: &str) -> bool {
        self.identity.name.chars().flat_map(char::to_lowercase).eq(name.chars().flat_map(char::to_lowercase))
    }

    /// A column of text could hold any later type, but would never equal its source again. That matters only after
    /// DDL: settings change types without sending the rows again.
    fn can_hold(&self, field: &DeclaredField, is_later: bool, is_ddl: bool) -> bool {
        let types = if is_later { (self.kind, field.kind) } else { (field.kind, self.kind) };

        match types {
            _ if self.presence == Presence::Unseen || self.kind == field.kind => true,
            (old, new) if !is_ddl => old.zip(new).is_none_or(|(old, new)| old.join(new).is_some()),
            (Some(ColumnType::Text), new) => new == Some(ColumnType::Formatted),
            (Some(old), Some(new)) => new != ColumnType::Boolean && old.join(new).is_some(),
            _ => false,
        }
    }
}

impl Transition {
    /// Finds, renames or adds the entry of each field.
    fn place_by_id<'a>(
        &mut self,
        fields: &'a [DeclaredField],
        stamp: &Stamp,
        is_current: bool,
    ) -> Vec<Placed<'a>> {
        // Renamed columns come first, since an added one may have taken their name.
        let ids: Vec<_> = fields.iter().map(|field| stamp.id(&field.identity.name)).collect();
        let mut order: Vec<_> = (0..fields.len()).collect();
        order.sort_by_key(|place| {
            (
                !stamp.altered.contains_key(&fields[*place].identity.name),
                matches!(ids[*place], ColumnId::Added(_)),
            )
        });

        let mut found = vec![None; fields.len()];
        for place in order {
            found[place] = self.history.find_by_id(&ids[place], &fields[place], &found, is_current);
        }

        // Plain JSON without a header has no types at all, so nothing shows that DDL has changed one.
        let has_types = fields.iter().any(|field| field.kind.is_some())
            && self.history.entries.iter().any(|entry| entry.kind.is_some());
        let is_ddl = has_types && self.history.lineage.is_some_and(|known| known.version != stamp.version);
        let mut placed = Vec::new();
        for ((field, id), known) in fields.iter().zip(ids).zip(&found) {
            let at = self.place_field(field, id, *known, is_current, is_ddl);
            if is_current && !self.history.entries[at].is_named(&field.identity.name) {
                self.clear_name(&field.identity.name);
                self.rename(at, &field.identity.name);
            }
            placed.push((at, field));
        }
        placed
    }

    fn place_field(
        &mut self,
        field: &DeclaredField,
        id: ColumnId,
        known: Option<usize>,
        is_current: bool,
        is_ddl: bool,
    ) -> usize {
        let entries = &mut self.history.entries;
        if let Some(at) = known {
            entries[at].stated.id.get_or_insert_with(|| id.clone());
            if entries[at].can_hold(field, is_current, is_ddl) {
                return at;
            }
            entries[at].stated.has_former_type = is_current;
        }

        let has_former_type = known.is_some() && !is_current;
        let fits =
            |entry: &Entry| entry.stated.id.as_ref() == Some(&id) && entry.can_hold(field, false, is_ddl);
        if has_former_type && let Some(at) = entries.iter().position(fits) {
            return at;
        }

        let name = &field.identity.name;
        let is_set_aside = !is_current && entries.iter().any(|entry| entry.is_named(name));
        let name = if is_set_aside { self.history.free_name(name) } else { name.clone() };
        self.clear_name(&name);

        self.history.entries.push(Entry {
            identity: Identity::named(name),
            kind: field.kind,
            presence: Presence::Dropped { is_clean: true },
            stated: Stated { id: Some(id), is_set_aside, has_former_type, ..Stated::default() },
            ..Entry::default()
        });
        self.history.entries.len() - 1
    }

    fn clear_name(&mut self, name: &str) {
        for entry in &mut self.history.entries {
            entry.identity.aliases.retain(|alias| alias.to_lowercase() != name.to_lowercase());
        }
        let Some(at) = self.history.entries.iter().position(|entry| entry.is_named(name)) else { return };

        let to = self.history.free_name(name);
        let entry = &mut self.history.entries[at];
        let from = std::mem::replace(&mut entry.identity, Identity::named(&to)).name;
        entry.stated.is_set_aside = true;
        self.alterations.push(Alteration::SetAside { from, to });
    }

    fn rename(&mut self, at: usize, name: &str) {
        let entry = &mut self.history.entries[at];
        self.alterations.push(Alteration::Rename { from: entry.identity.name.clone(), to: name.to_owned() });

        if std::mem::take(&mut entry.stated.is_set_aside) {
            entry.identity = Identity::named(name);
        } else {
            entry.identity.rename(name);
        }
    }

    fn judge_unstated(
        &mut self,
        before: &History,
        placed: &[Placed<'_>],
        arrival: &Arrival<'_>,
        stamp: &Stamp,
    ) {
        let is_same_version = before.lineage.is_some_and(|known| known.version == stamp.version);
        let mut appeared = Vec::new();

        for &(at, field) in placed {
            let id = &self.history.entries[at].stated.id;
            let Some(old) = before.entries.get(at) else {
                let is_retyped = self.history.entries[..at].iter().any(|other| other.stated.id == *id);
                let is_stated = is_retyped || stamp.altered.contains_key(&field.identity.name);
                appeared.extend((is_same_version || !is_stated).then_some((at, field)));
                continue;
            };
            if !is_same_version || arrival.role != Role::Replica {
                continue;
            }

            if matches!(old.presence, Presence::Dropped { .. }) {
                self.add_finding(at, Difference::Returned, arrival);
            } else if old.kind.zip(field.kind).is_some_and(|(old, new)| !old.converts_exactly(new)) {
                self.add_finding(at, Difference::Converted, arrival);
            }
        }

        let has_vanished = |at: &usize| {
            before.entries[*at].presence == Presence::Present && placed.iter().all(|(other, _)| other != at)
        };
        let vanished: Vec<_> = (0..before.entries.len()).filter(has_vanished).collect();
        if !before.entries.is_empty() {
            self.judge_new_fields(&appeared, &vanished, arrival);
        }
    }

    /// It also keeps up what the inference needs, in case that takes over.
    fn adopt_layout(&mut self, placed: &[Placed<'_>], arrival: &Arrival<'_>) {
        let history = &mut self.history;
        for (at, entry) in history.entries.iter_mut().enumerate() {
            let before = (entry.presence, entry.kind, entry.constraints);

            if let Some((_, field)) = placed.iter().find(|(other, _)| *other == at) {
                entry.is_retyped |= entry.presence != Presence::Unseen && entry.kind != field.kind;
                entry.was_required |= field.is_required;
                entry.presence = Presence::Present;
                entry.ahead = None;
                entry.kind = field.kind;
                entry.constraints = Constraints::of(field);
                if entry.generation.unwrap_or_default().0 < field.generation {
                    entry.generation = Some((field.generation, arrival.at));
                }
            } else if entry.presence == Presence::Present {
                entry.presence = Presence::Dropped { is_clean: true };
                entry.ahead = ahead_of(at, &history.layout);
            }

            if before != (entry.presence, entry.kind, entry.constraints) {
                entry.changed_at = Some(arrival.at);
                entry.stated.is_dropped = entry.presence != Presence::Present;
            }
        }

        let positions = |is_key| placed.iter().filter(move |one| one.1.is_key == is_key).map(|one| one.0);
        let key: Vec<usize> = positions(true).collect();
        if history.key != key && !history.key.is_empty() && !key.is_empty() {
            self.alterations.push(Alteration::Rekey { former: history.key().cloned().collect() });
        }
        history.key = key;
        history.layout = positions(false).filter(|_| arrival.role == Role::Replica).collect();
    }
}
