//! Durations such as `1m30s`.

use super::limits::invalid;
use crate::Refusal;

pub(crate) fn millis(field: &str, text: &str) -> Result<u64, Refusal> {
    klamm_units::parse_duration_millis(text)
        .ok_or_else(|| invalid(format!("{field}: {text:?} is not a duration such as 500ms, 30s or 1h30m")))
}
