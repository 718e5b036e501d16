//! Carries out the operator's changes of the metadata.

use super::{Command, Controller, Decision, NotController};
use klamm_metadata::{
    Image, Record,
    decide::{Refused, RestartTicket, Rules},
};
use klamm_quorum::{Progress, Role};
use klamm_types::BrokerId;
use std::{collections::BTreeMap, time::Duration};

/// A voter counts for the majority if it had the whole metadata log within this time.
const CAUGHT_UP_WITHIN: Duration = Duration::from_secs(5);

impl Controller {
    /// Commits the records of a decision. Leaders that it replaces hand over first.
    ///
    /// # Errors
    /// The error of the decision, or `NOT_CONTROLLER`.
    pub async fn commit_decision(
        &self,
        decision: impl Fn(Rules<'_>) -> Result<Vec<Record>, Refused> + Send + Sync + 'static,
    ) -> Result<(), Refused> {
        self.decide_moves(move |rules| {
            Decision::from(decision(rules).map(|records| Decision { records, answer: () }))
        })
        .await?
    }

    /// See [`RestartTicket::acquire`]. This node resigns instead if the ticket has it, because an election would prolong a hand-over.
    ///
    /// # Errors
    /// `POLICY_VIOLATION`, `NOT_CONTROLLER`.
    pub async fn acquire_ticket(&self, ticket: RestartTicket) -> Result<(), Refused> {
        let voters = self.caught_up_voters()?;
        if self.must_resign_for(&ticket) {
            self.commit_decision(move |rules| ticket.acquire(rules, &voters).map(|_| Vec::new())).await?;
            self.resign().await;
            return Ok(());
        }
        self.commit_decision(move |rules| ticket.acquire(rules, &voters)).await
    }

    /// Returns true if the brokers of the granted ticket can stop without an election.
    #[must_use]
    pub fn has_handed_over(&self, image: &Image) -> bool {
        let ticket = RestartTicket::of(image);
        ticket.has_handed_over(image) && !self.must_resign_for(&ticket)
    }

    fn must_resign_for(&self, ticket: &RestartTicket) -> bool {
        self.leadership().leader.is_some_and(|leader| ticket.contains(leader))
            && self.quorum().voters().len() > 1
    }

    fn caught_up_voters(&self) -> Result<BTreeMap<BrokerId, bool>, NotController> {
        let (quorum, now) = (self.quorum(), self.context.broker_sessions.now());
        let Role::Leader(leader) = quorum.role() else { return Err(NotController) };
        let is_recent =
            |voter: &Progress| voter.last_caught_up.is_some_and(|time| now.since(time) <= CAUGHT_UP_WITHIN);
        Ok(leader
            .voters
            .iter()
            .map(|(key, voter)| (key.id, *key == quorum.me() || is_recent(voter)))
            .collect())
    }

    /// See [`klamm_quorum::Event::BecomeOnlyVoter`].
    ///
    /// # Errors
    /// [`NotController`] if this node is stopping.
    pub fn become_only_voter(&self) -> Result<(), NotController> {
        tracing::warn!("the loss of the metadata quorum is accepted: this node becomes the only voter");
        self.mailbox.send(Command::BecomeOnlyVoter).map_err(|_| NotController)
    }
}
