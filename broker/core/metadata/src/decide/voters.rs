//! When the voters of the metadata quorum may change (docs/internals/quorum.md). The operator, `klamm cluster remove`
//! and the active controller all decide with [`Members`].
//!
//! Without the operator, the active controller gives a node with a new disk its vote back:
//!
//! 1. The node follows the log as an observer, because a voter is a node id with a directory id.
//! 2. Once it has caught up and the old voter is silent, its vote is reserved in the metadata.
//! 3. The old voter is removed.
//! 4. The node is added, and then the reservation ends.
//!
//! Steps 3 and 4 are ordinary changes of one voter, which a majority commits. So they lose nothing, even if the old
//! disk comes back. Between them, only the reservation tells the node from one that somebody has removed on purpose. It
//! outlasts an election, and the loss of the next disk.

use super::hidden::RESERVED_VOTES;
use crate::{FeatureRange, Image, Record, mutants};
use klamm_settings::{Settings, keys};
use klamm_types::{BrokerId, invariant};

/// Maximum time since a live member last had the complete metadata log.
pub const LIVE_MILLIS: u64 = 5_000;

/// A voter that is this far behind is not just restarting.
const GONE_MILLIS: u64 = 120_000;

/// In the registration of a controller that wants its vote. It is never finalized.
const JOIN_FEATURE: &str = "klamm.quorum.join";

/// The level of [`JOIN_FEATURE`] of a node that takes back the vote that it had with another disk.
const RETURNS: i16 = 1;

/// The level of a node that also wants a vote that it never had.
const JOINS: i16 = 2;

/// Member of the metadata quorum. A node with another log directory is another member.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Member<D> {
    pub broker: BrokerId,
    /// Id of the log directory.
    pub directory: D,
    /// Time since the member last had the complete metadata log.
    pub behind_millis: u64,
}

impl<D> Member<D> {
    #[must_use]
    pub fn is_live(&self) -> bool {
        self.behind_millis <= LIVE_MILLIS
    }

    #[must_use]
    pub fn is_gone(&self) -> bool {
        self.behind_millis >= GONE_MILLIS
    }
}

/// Members of the metadata quorum, as its leader reports them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Members<D> {
    pub voters: Vec<Member<D>>,
    pub observers: Vec<Member<D>>,
}

impl<D> Members<D> {
    /// A voter that has just stopped. Each change waits for it, but not for one that is gone or has lost its disk.
    pub fn restarting_voter(&self, is_lost: impl Fn(&Member<D>) -> bool) -> Option<BrokerId> {
        let is_restarting = |voter: &&Member<D>| !voter.is_live() && !voter.is_gone() && !is_lost(voter);

        self.voters.iter().find(is_restarting).map(|voter| voter.broker)
    }

    /// The voter that must be back before `removed` loses its vote. The rest needs a live majority.
    pub fn awaited_before_removal(
        &self,
        removed: BrokerId,
        is_lost: impl Fn(&Member<D>) -> bool,
    ) -> Option<BrokerId> {
        let rest = self.voters.iter().filter(|voter| voter.broker != removed);
        let (live, missing): (Vec<_>, Vec<_>) = rest.partition(|voter| voter.is_live() && !is_lost(voter));
        let needed = missing.first().filter(|_| live.len() <= missing.len()).map(|voter| voter.broker);

        self.restarting_voter(is_lost).filter(|id| *id != removed).or(needed)
    }

    /// Returns true if the voter is silent while its node follows the log with another directory. A voter that still
    /// fetches keeps its vote, also against a second process with its id.
    #[must_use]
    pub fn is_replaced(&self, voter: &Member<D>) -> bool {
        !voter.is_live() && self.live_observer(voter.broker).is_some()
    }

    #[must_use]
    pub fn voter(&self, id: BrokerId) -> Option<&Member<D>> {
        self.voters.iter().find(|voter| voter.broker == id)
    }

    /// The leader remembers a node's earlier directories for some minutes, so the latest one counts.
    fn live_observer(&self, id: BrokerId) -> Option<&Member<D>> {
        let live = self.observers.iter().filter(|observer| observer.broker == id && observer.is_live());

        live.min_by_key(|observer| observer.behind_millis)
    }
}

/// What the registration of this controller says about its vote. Under the operator, only that changes the voters.
#[must_use]
pub fn join_feature(settings: &Settings) -> Option<FeatureRange> {
    let key = keys::CONTROLLER_QUORUM_AUTO_JOIN_ENABLE;
    let is_set = settings.values().contains_key(key.name);
    let level = if is_set { settings.read(key).then_some(JOINS) } else { Some(RETURNS) };

    let level = level.filter(|_| settings.read(keys::KLAMM_CONTROL_LISTENER).is_none())?;
    Some(FeatureRange { name: JOIN_FEATURE.into(), min: 0, max: level })
}

/// A step of the active controller that brings one node closer to its vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoterStep<D> {
    Reserve,
    /// Removes the node's voter with this directory.
    Remove(D),
    Add(D),
    /// Ends the reservation.
    Release,
}

/// The next step of each node that has one. After one of them, the others are outdated.
#[must_use]
pub fn voter_steps<D: Copy>(image: &Image, members: &Members<D>) -> Vec<(BrokerId, VoterStep<D>)> {
    if RESERVED_VOTES.check(image).is_err() {
        return Vec::new();
    }
    let reserved = RESERVED_VOTES.of(image).unwrap_or_default();

    let mut nodes: Vec<BrokerId> = image.controllers().map(|one| one.id).chain(reserved.clone()).collect();
    nodes.sort_unstable();
    nodes.dedup();

    let step_of = |id: BrokerId| Some((id, next_step(image, members, id, reserved.contains(&id))?));
    nodes.into_iter().filter_map(step_of).collect()
}

fn next_step<D: Copy>(
    image: &Image,
    members: &Members<D>,
    id: BrokerId,
    is_reserved: bool,
) -> Option<VoterStep<D>> {
    let mut features = image.controllers().filter(|one| one.id == id).flat_map(|one| &one.features);
    let level = features.find(|one| one.name == JOIN_FEATURE).map_or(0, |one| one.max);
    let voter = members.voter(id);
    let observer = members.live_observer(id);

    let is_forgotten = observer.is_none() && mutants::ForgetReservedVote.active();
    if level < RETURNS || voter.is_some_and(Member::is_live) || is_forgotten {
        return is_reserved.then_some(VoterStep::Release);
    }

    let observer = observer?;
    if !is_reserved {
        return (voter.is_some() || level >= JOINS).then_some(VoterStep::Reserve);
    }

    let is_lost = |voter: &Member<D>| members.is_replaced(voter);
    let Some(old) = voter else {
        return members.restarting_voter(is_lost).is_none().then_some(VoterStep::Add(observer.directory));
    };

    invariant("only_a_replaced_voter_loses_its_vote", is_lost(old));
    members.awaited_before_removal(id, is_lost).is_none().then_some(VoterStep::Remove(old.directory))
}

/// The record that begins or ends the reservation of a node's vote.
#[must_use]
pub fn set_vote_reserved(image: &Image, id: BrokerId, is_reserved: bool) -> Record {
    let mut reserved = RESERVED_VOTES.of(image).unwrap_or_default();
    reserved.retain(|other| *other != id);
    reserved.extend(is_reserved.then_some(id));

    RESERVED_VOTES.set(Some(&reserved).filter(|all| !all.is_empty()))
}
