//! DescribeGroups and ListGroups.

use super::{ClassicGroup, State, member::Member};
use crate::{event::GroupView, offsets::CommittedOffset};
use klamm_protocol::{
    ErrorCode,
    describe_groups_response::{DescribedGroup, DescribedGroupMember},
    list_groups_response::ListedGroup,
};
use klamm_types::Str;

/// Kafka's name of this group type (KIP-848).
const GROUP_TYPE: Str = Str::from_static("classic");

impl ClassicGroup {
    pub(crate) fn describe(&self) -> DescribedGroup {
        // as in Kafka: during a rebalance there is no protocol yet, but members still have their previous assignment
        let settled = (self.state == State::Stable).then(|| self.protocol.clone().unwrap_or_default());
        let describe = |member: &Member| DescribedGroupMember {
            member_id: member.id.clone(),
            group_instance_id: member.instance.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            member_metadata: settled.as_ref().map(|protocol| member.metadata(protocol)).unwrap_or_default(),
            member_assignment: member.assignment.clone(),
        };
        DescribedGroup {
            group_id: self.id.clone(),
            group_state: Str::from_static(self.state.name()),
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            members: self.members.values().map(describe).collect(),
            protocol_data: settled.clone().unwrap_or_default(),
            ..Default::default()
        }
    }

    /// The entry of the group in a list with these filters. An empty filter matches all groups.
    pub(crate) fn list(&self, states: &[Str], types: &[Str]) -> Option<ListedGroup> {
        let has = |wanted: &[Str], mine: &str| {
            wanted.is_empty() || wanted.iter().any(|wanted| wanted.eq_ignore_ascii_case(mine))
        };
        (has(states, self.state.name()) && has(types, &GROUP_TYPE)).then(|| ListedGroup {
            group_id: self.id.clone(),
            protocol_type: self.protocol_type.clone().unwrap_or_default(),
            group_state: Str::from_static(self.state.name()),
            group_type: GROUP_TYPE,
        })
    }

    pub(crate) fn view(&self, offsets: Vec<(Str, i32, CommittedOffset)>, in_flight: bool) -> GroupView {
        let members = self.members.values();
        GroupView {
            state: self.state.name(),
            generation: self.generation,
            protocol_type: self.protocol_type.clone(),
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            members: members
                .map(|one| (one.id.clone(), one.instance.clone(), one.assignment.clone()))
                .collect(),
            offsets,
            settled: !in_flight && !self.stale,
        }
    }
}

/// An unknown group is `Dead` for older clients, and an error since version 6 (KIP-1043).
pub(crate) fn describe_absent(id: &Str, api_version: i16) -> DescribedGroup {
    let mut group = DescribedGroup {
        group_id: id.clone(),
        group_state: Str::from_static(State::Dead.name()),
        ..Default::default()
    };
    if api_version >= 6 {
        group.error_code = ErrorCode::GroupIdNotFound.code();
        group.error_message = Some(Str::from(format!("Group {id} not found.")));
    }
    group
}
