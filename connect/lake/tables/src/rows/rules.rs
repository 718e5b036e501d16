//! The changes that one record may make to the columns, and its limits.

use iceberg::spec::PrimitiveType as P;
use std::{cell::Cell, fmt};

/// Each absent field takes a cell, so a short record with a long list of sparse objects can need gigabytes.
pub const MOST_NULLS: usize = 4_000_000;
const DEEPEST: u8 = 20;

/// The names and types that the format allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Dialect {
    Iceberg,
    Delta,
    Hudi,
}

#[derive(Clone, Copy)]
pub struct Rules<'a> {
    pub dialect: Dialect,
    /// A stored column of whole numbers may become one of fractions, for which the table is written again.
    pub may_retype: bool,
    pub evolves: bool,
    pub depth: u8,
    /// The nulls that the record may still add.
    pub nulls_left: &'a Cell<usize>,
}

pub enum Refusal {
    /// The record needs other columns, and [`Rules::evolves`] is false.
    Evolves,
    Bad(String),
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Evolves => "the record needs other columns",
            Self::Bad(reason) => reason,
        })
    }
}

impl Dialect {
    pub fn column_name(self, name: &str) -> String {
        let allows = |c: char| match self {
            Self::Iceberg => !".\0".contains(c),
            Self::Delta => !" ,;{}()\n\t=.\0".contains(c),
            Self::Hudi => c.is_ascii_alphanumeric(),
        };
        let needs_prefix = name.chars().next().is_none_or(|c| self == Self::Hudi && c.is_ascii_digit());
        needs_prefix
            .then_some('_')
            .into_iter()
            .chain(name.chars().map(|c| if allows(c) { c } else { '_' }))
            .collect()
    }

    /// Most readers of Delta and Hudi cannot promote a type, so their columns are wide from the start.
    pub fn column_type(self, kind: P) -> P {
        match kind {
            P::Int | P::Time if self != Self::Iceberg => P::Long,
            P::Float if self != Self::Iceberg => P::Double,
            kind => kind,
        }
    }
}

impl Rules<'_> {
    pub fn add_nulls(self, count: usize) -> Result<(), Refusal> {
        let too_many =
            || Refusal::Bad(format!("the record has more than {MOST_NULLS} null or absent fields"));
        self.nulls_left.set(self.nulls_left.get().checked_sub(count).ok_or_else(too_many)?);
        Ok(())
    }

    pub fn evolve(self) -> Result<(), Refusal> {
        self.evolves.then_some(()).ok_or(Refusal::Evolves)
    }

    pub fn deeper(self) -> Result<Self, Refusal> {
        let too_deep = || Refusal::Bad(format!("the value is nested more than {DEEPEST} levels deep"));
        (self.depth < DEEPEST).then_some(Self { depth: self.depth + 1, ..self }).ok_or_else(too_deep)
    }
}
