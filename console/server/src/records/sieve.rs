//! The search and the filter of a selection, for the list of matches, the live view and exports.

use super::decoder::{Decoded, PARTS};
use klamm_console_core::{
    filter::{Candidate, Filter, Undecided},
    search::Search,
    selection::Selection,
};
use klamm_types::Str;

pub struct Sieve {
    topic: Str,
    search: Option<Search>,
    filter: Option<Filter>,
}

impl Sieve {
    pub fn new(topic: &Str, selection: &Selection) -> Self {
        let search = selection.search.as_deref().map(Search::new);
        Self { topic: topic.clone(), search, filter: selection.filter.clone() }
    }

    pub fn passes(&mut self, partition: i32, decoded: &Decoded) -> Result<bool, Undecided> {
        let record = &decoded.record;
        let readings = PARTS.map(|part| decoded.view(part).reading());
        let candidate = Candidate { topic: &self.topic, partition, record, readings };
        if self.filter.as_ref().map(|filter| filter.matches(&candidate)).transpose()? == Some(false) {
            return Ok(false);
        }

        let of_headers =
            record.headers.iter().flat_map(|header| [Some(&header.key[..]), header.value.as_deref()]);
        let mut all = PARTS.map(|part| decoded.shown(part)).into_iter().chain(of_headers).flatten();
        Ok(self.search.as_mut().is_none_or(|search| all.any(|bytes| search.matches(bytes))))
    }
}
