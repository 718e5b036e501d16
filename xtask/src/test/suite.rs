//! The types of the table of suites.

/// Tests that run, pass and are remembered together.
pub struct Suite {
    pub name: &'static str,
    /// One line for `--list`: the subject, and the real software that it is tested with.
    pub about: &'static str,
    /// A name for several suites.
    pub part: &'static str,
    pub gate: Gate,
    pub tier: Tier,
    pub load: Load,
    /// Its tests download, so it stays in the machine's network namespace. Only one suite that waits may do that.
    pub needs_network: bool,
    /// Duration on two cores, without the preparations. A machine that has run the suite uses its own measurement.
    pub seconds: u64,
    /// A change of a file whose path starts with one of these moves the suite to the front of a run with a budget.
    pub directories: &'static [&'static str],
    pub preparations: &'static [&'static Preparation],
    /// Command lines as one would type them, see [`words`].
    pub commands: &'static [&'static str],
}

impl Suite {
    /// Returns true if `name` on the command line means this suite.
    pub fn has_name(&self, name: &str) -> bool {
        name == self.name || name == self.part || (name == "core" && self.tier == Tier::Core)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, clap::ValueEnum)]
pub enum Gate {
    /// For each change: the core, a slice of each area, and the short suites
    Submit,
    /// About two hours of further suites, without their builds
    Nightly,
    /// All suites, also those of the other gates
    Release,
}

impl Gate {
    pub fn includes(self, suite: &Suite) -> bool {
        self == suite.gate || self == Gate::Release
    }
}

/// The rank of a suite in a run with a budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tier {
    /// Runs whatever the budget is.
    Core,
    /// Tests one area against its real counterpart, in about three minutes.
    Slice,
    Regular,
}

/// The use that a suite makes of the machine. It decides which suites run at the same time.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Load {
    /// Mostly waits. Two such suites run at a time, each in a network namespace of its own.
    Waits,
    /// Depends on real time, and needs most of the processors now and then.
    Busy,
    /// Does not depend on real time. One such suite runs beside the others, at idle priority.
    Computes,
    /// Compiles for long, or replaces binaries that other suites run.
    Alone,
}

/// A build or installation that several suites share. It runs once, before the first of them.
pub struct Preparation {
    pub name: &'static str,
    /// Duration on two cores, after the core has run with empty caches.
    pub seconds: u64,
    pub command: &'static str,
}

/// Splits a command line at spaces outside of single quotes. It has the form `[NAME=VALUE…] cargo ARGUMENT…`.
pub fn words(line: &str) -> Vec<&str> {
    let mut words = Vec::new();

    for (index, piece) in line.split('\'').enumerate() {
        match index % 2 {
            0 => words.extend(piece.split_whitespace()),
            _ => words.push(piece),
        }
    }

    words
}

#[cfg(test)]
mod tests {
    #[test]
    fn quotes_keep_words_together() {
        let words = super::words("A=1 cargo xtask connectors -k 'a or b'  -x");
        assert_eq!(words, ["A=1", "cargo", "xtask", "connectors", "-k", "a or b", "-x"]);
    }
}
