//! Decides which events are written, and counts the others.
//!
//! 1. A permitted change is always written.
//! 2. A refusal is written once. Its repetitions are counted, until a period has none.
//! 3. Each client has a number of lines for each kind of event in a period, so it cannot use up those of others. Its
//!    further events are counted together.
//! 4. All clients together have a limit too, which bounds the memory.

use klamm_evidence::history::audit::{AuditEvent, CHANGE, REFUSAL};
use std::collections::BTreeMap;

const LINES_OF_CLIENT_MAX: usize = 100;
const LINES_MAX: usize = 1000;

/// Stands for the different values of events that are counted together.
const ANY: &str = "*";

/// The lines of one kind in this period.
#[derive(Default)]
struct Lines {
    total: usize,
    by_client: BTreeMap<(String, String), usize>,
}

/// `S` is the destination of a count.
pub struct Limiter<S> {
    lines: BTreeMap<&'static str, Lines>,
    counts: BTreeMap<AuditEvent, (u64, S)>,
}

impl<S> Default for Limiter<S> {
    fn default() -> Self {
        Self { lines: BTreeMap::new(), counts: BTreeMap::new() }
    }
}

impl<S: Clone> Limiter<S> {
    pub fn is_idle(&self) -> bool {
        self.lines.is_empty()
    }

    /// Returns true if the event must be written now.
    pub fn admit(&mut self, event: &AuditEvent, sink: &S) -> bool {
        if event.kind() == CHANGE {
            return true;
        }
        if let Some((count, _)) = self.counts.get_mut(event) {
            *count = count.saturating_add(1);
            return false;
        }

        let lines = self.lines.entry(event.kind()).or_default();
        // A reporter can claim any address.
        let client = (event.principal.clone(), event.via.as_ref().unwrap_or(&event.address).clone());
        let used = lines.by_client.get(&client).copied().unwrap_or(0);
        if used < LINES_OF_CLIENT_MAX && lines.total < LINES_MAX {
            lines.by_client.insert(client, used + 1);
            lines.total += 1;
            if event.kind() == REFUSAL {
                self.counts.insert(event.clone(), (0, sink.clone()));
            }
            return true;
        }

        let (principal, address) = if used > 0 { client } else { (ANY.to_owned(), ANY.to_owned()) };
        let rest = AuditEvent {
            server: event.server.clone(),
            principal,
            address,
            operation: ANY.to_owned(),
            resource: ANY.to_owned(),
            result: event.result,
            ..AuditEvent::default()
        };
        let (count, _) = self.counts.entry(rest).or_insert_with(|| (0, sink.clone()));
        *count = count.saturating_add(event.repeats.max(1));
        false
    }

    /// Returns an event for each count.
    pub fn end_period(&mut self) -> Vec<(AuditEvent, S)> {
        let ended = std::mem::take(self);

        let mut events = Vec::new();
        for (event, (repeats, sink)) in ended.counts.into_iter().filter(|(_, (count, _))| *count > 0) {
            if event.operation != ANY {
                let is_admitted = self.admit(&event, &sink);
                debug_assert!(is_admitted, "the same events were within the limits of the last period");
            }
            events.push((AuditEvent { repeats, ..event }, sink));
        }
        events
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use klamm_evidence::history::audit::AuditResult::{self, Denied, Succeeded};

    /// Returns the number of lines for pairs of a user and a topic.
    fn send(
        limiter: &mut Limiter<()>,
        result: AuditResult,
        pairs: impl Iterator<Item = (u32, u32)>,
    ) -> usize {
        let events = pairs.map(|(user, topic)| AuditEvent {
            principal: user.to_string(),
            resource: topic.to_string(),
            result,
            ..AuditEvent::default()
        });
        events.filter(|event| limiter.admit(event, &())).count()
    }

    fn counts(limiter: &mut Limiter<()>) -> Vec<String> {
        let events = limiter.end_period().into_iter();
        events
            .map(|(event, ())| format!("{} {} {}", event.principal, event.resource, event.repeats))
            .collect()
    }

    #[test]
    fn a_repeated_denial_is_counted_until_it_ends() {
        let limiter = &mut Limiter::default();
        let same = || std::iter::repeat_n((1, 7), 500);

        assert_eq!(send(limiter, Denied, same()), 1);
        assert_eq!(counts(limiter), ["1 7 499"]);
        assert_eq!(send(limiter, Denied, same()), 0);
        assert_eq!(counts(limiter), ["1 7 500"]);
        assert!(counts(limiter).is_empty() && limiter.is_idle());
        assert_eq!(send(limiter, Denied, same()), 1);
    }

    #[test]
    fn a_flood_hides_no_change_and_no_other_client() {
        let limiter = &mut Limiter::default();

        assert_eq!(send(limiter, Denied, (0..5000).map(|topic| (1, topic))), LINES_OF_CLIENT_MAX);
        assert_eq!(send(limiter, Succeeded, std::iter::repeat_n((1, 7), 2000)), 2000);
        assert_eq!(send(limiter, Denied, (2..5002).map(|user| (user, 7))), LINES_MAX - LINES_OF_CLIENT_MAX);
        assert_eq!(counts(limiter), ["* * 4100", "1 * 4900"]);
    }
}
