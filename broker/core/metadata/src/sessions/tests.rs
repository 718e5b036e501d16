use super::*;
use crate::{Position, Record};
use klamm_protocol::{BrokerRegistrationChangeRecord, RegisterBrokerRecord};

const INTERVAL: u64 = 150;
const TIMEOUT: u64 = 600;

/// An event at a time in milliseconds.
enum TimedEvent {
    Lead(u64),
    Resign(u64),
    Beat(u64, i32),
    Applied(u64, i32, i64),
    Leave(u64, i32, i64),
    Close(u64, i32),
    Hold(u64, i32),
    Release(u64, i32),
    Reconnect(u64, Option<i32>, u64),
    Dead(u64, i32, u64),
    Register(u64, i32, i64),
    /// All due ticks from the first time to the second.
    Watch(u64, u64),
    /// A tick that is later than it was due, because this node was delayed.
    Tick(u64),
}
use TimedEvent::*;

fn mono(millis: u64) -> Mono {
    Mono(millis * 1_000_000)
}

fn image(brokers: &[(i32, i64)]) -> Image {
    let registered = brokers.iter().flat_map(|(id, epoch)| {
        let (broker_id, broker_epoch) = (*id, *epoch);
        let register = RegisterBrokerRecord { broker_id, broker_epoch, ..Default::default() };
        let unfence =
            BrokerRegistrationChangeRecord { broker_id, broker_epoch, fenced: -1, ..Default::default() };
        [Record::from(register), Record::from(unfence)]
    });
    let records: Vec<_> = registered.collect();
    Image::default().apply(&records, Position::default()).expect("they fit").0
}

struct Controller {
    sessions: Sessions,
    brokers: Vec<(i32, i64)>,
    effects: Vec<String>,
}

impl Controller {
    fn new() -> Self {
        let settings = SessionSettings {
            me: BrokerId(0),
            interval: Duration::from_millis(INTERVAL),
            timeout: Duration::from_millis(TIMEOUT),
        };
        Self { sessions: Sessions::new(settings), brokers: vec![(1, 10), (2, 20)], effects: Vec::new() }
    }

    fn handle_event(&mut self, at: u64, event: SessionEvent<'_>) {
        let mut out = Vec::new();
        self.sessions.on_event(mono(at), event, &mut out);
        self.effects.extend(out.into_iter().map(|effect| match effect {
            SessionEffect::Fence { id, epoch } => format!("{at} fence {id} of {epoch}"),
            SessionEffect::Probe { id, .. } => format!("{at} probe {id}"),
        }));
    }

    fn epoch(&self, id: i32) -> BrokerEpoch {
        BrokerEpoch(self.brokers.iter().find(|(one, _)| *one == id).map_or(-1, |(_, epoch)| *epoch))
    }

    fn apply(&mut self, event: &TimedEvent) {
        let heartbeat = |this: &Self, id, applied| SessionEvent::Heartbeat {
            id: BrokerId(id),
            epoch: this.epoch(id),
            applied: Offset(applied),
        };
        match *event {
            Lead(at) => self.handle_event(at, SessionEvent::Image(&image(&self.brokers.clone()))),
            Resign(at) => self.handle_event(at, SessionEvent::Resigned),
            Beat(at, id) => self.handle_event(at, heartbeat(self, id, 0)),
            Applied(at, id, applied) => self.handle_event(at, heartbeat(self, id, applied)),
            Leave(at, id, record) => {
                self.handle_event(at, SessionEvent::Leaving { id: BrokerId(id), at: Offset(record) });
            }
            Hold(at, id) => self.handle_event(at, SessionEvent::Held { id: BrokerId(id) }),
            Release(at, id) => self.handle_event(at, SessionEvent::Released { id: BrokerId(id) }),
            Reconnect(at, id, within) => {
                let (id, within) = (id.map(BrokerId), Duration::from_millis(within));
                self.handle_event(at, SessionEvent::Reconnects { id, within });
            }
            Close(at, id) => {
                let epoch = self.epoch(id);
                self.handle_event(at, SessionEvent::Closed { id: BrokerId(id), epoch });
            }
            Dead(at, id, closed) => {
                let (epoch, closed) = (self.epoch(id), mono(closed));
                self.handle_event(at, SessionEvent::Dead { id: BrokerId(id), epoch, closed });
            }
            Register(at, id, epoch) => {
                self.brokers.retain(|(one, _)| *one != id);
                self.brokers.push((id, epoch));
                self.handle_event(at, SessionEvent::Image(&image(&self.brokers.clone())));
            }
            Watch(from, to) => {
                let mut at = from;
                while at <= to {
                    self.handle_event(at, SessionEvent::Tick);
                    at = self.sessions.deadline().map_or(u64::MAX, |next| next.0 / 1_000_000).max(at + 1);
                }
            }
            Tick(at) => self.handle_event(at, SessionEvent::Tick),
        }
    }
}

fn check(events: &[TimedEvent], expected: &[&str]) -> Controller {
    let mut controller = Controller::new();
    events.iter().for_each(|event| controller.apply(event));
    assert_eq!(controller.effects, expected);
    controller
}

fn check_fences(events: &[TimedEvent], expected: &[&str]) {
    let mut controller = Controller::new();
    events.iter().for_each(|event| controller.apply(event));
    controller.effects.retain(|effect| effect.contains("fence"));
    assert_eq!(controller.effects, expected);
}

#[test]
fn a_broker_that_waits_for_its_answer_is_not_silent() {
    check_fences(
        &[Lead(0), Beat(0, 1), Hold(0, 1), Watch(50, 3000), Release(3000, 1), Watch(3050, 4000)],
        &["650 fence 2 of 20", "3650 fence 1 of 10"],
    );
}

#[test]
fn a_slow_commit_does_not_repeat_a_fence() {
    check_fences(
        &[Lead(0), Watch(50, 700), Lead(700), Watch(750, 2000)],
        &["650 fence 1 of 10", "650 fence 2 of 20"],
    );
}

#[test]
fn a_far_broker_has_time_to_connect_but_only_once() {
    check_fences(
        &[Lead(0), Reconnect(0, Some(2), 2000), Watch(50, 3000)],
        &["650 fence 1 of 10", "2050 fence 2 of 20"],
    );
    check_fences(
        &[Lead(0), Reconnect(0, None, 2000), Watch(50, 1000), Beat(1000, 1), Watch(1050, 3000)],
        &["1650 fence 1 of 10", "2050 fence 2 of 20"],
    );
}

#[test]
fn silent_brokers_are_fenced_after_the_session_timeout() {
    let probes =
        ["1200 probe 1", "1200 probe 2", "1350 probe 1", "1350 probe 2", "1500 probe 1", "1500 probe 2"];
    check(&[Lead(1000), Watch(1050, 1600)], &probes);
    check(
        &[Lead(1000), Watch(1050, 1150), Beat(1160, 2), Watch(1200, 1700), Beat(1700, 2), Watch(1701, 2000)],
        &["1200 probe 1", "1350 probe 1", "1500 probe 1", "1650 fence 1 of 10"],
    );
    let fenced = ["1650 fence 1 of 10", "1650 fence 2 of 20"];
    check(&[Lead(1000), Watch(1050, 9000)], &[&probes[..], &fenced[..]].concat());
    // a new registration has a new session
    check(
        &[Lead(1000), Beat(1500, 2), Register(1500, 1, 30), Watch(1550, 2000)],
        &["1700 probe 1", "1850 probe 1", "2000 probe 1"],
    );
    check(&[Lead(1000), Resign(1100), Watch(1150, 9000)], &[]);
    // a new active controller grants a full session
    check(&[Lead(1000), Resign(1100), Lead(5000), Watch(5050, 5300)], &["5200 probe 1", "5200 probe 2"]);
}

#[test]
fn a_broker_with_a_dead_process_is_fenced_at_once() {
    check(
        &[Lead(1000), Beat(1100, 1), Close(1101, 1), Dead(1102, 1, 1101)],
        &["1101 probe 1", "1102 fence 1 of 10"],
    );
    // the connection is closed but the process listens: the session continues, and the probe repeats until the next heartbeat
    check(
        &[
            Lead(1000),
            Beat(1100, 1),
            Close(1101, 1),
            Beat(1102, 2),
            Watch(1150, 1400),
            Beat(1401, 1),
            Watch(1402, 1550),
            Beat(1551, 1),
            Beat(1552, 2),
            Watch(1553, 2100),
        ],
        &["1101 probe 1", "1300 probe 1"],
    );
    // the listening socket was closed last
    check(
        &[Lead(1000), Beat(1100, 1), Close(1101, 1), Beat(1102, 2), Watch(1150, 1300), Dead(1301, 1, 1300)],
        &["1101 probe 1", "1300 probe 1", "1301 fence 1 of 10"],
    );
    // the broker sent a heartbeat before the result of the probe
    check(
        &[Lead(1000), Beat(1100, 1), Close(1101, 1), Beat(1102, 1), Dead(1103, 1, 1101)],
        &["1101 probe 1"],
    );
    // a delay of the controller does not revive a dead process
    check(
        &[Lead(1000), Beat(1100, 1), Close(1101, 1), Dead(1900, 1, 1101)],
        &["1101 probe 1", "1900 fence 1 of 10"],
    );
    // a new process has registered before the result of the probe
    check(&[Lead(1000), Close(1101, 1), Register(1102, 1, 30), Dead(1103, 1, 1101)], &["1101 probe 1"]);
    let controller = check(
        &[Lead(1000), Close(1101, 1), Dead(1102, 1, 1101), Watch(1150, 1500)],
        &["1101 probe 1", "1102 fence 1 of 10", "1251 probe 2", "1401 probe 2"],
    );
    assert!(!controller.sessions.has_session(mono(1500), BrokerId(1)), "a new process may register");
    assert!(controller.sessions.has_session(mono(1500), BrokerId(2)));
}

#[test]
fn a_delay_of_the_controller_is_not_counted_as_silence() {
    // a delay of two seconds; the heartbeats of that time are read after the tick
    check(&[Lead(1000), Watch(1050, 1100), Tick(3200), Beat(3201, 1), Beat(3201, 2), Watch(3250, 3800)], &[]);
    // the probes of missing brokers continue
    check(
        &[Lead(1000), Watch(1050, 1300), Tick(3300), Beat(3301, 2), Watch(3301, 3600)],
        &["1200 probe 1", "1200 probe 2", "3450 probe 1", "3600 fence 1 of 10"],
    );
    // with every tick late, brokers are still fenced, only later
    let mut events = vec![Lead(1000)];
    events.extend((1..40).map(|step| Tick(1000 + step * 90)));
    let probes =
        ["1180", "1360", "1540"].map(|at| [format!("{at} probe 1"), format!("{at} probe 2")]).concat();
    let probes: Vec<&str> = probes.iter().map(String::as_str).collect();
    check(&events, &[&probes[..], &["1630 fence 1 of 10", "1630 fence 2 of 20"]].concat());
}

#[test]
fn a_new_controller_probes_brokers_without_a_heartbeat() {
    check(
        &[
            Lead(1000),
            Beat(1100, 2),
            Watch(1101, 1200),
            Dead(1201, 1, 1200),
            Beat(1250, 2),
            Watch(1251, 1600),
        ],
        &["1200 probe 1", "1201 fence 1 of 10"],
    );
    // the process listens: the broker keeps its session
    check(&[Lead(1000), Beat(1100, 2), Watch(1101, 1300), Beat(1301, 1)], &["1200 probe 1"]);
}

#[test]
fn the_controllers_own_broker_is_not_watched() {
    let mut controller = Controller::new();
    controller.brokers = vec![(0, 5)];
    controller.apply(&Lead(1000));
    assert_eq!(controller.sessions.deadline(), None, "there is no other broker");
    // a broker that registers later has a full session from then on
    controller.brokers.push((1, 10));
    controller.apply(&Lead(9000));
    controller.apply(&Watch(9050, 9700));
    assert_eq!(controller.effects, ["9200 probe 1", "9350 probe 1", "9500 probe 1", "9650 fence 1 of 10"]);
}

#[test]
fn a_hand_over_is_complete_when_all_live_brokers_have_applied_it() {
    let check = |events: &[TimedEvent], at, expected| {
        let mut controller = Controller::new();
        events.iter().for_each(|event| controller.apply(event));
        assert_eq!(controller.sessions.is_handed_over(mono(at), BrokerId(1)), expected);
    };
    check(&[Lead(1000)], 1001, false);
    check(&[Lead(1000), Leave(1001, 1, 40)], 1002, false);
    check(&[Lead(1000), Leave(1001, 1, 40), Applied(1003, 2, 39)], 1004, false);
    check(&[Lead(1000), Leave(1001, 1, 40), Applied(1003, 2, 40)], 1004, true);
    check(&[Lead(1000), Leave(1001, 1, 40), Leave(1005, 1, 50), Applied(1006, 2, 40)], 1007, true);
    check(&[Lead(1000), Leave(1001, 1, 40)], 1700, true); // the session of broker 2 is over
}

#[test]
fn a_fenced_broker_knows_it_once_it_has_applied_the_record() {
    let mut controller = Controller::new();
    let fenced = |image: &Image, fenced: i8, end: i64| {
        let (broker_id, broker_epoch) = (1, 10);
        let change = BrokerRegistrationChangeRecord { broker_id, broker_epoch, fenced, ..Default::default() };
        let position = Position { end: Offset(end), ..Position::default() };
        image.apply(&[Record::from(change)], position).expect("it fits").0
    };
    let before = image(&controller.brokers);
    controller.handle_event(1000, SessionEvent::Image(&before));
    assert!(controller.sessions.knows_its_fence(BrokerId(1), Offset(0)), "it is not fenced");
    let away = fenced(&before, 1, 41);
    controller.handle_event(1700, SessionEvent::Image(&away));
    controller.handle_event(1800, SessionEvent::Image(&fenced(&away, 0, 50))); // an unrelated change
    let knows =
        |controller: &Controller, applied| controller.sessions.knows_its_fence(BrokerId(1), Offset(applied));
    assert_eq!((knows(&controller, 39), knows(&controller, 40)), (false, true));
    controller.handle_event(1900, SessionEvent::Image(&fenced(&away, -1, 60)));
    assert!(knows(&controller, 0), "it is unfenced");
}

#[test]
fn a_broker_gets_no_lease_until_it_has_applied_its_moves() {
    let id = BrokerId(1);
    let mut controller = Controller::new();
    let mut check = |event, expected: [bool; 2]| {
        controller.handle_event(0, event);
        assert_eq!(
            [49, 50].map(|applied| controller.sessions.knows_its_moves(id, Offset(applied))),
            expected
        );
    };

    let image = image(&[(1, 10)]);
    check(SessionEvent::Image(&image), [true, true]);
    check(SessionEvent::MoveBegun { id }, [false, false]);
    check(SessionEvent::Moved { id, at: Offset(50) }, [false, false]);
    check(SessionEvent::MoveEnded { id }, [false, true]);
}
