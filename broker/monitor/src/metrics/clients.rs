//! The recent activity of each client, for `klamm doctor`. It is not in `/metrics`: clients choose their own ids, and
//! that port has no login.
//!
//! Requests count in the current period, and a report has this and the previous one. Each period starts with an empty
//! table of limited size. Busy clients are the first to enter it, so ids that are used only once cannot keep them out.

use klamm_evidence::{ClientActivity, ClientName};
use klamm_types::Mono;
use parking_lot::{Mutex, MutexGuard};
use std::{collections::BTreeMap, time::Duration};

const PERIOD_NANOS: u64 = 150_000_000_000;
const CLIENTS_MAX: usize = 256;
const NAME_BYTES_MAX: usize = 200;

#[derive(Default)]
pub struct RecentClients(Mutex<Periods>);

#[derive(Default)]
struct Periods {
    number: u64,
    current: Table,
    previous: Table,
}

#[derive(Default)]
struct Table {
    /// By user and client id. Two maps can be searched without a copy of the names.
    users: BTreeMap<String, BTreeMap<String, Entry>>,
    count: usize,
}

#[derive(Clone, Copy)]
struct Entry {
    first: Mono,
    last: Mono,
    activity: ClientActivity,
}

impl Entry {
    fn add(&mut self, other: &Entry) {
        (self.first, self.last) = (self.first.min(other.first), self.last.max(other.last));
        self.activity.add(&other.activity);
    }
}

impl RecentClients {
    pub fn record(&self, now: Mono, user: &str, id: &str, activity: &ClientActivity) {
        let [user, id] = [user, id].map(|name| &name[..name.floor_char_boundary(NAME_BYTES_MAX)]);
        let new = Entry { first: now, last: now, activity: *activity };
        let table = &mut self.periods(now).current;
        if let Some(entry) = table.users.get_mut(user).and_then(|clients| clients.get_mut(id)) {
            entry.add(&new);
        } else if table.count < CLIENTS_MAX {
            table.count += 1;
            table.users.entry(user.to_owned()).or_default().insert(id.to_owned(), new);
        }
    }

    pub fn report(&self, now: Mono) -> BTreeMap<ClientName, ClientActivity> {
        self.report_active_within(now, Duration::MAX)
    }

    /// Leaves out the clients that have been silent for longer.
    pub fn report_active_within(&self, now: Mono, time: Duration) -> BTreeMap<ClientName, ClientActivity> {
        let periods = self.periods(now);
        let mut all: BTreeMap<ClientName, Entry> = BTreeMap::new();
        for (user, clients) in periods.previous.users.iter().chain(&periods.current.users) {
            for (id, entry) in clients {
                let name = ClientName { id: id.clone(), user: user.clone() };
                all.entry(name).and_modify(|sum| sum.add(entry)).or_insert(*entry);
            }
        }
        let activity = |entry: Entry| ClientActivity {
            active_millis: entry.last.since(entry.first).as_millis() as u64,
            ..entry.activity
        };
        let active = all.into_iter().filter(|(_, entry)| now.since(entry.last) <= time);
        active.map(|(name, entry)| (name, activity(entry))).collect()
    }

    fn periods(&self, now: Mono) -> MutexGuard<'_, Periods> {
        let (mut periods, number) = (self.0.lock(), now.0 / PERIOD_NANOS);
        if number > periods.number {
            let ended = std::mem::take(&mut periods.current);
            periods.previous = if number == periods.number + 1 { ended } else { Table::default() };
            periods.number = number;
        }
        periods
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Mono {
        Mono(seconds * 1_000_000_000)
    }

    fn batch() -> ClientActivity {
        ClientActivity { batches: 1, ..ClientActivity::default() }
    }

    #[test]
    fn a_report_has_the_last_two_periods() {
        for (second, expected) in [(160, Some((2, 20_000))), (310, Some((1, 0))), (460, None)] {
            let clients = RecentClients::default();
            [140, 160].map(at).into_iter().for_each(|now| clients.record(now, "ann", "shop", &batch()));
            let report = clients.report(at(second));
            assert_eq!(report.values().next().map(|one| (one.batches, one.active_millis)), expected);
        }
    }

    #[test]
    fn silent_clients_can_be_left_out() {
        let clients = RecentClients::default();
        clients.record(at(1), "ann", "corrected", &batch());
        clients.record(at(9), "ann", "shop", &batch());

        let report = clients.report_active_within(at(12), Duration::from_secs(10));
        assert_eq!(Vec::from_iter(report.keys().map(|name| &name.id)), ["shop"]);
    }

    #[test]
    fn names_and_their_number_are_limited() {
        let clients = RecentClients::default();
        (0..1000).for_each(|id| clients.record(at(1), "ann", &format!("{id}{}", "ä".repeat(9000)), &batch()));
        let report = clients.report(at(2));
        assert_eq!(report.len(), CLIENTS_MAX);
        assert!(report.keys().all(|name| name.id.len() <= NAME_BYTES_MAX));

        clients.record(at(151), "ann", "shop", &batch());
        assert!(clients.report(at(152)).keys().any(|name| name.id == "shop"));
    }
}
