//! A small machine with the shape of a transaction coordinator. It ends a transaction in three steps: it appends
//! `prepared` and answers, sends the name until that succeeds, and appends a tombstone.

use klamm_coordinator::{AppendId, Caller, Effect, Entry, Event, Load, LogRecord, Machine, SendId};
use klamm_protocol::ErrorCode;
use klamm_types::{Bytes, Mono, Now};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const RETRY: Duration = Duration::from_millis(1);

#[derive(Default)]
pub struct Endings {
    pub is_loaded: bool,
    /// The transactions that are prepared in the committed log.
    pub prepared: BTreeSet<Bytes>,
    /// The markers in the log, and those that arrived as events.
    pub markers: (usize, usize),
    next_id: u64,
    /// An append with a caller prepares a transaction, and one without completes it.
    appends: BTreeMap<AppendId, (Bytes, Option<Caller>)>,
    sends: BTreeMap<SendId, Bytes>,
    retries: BTreeSet<(Mono, Bytes)>,
}

impl Endings {
    fn append(&mut self, name: Bytes, caller: Option<Caller>, out: &mut Vec<Effect<Self>>) {
        self.next_id += 1;
        let record = LogRecord { key: name.clone(), value: caller.map(|_| "prepared".into()) };
        self.appends.insert(AppendId(self.next_id), (name, caller));
        out.push(Effect::Append { id: AppendId(self.next_id), records: vec![record] });
    }

    fn send(&mut self, name: Bytes, out: &mut Vec<Effect<Self>>) {
        self.next_id += 1;
        self.sends.insert(SendId(self.next_id), name.clone());
        out.push(Effect::Send { id: SendId(self.next_id), message: name });
    }

    fn replay(&mut self, entry: Entry) {
        let Entry::Records(records) = entry else { return self.markers.0 += 1 };
        for LogRecord { key, value } in records {
            match value {
                Some(_) => self.prepared.insert(key),
                None => self.prepared.remove(&key),
            };
        }
    }
}

impl Machine for Endings {
    type Request = Bytes;
    type Response = ErrorCode;
    type Notice = ();
    type Message = Bytes;
    /// True if the message was delivered.
    type Reply = bool;

    fn load(&mut self, _: Now, step: Load, out: &mut Vec<Effect<Self>>) {
        match step {
            Load::Begin => {}
            Load::Entries(entries) => entries.into_iter().for_each(|entry| self.replay(entry)),
            Load::Done => {
                self.is_loaded = true;
                self.prepared.clone().into_iter().for_each(|name| self.send(name, out));
            }
        }
    }

    fn on_event(&mut self, now: Now, event: Event<Self>, out: &mut Vec<Effect<Self>>) {
        let answer = |caller, response| Effect::Answer { caller, response };
        match event {
            Event::Request { caller, request } if self.is_loaded => self.append(request, Some(caller), out),
            Event::Request { caller, .. } => out.push(answer(caller, ErrorCode::CoordinatorLoadInProgress)),
            Event::Committed(id) => match self.appends.remove(&id).expect("it was appended") {
                (name, Some(caller)) => {
                    out.push(answer(caller, ErrorCode::None));
                    self.prepared.insert(name.clone());
                    self.send(name, out);
                }
                (name, None) => assert!(self.prepared.remove(&name)),
            },
            Event::Failed(id, error) => {
                let (_, caller) = self.appends.remove(&id).expect("it was appended");
                out.extend(caller.map(|caller| answer(caller, error)));
            }
            Event::Replied(id, is_delivered) => {
                let name = self.sends.remove(&id).expect("it was sent");
                if is_delivered {
                    self.append(name, None, out);
                } else {
                    self.retries.insert((now.mono.plus(RETRY), name));
                }
            }
            Event::Tick => {
                std::mem::take(&mut self.retries).into_iter().for_each(|(_, name)| self.send(name, out))
            }
            Event::Marker(_) => {
                assert!(self.is_loaded, "a marker waits for the load");
                self.markers.1 += 1;
            }
            Event::Notice(()) | Event::Unload => {}
        }
    }

    fn deadline(&self) -> Option<Mono> {
        self.retries.first().map(|(at, _)| *at)
    }
}
