//! Decides from the recorded drifts what a repair may do unasked. It does no I/O.

use super::Doubt;
use klamm_connect_api::DriftKind;
use serde::{Deserialize, Serialize};

const TEXT_BYTES_MAX: usize = 500;

/// The last drift of its kind in a table or a topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cause {
    /// Each event has a new one.
    pub id: String,
    pub kind: DriftKind,
    pub text: String,
    pub topic: String,
    /// The source has no notice, because all its sinks repaired themselves at that time.
    pub is_handed_over: bool,
    /// See [`SourceTable::is_manual`](klamm_connect_api::SourceTable::is_manual).
    pub is_manual: bool,
}

impl Cause {
    pub fn new(id: String, kind: DriftKind, text: &str, topic: &str) -> Self {
        let text = text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned();
        Self { id, kind, text, topic: topic.to_owned(), is_handed_over: false, is_manual: false }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Standing {
    pub doubts: Vec<Doubt>,
    /// Deletes, a cascade or a `TRUNCATE` are in the source's log, and have not reached the copy.
    pub explains_extra_rows: bool,
    /// The log shows a `TRUNCATE` or a cascade, which can well leave no row.
    pub may_be_empty: bool,
    /// Rows may be older than the copy's claims, or have had another key or topic. So all are read and claimed.
    pub may_lack_claims: bool,
    /// The claims prove nothing.
    pub has_stale_claims: bool,
}

impl Standing {
    /// `open` are the causes that no repair of the copy has served. One that is still an archive has that doubt.
    pub fn of<'a>(open: impl IntoIterator<Item = &'a Cause>, is_archive: bool) -> Self {
        let mut standing = Self::default();
        for Cause { kind, text, .. } in open {
            standing.may_lack_claims |=
                !is_archive && matches!(kind, DriftKind::Archive | DriftKind::Removal | DriftKind::Fork);

            match kind {
                DriftKind::Schema | DriftKind::Values => {}
                DriftKind::Archive if is_archive => {}
                DriftKind::ClosedClaims => standing.has_stale_claims = true,
                DriftKind::Gap | DriftKind::Fork => standing.explains_extra_rows = true,
                DriftKind::Removal | DriftKind::Cascade => {
                    standing.explains_extra_rows = true;
                    standing.may_be_empty = true;
                }
                DriftKind::HiddenRemoval | DriftKind::Archive => {
                    standing.doubts.push(Doubt::HiddenRemoval(text.clone()));
                }
                DriftKind::OtherDatabase => standing.doubts.push(Doubt::Rewound),
            }
        }
        standing
    }
}
