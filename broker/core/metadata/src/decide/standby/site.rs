//! The facts with which the operators of two sites agree on the primary (docs/internals/switchover.md).

use crate::{Image, Record, decide::hidden};
use klamm_types::Str;

/// Of two related clusters that both take records, the one with the higher term was promoted later.
#[must_use]
pub fn term(image: &Image) -> u64 {
    hidden::TERM.of(image).unwrap_or_default()
}

/// Returns `None` if the term is at least this already.
#[must_use]
pub fn raise_term(image: &Image, to: u64) -> Option<Record> {
    (to > term(image)).then(|| hidden::TERM.set(Some(&to)))
}

#[must_use]
pub fn note(image: &Image) -> Option<Str> {
    hidden::SITE_NOTE.of(image)
}

#[must_use]
pub fn set_note(text: Option<&Str>) -> Record {
    hidden::SITE_NOTE.set(text)
}
