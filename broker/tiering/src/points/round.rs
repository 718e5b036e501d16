//! The active controller's steps of one round. A broker that fails in a step leaves the round, and the others go on.

use super::STEP_MAX;
use crate::{Host, confirmed_image};
use klamm_archive::{Answer, Entry, Order, Rank, ReportRequest, Sample, Series, Uploads};
use klamm_metadata::{Image, decide::TRANSACTION_STATE};
use klamm_settings::Values;
use klamm_types::{BrokerId, LeaderEpoch, Mono, Str, Wall};
use std::collections::{BTreeMap, BTreeSet};

/// The reason why a round gives no point.
#[derive(Debug, thiserror::Error)]
pub(super) enum Obstacle {
    #[error("broker {0} does not take part")]
    Silent(BrokerId),
    #[error("broker {0}: {1}")]
    Broker(BrokerId, Str),
    #[error("the controller or a transaction coordinator is unavailable")]
    Unconfirmed,
    #[error("it waits for {0}")]
    Late(String),
}

/// The brokers that take part in a round.
struct Members<'a> {
    broker: &'a dyn Host,
    round: u64,
    nodes: BTreeSet<BrokerId>,
    /// A node does not know late partitions, so each failure ends the round.
    needs_all: bool,
}

impl Members<'_> {
    fn post(&self, order: Order) {
        self.broker.bucket().board.post(self.broker.world().random_u64(), self.round, order);
    }

    async fn answers(&mut self) -> Result<BTreeMap<BrokerId, Answer>, Obstacle> {
        self.wait().await;
        let mut answers = self.broker.bucket().board.take_answers(&self.nodes);

        let obstacle = self.nodes.iter().find_map(|node| match answers.get(node) {
            Some(Answer::Failed(reason)) => Some(Obstacle::Broker(*node, reason.clone())),
            Some(_) => None,
            None => Some(Obstacle::Silent(*node)),
        });
        answers.retain(|_, answer| !matches!(answer, Answer::Failed(_)));
        self.nodes.retain(|node| answers.contains_key(node));

        obstacle.filter(|_| self.needs_all || answers.is_empty()).map_or(Ok(answers), Err)
    }

    /// Does not wait for a broker that gets fenced: brokers that stop have no time for that.
    async fn wait(&self) {
        let broker = self.broker;
        let deadline = broker.now().plus(2 * broker.controller().stretch(STEP_MAX));
        let alive = |image: &Image| {
            let fenced = image.brokers().filter(|one| one.fenced && one.id != broker.id());
            &self.nodes - &fenced.map(|one| one.id).collect::<BTreeSet<_>>()
        };

        loop {
            let awaited = alive(&broker.image());
            let has_changed = |image: &Image| alive(image) != awaited;
            let goes_on = tokio::select! {
                biased;
                () = broker.bucket().board.wait_for_answers(&awaited) => false,
                has_changed = broker.wait_for_image(deadline, &has_changed) => has_changed,
            };
            if !goes_on {
                return;
            }
        }
    }

    /// Returns the defaults for topics.
    async fn check(&mut self, image: &Image) -> Result<Values, Obstacle> {
        let broker = self.broker;
        self.post(Order::Check(image.position.end));

        // A node without partitions gets its age from the rounds too, so all that can answer must see the first order.
        let mut nodes = active_brokers(image);
        nodes.insert(broker.id());
        let deadline = broker.now().plus(broker.bucket().retry_after());
        let _ = broker.world().deadline(deadline, broker.bucket().board.wait_for_answers(&nodes)).await;

        match self.answers().await?.into_values().next() {
            Some(Answer::Checked(defaults)) => Ok(defaults),
            _ => Err(Obstacle::Unconfirmed),
        }
    }

    async fn execute(&mut self, order: Order) -> Result<(), Obstacle> {
        self.post(order);
        self.answers().await.map(drop)
    }

    fn ask_for_uploads(&self, request: &ReportRequest) {
        self.post(if self.needs_all {
            Order::Store(request.first_period)
        } else {
            Order::Report(request.clone())
        });
    }
}

/// A sample whose records are being uploaded.
pub(super) struct Round<'a> {
    members: Members<'a>,
    request: ReportRequest,
    /// The request is posted, and its answers are not taken yet.
    is_asking: bool,
    /// False if a transaction coordinator was deposed in the sample, or could not list its commits.
    knows_commits: bool,
    pub sample: Sample,
    pub sampled: u64,
    pub began: Mono,
    pub time: Wall,
    pub image: Image,
    pub defaults: Values,
    /// No broker has appended after the sample.
    pub is_closed: bool,
}

fn active_brokers(image: &Image) -> BTreeSet<BrokerId> {
    image.brokers().filter(|one| one.is_active()).map(|one| one.id).collect()
}

fn coordinators(image: &Image) -> impl Iterator<Item = (BrokerId, LeaderEpoch)> {
    let partitions = image.topic(TRANSACTION_STATE).into_iter().flat_map(|topic| &topic.partitions);
    partitions.map(|one| (one.leader, one.leader_epoch))
}

fn leaders(image: &Image) -> BTreeSet<BrokerId> {
    let partitions = image.topics().flat_map(|topic| &topic.partitions);
    partitions.filter(|one| one.has_leader()).map(|one| one.leader).collect()
}

impl<'a> Round<'a> {
    pub async fn sample(broker: &'a dyn Host, last: &Entry, unfinished: Vec<u64>) -> Result<Self, Obstacle> {
        let began = broker.now();
        let before = broker.image();

        // A bucket of a version without points is restored as it is, which is better than a point without old marks.
        let needs_all = last.is_inherited && last.point.is_none();
        let mut members =
            Members { broker, round: broker.world().random_u64(), nodes: leaders(&before), needs_all };
        if members.nodes.is_empty() {
            members.nodes.insert(broker.id());
        }

        let defaults = members.check(&before).await?;
        if before.topic(TRANSACTION_STATE).is_some() {
            members.execute(Order::Hold).await?;
        }

        // a broker without leaderships gets some when the others leave
        let is_closed = broker.bucket().board.is_closing(&before);
        if is_closed {
            Members { nodes: active_brokers(&before), needs_all: true, ..members }
                .execute(Order::Close)
                .await?;
        }

        let ranks: BTreeSet<Rank> = before.topics().map(|topic| Rank::of(&topic.name)).collect();
        for rank in ranks {
            members.execute(Order::Sample(rank)).await?;
        }

        let request =
            ReportRequest { first_period: last.needed_period, unfinished, lacks_coordinator: false };
        members.ask_for_uploads(&request);
        let image = confirmed_image(broker).await.map_err(|_| Obstacle::Unconfirmed)?;
        let knows_commits = coordinators(&before).eq(coordinators(&image));

        Ok(Self {
            sample: Sample::new(members.round, &before, &image),
            members,
            request,
            is_asking: true,
            knows_commits,
            sampled: last.number,
            began,
            time: broker.world().clock.majority_time(),
            image,
            defaults,
            is_closed,
        })
    }

    pub fn follows(&self, last: &Entry) -> bool {
        self.request.first_period == last.needed_period
    }

    pub fn needs_all(&self) -> bool {
        self.members.needs_all
    }

    /// Adds the next reports of the brokers to the samples.
    pub async fn collect(&mut self, series: &mut Series) -> Result<(), Obstacle> {
        // The first reports say all about commits.
        let is_first = self.is_asking;
        self.take_reports(series).await?;

        let has_coordinators =
            coordinators(&self.image).all(|(leader, _)| self.members.nodes.contains(&leader));
        if !is_first || self.knows_commits && has_coordinators {
            return Ok(());
        }
        if self.members.needs_all {
            return Err(Obstacle::Unconfirmed);
        }

        // Only a leader can tell that no commit concerns a partition, so its earlier marks count only if it answers.
        self.request.lacks_coordinator = true;
        let asked = self.members.nodes.clone();
        self.take_reports(series).await?;
        if self.members.nodes == asked { Ok(()) } else { Err(Obstacle::Unconfirmed) }
    }

    async fn take_reports(&mut self, series: &mut Series) -> Result<(), Obstacle> {
        if !std::mem::take(&mut self.is_asking) {
            self.members.ask_for_uploads(&self.request);
        }

        let first_period = self.request.first_period;
        for (node, answer) in self.members.answers().await? {
            match answer {
                Answer::Reported(report) => {
                    self.knows_commits &= !report.lacks_coordinator;
                    series.add_report(&mut self.sample, node, &report, first_period);
                }
                Answer::Stored(stored) => {
                    self.sample.add_uploads(node, &Uploads { stored, ..Uploads::default() }, first_period);
                }
                _ => {}
            }
        }

        self.sample.keep_leaders(&self.members.nodes);
        Ok(())
    }
}
