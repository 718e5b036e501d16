//! The lag of groups: measured on demand for metrics and tools, and sampled for the history of each group.

mod backlog;
pub(crate) mod groups;
mod markers;
mod sample;
mod sampler;
mod shares;

pub(crate) use backlog::measure_backlogs;
pub(crate) use groups::{GroupLags, LagCache};
pub(crate) use sampler::{observe_groups, start_sampling};
pub(crate) use shares::{high_watermarks, offset_ranges};
