//! A few seeds of every scenario, and seeds that have found a bug before.

use super::{
    SCENARIOS,
    cluster::{Cluster, Durability, Layout},
};
#[cfg(feature = "mutants")]
use crate::mutants;
use crate::{Simulation, Violation, run, run_once};
#[cfg(feature = "mutants")]
use klamm_world::Mutant;
#[cfg(feature = "mutants")]
use std::ops::Range;
use std::time::Duration;

/// Number of seeds for each scenario with one broker. Cluster scenarios run half as many.
const SEEDS: u64 = 8;

fn check(name: &str) {
    let scenario = SCENARIOS.iter().find(|scenario| scenario.name == name).unwrap();
    for seed in 0..if scenario.of_clusters { SEEDS / 2 } else { SEEDS } {
        let report = run(seed, scenario.play);
        assert_eq!(report.result, Ok(()), "{name}, seed {seed}");
    }
}

#[test]
fn lossless() {
    check("lossless");
}

#[test]
fn lossy() {
    check("lossy");
}

#[test]
fn refusing() {
    check("refusing");
}

#[test]
fn durable() {
    check("durable");
}

#[test]
fn replicated() {
    check("replicated");
}

#[test]
fn fsync() {
    check("fsync");
}

#[test]
fn grey() {
    check("grey");
}

#[test]
fn racks() {
    check("racks");
}

#[test]
fn mixed() {
    check("mixed");
}

#[test]
fn compacted() {
    check("compacted");
}

#[test]
fn cascades() {
    check("cascades");
}

#[test]
fn deposed() {
    check("deposed");
}

#[test]
fn shares() {
    check("shares");
}

#[test]
fn groups() {
    check("groups");
}

#[test]
fn moves() {
    check("moves");
}

#[test]
fn transactions() {
    check("transactions");
}

#[test]
fn sdk() {
    check("sdk");
}

#[test]
fn standby() {
    check("standby");
}

#[test]
fn diverged() {
    check("diverged");
}

#[test]
fn rejoins() {
    check("rejoins");
}

#[test]
fn bucket() {
    check("bucket");
}

#[test]
fn tiered_transactions() {
    check("tiered-transactions");
}

async fn shutdown_with_stalled_disk(simulation: Simulation) -> Result<(), Violation> {
    let cluster = Cluster::start(&simulation, Layout::single(Durability::Replicated));
    simulation.sleep(Duration::from_secs(5)).await;
    let node = &cluster.nodes[0];
    node.host.stall_disk(Duration::from_secs(3600));
    node.stop();
    let began = simulation.elapsed();
    node.host.ended().await;
    let took = simulation.elapsed() - began;
    let bounds = Duration::from_secs(60)..Duration::from_secs(70);
    if bounds.contains(&took) { Ok(()) } else { Err(Violation(format!("the shutdown took {took:?}"))) }
}

#[test]
fn shutdown_waits_one_minute_for_a_stalled_disk() {
    assert_eq!(run(0, shutdown_with_stalled_disk).result, Ok(()));
}

/// Seeds that have found a bug in the broker or in the simulation.
const REGRESSIONS: &[(&str, u64)] = &[
    ("replicated", 9),
    ("replicated", 154),
    ("replicated", 254),
    ("replicated", 681),
    ("replicated", 6388),
    ("fsync", 13),
    ("fsync", 3191),
    ("fsync", 3541),
    ("fsync", 7285),
    ("fsync", 30000),
    ("moves", 3),
    ("moves", 49),
    ("moves", 55),
    ("moves", 20014),
    ("moves", 30033),
    ("moves", 50045),
    ("moves", 50048),
    ("moves", 80027),
    ("moves", 80077),
    ("moves", 90052),
    ("moves", 100073),
    ("moves", 110054),
    ("moves", 130531),
    ("moves", 220130),
    ("moves", 1_000_401),
    ("moves", 3_000_293),
    ("deposed", 72),
    ("deposed", 190),
    ("deposed", 1006),
    ("mixed", 900_055),
    ("bucket", 1015),
    ("bucket", 5028),
];

#[test]
fn seeds_that_found_a_bug_pass() {
    for (name, seed) in REGRESSIONS {
        let scenario = SCENARIOS.iter().find(|scenario| scenario.name == *name).unwrap();
        assert_eq!(run_once(*seed, scenario.play, false).result, Ok(()), "{name}, seed {seed}");
    }
}

/// Each change of the broker changes what a seed does, so a rare bug moves out of its range. The search then goes on
/// for this many seeds.
#[cfg(feature = "mutants")]
const FURTHER_SEEDS: u64 = 500;

/// Seeded bugs, each with the scenario that must find it and the seeds to try first. `scripted.rs` and tests of other
/// crates find the remaining mutants.
#[cfg(feature = "mutants")]
const MUTANTS: &[(Mutant, &str, Range<u64>)] = &[
    (mutants::AcknowledgeBeforeAppend, "lossless", 0..20),
    (mutants::ForgetProducerState, "lossless", 0..20),
    (mutants::KeepTornTail, "lossless", 0..20),
    (mutants::SkipCrcInRecovery, "lossy", 0..20),
    (mutants::RecoveryPointBeforeSync, "lossy", 0..20),
    (mutants::CountUnsyncedRecords, "durable", 0..20),
    (mutants::AcknowledgeBeforeJournalSync, "durable", 0..10),
    (mutants::ReuseJournalBeforeFlush, "durable", 80..100),
    (mutants::KeepJournalSalt, "durable", 0..40),
    (mutants::JournalAfterGap, "durable", 180..200),
    (mutants::TruncateToHighWatermark, "replicated", 0..10),
    (mutants::ForgetHighWatermarks, "replicated", 0..10),
    (mutants::SkipDivergenceCheck, "replicated", 0..10),
    (mutants::AssumeCleanShutdown, "replicated", 50..150),
    (mutants::AddAllLeaversToElr, "replicated", 50..150),
    (mutants::ElectEmptyReplica, "replicated", 0..25),
    (mutants::ServeGroupsWhileLoading, "replicated", 0..10),
    (mutants::AcknowledgeBeforeReplication, "replicated", 0..10),
    (mutants::CountUnsyncedRecords, "fsync", 0..10),
    (mutants::LeadWithOldBrokerEpoch, "replicated", 0..100),
    (mutants::VoteForShorterLog, "replicated", 0..100),
    (mutants::CommitOlderEpochByCount, "replicated", 20..200),
    (mutants::RetryFirstAddressOnly, "replicated", 0..250),
    (mutants::ServeUncommittedFromFollower, "racks", 0..10),
    (mutants::SkipObjectChecksum, "racks", 0..10),
    (mutants::IgnoreFinalizedLevels, "mixed", 0..10),
    (mutants::TruncateToLeaderEpochEnd, "cascades", 10..20),
    (mutants::KeepCleanShutdownMarker, "fsync", 70..100),
    (mutants::IgnoreLeaderLogStart, "moves", 0..50),
    (mutants::RefuseStartWithinBatch, "moves", 20..60),
    (mutants::OpenOlderOfTwoLogs, "moves", 0..10),
    (mutants::RenameOpenDirectory, "moves", 0..10),
    (mutants::AssignUnreleasedPartitions, "groups", 0..4),
    (mutants::ServeGroupsWhenDeposed, "deposed", 0..10),
    (mutants::UnfenceUnawareBroker, "deposed", 120..200),
    (mutants::AnswerHeartbeatsWhenDeposed, "deposed", 10..100),
    (mutants::ConfirmUnstoredAcknowledgement, "shares", 0..20),
    (mutants::StoreStartPastLocks, "shares", 0..40),
    (mutants::RedeliverReleasedAtOnce, "shares", 0..4),
    (mutants::ForgetDiscardsAtLoad, "shares", 0..10),
    (mutants::ReadOpenTransactions, "transactions", 0..10),
    (mutants::AbortedInOneSegment, "transactions", 0..10),
    (mutants::CommitAbortedOffsets, "transactions", 0..10),
    (mutants::RemoveTombstonesAtOnce, "compacted", 50..150),
    (mutants::ArchiveUncommitted, "bucket", 0..20),
    (mutants::DeleteWithinHistory, "bucket", 0..10),
    (mutants::GiveUpUnnamedRecords, "bucket", 0..20),
    (mutants::SampleDuringCommits, "tiered-transactions", 0..10),
    (mutants::OffloadUnarchived, "bucket", 0..20),
    (mutants::DeleteJournalEarly, "bucket", 0..60),
    (mutants::KeepOffsetsBeyondRestore, "bucket", 0..10),
    (mutants::ArchiveWithoutAborted, "tiered-transactions", 0..10),
    (mutants::ProduceWithoutIdentity, "sdk", 0..10),
    (mutants::IgnoreRefusedCommit, "sdk", 0..10),
    (mutants::AssignOverlappingRanges, "sdk", 0..10),
    (mutants::ReuseMirroredProducerIds, "standby", 0..10),
    (mutants::FollowDivergedSource, "diverged", 0..10),
    (mutants::CommitOffsetsBeforeRecords, "standby", 0..20),
    (mutants::AbortMirroredTransactions, "standby", 0..10),
    (mutants::FollowLogStartAtOnce, "rejoins", 0..10),
    (mutants::PassBarrierOverGap, "rejoins", 0..10),
    (mutants::CutBeforeSaving, "rejoins", 0..10),
    (mutants::KeepOwnOffsets, "rejoins", 0..10),
];

#[cfg(feature = "mutants")]
#[test]
fn seeded_bugs_are_found() {
    let mut missed = Vec::new();
    for (mutant, name, seeds) in MUTANTS {
        let scenario = SCENARIOS.iter().find(|scenario| scenario.name == *name).unwrap();
        let found = (seeds.start..seeds.end + FURTHER_SEEDS)
            .find_map(|seed| Some((seed, crate::run_mutant(seed, scenario.play, *mutant).err()?)));
        match found {
            Some((seed, violation)) => {
                println!("{mutant:?}: seed {seed}: {violation}");
                assert_eq!(
                    run(seed, scenario.play).result,
                    Ok(()),
                    "{name}, seed {seed}, without a seeded bug"
                );
            }
            None => missed.push(*mutant),
        }
    }
    assert_eq!(missed, []);
}
