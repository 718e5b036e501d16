//! Groups of the classic protocol (KIP-62, 345, 394, 814): members join, the leader assigns, and all members sync.
//!
//! A response is sent only once its change is committed.

mod admin;
mod group;
mod invariants;
mod join;
mod leave;
mod member;
mod offset_rules;
mod persist;
mod protocol;
mod rebalance;
mod session;
mod static_member;
mod sync;
pub(crate) use admin::{GROUP_TYPE, describe_absent};
pub(crate) use group::{ClassicGroup, JoinPhase, State, for_version};
pub(crate) use join::{Join, check_request as check_join, error_response as join_error_response};
pub(crate) use leave::leave_absent;
pub(crate) use member::{Member as ClassicMember, Protocol, millis, rebalance_timeout};
pub use protocol::subscribed_topics;
pub(crate) use static_member::{FailedReplacement, FormerSettings};
pub(crate) use sync::error_response as sync_error_response;
