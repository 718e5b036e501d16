//! Decisions of the active controller: pure functions from an image and a request to metadata records, or to an error of Kafka.
//!
//! The image includes records that are proposed but not committed yet, so two requests never see the same state.

mod acls;
mod alter_partition;
mod auto_create;
mod brokers;
mod bucket;
mod change;
mod client_quotas;
mod configs;
mod create_partitions;
mod create_topics;
mod delegation_tokens;
mod delete_topics;
mod directories;
mod durability;
mod elect;
mod fencing;
mod follow_up;
mod format;
mod hand_over;
pub mod hidden;
mod history;
mod hold;
mod lineage;
mod local_retention;
mod migration;
mod minimum;
mod missing_replicas;
mod operator_requests;
mod periodic_flush;
mod placement;
mod producer_ids;
mod protection;
mod reassign;
mod redundancy;
mod request_size;
mod restart_ticket;
mod restore;
mod restored_compaction;
mod revocations;
mod rules;
mod schemas_topic;
mod scram_credentials;
pub mod standby;
#[cfg(test)]
mod tests;
mod topic_name;
mod undelete;
mod update_features;
mod voters;

pub use acls::{create_acls, delete_acls};
pub use alter_partition::{IsrChange, IsrDecision, alter_partition};
pub use auto_create::{auto_topic, share_state_topic, transaction_state_topic};
pub use brokers::{
    Registration, register_broker, register_controller, step_before_registration, unregister_controller,
};
pub use bucket::{
    BUCKET_FEATURE, BucketClaim, TRANSIT_FEATURE, excludes_from_backup, has_replication_bucket,
    is_excluded_from_backup, may_replicate_through_bucket, reads_bucket,
};
pub use client_quotas::alter_quotas;
pub use configs::{Alteration, Operation, alter_configs, replace_configs};
pub use create_partitions::{NewPartitions, create_partitions};
pub use create_topics::{Excess, NewTopic, TopicDefaults, create_topic};
pub use delegation_tokens::{
    DeletedUsers, NewToken, TokenChange, TokenRules, remove_expired_tokens, shorten_tokens, token_lifetime,
};
pub use delete_topics::{check_deletion_is_enabled, delete_topic};
pub use directories::assign_directory;
pub use durability::{changes_durability, waits_for_disk};
pub use elect::{ElectionResult, ElectionType, elect_leaders, rebalance_leaders};
pub use fencing::{
    FencingStep, Heartbeat, HeartbeatAnswer, fence_and_follow_up, fence_broker, fence_in_steps, heartbeat,
    registered, unfence_broker, unregister_broker,
};
pub use follow_up::{STEPS_FEATURE, follow_up};
pub use format::bootstrap_records;
pub use hand_over::{LedPartition, hand_overs};
pub use history::{DeletedTopic, Deletion, History, LATE_PARTITIONS_LEVEL, Seal};
pub use hold::Hold;
pub use klamm_protocol::Refused;
pub use lineage::{RestoreLoss, RestoreRequest, lineage, with_fork, with_generations};
pub use local_retention::RetentionDefaults;
pub use migration::{finish_migration, mark_trial, migration_stage, serves_transactions};
pub use minimum::agree_on_minimum;
pub use operator_requests::{elect_surviving_replicas, newer_features, unregister_node};
pub use periodic_flush::{allows_periodic_flush, initial_periodic_flush, keep_periodic_flush};
pub use placement::Load;
pub use producer_ids::{PRODUCER_IDS_PER_BLOCK, ProducerIdBlock, allocate_producer_ids};
pub use protection::{Extent, Protection};
pub use reassign::{Reassignment, list_reassignments, reassign_partition};
pub use redundancy::{DEFAULT_MIN_IN_SYNC, DEFAULT_REPLICAS, Redundancy, broker_feature};
pub use request_size::{PARTITIONS_MAX, RECORDS_MAX, check_new_partitions, check_new_topics, check_records};
pub use restart_ticket::{RestartTicket, required_in_sync};
pub use restore::{
    Backup, BackupTopic, Origin, RestoreStage, RestoredPartition, restore_cluster, restore_topic, restored_at,
};
pub use revocations::{Later, repeat_revocations};
pub use rules::Rules;
pub use schemas_topic::{check_not_schemas, keeps_schemas};
pub use scram_credentials::{CredentialChange, alter_scram_credentials};
pub use topic_name::{
    CONSUMER_OFFSETS, METADATA_TOPIC, SHARE_GROUP_STATE, TRANSACTION_STATE, check_case, check_legal,
    check_name, is_hidden, is_internal, is_legal,
};

pub use topic_name::SCHEMAS;
pub use undelete::{
    GroupRestore, RESTORE_LOSS, RESTORE_TOKEN, UNDELETE_FEATURE, broker_without_undelete, is_closed,
    select_deleted, set_closed,
};
pub use update_features::{FeatureChange, FeatureUpdate, update_features};
pub use voters::{LIVE_MILLIS, Member, Members, VoterStep, join_feature, set_vote_reserved, voter_steps};

use brokers::{change_each, change_first};
use change::{Change, DataLoss, Election};

use crate::{Image, Record};
use klamm_protocol::ErrorCode;

/// Applies the records of a decision to the image for the next decision of the same request.
///
/// # Errors
/// `UNKNOWN_SERVER_ERROR` if the records contradict the image, which is a bug.
pub fn apply(next: &mut Image, records: &[Record]) -> Result<(), Refused> {
    let bug = |error: crate::ApplyError| Refused::new(ErrorCode::UnknownServerError, error.to_string());
    next.apply_in_place(records).map_err(bug)
}
