//! `klamm doctor`, `klamm bench` and `klamm report` against broker processes. The tests of the machine need strace and
//! user namespaces, and those of clocks need libfaketime.

#![allow(clippy::unwrap_used)] // everything here is a test

mod bench;
mod bucket_repairs;
mod capacity;
mod clients;
mod clocks;
mod cluster;
mod connectors;
mod console;
mod damage;
mod grey;
mod groups;
mod jobs;
mod machine;
mod open_access;
mod outages;
mod patient;
mod producers;
mod prometheus;
mod quickstart;
mod racks;
mod report;
mod routine;
mod security;
mod timeline;
mod traffic;

use std::collections::BTreeSet;

/// The tests of these modules wait for each finding in their lists, and for its alert (`Patient::until_found`).
#[test]
fn each_rule_has_a_cluster_that_triggers_it() {
    let lists = [
        machine::STORAGE,
        machine::PROCESS,
        machine::STARVED,
        machine::LETTER_CASE,
        machine::LOADING,
        clocks::SKEWED,
        clocks::EVICTED,
        cluster::HIDDEN,
        cluster::INHERITED,
        cluster::HELD,
        cluster::NOT_RESTORED,
        cluster::NO_SOURCE,
        cluster::SETTINGS,
        cluster::BALANCE,
        cluster::FAILURE,
        clients::CARELESS,
        producers::FAILING,
        connectors::CONNECTOR,
        connectors::TABLE,
        connectors::OVERFLOWS,
        connectors::AHEAD,
        connectors::MISFITS,
        connectors::MISSPELLED,
        grey::HANGING,
        grey::UNREACHABLE,
        grey::PEER,
        grey::ISOLATED,
        grey::STALLED,
        grey::FLAPPING,
        bucket_repairs::REPLACED,
        bucket_repairs::WAITING,
        bucket_repairs::RECOVERED,
        bucket_repairs::LOST,
        capacity::EXHAUSTED,
        capacity::OVERLOADED,
        capacity::TELEMETRY,
        damage::DAMAGED,
        damage::COORDINATOR,
        damage::HELD_BACK,
        damage::TRUNCATED,
        security::CERTIFICATE,
        security::DENIED,
        open_access::WORKER,
        security::OAUTH,
        groups::TROUBLED,
        groups::REMEMBERED,
        groups::NEGLECTED,
        jobs::DISCARDED,
        outages::LOST_QUORUM,
        outages::BUCKET,
        outages::TRANSACTION,
        outages::WAITING,
        outages::CONNECTOR,
        outages::TABLE,
        outages::WORKER,
        racks::COSTLY,
    ];
    let triggered: BTreeSet<_> = lists.concat().into_iter().map(|(rule, _)| rule).collect();
    assert_eq!(triggered, klamm_advice::rule_names().collect());
}
