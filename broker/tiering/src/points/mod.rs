//! Restore points. `taker` runs a round on the active controller, `member` does the part of a broker, and they meet at
//! the `board`. `docs/internals/bucket.md` shows why the result is consistent.

mod board;
mod commits;
mod deletion;
mod holds;
mod member;
mod round;
mod stop;
mod taker;

pub(crate) use board::Board;
pub use board::serve_poll;
pub use commits::CommitGate;
pub use deletion::back_up_before_deletion;
pub use holds::{hold_point, release_hold};
pub(crate) use member::take_part;
pub use stop::complete_backup;
pub(crate) use taker::{Progress, Taken, Taker};

use std::time::Duration;

/// The longest time for which a broker works on one order, and for which commits wait. Slow links stretch it.
const STEP_MAX: Duration = Duration::from_secs(2);
