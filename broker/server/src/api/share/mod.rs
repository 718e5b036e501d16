//! Share groups (KIP-932): their members, the delivery of records, their offsets, and the share coordinator.

pub mod acknowledge;
pub mod change_offsets;
pub mod describe_offsets;
pub mod discards;
pub mod fetch;
pub mod membership;
pub mod state;

use super::call::Call;
use klamm_group::{Request, ShareAnswer, ShareRequest, ShareResponse};
use klamm_protocol::{ErrorCode, Refused};
use klamm_security::acl::Operation;
use klamm_settings::SHARE_VERSION;
use klamm_types::{PartitionIndex, Str, TopicId, TopicIdPartition, Uuid};
use std::time::Duration;

/// The longest id of a member, in UTF-16 units: that of a UUID.
const MEMBER_ID_MAX: usize = 36;

/// The longest wait of a request for share coordinators. Clients give up after 30 s by default.
const STORE_MAX: Duration = Duration::from_secs(20);

fn refusal(code: ErrorCode) -> Refused {
    Refused::new(code, code.message())
}

/// The error code and the message of a response.
fn error_fields<T>(result: &Result<T, Refused>) -> (i16, Option<Str>) {
    match result {
        Ok(_) => (ErrorCode::None.code(), None),
        Err(refused) => (refused.code.code(), Some(refused.message.as_str().into())),
    }
}

fn partition_id(topic: Uuid, partition: i32) -> TopicIdPartition {
    TopicIdPartition { topic: TopicId(topic), partition: PartitionIndex(partition) }
}

/// Checks that the cluster has share groups, and that the client may do this with the group.
fn admit(call: &Call, operation: Operation, group: &str) -> Result<(), Refused> {
    if call.broker.metadata.image().features.level(SHARE_VERSION) < 1 {
        let message = "share groups need share.version 1: raise it with `klamm cluster finalize-upgrade`";
        return Err(Refused::new(ErrorCode::UnsupportedVersion, message));
    }
    call.check_group(operation, group).map_err(refusal)
}

/// Like [`admit`], for a request of a member. Returns the ids of group and member.
fn admit_member<'a>(
    call: &Call,
    group: Option<&'a Str>,
    member: Option<&'a Str>,
) -> Result<(&'a Str, &'a Str), Refused> {
    let invalid = |message| Refused::new(ErrorCode::InvalidRequest, message);
    let group = group.ok_or_else(|| invalid("the request has no group id"))?;
    admit(call, Operation::Read, group)?;
    let member = member.filter(|member| (1..=MEMBER_ID_MAX).contains(&member.encode_utf16().count()));
    Ok((group, member.ok_or_else(|| invalid("the id of a member must have 1 to 36 characters"))?))
}

async fn ask_group(call: &Call, group: &Str, request: ShareRequest) -> Result<ShareAnswer, Refused> {
    call.ask_group::<ShareResponse>(group, Request::Share(group.clone(), request)).await.0
}
