//! Under random faults, no offset passes a record that has not arrived, and in the end all have arrived.

use super::{
    Process, simulate, wait,
    world::{Kind, Shared, World, partition},
};
use crate::{
    bugs::{self, Bug},
    heartbeat::Standing,
};
use klamm_connect_state::State;
use std::{collections::BTreeSet, time::Duration};
use tokio::time::sleep;

const KINDS: [Kind; 4] = [Kind::Direct, Kind::Buffered, Kind::Positioned, Kind::Source];
const TOLERANT: &[(&str, &str)] =
    &[("errors.tolerance", "all"), ("errors.deadletterqueue.topic.name", "dead")];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Faults {
    /// Only those after which a call is repeated.
    Outages,
    All,
}

fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("KLAMM_WORKER_SEEDS").map_or(16, |count| count.parse().unwrap())
}

fn change_cluster(world: &mut World, index: usize) {
    let count = world.below(12) as i64;
    let choice = world.below(16);
    let log = &mut world.logs[index];

    match choice {
        0 => world.standing = Some(Standing::MustJoin),
        1 => world.standing = Some(Standing::Removed),
        2 => log.epoch += 1,
        3 => log.start = log.start.max(log.end() - count),
        4 | 5 => {
            log.entries.truncate(log.start.max(log.end() - count) as usize);
            log.epoch += 1;
        }
        6 if count < 4 => {
            world.topic_id += 1;
            world.logs = Default::default();
            world.committed.clear();
            world.append(index, 30);
        }
        _ => {}
    }
}

/// Returns the violations.
async fn run(kind: Kind, seed: u64, faults: Faults) -> Vec<String> {
    let losses = if faults == Faults::All { 3 } else { 0 };
    let world = World {
        kind,
        random: seed,
        outages: 10,
        losses,
        has_bad_records: seed.is_multiple_of(2),
        ..World::default()
    };
    let world = Shared::new(world);
    let below = |limit| world.lock().below(limit);

    let mut process = Process::start(&world, TOLERANT);
    for _ in 0..50 {
        let index = below(2) as usize;
        let count = below(10);
        if faults == Faults::All && kind != Kind::Source {
            change_cluster(&mut world.lock(), index);
        }
        world.lock().append(index, count);
        sleep(Duration::from_millis(1 + below(3000))).await;

        if process.status().state == State::Failed {
            break;
        }
        if faults == Faults::All && below(10) == 0 {
            if below(2) == 0 {
                process.stop().await
            } else {
                drop(process)
            }
            process = Process::start(&world, TOLERANT);
        }
    }

    world.lock().outages = 0;
    world.lock().losses = 0;
    wait(60).await;

    let mut world = world.lock();
    check_end(&mut world, faults);
    world.violations.extend(process.status().trace);
    world.violations.clone()
}

fn check_end(world: &mut World, faults: Faults) {
    for index in 0..2 {
        let end = world.logs[index].end();
        world.check_arrived(index, end, "the end");
        if world.committed.get(&partition(index)).map_or(0, |at| at.offset) != end {
            world.violations.push(format!("partition {index} is not committed to its end"));
        }
    }

    let may_repeat = faults == Faults::All && world.kind != Kind::Positioned;
    if !may_repeat && BTreeSet::from_iter(&world.delivered).len() < world.delivered.len() {
        world.violations.push("a record has arrived twice".into());
    }
}

fn check(faults: Faults) {
    for seed in seeds() {
        for kind in KINDS {
            assert_eq!(simulate(run(kind, seed, faults)).first(), None, "{kind:?}, seed {seed}");
        }
    }
}

#[test]
fn no_fault_loses_a_record() {
    check(Faults::All);
}

#[test]
fn outages_repeat_no_record() {
    check(Faults::Outages);
}

#[test]
fn each_seeded_bug_loses_a_record() {
    for (bug, kind) in [
        (Bug::CommitHeldRecords, Kind::Buffered),
        (Bug::SkipFlushOfDeadLetters, Kind::Direct),
        (Bug::TrustNewEpoch, Kind::Direct),
        (Bug::IgnoreTopicId, Kind::Positioned),
        (Bug::StoreBeforeAcknowledgement, Kind::Source),
    ] {
        bugs::ACTIVE.set(Some(bug));
        let mut violations = (0..100).flat_map(|seed| simulate(run(kind, seed, Faults::All)));
        assert!(violations.any(|one| one.ends_with("has not arrived")), "{bug:?} is not caught");
    }
    bugs::ACTIVE.set(None);
}

#[test]
fn a_sink_that_starts_at_the_end_does_so_only_once() {
    simulate(async {
        let latest = [("consumer.override.auto.offset.reset", "latest")];
        let world = Shared::new(World::default());
        world.lock().append(0, 2);
        let killed = Process::start(&world, &latest);
        wait(1).await;
        drop(killed);

        world.lock().append(0, 1);
        let _process = Process::start(&world, &latest);
        wait(10).await;
        assert_eq!(world.lock().delivered, [3]);

        world.lock().topic_id += 1;
        world.lock().logs = Default::default();
        world.lock().committed.clear();
        world.lock().append(0, 4);
        wait(10).await;
        assert_eq!(world.lock().delivered, [3, 4, 5, 6, 7]);
    });
}
