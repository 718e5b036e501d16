//! A truncation of records that the journal of the log directory still has.

use super::{Durability, Layout, SETTLE, Setup, check, has_record, require};
use crate::{Simulation, Violation, broker::client::PORT, mutants};
use std::time::Duration;

/// Enough simulated time for a commit of the journal, and too little for an election.
const COMMIT: Duration = Duration::from_millis(100);

/// An isolated leader takes a record, and truncates it as a follower. It is killed before it appends another one.
async fn replica_is_killed_after_a_truncation(simulation: Simulation) -> Result<(), Violation> {
    let layout = Layout { brokers: 3, ..Layout::single(Durability::Fsync) };
    let setup = Setup::start_with_layout(&simulation, layout).await;
    let old = setup.create_topic("delete").await;

    // A new log begins with a flush, and the journal gets its files only then.
    setup.produce(old, "first", -1).await;
    simulation.sleep(SETTLE).await;
    setup.produce(old, "second", -1).await;

    setup.others(old).iter().for_each(|other| simulation.cut(&old.host, &other.host));
    setup.produce(old, "diverged", 1).await;
    simulation.sleep(COMMIT).await;
    assert!(has_record(old, "diverged"));

    simulation.sleep(SETTLE).await;
    simulation.heal();
    simulation.sleep(SETTLE).await;
    assert!(!has_record(old, "diverged"));

    // The replica can reach no leader, which would make it truncate again.
    old.host.kill();
    setup.others(old).iter().for_each(|other| simulation.refuse(&other.host, PORT, true));
    old.host.restart();
    simulation.sleep(SETTLE).await;

    require(has_record(old, "second"), "a committed record is lost")?;
    require(!has_record(old, "diverged"), "the journal has brought a truncated record back")
}

#[test]
fn truncated_records_stay_away_after_a_crash() {
    check(replica_is_killed_after_a_truncation, mutants::ForgetJournalCut);
}
