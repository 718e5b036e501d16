//! Regular expressions whose memory is linear in their text, and whose every step is charged to a budget.
//! docs/adr/0044-schema-formats.md says why no library does this work.

mod class;
mod program;
mod search;
mod syntax;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::Invalid;
use crate::error::shorten;
use crate::limits::{Budget, MAX_NAME_BYTES, MAX_PATTERNS};

#[derive(Debug, Clone)]
pub struct Pattern {
    pub text: Arc<str>,
    program: Arc<program::Program>,
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Pattern) -> bool {
        self.text == other.text
    }
}

impl Pattern {
    /// Uses up the budget if the search gives up, so that a `not` around it cannot turn that into a success.
    pub fn matches(&self, text: &str, budget: &mut Budget) -> bool {
        search::is_match(&self.program, text, budget)
            .unwrap_or_else(|search::GaveUp| budget.spend(usize::MAX))
    }
}

/// The patterns of one schema. Equal ones share their program.
#[derive(Default)]
pub struct Patterns {
    compiled: BTreeMap<Arc<str>, Pattern>,
    tables: class::Tables,
}

impl Patterns {
    pub fn get(&mut self, text: &str) -> Result<Pattern, Invalid> {
        if let Some(pattern) = self.compiled.get(text) {
            return Ok(pattern.clone());
        }
        if self.compiled.len() == MAX_PATTERNS {
            return Err(Invalid::past_limit("patterns", MAX_PATTERNS));
        }
        if text.len() > MAX_NAME_BYTES {
            return Err(Invalid::past_limit("bytes in a pattern", MAX_NAME_BYTES));
        }

        let tree = syntax::parse(text, &mut self.tables)
            .map_err(|invalid| invalid.within(format_args!("{} is no regular expression", shorten(text))))?;
        let pattern = Pattern { text: text.into(), program: Arc::new(program::compile(tree)) };
        self.compiled.insert(pattern.text.clone(), pattern.clone());
        Ok(pattern)
    }

    pub fn is_empty(&self) -> bool {
        self.compiled.is_empty()
    }

    /// An upper estimate. A byte of a pattern becomes at most one class, or two instructions.
    pub fn memory_bytes(&self) -> usize {
        self.compiled.keys().map(|text| 256 * text.len()).sum::<usize>() + self.tables.memory_bytes()
    }
}
