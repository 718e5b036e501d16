//! The objects in the bucket, and the decisions of tiered storage, backup and restore. `docs/internals/bucket.md` has
//! the formats, the protocol, and the argument why it loses nothing.
//!
//! This crate does no I/O and reads no clock.

mod candidates;
mod change;
mod cluster;
mod codec;
mod copy;
mod extent;
mod freshness;
mod group_offsets;
mod head;
mod history;
mod journal;
mod lag;
pub mod mutants;
pub mod names;
mod pace;
mod plan;
mod point;
mod rebuild;
mod repair;
mod round;
mod sample;
mod section;
mod series;
#[cfg(test)]
mod tests;
mod timestamps;

pub use candidates::{Candidates, Changes, Undecided};
pub use change::Change;
pub use cluster::{Identity, MetadataObject, Parent};
pub use codec::BadObject;
pub use copy::{CopyJob, CopyRate, plan_copy, uncopied_bytes};
pub use extent::{Extent, ObjectName, Page};
pub use freshness::Freshness;
pub use group_offsets::{RestoredEnds, lower_group_offsets};
pub use head::Head;
pub use history::{Entry, Expiry, Standing};
pub use journal::{Journal, JournalBuilder, Piece};
pub use lag::{Delay, Lag, LatePartition};
pub use pace::Pace;
pub use plan::{Action, Agenda, Limits, LogView, Stage, UNCONFIRMED_OBJECTS_MAX};
pub use point::{JournalRef, Loan, Mark, Point, PointRef, Rank};
pub use round::{Answer, Notice, Order, Poll, Report, ReportRequest, Stop, Uploads};
pub use sample::Sample;
pub use section::{Block, Content, Footer, ObjectBuilder, Selection};
pub use series::{Patience, Readiness, Revision, Series};
pub use timestamps::first_record_at;
