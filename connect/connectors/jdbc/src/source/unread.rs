//! Tells the user about rows that successful polls do not read.

use super::{
    clock,
    overlap::Place,
    scan::{Axis, Scan},
    tables::Input,
};
use crate::{
    database::{Address, Connection, Dialect, Failure},
    time::HOUR,
};
use klamm_connect_api::{Context, DriftKind, Remarks, SourceTable};
use std::time::Duration;
use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_secs(5);
/// A check is followed by a pause so many times as long, because a query can make it expensive.
const PAUSE_FACTOR: u32 = 100;

/// Between these a row is ahead by a time zone, and neither by an inexact clock nor on purpose.
const AHEAD_MIN: i64 = HOUR / 4;
const AHEAD_MAX: i64 = 15 * HOUR;

/// A writer that holds a full overlap for this time is reported.
const HOLD_MAX: Duration = Duration::from_secs(30);

pub struct UnreadRows {
    remarks: Remarks,
    /// How a user has all rows published again.
    remedy: String,
    next_check: Instant,
    /// The floor at which a writer holds the polls, and since when.
    hold: Option<(Place, Instant)>,
}

impl UnreadRows {
    pub fn new(context: &Context, table: &SourceTable) -> Self {
        let remedy = match table.obstacle {
            None => format!("Run `klamm connect resync {} {}`.", context.connector, table.name),
            Some(_) => "Stop the connector, reset its offset, and resume it.".to_owned(),
        };
        Self { remarks: context.remarks.clone(), remedy, next_check: Instant::now(), hold: None }
    }

    /// Follows a complete poll.
    pub async fn check(
        &mut self,
        address: &Address,
        connection: &mut Connection,
        scan: &Scan,
    ) -> Result<(), Failure> {
        let began = Instant::now();
        if began >= self.next_check && scan.axis() == Axis::Clock {
            self.check_times(address, connection, scan).await?;
            self.next_check = Instant::now() + INTERVAL.max(began.elapsed() * PAUSE_FACTOR);
        }
        Ok(())
    }

    pub fn report_hold(&mut self, input: &Input, floor: Option<Place>) {
        let former = self.hold.filter(|(former, _)| Some(*former) == floor);
        self.hold = former.or(floor.map(|floor| (floor, Instant::now())));

        let subject = format!("writers of {input}");
        if self.hold.is_some_and(|(_, since)| since.elapsed() > HOLD_MAX) {
            let problem = format!("the new rows of {input} wait for an open transaction that writes to it");
            self.remarks.notify(&subject, problem, "Commit that transaction, or roll it back.");
        } else {
            self.remarks.withdraw(&subject);
        }
    }

    async fn check_times(
        &self,
        address: &Address,
        connection: &mut Connection,
        scan: &Scan,
    ) -> Result<(), Failure> {
        // Before the clocks go back, `earliest` is an hour behind what they show.
        let now = clock::now(connection).await?;
        let before_change = clock::earliest(connection, address, scan, now - 2 * HOUR).await? + 2 * HOUR;
        let shown = clock::earliest(connection, address, scan, now).await?.max(before_change);

        let subject = format!("times of {}", scan.input);
        if connection.run(scan.row_between(shown + AHEAD_MIN, shown + AHEAD_MAX)).await?.is_empty() {
            self.remarks.withdraw(&subject);
            return Ok(());
        }

        let remedy = match address.dialect {
            Dialect::Postgres => "Set db.timezone to the time zone of the timestamp column.",
            Dialect::MySql => {
                "Add sessionVariables=time_zone='ZONE' to the URL, with the timestamp column's zone."
            }
        };
        let problem =
            format!("{} has rows with a timestamp in the future, which wait until then", scan.input);
        self.remarks.notify(&subject, problem, remedy);
        Ok(())
    }

    pub fn report_altered(&self, scan: &Scan, column: &str) {
        let subject = format!("the column {column} of {}", scan.input);
        self.remarks.record_drift(
            &scan.input.name(),
            Some(DriftKind::Values),
            &subject,
            format!("a schema change may have set {subject} in rows that were already read"),
            &self.remedy,
        );
    }
}
