//! Decides whether a copy may lose the rows that a snapshot has not confirmed. It does no I/O.

use klamm_connect_client::CopyState;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The answer of a user, for one snapshot and one sink.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Consent {
    Keep,
    /// It covers the doubts that are not [grave](Doubt::is_grave).
    DeleteUnknown,
    Delete,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Doubt {
    /// The copy keeps deleted rows on purpose, for this reason.
    Archive(String),
    OtherWriters,
    OtherDatabase,
    EmptyTable,
    KeptBefore,
    ArchivedRows,
    FormerWriter,
    NeverInTopic,
    Polling,
    UnknownRows,
}

impl Doubt {
    /// True if the rows are probably wanted, or may be the last ones.
    pub fn is_grave(&self) -> bool {
        !matches!(self, Self::Polling | Self::UnknownRows)
    }
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Archive(reason) => reason,
            Self::OtherWriters => "other sources write to the same table",
            Self::OtherDatabase => {
                "the source's database or table may have been replaced, or it has skipped deletes, a TRUNCATE or a \
                 dropped partition"
            }
            Self::EmptyTable => "the source's table is empty",
            Self::KeptBefore => "an earlier resync has kept rows",
            Self::ArchivedRows => "the copy has kept rows whose deletes are in the topic",
            Self::FormerWriter => "a deleted connector wrote some of the rows",
            Self::NeverInTopic => "some rows were never in the topic, so the table may have another writer",
            Self::Polling => "a polling source never sends deletes",
            Self::UnknownRows => "the topic does not show that this source wrote them",
        })
    }
}

/// Returns the state of a copy that keeps its rows, or `None` if they may be deleted.
pub fn hold(doubts: &[Doubt], consent: Option<Consent>) -> Option<CopyState> {
    // These copies have always kept deleted rows, so to wait for an answer would be a false alarm.
    let is_archive = doubts.iter().any(|doubt| matches!(doubt, Doubt::Archive(_) | Doubt::Polling));

    match consent {
        Some(Consent::Keep) => Some(CopyState::Kept),
        Some(Consent::Delete) => None,
        Some(Consent::DeleteUnknown) if !doubts.iter().any(Doubt::is_grave) => None,
        _ if doubts.is_empty() => None,
        _ if is_archive => Some(CopyState::Kept),
        _ => Some(CopyState::Waiting),
    }
}

#[cfg(test)]
mod tests {
    use super::{Consent::*, Doubt::*, *};
    use CopyState::{Kept, Waiting};

    #[test]
    fn each_doubt_needs_its_consent() {
        for (doubts, unasked, executed) in [
            (vec![], None, None),
            (vec![UnknownRows], Some(Waiting), None),
            (vec![Polling], Some(Kept), None),
            (vec![Archive(String::new())], Some(Kept), Some(Kept)),
            (vec![OtherWriters], Some(Waiting), Some(Waiting)),
            (vec![OtherDatabase], Some(Waiting), Some(Waiting)),
            (vec![KeptBefore], Some(Waiting), Some(Waiting)),
            (vec![UnknownRows, EmptyTable], Some(Waiting), Some(Waiting)),
        ] {
            let states = [None, Some(DeleteUnknown), Some(Delete), Some(Keep)].map(|one| hold(&doubts, one));
            assert_eq!(states, [unasked, executed, None, Some(Kept)], "{doubts:?}");
        }
    }
}
