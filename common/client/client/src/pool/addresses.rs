//! What a client knows about the addresses of a cluster. This file does no I/O.

use klamm_types::BrokerId;
use std::collections::{BTreeMap, BTreeSet};

pub(super) type Address = (String, u16);
pub(super) type Listed = BTreeMap<BrokerId, Address>;

/// One of them can be the entry under another name, because a bootstrap address has no id.
const WITNESSES: usize = 2;

/// The brokers from which a check takes its witnesses.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Witnesses {
    All,
    /// For a check that a caller waits for. A broker that the client cannot reach would delay each call.
    Answering,
}

#[derive(Default)]
pub(super) struct Addresses {
    /// The address for requests that any broker answers.
    pub entry: Option<Address>,
    /// The brokers of the last Metadata response.
    listed: Listed,
    /// Those that have failed since then. They may return with another address. The old one is still a way into the
    /// cluster, and the only one if the broker of the bootstrap address is gone.
    doubted: BTreeSet<BrokerId>,
    /// The address that has failed last.
    avoided: Option<Address>,
    last_witness: Option<BrokerId>,
    /// Witnesses that were late with their greeting or with their list, and have not answered since.
    pub silent: BTreeSet<BrokerId>,
    /// True once a witness has answered. Until then the listed addresses may be of no use in the client's network.
    reaches_listed: bool,
    /// How often a witness has replaced the entry. A request that began before must not undo that.
    pub replacements: u64,
}

impl Addresses {
    /// Ignores an empty list, which a broker sends before it has the cluster's metadata.
    pub fn learn(&mut self, listed: Listed) {
        if !listed.is_empty() {
            self.listed = listed;
            self.doubted.clear();
        }
    }

    pub fn listed(&self, broker: BrokerId) -> Option<Address> {
        self.listed.get(&broker).cloned()
    }

    pub fn needs_lookup(&self, broker: BrokerId) -> bool {
        !self.listed.contains_key(&broker) || self.doubted.contains(&broker)
    }

    pub fn doubt(&mut self, broker: BrokerId) {
        if let Some(address) = self.listed(broker) {
            self.doubted.insert(broker);
            self.avoid(address);
        }
    }

    pub fn avoid(&mut self, address: Address) {
        self.entry.take_if(|entry| *entry == address);
        self.avoided = Some(address);
    }

    pub fn brokers(&self) -> usize {
        self.listed.len()
    }

    /// The brokers take turns, because several can be cut off together.
    pub fn next_witnesses(&mut self, among: Witnesses) -> Vec<(BrokerId, Address)> {
        if self.brokers() < 2 {
            return Vec::new();
        }

        let mut witnesses = Vec::from_iter(self.listed.clone());
        witnesses.retain(|(_, address)| self.entry.as_ref() != Some(address));
        witnesses.retain(|(id, _)| among == Witnesses::All || !self.silent.contains(id));
        witnesses.sort_by_key(|(id, _)| Some(*id) <= self.last_witness);
        witnesses.truncate(WITNESSES);

        self.last_witness = witnesses.last().map(|(id, _)| *id);
        witnesses
    }

    /// Makes a witness the entry if its list lacks a listed broker, and returns true then. One that starts or stops
    /// does not list itself.
    pub fn follow_witness(&mut self, witness: BrokerId, listed: Listed) -> bool {
        self.silent.remove(&witness);
        self.reaches_listed = true;

        let lacks_one = self.listed.keys().any(|id| !listed.contains_key(id));
        if !lacks_one || !listed.contains_key(&witness) {
            return false;
        }

        self.learn(listed);
        self.entry = self.listed(witness);
        self.replacements += 1;
        true
    }

    /// Each address once, in the order in which to try them, and in one or two groups.
    ///
    /// The second group has the bootstrap addresses that the cluster does not list. One of them can lead to a broker
    /// that is cut off, and that broker must not become the entry because it is nearer than the others.
    pub fn candidates(&self, bootstrap: &[Address]) -> Vec<Vec<Address>> {
        let mut others: Vec<_> = bootstrap.iter().chain(self.listed.values()).collect();
        others.sort_by_key(|address| Some(*address) == self.avoided.as_ref());

        let mut seen = BTreeSet::new();
        let all = self.entry.iter().chain(others).filter(|address| seen.insert(*address));

        let known: BTreeSet<_> = self.entry.iter().chain(self.listed.values()).collect();
        let (first, second) =
            all.cloned().partition(|address| !self.reaches_listed || known.contains(address));

        let mut groups: Vec<Vec<Address>> = vec![first, second];
        groups.retain(|group| !group.is_empty());
        groups
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(host: &str) -> Address {
        (host.to_owned(), 9092)
    }

    fn order(addresses: &Addresses) -> String {
        let groups = addresses.candidates(&[address("a"), address("b")]);
        let hosts = |group: Vec<Address>| group.into_iter().map(|(host, _)| host).collect::<String>();

        groups.into_iter().map(hosts).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn the_entry_is_first_and_a_failed_address_is_last() {
        let mut addresses = Addresses::default();
        addresses.learn([(BrokerId(1), address("b")), (BrokerId(2), address("c"))].into());
        assert_eq!(order(&addresses), "abc");

        addresses.entry = Some(address("b"));
        assert_eq!(order(&addresses), "bac");

        addresses.doubt(BrokerId(1));
        addresses.learn(BTreeMap::new());
        assert_eq!(order(&addresses), "acb");
        assert!(addresses.needs_lookup(BrokerId(1)) && !addresses.needs_lookup(BrokerId(2)));
    }

    #[test]
    fn an_unlisted_bootstrap_address_is_a_last_resort_once_a_witness_has_answered() {
        let listed: Listed = [(BrokerId(2), address("b")), (BrokerId(3), address("c"))].into();
        let mut addresses = Addresses::default();
        addresses.learn(listed.clone());
        assert_eq!(order(&addresses), "abc");

        addresses.follow_witness(BrokerId(3), listed);
        assert_eq!(order(&addresses), "bc a");

        // The entry can be a listed broker under another name.
        addresses.entry = Some(address("a"));
        assert_eq!(order(&addresses), "abc");
    }

    fn list(ids: &[i32]) -> Listed {
        ids.iter().map(|id| (BrokerId(*id), address(&id.to_string()))).collect()
    }

    fn entered_at_1(ids: &[i32]) -> Addresses {
        Addresses { entry: Some(address("1")), listed: list(ids), ..Addresses::default() }
    }

    #[test]
    fn the_other_brokers_take_turns_as_witnesses() {
        let mut addresses = entered_at_1(&[1, 2, 3, 4]);

        for expected in [[2, 3], [4, 2], [3, 4]] {
            let ids: Vec<_> = addresses.next_witnesses(Witnesses::All).iter().map(|(id, _)| id.0).collect();
            assert_eq!(ids, expected);
        }
    }

    #[test]
    fn no_caller_waits_for_a_silent_witness_until_it_answers() {
        let mut addresses = entered_at_1(&[1, 2, 3]);
        addresses.silent.insert(BrokerId(3));
        assert_eq!(addresses.next_witnesses(Witnesses::Answering), [(BrokerId(2), address("2"))]);
        assert_eq!(addresses.next_witnesses(Witnesses::All).len(), 2);

        addresses.follow_witness(BrokerId(3), list(&[1, 2, 3]));
        assert_eq!(addresses.next_witnesses(Witnesses::Answering).len(), 2);
    }

    #[test]
    fn only_a_running_witness_that_lacks_a_broker_becomes_the_entry() {
        let cases: [(&[i32], &str); 5] =
            [(&[2, 3], "2"), (&[1, 2, 3], "1"), (&[1, 2, 3, 4], "1"), (&[1, 3], "1"), (&[], "1")];

        for (of_witness, entry) in cases {
            let mut addresses = entered_at_1(&[1, 2, 3]);
            addresses.follow_witness(BrokerId(2), list(of_witness));
            assert_eq!(addresses.entry, Some(address(entry)), "{of_witness:?}");
        }
    }
}
