//! Liveness of brokers, as the active controller sees it. Heartbeats come in as events, decisions to fence go out as effects.
//!
//! A broker is fenced in two cases:
//! - It has sent no heartbeat for `broker.session.timeout.ms`, or longer on a slow link ([`RoundTrips`]).
//! - Its heartbeat connection is closed, and a connection to its own listener is refused: its process is dead. The probe repeats
//!   every heartbeat interval until the broker sends a heartbeat.
//!
//! Time in which this node itself was delayed does not count as silence of the brokers. The broker of this node is never fenced
//! here, since whatever delays it delays the controller too.
//!
//! A new active controller grants each broker a full session. It probes the brokers that send no heartbeat within one interval,
//! since they may have died together with the former controller.

mod length;
#[cfg(test)]
mod tests;

pub use length::RoundTrips;

use crate::Image;
use crate::decide::Heartbeat;
use crate::lease::lease_length;
use crate::mutants;
use klamm_types::{BrokerEpoch, BrokerId, Mono, Offset};
use std::{collections::BTreeMap, time::Duration};

/// The `fenced_at` of a broker whose last leaderships end in a later step. No broker has applied this offset.
const LATER_STEP: Offset = Offset(i64::MAX);

/// Ticks per heartbeat interval. They show whether this node itself is delayed.
const TICKS_PER_INTERVAL: u32 = 3;

#[derive(Clone, Copy, Debug)]
pub struct SessionSettings {
    /// The controller's own node.
    pub me: BrokerId,
    /// `broker.heartbeat.interval.ms`
    pub interval: Duration,
    /// `broker.session.timeout.ms`
    pub timeout: Duration,
}

impl SessionSettings {
    fn for_lease(self) -> Self {
        Self { timeout: lease_length(self.interval, self.timeout), ..self }
    }
}

#[derive(Clone, Debug)]
pub enum SessionEvent<'a> {
    /// This node has become the active controller, or the metadata has changed.
    Image(&'a Image),
    /// This node is no longer the active controller.
    Resigned,
    /// A broker has registered or sent a heartbeat.
    Heartbeat {
        id: BrokerId,
        epoch: BrokerEpoch,
        /// Offset of the last metadata record that it has applied.
        applied: Offset,
    },
    /// The answer to a heartbeat waits for a commit. The broker is not silent until [`SessionEvent::Released`].
    Held { id: BrokerId },
    /// The answer to a held heartbeat is sent.
    Released { id: BrokerId },
    /// A broker without a heartbeat connection may need this long to open one. `None` stands for all brokers.
    Reconnects { id: Option<BrokerId>, within: Duration },
    /// A broker has started its controlled shutdown.
    Leaving {
        id: BrokerId,
        /// Offset of the record that takes its leaderships. The hand-over is complete when all other brokers have applied it.
        at: Offset,
    },
    /// The controller is about to give partitions of this broker to other leaders.
    MoveBegun { id: BrokerId },
    /// The new leaders are in the metadata log, up to this offset.
    Moved { id: BrokerId, at: Offset },
    /// Follows each [`SessionEvent::MoveBegun`], also if nothing has moved.
    MoveEnded { id: BrokerId },
    /// The heartbeat connection of a broker has closed.
    Closed { id: BrokerId, epoch: BrokerEpoch },
    /// The connection of a [`SessionEffect::Probe`] was refused: no process listens there.
    Dead {
        id: BrokerId,
        epoch: BrokerEpoch,
        /// `closed` of the probe.
        closed: Mono,
    },
    /// [`Sessions::deadline`] has passed.
    Tick,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SessionEffect {
    Fence {
        id: BrokerId,
        epoch: BrokerEpoch,
    },
    /// Connect to the broker's own listener. If the connection is refused, report [`SessionEvent::Dead`].
    Probe {
        id: BrokerId,
        epoch: BrokerEpoch,
        /// Time of the probe. A later heartbeat overrides its result.
        closed: Mono,
    },
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Session {
    epoch: BrokerEpoch,
    last_heartbeat: Mono,
    round_trips: RoundTrips,
    /// Heartbeats whose answers wait for a commit.
    held: u32,
    /// The silence that is allowed until the next heartbeat, because the broker needs a new connection.
    reconnect: Duration,
    /// Delay of this node since the last heartbeat.
    own_delay: Duration,
    /// No process listens at its address.
    dead: bool,
    applied: Offset,
    leaving_at: Option<Offset>,
    /// No heartbeat since its connection closed, or since this node is the active controller.
    missing: bool,
    /// Time of the last probe while it is missing.
    last_probe: Option<Mono>,
    /// The broker is fenced, or a [`SessionEffect::Fence`] for it is under way.
    fenced: bool,
    /// A [`SessionEffect::Fence`] was issued since the last heartbeat, and no image shows it yet.
    fence_issued: bool,
    /// Offset of the metadata log at which the broker was first seen fenced and without leaderships.
    fenced_at: Option<Offset>,
    /// The planned leader changes that wait for a hand-over of this broker.
    moves: u32,
    /// The offset of the last such change. A new active controller assumes the latest possible one.
    moved_at: Offset,
}

/// Sessions of all brokers. Empty unless this node is the active controller.
#[derive(Clone, Debug)]
pub struct Sessions {
    settings: SessionSettings,
    brokers: BTreeMap<BrokerId, Session>,
    /// Time of the next tick. `None` while there is no other unfenced broker.
    next: Option<Mono>,
    /// No broker is fenced for silence before this time.
    grace_until: Mono,
}

impl Sessions {
    #[must_use]
    pub fn new(settings: SessionSettings) -> Self {
        Self { settings, brokers: BTreeMap::new(), next: None, grace_until: Mono::default() }
    }

    /// Applies an event. Adds the resulting effects to `out`.
    pub fn on_event(&mut self, now: Mono, event: SessionEvent<'_>, out: &mut Vec<SessionEffect>) {
        self.discount_own_delay(now);
        match event {
            SessionEvent::Image(image) => self.follow(now, image),
            SessionEvent::Resigned => {
                self.brokers.clear();
                self.next = None;
            }
            SessionEvent::Heartbeat { id, epoch, applied } => {
                if let Some(session) = self.brokers.get_mut(&id).filter(|one| one.epoch == epoch) {
                    session.round_trips.record(session.silence(now));
                    (session.reconnect, session.fence_issued) = (Duration::ZERO, false);
                    (session.last_heartbeat, session.own_delay) = (now, Duration::ZERO);
                    (session.dead, session.applied) = (false, applied);
                    (session.missing, session.last_probe) = (false, None);
                }
            }
            SessionEvent::Held { .. } | SessionEvent::Reconnects { .. }
                if mutants::FixedSessions.active() => {}
            SessionEvent::Held { id } => {
                if let Some(session) = self.brokers.get_mut(&id) {
                    session.held += 1;
                }
            }
            SessionEvent::Released { id } => {
                if let Some(session) = self.brokers.get_mut(&id).filter(|one| one.held > 0) {
                    session.held -= 1;
                    (session.last_heartbeat, session.own_delay) = (now, Duration::ZERO);
                }
            }
            SessionEvent::Reconnects { id, within } => {
                let named = self.brokers.iter_mut().filter(|(one, _)| id.is_none_or(|id| id == **one));
                for (_, session) in named.filter(|(_, session)| session.missing) {
                    session.reconnect = session.reconnect.max(within);
                }
            }
            SessionEvent::Leaving { id, at } => {
                if let Some(session) = self.brokers.get_mut(&id) {
                    session.leaving_at.get_or_insert(at);
                }
            }
            SessionEvent::MoveBegun { id } => {
                if let Some(session) = self.brokers.get_mut(&id) {
                    session.moves += 1;
                }
            }
            SessionEvent::Moved { id, at } => {
                if let Some(session) = self.brokers.get_mut(&id) {
                    session.moved_at = at;
                }
            }
            SessionEvent::MoveEnded { id } => {
                if let Some(session) = self.brokers.get_mut(&id) {
                    session.moves = session.moves.saturating_sub(1);
                }
            }
            SessionEvent::Closed { id, epoch } => {
                if let Some(session) = self.brokers.get_mut(&id).filter(|one| one.epoch == epoch) {
                    (session.missing, session.last_probe) = (true, Some(now));
                    out.push(SessionEffect::Probe { id, epoch, closed: now });
                }
            }
            SessionEvent::Dead { id, epoch, closed } => {
                // a heartbeat since the probe shows that the process is alive
                if let Some(session) =
                    self.brokers.get_mut(&id).filter(|one| one.epoch == epoch && one.last_heartbeat < closed)
                {
                    session.dead = true;
                    session.fence(id, out);
                }
            }
            SessionEvent::Tick => self.fence_silent_brokers(now, out),
        }
    }

    /// Time of the next [`SessionEvent::Tick`]. `None` if this node is not the active controller, or has no other broker to
    /// watch.
    #[must_use]
    pub fn deadline(&self) -> Option<Mono> {
        self.next
    }

    /// The broker has sent a heartbeat within its session.
    #[must_use]
    pub fn has_session(&self, now: Mono, id: BrokerId) -> bool {
        self.brokers.get(&id).is_some_and(|one| !one.is_over(now, self.settings))
    }

    /// The broker has sent a heartbeat within the length of a lease.
    #[must_use]
    pub fn may_have_lease(&self, now: Mono, id: BrokerId) -> bool {
        self.brokers.get(&id).is_some_and(|one| !one.is_over(now, self.settings.for_lease()))
    }

    /// No planned leader change is under way that the broker has not applied. Only then does it get a lease.
    #[must_use]
    pub fn knows_its_moves(&self, id: BrokerId, applied: Offset) -> bool {
        self.brokers.get(&id).is_some_and(|one| {
            one.moves == 0 && (applied >= one.moved_at || mutants::LeaseAfterMissedHandOver.active())
        })
    }

    /// The usual time between two heartbeats of a broker, whose file may have another interval.
    #[must_use]
    pub fn heartbeat_gap(&self, id: BrokerId) -> Duration {
        let interval = self.settings.interval;
        self.brokers.get(&id).map_or(interval, |one| one.round_trips.lasting(interval).max(interval))
    }

    /// The broker has sent no heartbeat since a [`SessionEffect::Fence`] that no image shows yet.
    #[must_use]
    pub fn is_silent_since_fence(&self, id: BrokerId) -> bool {
        self.brokers.get(&id).is_some_and(|one| one.fence_issued)
    }

    /// A broker that has applied the metadata up to `applied` knows whether it is fenced. A fenced broker is unfenced only then:
    /// otherwise it would continue to lead the partitions that it has lost.
    #[must_use]
    pub fn knows_its_fence(&self, id: BrokerId, applied: Offset) -> bool {
        self.brokers.get(&id).is_none_or(|one| one.fenced_at.is_none_or(|at| applied >= at))
    }

    /// The heartbeat that the controller decides on. See [`Self::knows_its_fence`].
    #[must_use]
    pub fn effective_heartbeat(&self, request: &Heartbeat) -> Heartbeat {
        let is_aware =
            self.knows_its_fence(request.id, request.applied) || mutants::UnfenceUnawareBroker.active();

        // The committed image does not show the fencing yet. An answer from it would give the broker a new session.
        let is_being_fenced =
            self.brokers.get(&request.id).is_some_and(|one| one.fenced && one.fenced_at.is_none())
                && !mutants::ExtendSessionDuringFence.active();

        Heartbeat { want_fence: request.want_fence || !is_aware || is_being_fenced, ..request.clone() }
    }

    /// All other live brokers have applied that this broker leads no partition.
    #[must_use]
    pub fn is_handed_over(&self, now: Mono, id: BrokerId) -> bool {
        let Some(at) = self.brokers.get(&id).and_then(|one| one.leaving_at) else { return false };
        let others = self.brokers.iter().filter(|(other, _)| **other != id);
        others
            .filter(|(_, one)| !one.fenced && !one.is_over(now, self.settings))
            .all(|(_, one)| one.applied >= at)
    }

    /// Excludes the time in which this node was delayed from the silence of the brokers. Heartbeats from that time are still in
    /// the sockets, so there is a grace period to read them.
    fn discount_own_delay(&mut self, now: Mono) {
        let Some(next) = self.next else { return };
        let tick_interval = self.tick_interval();
        let delay = now.since(next);
        if delay > tick_interval {
            for session in self.brokers.values_mut() {
                session.own_delay += delay;
            }
            self.grace_until = now.plus(self.settings.interval);
        }
        if now >= next {
            self.next = Some(now.plus(tick_interval));
        }
    }

    fn tick_interval(&self) -> Duration {
        (self.settings.interval / TICKS_PER_INTERVAL).max(Duration::from_millis(1))
    }

    fn follow(&mut self, now: Mono, image: &Image) {
        self.brokers
            .retain(|id, session| image.broker(*id).is_some_and(|broker| broker.epoch == session.epoch));
        for broker in image.brokers() {
            let new = || Session {
                epoch: broker.epoch,
                last_heartbeat: now,
                round_trips: RoundTrips::default(),
                held: 0,
                reconnect: Duration::ZERO,
                own_delay: Duration::ZERO,
                dead: false,
                applied: Offset::NONE,
                leaving_at: None,
                missing: true,
                last_probe: None,
                fenced: broker.fenced,
                fence_issued: false,
                fenced_at: None,
                moves: 0,
                moved_at: image.offset(),
            };
            let session = self.brokers.entry(broker.id).or_insert_with(new);
            session.fence_issued &= !broker.fenced;
            session.fenced = broker.fenced || session.fence_issued;
            session.fenced_at = broker.fenced.then(|| match session.fenced_at {
                Some(at) if at != LATER_STEP => at,
                _ if image.leads_any(broker.id) => LATER_STEP,
                _ => image.offset(),
            });
        }
        let me = self.settings.me;
        let has_others = self.brokers.iter().any(|(id, session)| *id != me && !session.fenced);
        let first = now.plus(self.tick_interval());
        self.next = has_others.then(|| self.next.unwrap_or(first));
    }

    fn fence_silent_brokers(&mut self, now: Mono, out: &mut Vec<SessionEffect>) {
        if now < self.grace_until {
            return;
        }
        let SessionSettings { me, interval, .. } = self.settings;
        for (id, session) in self.brokers.iter_mut().filter(|(id, _)| **id != me) {
            if session.is_over(now, self.settings) {
                session.fence(*id, out);
            } else if session.needs_probe(now, interval) {
                session.last_probe = Some(now);
                out.push(SessionEffect::Probe { id: *id, epoch: session.epoch, closed: now });
            }
        }
    }
}

impl Session {
    fn is_over(&self, now: Mono, settings: SessionSettings) -> bool {
        let settings = if mutants::FenceAtEndOfLease.active() { settings.for_lease() } else { settings };
        let length = self.round_trips.session_of_controller(settings.interval, settings.timeout);
        self.dead || (self.held == 0 && self.silence(now) > length.max(self.reconnect))
    }

    /// Time since the last heartbeat, without the delay of this node.
    fn silence(&self, now: Mono) -> Duration {
        now.since(self.last_heartbeat).saturating_sub(self.own_delay)
    }

    /// The probe repeats: a dying process closes its sockets one after the other, and the listening one may be the last.
    fn needs_probe(&self, now: Mono, interval: Duration) -> bool {
        let is_recent = self.last_probe.is_some_and(|at| now.since(at) < interval);
        self.missing && !self.fenced && self.silence(now) > interval && !is_recent
    }

    fn fence(&mut self, id: BrokerId, out: &mut Vec<SessionEffect>) {
        if !self.fenced {
            (self.fenced, self.fence_issued) = (true, true);
            out.push(SessionEffect::Fence { id, epoch: self.epoch });
        }
    }
}
