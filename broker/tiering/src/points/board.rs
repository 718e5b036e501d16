//! The state that the tasks of the active controller share with each other, and with the polls of brokers.

use super::Taken;
use crate::Host;
use klamm_archive::{Answer, Entry, Expiry, Notice, Order, Poll, Stop};
use klamm_metadata::Image;
use klamm_types::{BrokerId, Bytes, Mono};
use parking_lot::Mutex;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::sync::Notify;

pub(super) const POLL_MAX: Duration = Duration::from_secs(5);

/// Nodes stop together if their signals lie within this time. A node that stops alone waits that long for its round.
const TOGETHER: Duration = Duration::from_millis(500);

#[derive(Default)]
struct State {
    /// `None` unless this node writes the history.
    notice: Option<Notice>,
    answers: BTreeMap<BrokerId, Answer>,
    is_urgent: bool,
    /// The deletion of a topic waits for a point until then.
    hurries_until: Mono,
    /// The nodes that have missed an order, and have not polled since.
    silent: BTreeSet<BrokerId>,
    taken: Option<Arc<Taken>>,
    /// By the last poll of each node.
    stops: BTreeMap<BrokerId, Option<Stop>>,
    /// A node has begun to stop, and others may follow until then.
    gathers_until: Mono,
    last: Option<Entry>,
    expiry: Expiry,
}

impl State {
    fn is_closing(&self, image: &Image) -> bool {
        let active = image.brokers().filter(|broker| broker.is_active());
        let stops: Option<Vec<Stop>> = active.map(|broker| *self.stops.get(&broker.id)?).collect();
        stops.is_some_and(|stops| stops.iter().any(|stop| stop.lacks_point))
    }
}

#[derive(Default)]
pub(crate) struct Board {
    state: Mutex<State>,
    changed: Notify,
}

/// Clears the board, and ends the polls, when it is dropped.
pub(crate) struct Open<'a>(&'a Board);

impl Drop for Open<'_> {
    fn drop(&mut self) {
        self.0.change(|state| *state = State::default());
    }
}

impl Board {
    pub fn open(&self) -> Open<'_> {
        self.change(|state| *state = State { notice: Some(Notice::default()), ..State::default() });
        Open(self)
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        change(&mut self.state.lock());
        self.changed.notify_waiters();
    }

    async fn wait_until(&self, holds: impl Fn(&State) -> bool) {
        loop {
            let changed = self.changed.notified();
            if holds(&self.state.lock()) {
                return;
            }
            changed.await;
        }
    }

    pub(super) fn post(&self, id: u64, round: u64, order: Order) {
        self.change(|state| {
            state.notice = state.notice.take().map(|notice| Notice { id, round, order, ..notice });
            state.answers.clear();
        });
    }

    /// Waits until all of `nodes` have answered. One that has missed an earlier order delays no other round.
    pub(super) async fn wait_for_answers(&self, nodes: &BTreeSet<BrokerId>) {
        self.wait_until(|state| {
            nodes.iter().all(|node| state.answers.contains_key(node) || state.silent.contains(node))
        })
        .await;
    }

    pub(super) fn take_answers(&self, nodes: &BTreeSet<BrokerId>) -> BTreeMap<BrokerId, Answer> {
        let mut state = self.state.lock();
        let mut answers = std::mem::take(&mut state.answers);
        answers.retain(|node, _| nodes.contains(node));

        state.silent.extend(nodes.iter().filter(|node| !answers.contains_key(node)));
        answers
    }

    /// Shortens the grace period for late partitions.
    pub(super) fn hurry_until(&self, until: Mono) {
        self.change(|state| state.hurries_until = state.hurries_until.max(until));
    }

    pub(super) fn is_hurried(&self, image: &Image, now: Mono) -> bool {
        let state = self.state.lock();
        now < state.hurries_until || state.is_closing(image)
    }

    /// Returns true if all brokers have had their last point, and are leaving or gone.
    pub(super) fn has_closed(&self, image: &Image) -> bool {
        let state = self.state.lock();
        let mut active = image.brokers().filter(|broker| broker.is_active());
        active.all(|broker| state.stops.get(&broker.id) == Some(&Some(Stop { lacks_point: false })))
    }

    /// The last point that this node has added to the history.
    pub(super) fn last_taken(&self) -> Option<Arc<Taken>> {
        self.state.lock().taken.clone()
    }

    /// Has the next round begin at once.
    pub(super) fn urge(&self) {
        self.change(|state| state.is_urgent = true);
    }

    /// Completes when a broker waits for a round.
    pub async fn urgency(&self) {
        self.wait_until(|state| state.is_urgent).await;
        self.state.lock().is_urgent = false;
    }

    /// Returns true if no active broker is going to stay, and one waits for its last point.
    pub fn is_closing(&self, image: &Image) -> bool {
        self.state.lock().is_closing(image)
    }

    /// Waits for the other brokers if a node has just begun to stop. A node leaves when it has its point, and the last
    /// point of the others may need its vote and its partitions.
    pub async fn gather_stops(&self, broker: &dyn Host) {
        let deadline = self.state.lock().gathers_until;
        if broker.now() < deadline {
            let image = broker.image();
            let all_stop = self.wait_until(|state| state.is_closing(&image));
            let _ = broker.world().deadline(deadline, all_stop).await;
        }
    }

    /// Notes a committed entry, and tells the brokers if it has a new point.
    pub fn note_entry(&self, entry: Entry, taken: Option<Taken>) {
        self.change(|state| {
            state.last = Some(entry);
            if let Some((taken, notice)) = taken.zip(state.notice.as_mut()) {
                *notice = Notice {
                    id: entry.seal,
                    round: taken.round,
                    order: if taken.late.is_empty() { Order::Rest } else { Order::Lagging },
                    completed: taken.exact_round.unwrap_or(notice.completed),
                };
                state.taken = Some(Arc::new(taken));

                // a broker that needs another round says so again
                state.is_urgent = false;
                state.stops.values_mut().flatten().for_each(|stop| stop.lacks_point = false);
            }
        });
    }

    /// `None` unless this node has proved that its cluster owns the bucket.
    pub fn last_entry(&self) -> Option<Entry> {
        self.state.lock().last
    }

    /// The janitor's proposal for the next entry.
    pub fn expiry(&self) -> Expiry {
        self.state.lock().expiry
    }

    pub fn propose(&self, expiry: Expiry) {
        self.state.lock().expiry = expiry;
    }
}

/// Answers the poll of a broker. `None` if it is malformed, or this node does not write the history.
pub async fn serve_poll(broker: &dyn Host, poll: Bytes) -> Option<Bytes> {
    let Poll { node, notice: seen, answer, stop } = Poll::decode(poll).ok()?;
    let board = &broker.bucket().board;
    let is_current = |state: &State| state.notice.as_ref().is_some_and(|notice| notice.id == seen);
    board.change(|state| {
        state.silent.remove(&node);
        if is_current(state) {
            state.is_urgent |= stop.is_some_and(|stop| stop.lacks_point);
            state.answers.insert(node, answer);

            let before = state.stops.insert(node, stop).flatten();
            if before.is_none() && stop.is_some() {
                state.gathers_until = broker.now().plus(TOGETHER);
            }
        }
    });

    let changed = board.wait_until(|state| !is_current(state));
    let _ = broker.world().deadline(broker.now().plus(POLL_MAX), changed).await;
    board.state.lock().notice.as_ref().map(Notice::encode)
}
