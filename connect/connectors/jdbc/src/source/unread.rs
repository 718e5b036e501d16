//! Tells the user about rows that successful polls do not read.

use super::{
    clock,
    cursor::{Cursor, Mode},
    keys,
    scan::{Axis, Scan},
    tables::Input,
};
use crate::{
    database::{Address, Cause, Connection, Dialect, Failure, Statement},
    time::HOUR,
};
use klamm_connect_api::{Context, Remarks, SourceTable};
use klamm_connect_core::Settings;
use std::time::Duration;
use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_secs(5);
/// A check is followed by a pause so many times as long, because a query can make it expensive.
const PAUSE_FACTOR: u32 = 100;

/// Between these a row is ahead by a time zone, and neither by an inexact clock nor on purpose.
const AHEAD_MIN: i64 = HOUR / 4;
const AHEAD_MAX: i64 = 15 * HOUR;

const POSTGRES_NEXT_ID: &str = "SELECT (pg_sequence_last_value(id)::numeric + 1)::text \
     FROM pg_get_serial_sequence($1, $2) id WHERE has_sequence_privilege(id, 'SELECT, USAGE')";

pub struct UnreadRows {
    remarks: Remarks,
    /// How a user has all rows published again.
    remedy: String,
    next_check: Instant,
    /// The cursor of the last check, and the greatest id that it found behind that.
    behind: Option<(i128, Option<i128>)>,
}

impl UnreadRows {
    pub fn new(context: &Context, table: &SourceTable) -> Self {
        let remedy = match table.obstacle {
            None => format!("Run `klamm connect resync {} {}`.", context.connector, table.name),
            Some(_) => "Stop the connector, reset its offset, and resume it.".to_owned(),
        };
        Self { remarks: context.remarks.clone(), remedy, next_check: Instant::now(), behind: None }
    }

    /// Follows a poll that has ended at `cursor`.
    pub async fn check(
        &mut self,
        settings: &Settings,
        address: &Address,
        connection: &mut Connection,
        scan: &Scan,
        cursor: Cursor,
    ) -> Result<(), Failure> {
        let began = Instant::now();
        if began < self.next_check {
            return Ok(());
        }

        let initial = settings.get(&keys::INITIAL_ID).map(|_| settings.number(&keys::INITIAL_ID).into());
        let outcome = match cursor.id {
            Some(last) if scan.mode == Mode::Incrementing && cursor.id != initial => {
                self.check_ids(connection, scan, last).await
            }
            _ if scan.axis() == Axis::Clock => self.check_times(address, connection, scan).await,
            _ => Ok(()),
        };
        self.next_check = Instant::now() + INTERVAL.max(began.elapsed() * PAUSE_FACTOR);
        tolerate_refusal(connection, outcome).await
    }

    /// The greatest id is also behind the cursor after the newest rows were deleted. But then it does not rise, and the
    /// table's counter is still ahead. The notice stays when the ids pass the cursor, because the rows stay unread.
    async fn check_ids(
        &mut self,
        connection: &mut Connection,
        scan: &Scan,
        last: i128,
    ) -> Result<(), Failure> {
        let greatest: Option<i128> = connection.row(scan.greatest_id()).await?.text(0)?.parse().ok();
        let before = self.behind.take();
        if greatest >= Some(last) {
            return Ok(());
        }
        self.behind = Some((last, greatest));

        // The greatest id of a query also rises when an old row matches its condition again.
        let has_risen = matches!(scan.input, Input::Table(_))
            && before.is_some_and(|(cursor, earlier)| cursor == last && earlier < greatest);
        if has_risen || next_id(connection, scan).await?.is_some_and(|next| next <= last) {
            self.remarks.record_drift(
                &scan.input.name(),
                &format!("ids of {}", scan.input),
                format!(
                    "the ids of {} have restarted, and new rows up to the id {last} are not read",
                    scan.input
                ),
                &self.remedy,
            );
        }
        Ok(())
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
            &subject,
            format!("a schema change may have set {subject} in rows that were already read"),
            format!(
                "{} With klamm.reread.on.alter=true, the source publishes such rows by itself.",
                self.remedy
            ),
        );
    }
}

/// A user or a server that can run the polls need not allow the checks.
async fn tolerate_refusal(connection: &mut Connection, outcome: Result<(), Failure>) -> Result<(), Failure> {
    match outcome {
        Err(failure) if failure.cause != Cause::Outage => {
            tracing::debug!(cause = failure.message, "cannot look for unread rows");
            connection.roll_back().await
        }
        outcome => outcome,
    }
}

/// The id that the table's counter gives to the next row.
async fn next_id(connection: &mut Connection, scan: &Scan) -> Result<Option<i128>, Failure> {
    let column = scan.id.map(|index| &scan.columns[index]).filter(|column| column.is_auto_increment);
    let (Input::Table(table), Some(column)) = (&scan.input, column) else { return Ok(None) };
    let table = table.quoted(connection.dialect);

    if connection.dialect == Dialect::Postgres {
        let rows = connection.run(Statement::new(POSTGRES_NEXT_ID, &[&table, &column.name])).await?;
        return Ok(rows.first().and_then(|row| row.text(0).ok()?.parse().ok()));
    }

    // MySQL's information_schema has a value that is up to a day old.
    let row = connection.row(Statement::new(format!("SHOW CREATE TABLE {table}"), &[])).await?;
    let options = row.text(1)?.lines().find(|line| line.starts_with(')')).unwrap_or_default();
    Ok(options.split(' ').find_map(|option| option.strip_prefix("AUTO_INCREMENT=")?.parse().ok()))
}
