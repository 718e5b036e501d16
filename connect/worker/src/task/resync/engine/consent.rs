//! Decides whether a copy may lose the rows that its source does not have. It does no I/O.

use super::Author;
use klamm_connect_client::CopyState;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The answer of a user, for one snapshot or repair, and one sink.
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
    OtherDatabase,
    /// With these two, a repair that nobody has asked for does not even write.
    OtherWriters,
    Rewound,
    /// For this reason.
    HiddenRemoval(String),
    LeaderChanged,
    Unexplained,
    EmptyTable,
    KeptBefore,
    ArchivedRows,
    FormerWriter,
    Polling,
    UnknownRows,
    NoClaims,
}

impl Doubt {
    /// True if the rows are probably wanted, or may be the last ones.
    pub fn is_grave(&self) -> bool {
        !matches!(self, Self::Polling | Self::Unexplained)
    }
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Archive(reason) | Self::HiddenRemoval(reason) => reason,
            Self::OtherWriters => "other sources write to the same table",
            Self::OtherDatabase => {
                "the source's database or table may have been replaced, or it has lost its log position or \
                 skipped deletes, a TRUNCATE or a dropped partition"
            }
            Self::Rewound => "the source's database or table may have been rewound or replaced",
            Self::LeaderChanged => {
                "a leader of the topic has changed during the snapshot, which can lose records"
            }
            Self::Unexplained => "the source's log shows no delete, cascade or TRUNCATE for the extra rows",
            Self::EmptyTable => "the source's table is empty",
            Self::KeptBefore => "an earlier resync or repair has kept rows",
            Self::ArchivedRows => "the copy has kept rows whose deletes are in the topic",
            Self::FormerWriter => "a deleted connector wrote some of the rows",
            Self::Polling => "a polling source never sends deletes",
            Self::NoClaims => {
                "the table klamm_keys, which would show that, is missing, is closed to the sink's user, or has no key \
                 of this copy"
            }
            Self::UnknownRows => {
                "nothing shows that this source wrote the extra rows, and not another writer"
            }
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

/// The writers whose rows go, unless they are [held](hold).
pub fn doomed(consent: Option<Consent>) -> &'static [Author] {
    match consent {
        Some(Consent::Delete) => &[Author::Source, Author::Unknown, Author::Former],
        _ => &[Author::Source],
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
            (vec![Unexplained], Some(Waiting), None),
            (vec![UnknownRows], Some(Waiting), Some(Waiting)),
            (vec![Rewound], Some(Waiting), Some(Waiting)),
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
