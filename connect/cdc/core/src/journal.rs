//! The text of a [state](crate::Session::state) that is stored by its edits.
//!
//! The first line has the whole state, and each further line the tables that one edit has changed. The task stores only
//! the new lines. When the edits weigh twice as much as the first line, the text starts again. So the stored bytes stay in
//! proportion to the edits, and the text stays below three times the size of the state.

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{collections::BTreeMap, sync::Arc};

/// A smaller state is stored whole each time.
const WHOLE_BYTES: usize = 64 << 10;
/// An edit is a note of its own, which compresses far less than the similar tables of the first line.
const EDIT_WEIGHT: usize = 16 << 10;

/// `Image` is a copy of the state as the text has it. Edits come from a comparison with it, so that none can be forgotten.
pub struct Journal<Image>(Option<Lines<Image>>);

struct Lines<Image> {
    text: Arc<str>,
    /// The weight of the edits that may still follow.
    room: usize,
    copy: Image,
}

impl<Image> Default for Journal<Image> {
    fn default() -> Self {
        Self(None)
    }
}

impl<Image> Journal<Image> {
    /// Returns the text of the present state. `follow` brings the copy up to date, and returns the edit if it differed.
    /// `whole` returns the first line, which is compact JSON, and a new copy.
    pub fn update<Edit: Serialize>(
        &mut self,
        follow: impl FnOnce(&mut Image) -> Option<Edit>,
        whole: impl FnOnce() -> (String, Image),
    ) -> Arc<str> {
        if let Some(lines) = &mut self.0 {
            let Some(edit) = follow(&mut lines.copy) else { return lines.text.clone() };
            let edit = serde_json::to_string(&edit).expect("an edit has the same parts as the state");

            if let Some(room) = lines.room.checked_sub(edit.len() + EDIT_WEIGHT) {
                lines.room = room;
                lines.text = [&lines.text, "\n", &edit].concat().into();
                return lines.text.clone();
            }
        }

        let (text, copy) = whole();
        debug_assert!(!text.contains('\n'));
        let room = if text.len() < WHOLE_BYTES { 0 } else { 2 * text.len() };
        self.0.insert(Lines { text: text.into(), room, copy }).text.clone()
    }
}

/// Returns the first line, and the edits in their order.
pub fn read<Whole: DeserializeOwned, Edit: DeserializeOwned>(
    text: &str,
) -> serde_json::Result<(Whole, Vec<Edit>)> {
    let mut lines = text.split('\n');
    let whole = serde_json::from_str(lines.next().unwrap_or_default())?;

    Ok((whole, lines.map(serde_json::from_str).collect::<Result<_, _>>()?))
}

/// The difference between two maps. The names of its fields are a format.
#[derive(Serialize, Deserialize)]
pub struct MapEdit<Key, Value> {
    removed: Vec<Key>,
    changed: Vec<(Key, Value)>,
}

impl<Key: Ord + Clone, Value: PartialEq + Clone> MapEdit<Key, Value> {
    /// Makes `copy` equal to `current`, and returns what that took.
    pub fn follow(copy: &mut BTreeMap<Key, Value>, current: &BTreeMap<Key, Value>) -> Self {
        let removed = copy.extract_if(.., |key, _| !current.contains_key(key)).map(|(key, _)| key).collect();
        let changed = current.iter().filter(|(key, value)| copy.get(key) != Some(value));
        let changed = Vec::from_iter(changed.map(|(key, value)| (key.clone(), value.clone())));

        copy.extend(changed.iter().cloned());
        Self { removed, changed }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.removed.is_empty() && self.changed.is_empty()
    }

    pub fn apply(self, map: &mut BTreeMap<Key, Value>) {
        for key in &self.removed {
            map.remove(key);
        }
        map.extend(self.changed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Tables = BTreeMap<u8, Option<String>>;

    #[test]
    fn each_text_reads_as_its_state_and_stays_below_three_times_its_size() {
        let mut random = fastrand::Rng::with_seed(1);
        let mut tables: Tables = (0..50).map(|key| (key, Some("\n".repeat(2000)))).collect();
        let mut journal = Journal::default();
        let mut most_edits = 0;

        for step in 0..200 {
            let key = random.u8(0..50);
            match random.u8(0..10) {
                0 => tables.remove(&key),
                1 => tables.insert(key, None),
                _ => tables.insert(key, Some(format!("{step:4000}"))),
            };

            let text = journal.update(
                |copy| Some(MapEdit::follow(copy, &tables)).filter(|edit| !edit.is_empty()),
                || (serde_json::to_string(&tables).unwrap(), tables.clone()),
            );
            let (mut found, edits): (Tables, Vec<MapEdit<_, _>>) = read(&text).unwrap();
            most_edits = most_edits.max(edits.len());
            edits.into_iter().for_each(|edit| edit.apply(&mut found));

            assert_eq!(found, tables);
            assert!(text.len() < 3 * 50 * 4010);
        }
        assert!(most_edits > 10);
    }
}
