//! A whole record that is one decimal in `bytes` (docs/internals/connect.md). 12.50 has three forms:
//!
//! | Writer | Bytes | |
//! |---|---|---|
//! | Confluent | `04 e2` | only the number |
//! | release 309b13e5 | `04 04 e2` | with its length; Confluent reads 2633.94 |
//! | Klamm | `00 04 e2` | with one more byte of the sign, which changes no number and is no length |
//!
//! Some numbers of Confluent look like the second form. A sink that read the others would hide that it misreads those.
//! People are shown all forms, and both numbers of the second.

use crate::{BadRecord, Fault, wire};

/// Returns the payload for the unscaled value of a decimal.
pub fn pad_decimal(unscaled: &[u8]) -> Vec<u8> {
    let sign = if matches!(unscaled, [0x80..=0xff, ..]) { 0xff } else { 0 };
    [&[sign], unscaled].concat()
}

/// True if the payload has the second form, so that Confluent reads another number.
pub(super) fn has_length(payload: &[u8]) -> bool {
    let mut rest = payload;
    payload.len() > 1 && wire::read_zigzag(&mut rest) == Ok(rest.len() as i64)
}

/// Returns the unscaled value.
pub(super) fn read_decimal(payload: &[u8]) -> Result<&[u8], BadRecord> {
    let mut rest = payload;
    match payload {
        [] => Err(BadRecord::ends_early()),
        [0, 0..0x80, ..] | [0xff, 0x80..=0xff, ..] => Ok(&payload[1..]),
        [_, _, ..] if wire::read_zigzag(&mut rest) == Ok(rest.len() as i64) => Ok(rest),
        _ => Err(BadRecord::of(
            Fault::Ambiguous,
            "the record is one decimal without a length, and others of its kind can look as if they had one",
        )),
    }
}
