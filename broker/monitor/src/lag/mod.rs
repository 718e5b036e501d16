//! The lag of groups. A scrape, or a round of the history, takes one [`Sample`] of the commits, and then asks the
//! leaders about their logs. Each definition of lag is a pure function of the two:
//!
//! | Module | Lag | For |
//! |---|---|---|
//! | `messages` | the messages that a consumer would get, and their age | `klamm_group_lag_*` |
//! | `exporter` | the high watermark minus the commit | `kafka_consumergroup_lag` |
//! | `progress` | the readable offsets, without markers where a group stands still | trends and health checks |

mod backlog;
pub(crate) mod exporter;
mod leaders;
mod log_starts;
mod markers;
pub(crate) mod messages;
mod progress;
mod sample;
mod sampler;

pub use backlog::measure_backlogs;
pub use leaders::offset_ranges;
pub(crate) use leaders::read_backlogs;
pub use log_starts::log_starts_of_empty_groups;
pub use messages::{GroupLags, LagCache};
pub use sample::{ReadSample, Sample};
pub(crate) use sampler::observe_groups;
pub use sampler::start_sampling;
