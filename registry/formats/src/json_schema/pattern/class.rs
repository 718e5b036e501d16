//! Sets of characters.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use regex_syntax::hir::{self, HirKind};

/// Ranges of code points in rising order. Both ends belong to a range.
type Table = Arc<[(u32, u32)]>;

#[derive(Debug)]
pub enum Member {
    /// Code points and not `char`, because patterns have ranges of surrogates.
    Range(u32, u32),
    Table {
        table: Table,
        is_negated: bool,
    },
}

#[derive(Debug)]
pub struct Class {
    pub members: Vec<Member>,
    pub is_negated: bool,
    pub ignores_case: bool,
}

impl Class {
    pub fn contains(&self, c: char) -> bool {
        let is_member = self.has_member(c) || (self.ignores_case && cases(c).any(|c| self.has_member(c)));
        is_member != self.is_negated
    }

    /// The work of [`Class::contains`], in instructions.
    pub fn cost(&self) -> usize {
        1 + self.members.len() / 8
    }

    fn has_member(&self, c: char) -> bool {
        let point = u32::from(c);
        self.members.iter().any(|member| match member {
            Member::Range(first, last) => *first <= point && point <= *last,
            Member::Table { table, is_negated } => {
                let range = table.get(table.partition_point(|(_, last)| *last < point));
                range.is_some_and(|(first, _)| *first <= point) != *is_negated
            }
        })
    }
}

/// The lower and the upper case, as far as they are single characters.
pub fn cases(c: char) -> impl Iterator<Item = char> {
    let lower = Some(c.to_lowercase()).filter(|all| all.len() == 1);
    let upper = Some(c.to_uppercase()).filter(|all| all.len() == 1);
    lower.into_iter().flatten().chain(upper.into_iter().flatten())
}

/// The named sets of one schema. `\p{L}` has 5 KiB and many spellings, so each set is kept once.
#[derive(Default)]
pub struct Tables {
    by_source: BTreeMap<String, Table>,
    distinct: BTreeSet<Table>,
}

impl Tables {
    /// `source` is a class in the syntax of the crate `regex`.
    pub fn get(&mut self, source: &str) -> Option<Table> {
        if let Some(table) = self.by_source.get(source) {
            return Some(table.clone());
        }

        let table: Table = match regex_syntax::parse(source).ok()?.kind() {
            HirKind::Class(hir::Class::Unicode(class)) => {
                class.iter().map(|range| (range.start().into(), range.end().into())).collect()
            }
            HirKind::Literal(only) => {
                str::from_utf8(&only.0).ok()?.chars().map(|c| (c.into(), c.into())).collect()
            }
            _ => return None,
        };
        let table = self.distinct.get(&table).cloned().unwrap_or(table);
        self.distinct.insert(table.clone());
        self.by_source.insert(source.to_owned(), table.clone());
        Some(table)
    }

    /// The set of `\p{name}`: a property of Unicode, or one of Java's classes of POSIX.
    pub fn property(&mut self, name: &str) -> Option<Table> {
        match name {
            "Alnum" | "Blank" | "Graph" | "Print" | "Punct" | "XDigit" => {
                self.get(&format!("[[:{}:]]", name.to_ascii_lowercase()))
            }
            // No text has a lone surrogate, so the library has no table of them.
            "Cs" | "Surrogate" => Some(Table::default()),
            _ => self.get(&format!(r"\p{{{name}}}")),
        }
    }

    pub fn memory_bytes(&self) -> usize {
        self.distinct.iter().map(|table| size_of_val(&**table)).sum()
    }
}
