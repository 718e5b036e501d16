//! A coordinator is a state machine whose state is one partition of an internal topic. The leader of that partition
//! runs it. This crate has the interface of such a [`Machine`], and the rules that all coordinators share: how the log
//! is loaded ([`LogCursor`]), and when a leader may answer from memory ([`Rivals`]).
//!
//! It does no I/O. `klamm-coordinator-runtime` runs the machines, and `docs/internals/coordinators.md` explains both.

mod entry;
mod leadership;
mod load;
mod machine;
pub mod mutants;

pub use entry::{Entry, LogRecord, Marker};
pub use leadership::{Confirmation, Rivals, Testimony};
pub use load::{BadLog, LogCursor};
pub use machine::{AppendId, Caller, Effect, Event, Load, Machine, SendId, Transaction};
