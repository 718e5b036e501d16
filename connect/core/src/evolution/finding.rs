//! The changes of a source that a destination cannot follow.

use crate::{Key, Type};
use serde::{Deserialize, Serialize};

pub const REVIEWED: Key = Key::new(
    "schema.changes.reviewed",
    Type::Long(0, i64::MAX),
    "0",
    "Dismisses a notice about schema changes, which has the value. Any new value also dismisses changed values.",
);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Difference {
    /// It appeared in the same schema change in which this other field vanished.
    Replaces(String),
    NoBackfill,
    Converted,
    Returned,
    Moved,
    /// It has a new type, and has moved or stands where a field of that type has vanished.
    Swapped,
}

/// A column whose rows may differ from those of the source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub column: String,
    pub difference: Difference,
    pub found_ms: i64,
}

impl Finding {
    /// Returns the problem and the remedy of one notice for all findings of a table.
    #[must_use]
    pub fn notice(findings: &[Self], table: &str) -> Option<(String, String)> {
        let latest_ms = findings.iter().map(|finding| finding.found_ms).max()?;
        let causes: Vec<String> = findings.iter().map(Self::describe).collect();

        let problem = format!("rows of {table} may differ from their source: {}", causes.join("; "));
        let remedy = format!(
            "With a native source, run `klamm connect repair`. Otherwise let the source send all rows again (a \
             snapshot), or correct these columns with SQL. Then set {}={latest_ms} in this connector.",
            REVIEWED.name
        );
        Some((problem, remedy))
    }

    fn describe(&self) -> String {
        let cause = match &self.difference {
            Difference::Replaces(former) => &format!("may be `{former}` under another name"),
            Difference::NoBackfill => "is null in the rows that are older than it",
            Difference::Converted => "has a new type, to which the source has converted its rows by itself",
            Difference::Returned => {
                "was missing in some records, and has stale values if it was dropped meanwhile"
            }
            Difference::Moved => "has moved, so another column may have taken its name",
            Difference::Swapped => {
                "may have been replaced by a column of another type (a key then needs a new table)"
            }
        };
        format!("`{}` {cause}", self.column)
    }
}
