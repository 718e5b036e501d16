//! The verdict of a compatibility level, and its explanation.

use std::collections::BTreeSet;
use std::fmt;

use serde::Serialize;

use crate::{Level, Schema};

/// A comparison stops to collect problems at this number.
pub(crate) const MAX_PROBLEMS: usize = 1000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Direction {
    /// The new schema reads records of the old one.
    Backward,
    /// The old schema reads records of the new one.
    Forward,
}

impl Direction {
    pub fn name(self) -> &'static str {
        self.pick("backward", "forward")
    }

    pub(crate) fn pick<T>(self, backward: T, forward: T) -> T {
        match self {
            Direction::Backward => backward,
            Direction::Forward => forward,
        }
    }

    pub(crate) fn reader(self) -> &'static str {
        self.pick("the new schema", "the old schema")
    }
}

/// A reason why a reader's schema cannot read all records of a writer's schema.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Problem {
    pub path: String,
    pub rule: &'static str,
    pub text: String,
    pub remedy: String,
}

pub(crate) type Problems = BTreeSet<Problem>;

impl Problem {
    pub fn new(
        path: &str,
        rule: &'static str,
        text: impl Into<String>,
        remedy: impl Into<String>,
    ) -> Problem {
        Problem { path: path.to_owned(), rule, text: text.into(), remedy: remedy.into() }
    }

    pub fn too_complex(path: &str) -> Problem {
        let remedy = "change less in one version, or register this one with the level NONE";
        Problem::new(path, "too-complex", "the comparison takes too many steps", remedy)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Refusal {
    /// The earlier version that the schema was compared with.
    pub version: i32,
    pub direction: Direction,
    pub rule: &'static str,
    pub path: String,
    pub problem: String,
    pub remedy: String,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Refusal { version, direction, rule, path, problem, remedy } = self;
        write!(f, "{path}: {problem} ({rule}, {}, version {version}). Remedy: {remedy}.", direction.name())
    }
}

/// Returns nothing if `new` is compatible. `earlier` has the oldest version first. A problem that several versions
/// share is reported once, with the latest of them.
pub fn refusals(level: Level, new: &Schema, earlier: &[(i32, &Schema)]) -> Vec<Refusal> {
    let parsed =
        refusals_in_turn(level, new, earlier.iter().map(|(version, old)| Ok((*version, (*old).clone()))));
    parsed.unwrap_or_else(|never: std::convert::Infallible| match never {})
}

/// Like [`refusals`], with only one earlier version in memory at a time.
pub fn refusals_in_turn<E>(
    level: Level,
    new: &Schema,
    earlier: impl DoubleEndedIterator<Item = Result<(i32, Schema), E>>,
) -> Result<Vec<Refusal>, E> {
    let compared = if level.is_transitive() { usize::MAX } else { 1 };
    let mut seen = BTreeSet::new();
    let mut refusals = Vec::new();
    for parsed in earlier.rev().take(compared) {
        let (version, old) = parsed?;
        for &direction in level.directions() {
            for problem in Schema::problems(&old, new, direction) {
                if seen.insert((direction, problem.clone())) {
                    let Problem { path, rule, text, remedy } = problem;
                    refusals.push(Refusal { version, direction, rule, path, problem: text, remedy });
                }
            }
        }
        if refusals.len() >= MAX_PROBLEMS || refusals.iter().any(|refusal| refusal.rule == "too-complex") {
            break;
        }
    }
    Ok(refusals)
}

pub fn explain(subject: &str, level: Level, refusals: &[Refusal]) -> String {
    let lines: String = refusals.iter().map(|refusal| format!("\n- {refusal}")).collect();
    format!(
        "The schema is incompatible with an earlier schema of subject \"{subject}\" at the level {level}:{lines}"
    )
}
