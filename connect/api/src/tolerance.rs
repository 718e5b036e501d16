//! Decides whether a task may go on without a record.

use klamm_connect_core::{Settings, common};

/// What remains of a skipped record. Each rejection says how much it needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Trace {
    Count,
    Log,
    /// For a record that Java delivers with a changed value, so that `errors.tolerance=all` is no consent to lose it.
    DeadLetter,
}

/// The worker judges each rejection. A sink asks too if it must not store the other records of a batch that fails.
#[derive(Clone, Copy, Debug)]
pub struct Tolerance(Option<Trace>);

impl Tolerance {
    pub const ALL: Self = Self(Some(Trace::DeadLetter));

    #[must_use]
    pub fn of(settings: &Settings) -> Self {
        let trace = match settings.read(&common::DEAD_LETTER_TOPIC) {
            Some(_) => Trace::DeadLetter,
            None if settings.read(&common::LOG_ENABLE) => Trace::Log,
            None => Trace::Count,
        };
        Self((settings.read(&common::TOLERANCE) == common::Tolerance::All).then_some(trace))
    }

    #[must_use]
    pub fn skips(self, needs: Trace) -> bool {
        self.0 >= Some(needs)
    }
}

impl Trace {
    /// For the error of a task that stops at the record.
    #[must_use]
    pub fn hint(self) -> &'static str {
        match self {
            Self::Count => "errors.tolerance=all skips such records",
            Self::Log => {
                "errors.tolerance=all skips such records only with a dead-letter topic or errors.log.enable=true"
            }
            Self::DeadLetter => "errors.tolerance=all skips such records only with a dead-letter topic",
        }
    }
}
