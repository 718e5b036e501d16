//! Static members (KIP-345). One that restarts gets a new member id, and keeps the assignment of its instance id.

use super::{Format, JOIN, LEAVE_FOR_NOW, Member, Progress, Roster, Step};
use klamm_protocol::{ErrorCode, Refused};
use klamm_types::Str;
use std::collections::BTreeMap;

/// Member ids by instance id.
#[derive(Debug, Default)]
pub(super) struct Instances(BTreeMap<Str, Str>);

impl Instances {
    pub(super) fn add(&mut self, id: &Str, instance: Option<&Str>) {
        self.0.extend(instance.map(|instance| (instance.clone(), id.clone())));
    }

    pub(super) fn remove(&mut self, id: &Str, instance: Option<&Str>) {
        if let Some(instance) = instance.filter(|one| self.0.get(*one) == Some(id)) {
            self.0.remove(instance);
        }
    }
}

impl<F: Format> Roster<F> {
    /// The latest member id of an instance.
    pub(crate) fn holder(&self, instance: Option<&Str>) -> Option<&Str> {
        self.instances.0.get(instance?)
    }

    /// Finds the sender of a request. A static member must have the latest member id of its instance.
    pub(crate) fn identify(&self, id: &str, instance: Option<&Str>) -> Result<&Member<F>, Refused> {
        match (instance, self.holder(instance)) {
            (Some(instance), None) => {
                Err(Refused::new(ErrorCode::UnknownMemberId, format!("Instance id {instance} is unknown.")))
            }
            (Some(instance), Some(holder)) if *holder != *id => Err(Refused::new(
                ErrorCode::FencedInstanceId,
                format!("Static member {id} with instance id {instance} was fenced by member {holder}."),
            )),
            _ => self.member(id),
        }
    }

    /// The member that a joining one replaces: that of its instance, if it has left for now or `is_replaceable`. A
    /// member may also repeat its own join, whose answer it has missed.
    pub(crate) fn predecessor(
        &self,
        id: &Str,
        instance: Option<&Str>,
        is_replaceable: impl Fn(&F::Profile) -> bool,
    ) -> Result<Option<Str>, Refused> {
        let Some(holder) = self.holder(instance) else { return Ok(None) };
        let member = self.member(holder)?;

        if member.progress.epoch == LEAVE_FOR_NOW || is_replaceable(&member.profile) {
            Ok(Some(holder.clone()))
        } else if holder == id {
            Ok(None)
        } else {
            let text = format!(
                "Static member {id} with instance id {} cannot join the group because the instance id is owned by \
                 {holder} member.",
                instance.map_or("", Str::as_str)
            );
            Err(Refused::new(ErrorCode::UnreleasedInstanceId, text))
        }
    }

    /// Gives everything of a static member to the new member of its instance, so that no other member notices. No other
    /// member may have the id `new`.
    pub(crate) fn replace(&mut self, step: &mut Step<'_>, old: &Str, new: &Str) {
        let Some(member) = self.remove(step, old) else { return };
        step.turn.tally.replacements += 1;

        self.set_profile(step, new, member.profile);
        self.set_target(step, new, member.target);
        self.set_progress(step, new, Progress { epoch: JOIN, previous_epoch: JOIN, ..member.progress });
    }

    /// The member keeps its assignment until its session ends.
    pub(crate) fn leave_for_now(&mut self, step: &mut Step<'_>, id: &Str) {
        let Some(member) = self.members.get(id) else { return };

        // its successor starts at epoch 0, and has owned these units ever since
        let assigned = member.progress.assigned.keys().map(|unit| (unit.clone(), JOIN)).collect();
        let progress =
            Progress { epoch: LEAVE_FOR_NOW, assigned, revoking: BTreeMap::new(), ..member.progress };
        self.set_progress(step, id, progress);
    }
}
