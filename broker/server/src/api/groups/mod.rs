//! Requests for consumer groups.

pub mod consumer_group_describe;
pub mod consumer_group_heartbeat;
pub mod delete_groups;
pub mod describe_groups;
pub mod find_coordinator;
mod forward;
pub mod heartbeat;
pub mod join_group;
pub mod leave_group;
pub mod list_groups;
pub mod offset_commit;
pub mod offset_delete;
pub mod offset_fetch;
mod protocols;
pub mod streams_group_describe;
pub mod streams_group_heartbeat;
pub mod streams_topology_description;
pub mod sync_group;
pub mod txn_offset_commit;
