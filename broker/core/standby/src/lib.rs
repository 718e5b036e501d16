//! The rules of a standby cluster (docs/internals/standby.md). `broker/server/src/standby` has the tasks, and
//! `klamm_metadata::decide::standby` the stored facts.
//!
//! Each leader has a [`Cursor`] for each partition that it copies. The active controller has a [`Supervisor`]. It gets
//! the [`Report`] of each broker and a [`Sample`] of the source, and decides everything else.

mod access;
mod barrier;
mod commands;
mod cursor;
mod forks;
mod messages;
pub mod mutants;
mod pace;
mod rejoin;
mod selection;
mod session;
mod source;
mod stages;
mod status;
mod supervisor;
mod topics;

pub use access::{AccessKey, AccessKind, AccessValue, COMPARED_DEFAULTS, GUARDING_SETTINGS, SourceAccess};
pub use commands::{Change, Promotion};
pub use cursor::{Answer, CopyRules, Cursor, Step};
pub use messages::{
    GroupOffsets, GroupOutcome, OpenTransactions, Orders, PartitionReport, Position, Release, Report,
    TopicOffsets,
};
pub use pace::Pace;
pub use rejoin::RejoinRequest;
pub use selection::{BadPattern, Selection, allows_group};
pub use session::{FetchSession, Wanted};
pub use source::{Listing, PROBED_NAME, Sample, SourceSetting, SourceTopic, Standing, TopicSample};
pub use supervisor::Supervisor;
