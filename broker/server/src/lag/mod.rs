//! The lag of consumer groups. It is measured on demand, so brokers exchange nothing for it in the background.

mod backlog;
mod groups;
mod shares;

pub(crate) use backlog::measure_backlogs;
pub(crate) use groups::LagCache;
pub(crate) use shares::offset_ranges;
