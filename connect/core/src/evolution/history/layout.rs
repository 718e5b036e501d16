//! What the order of the fields tells about a schema change.

use super::{Alteration, Arrival, Difference, Entry, History, Placed, Presence, Role, Transition};

/// The entries before `at`, if the layout has that one.
pub(super) fn ahead_of(at: usize, layout: &[usize]) -> Option<Vec<usize>> {
    layout.iter().position(|other| *other == at).map(|place| layout[..place].to_vec())
}

impl Transition {
    /// A migration can add a column, fill it, drop the old one, and take its name. That differs from a new type only
    /// by the place of the field, or by the younger neighbour that vanishes. `ahead` are the fields before it.
    pub(super) fn is_swapped(
        &self,
        before: &History,
        (at, field): Placed<'_>,
        ahead: &[Placed<'_>],
        vanished: &[usize],
    ) -> bool {
        let is_retyped =
            |old: &&Entry| old.presence == Presence::Present && old.kind != self.history.entries[at].kind;
        let Some(old) = before.entries.get(at).filter(is_retyped) else { return false };

        let followers = || before.layout.iter().skip_while(|other| **other != at).skip(1);
        let has_moved = followers().any(|other| ahead.iter().any(|one| one.0 == *other && !one.1.is_key));
        let is_successor = |other: &usize| {
            let entry = &self.history.entries[*other];
            let is_younger = before.entries[*other].changed_at > old.changed_at;
            is_younger && entry.kind == field.kind && entry.presence != Presence::Present
        };

        // The layout has no place for a key.
        if field.is_key {
            return vanished.iter().any(is_successor);
        }
        has_moved || followers().take_while(|other| vanished.contains(other)).any(is_successor)
    }

    pub(super) fn follow_layout(
        &mut self,
        placed: &[Placed<'_>],
        appeared: &[Placed<'_>],
        arrival: &Arrival<'_>,
    ) {
        let positions = |is_key| placed.iter().filter(move |one| one.1.is_key == is_key).map(|one| one.0);
        let key: Vec<usize> = positions(true).collect();
        let layout: Vec<usize> = positions(false).filter(|_| arrival.role == Role::Replica).collect();

        let history = &mut self.history;
        let is_same = history.has_topics || (history.layout == layout && history.key == key);
        if is_same && history.layout_at.is_some() {
            return;
        }
        if history.is_outdated(arrival.at, history.layout_at) {
            self.is_settled = false;
            return;
        }

        if history.key != key && !history.key.is_empty() && !key.is_empty() {
            self.alterations.push(Alteration::Rekey { former: history.key().cloned().collect() });
        }
        history.key = key;
        history.layout_at = Some(arrival.at);
        let former = std::mem::replace(&mut history.layout, layout.clone());

        // A column that is dropped and added between two events shows only by its new place at the end.
        let mut furthest = 0;
        for at in layout.into_iter().filter(|at| appeared.iter().all(|new| new.0 != *at)) {
            match former.iter().position(|old| *old == at) {
                Some(place) if place < furthest => self.add_finding(at, Difference::Moved, arrival),
                place => furthest = place.unwrap_or(furthest),
            }
        }
    }
}
