//! The profiles in which xtask builds programs (docs/internals/builds.md).

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
pub enum Profile {
    /// Optimised
    Release,
    /// Not optimised, and quick to compile
    Quick,
    /// The programs of the tests, with their assertions
    Dev,
}

impl Profile {
    /// The option of cargo, and of `cargo xtask images`.
    pub fn option(self) -> &'static str {
        match self {
            Profile::Release => "--profile=release",
            Profile::Quick => "--profile=quick",
            Profile::Dev => "--profile=dev",
        }
    }

    /// The folder of the programs within cargo's target folder.
    pub fn folder(self) -> &'static str {
        match self {
            Profile::Release => "release",
            Profile::Quick => "quick",
            Profile::Dev => "debug",
        }
    }
}
