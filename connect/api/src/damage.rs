//! The findings of a task about records that it has passed. No later task could repeat them, so they are stored.

use crate::{Notice, Position, tally};
use serde_json::json;
use std::collections::BTreeMap;

// The note must fit into one record of the offsets topic.
const FIELD_BYTES_MAX: usize = 1000;
const INCIDENTS_MAX: usize = 100;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Damage {
    /// The number of values by cause and field.
    pub misfits: BTreeMap<(String, String), u64>,
    /// By cause.
    pub remedies: BTreeMap<String, String>,
    /// By subject.
    pub incidents: BTreeMap<String, Notice>,
    /// The number of the connector's last acceptance that it has followed.
    pub accepted: u64,
}

impl Damage {
    /// Returns true for the first values of this cause and field.
    pub(crate) fn add_misfits(&mut self, cause: &str, remedy: &str, field: &str, values: u64) -> bool {
        if self.remedies.get(cause).is_none_or(|known| known != remedy) {
            self.remedies.insert(cause.to_owned(), remedy.to_owned());
        }

        let before = self.misfits.len();
        let field = &field[..field.floor_char_boundary(FIELD_BYTES_MAX)];
        tally(&mut self.misfits, cause.to_owned(), field, values);
        self.misfits.len() > before
    }

    /// Returns true for a new subject.
    pub(crate) fn add_incident(&mut self, subject: &str, notice: Notice) -> bool {
        self.incidents.len() < INCIDENTS_MAX && self.incidents.insert(subject.to_owned(), notice).is_none()
    }

    /// Removes the incidents and the counts that contain this text, and describes them.
    pub fn accept(&mut self, text: &str) -> Vec<String> {
        let mut removed = Vec::new();
        let mut keeps = |line: String| {
            let is_named = line.to_lowercase().contains(&text.to_lowercase());
            removed.extend(is_named.then_some(line));
            !is_named
        };

        self.incidents.retain(|_, notice| keeps(notice.problem.clone()));
        self.misfits.retain(|(cause, field), values| keeps(format!("{values} changed in {field} ({cause})")));
        removed
    }

    /// Follows a user's acceptance, and returns false if it has done so before.
    pub fn follow(&mut self, number: u64, text: &str) -> bool {
        let is_new = number > self.accepted;
        if is_new {
            self.accept(text);
            self.accepted = number;
        }
        is_new
    }

    /// Adds what another task has found.
    pub fn merge(&mut self, other: Self) {
        for ((cause, field), values) in other.misfits {
            self.add_misfits(&cause, &other.remedies[&cause], &field, values);
        }
        for (subject, notice) in other.incidents {
            self.add_incident(&subject, notice);
        }
    }

    /// Notes are flat, so each list is a text of JSON.
    pub(crate) fn to_note(&self) -> Position {
        let misfits = self.misfits.iter();
        let misfits = misfits.map(|((cause, field), values)| (cause, &self.remedies[cause], field, values));
        let incidents = self.incidents.iter().map(|(subject, one)| (subject, &one.problem, &one.remedy));

        Position::from_iter([
            ("misfits".to_owned(), json!(Vec::from_iter(misfits)).to_string().into()),
            ("incidents".to_owned(), json!(Vec::from_iter(incidents)).to_string().into()),
            ("accepted".to_owned(), self.accepted.into()),
        ])
    }

    /// Reads what an earlier task has stored. A note that cannot be read becomes an incident.
    #[must_use]
    pub fn of_note(note: &Position) -> Self {
        let accepted = note.get("accepted").and_then(|number| number.as_u64()).unwrap_or(0);
        let mut damage = Self { accepted, ..Self::default() };

        if let Err(error) = damage.read_note(note) {
            let problem = format!("the stored report of an earlier task is damaged ({error})");
            let remedy = "Compare the destination with its source.".to_owned();
            damage.add_incident("note", Notice { problem, remedy });
        }
        damage
    }

    fn read_note(&mut self, note: &Position) -> serde_json::Result<()> {
        let text = |name: &str| note.get(name).and_then(|list| list.as_str()).unwrap_or_default();

        let misfits: Vec<(String, String, String, u64)> = serde_json::from_str(text("misfits"))?;
        for (cause, remedy, field, values) in misfits {
            self.add_misfits(&cause, &remedy, &field, values);
        }

        let incidents: Vec<(String, String, String)> = serde_json::from_str(text("incidents"))?;
        for (subject, problem, remedy) in incidents {
            self.add_incident(&subject, Notice { problem, remedy });
        }
        Ok(())
    }
}
