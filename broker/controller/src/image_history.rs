//! The metadata images of this node. Committed records are applied in log order, and the image is published to the broker. Only then are
//! the requests answered that caused the records.

use super::{Answer, ControllerError, metadata_log::MetadataBatch};
use crate::mutants;
use klamm_metadata::{Delta, Image, Position, Record, Release, Replay};
use klamm_quorum::{Quorum, SnapshotId};
use klamm_types::Offset;
use klamm_world::BoxFuture;
use std::{collections::VecDeque, sync::Arc};
use tokio::sync::mpsc;

/// The receiver of the committed metadata.
pub trait Publish: Send + Sync {
    /// Passes a new image and its changes to the broker. Returns when all parts of the broker have applied it. The first delta contains
    /// the whole image.
    fn publish(&self, image: Arc<Image>, delta: Delta) -> BoxFuture<'_, ()>;
}

/// A batch in the log that is not committed yet.
struct UncommittedBatch {
    end: Offset,
    records: Vec<Record>,
    answer: Option<Answer>,
}

/// An image to publish, and the answers to send after it. A task of its own does this, so that the driver never waits for the broker.
pub(super) struct PublishStep {
    image: Option<(Arc<Image>, Delta)>,
    answers: Vec<Answer>,
}

/// Publishes images and sends answers in order, until the driver stops.
pub(super) async fn publish_steps(mut steps: mpsc::UnboundedReceiver<PublishStep>, broker: Arc<dyn Publish>) {
    while let Some(step) = steps.recv().await {
        if let Some((image, delta)) = step.image {
            broker.publish(image, delta).await;
        }
        step.answers.into_iter().for_each(|answer| answer());
    }
}

/// The images of one node.
pub(super) struct ImageHistory {
    /// The records read so far, until this node knows what is committed. A broker that started with an older image would undo later changes.
    loading: Option<Replay>,
    committed: Arc<Image>,
    /// The image with all records of the log, including uncommitted ones. The active controller makes its decisions on it.
    newest: Image,
    uncommitted: VecDeque<UncommittedBatch>,
    release: &'static Release,
    steps: mpsc::UnboundedSender<PublishStep>,
}

impl ImageHistory {
    /// Creates the images from a snapshot and the batches after it. These may be uncommitted.
    pub fn new(
        mut snapshot: Replay,
        batches: Vec<MetadataBatch>,
        release: &'static Release,
        steps: mpsc::UnboundedSender<PublishStep>,
    ) -> Self {
        batches.iter().flat_map(|batch| &batch.records).for_each(|record| snapshot.note_stored(record));

        let mut this = Self {
            loading: Some(snapshot),
            committed: Arc::default(),
            newest: Image::default(),
            uncommitted: VecDeque::new(),
            release,
            steps,
        };
        batches.into_iter().for_each(|batch| this.append(batch));
        this
    }

    /// Adds a batch that another node has decided.
    pub fn append(&mut self, batch: MetadataBatch) {
        self.uncommitted.push_back(UncommittedBatch { end: batch.end, records: batch.records, answer: None });
    }

    /// Adds the records of this node's own decision, which end at `end`. Without records, the answer waits for all earlier ones.
    pub fn propose(
        &mut self,
        end: Offset,
        records: Vec<Record>,
        answer: Option<Answer>,
        newest: Option<Image>,
    ) {
        if let Some(newest) = newest {
            self.newest = newest;
        }
        self.uncommitted.push_back(UncommittedBatch { end, records, answer });
    }

    /// The image for the next decision. `end` is the end of the log.
    pub fn newest(&mut self, end: Offset) -> &Image {
        self.newest.position.end = end; // includes control records, which the image does not contain
        &self.newest
    }

    /// Returns true if the first records of the cluster exist. They set its features.
    pub fn has_begun(&self) -> bool {
        self.newest.features.iter().next().is_some()
    }

    /// Returns true if a previous leader has left a metadata transaction open (KIP-868).
    pub fn in_transaction(&self) -> bool {
        self.newest.in_transaction()
    }

    /// The committed image. `None` until this node knows what is committed.
    pub fn committed(&self) -> Option<&Arc<Image>> {
        self.loading.is_none().then_some(&self.committed)
    }

    /// Prepares the first decision of a new active controller. All records in its log are committed by now.
    pub fn lead(&mut self) {
        self.newest = Image::clone(&self.committed);
    }

    /// Drops the pending answers, which makes their requests fail with [`super::NotController`], and the image with uncommitted records.
    pub fn resign(&mut self) {
        self.uncommitted.iter_mut().for_each(|one| drop(one.answer.take()));
        self.newest = Image::default();
    }

    /// Removes the batches after `end`, because the log was truncated.
    pub fn truncate(&mut self, end: Offset) {
        while self.uncommitted.back().is_some_and(|last| last.end > end) {
            self.uncommitted.pop_back();
        }
    }

    /// Replaces everything by a snapshot.
    pub fn install_snapshot(&mut self, id: SnapshotId, records: &[Record]) -> Result<(), ControllerError> {
        self.uncommitted.clear();
        let mut replay = Replay::default();
        for record in records {
            replay.push(record)?;
        }
        if self.loading.is_some() {
            self.loading = Some(replay);
            return Ok(());
        }
        let (image, _) = replay.finish(Position { end: id.end, epoch: id.epoch });
        let delta = Delta::between(&self.committed, &image);
        self.publish(image, delta, Vec::new())
    }

    /// Applies the records that are committed by now, publishes the image and sends the answers.
    pub fn publish_committed(&mut self, quorum: &Quorum) -> Result<(), ControllerError> {
        let Some(committed) = quorum.committed() else { return Ok(()) };
        let (mut records, mut answers) = (Vec::new(), Vec::new());
        while self.uncommitted.front().is_some_and(|first| first.end <= committed) {
            let Some(first) = self.uncommitted.pop_front() else { break };
            records.extend(first.records);
            answers.extend(first.answer);
        }
        let position = Position { end: committed, epoch: quorum.epoch_before(committed) };
        if let Some(mut replay) = self.loading.take() {
            for record in &records {
                replay.push(record)?;
            }
            if !quorum.is_caught_up() {
                self.loading = Some(replay);
                return Ok(());
            }
            let (image, delta) = replay.finish(position);
            self.publish(image, delta, answers)?;
        } else if !records.is_empty() || self.is_behind(committed) {
            let (image, delta) = self.committed.apply(&records, position)?;
            self.publish(image, delta, answers)?;
        } else {
            self.answer(answers);
        }
        Ok(())
    }

    /// Returns true if only control records were committed. They are published too, so that all nodes report the same applied offset.
    fn is_behind(&self, committed: Offset) -> bool {
        committed > self.committed.position.end && !mutants::IgnoreControlOnlyProgress.active()
    }

    fn publish(&mut self, image: Image, delta: Delta, answers: Vec<Answer>) -> Result<(), ControllerError> {
        self.release.check(&image.features)?;
        self.committed = Arc::new(image);
        let image = Some((Arc::clone(&self.committed), delta));
        let _ = self.steps.send(PublishStep { image, answers }); // the receiver is gone if the node is stopping
        Ok(())
    }

    /// Sends answers after everything before them is published.
    pub fn answer(&self, answers: Vec<Answer>) {
        if !answers.is_empty() {
            let _ = self.steps.send(PublishStep { image: None, answers });
        }
    }
}
