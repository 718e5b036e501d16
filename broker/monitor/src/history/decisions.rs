//! Records the decisions of this node as the active controller, with their time and their principal.

use super::changes;
use crate::{Host, history::History};
use klamm_evidence::history::event::Event;
use klamm_types::Wall;
use std::sync::Arc;

pub fn observe(broker: &dyn Host) {
    let history = Arc::clone(broker.history());

    broker.controller().observe_decisions(Box::new(move |image, records, principal| {
        let mut events = changes::describe(image, records);
        for event in &mut events {
            event.principal = principal.map(str::to_owned);
        }

        let proposal = Proposal { history: Arc::clone(&history), at: history.now(), events };
        Box::new(move || proposal.commit())
    }));
}

/// The events of records that are not committed yet.
struct Proposal {
    history: Arc<History>,
    at: Wall,
    events: Vec<Event>,
}

impl Proposal {
    fn commit(mut self) {
        for event in self.events.drain(..) {
            self.history.record_at(self.at, event);
        }
    }
}

/// The next controller may still commit the records, and would not know their principal.
impl Drop for Proposal {
    fn drop(&mut self) {
        for event in self.events.drain(..) {
            let text = format!("May not have taken effect, because the controller changed: {}", event.text);
            self.history.record_at(self.at, Event { kind: "unconfirmed".to_owned(), text, ..event });
        }
    }
}
