//! The database's clock.
//!
//! In autumn a clock shows one hour twice. Rows of the second pass would be behind a cursor of the first, so a poll
//! ends at the earliest time that the clock will still show. No zone with inhabitants goes back by more than an hour.

use super::{
    cursor::Cursor,
    scan::{Axis, Scan},
};
use crate::{
    database::{Address, Connection, Dialect, Failure, Statement},
    time::{self, HOUR},
};

const UTC: &str = "+00:00";

/// The present as an instant.
pub async fn now(connection: &mut Connection) -> Result<i64, Failure> {
    let sql = match connection.dialect {
        Dialect::MySql => "SELECT CAST(UTC_TIMESTAMP(6) AS CHAR)",
        Dialect::Postgres => "SELECT now()::text",
    };
    parse(&connection.text(sql).await?)
}

/// The least time on the axis of `scan` that a row can get from `instant` on.
pub async fn earliest(
    connection: &mut Connection,
    address: &Address,
    scan: &Scan,
    instant: i64,
) -> Result<i64, Failure> {
    match scan.axis() {
        // In the second pass, MySQL's NOW() gives a TIMESTAMP the instant of the first.
        Axis::Utc | Axis::HiddenUtc if address.dialect == Dialect::MySql => {
            let [before, after] = shown_at(connection, [instant - HOUR, instant + HOUR]).await?;
            Ok(instant - (before + 2 * HOUR - after).max(0))
        }
        Axis::Utc | Axis::HiddenUtc => Ok(instant),
        // A DATETIME with the default NOW() has the server's zone.
        Axis::Clock if address.dialect == Dialect::MySql => earliest_on_server(connection, instant).await,
        Axis::Clock => Ok(scan.zone().earliest_clock(instant)),
    }
}

/// The argument of [`Scan::statement`] for this cursor.
pub async fn least_shown(
    connection: &mut Connection,
    scan: &Scan,
    cursor: Cursor,
) -> Result<Option<i64>, Failure> {
    match (cursor.time, scan.axis()) {
        (Some(time), Axis::HiddenUtc) => earliest_on_server(connection, time).await.map(Some),
        _ => Ok(None),
    }
}

/// The least time that MySQL's clock shows from `instant` on.
pub async fn earliest_on_server(connection: &mut Connection, instant: i64) -> Result<i64, Failure> {
    let [now, later] = shown_at(connection, [instant, instant + HOUR]).await?;
    Ok(now.min(later - HOUR))
}

pub async fn to_server(connection: &mut Connection, instant: i64) -> Result<i64, Failure> {
    shown_at(connection, [instant]).await.map(|[clock]| clock)
}

async fn shown_at<const N: usize>(
    connection: &mut Connection,
    instants: [i64; N],
) -> Result<[i64; N], Failure> {
    let zone = connection.server_zone.clone();
    convert(connection, instants, UTC, &zone).await
}

/// A time that MySQL's clock shows twice means the first.
pub async fn from_server(connection: &mut Connection, clock: i64) -> Result<i64, Failure> {
    let zone = connection.server_zone.clone();
    let [instant] = convert(connection, [clock], &zone, UTC).await?;
    let is_second = to_server(connection, instant - HOUR).await? == clock;
    Ok(if is_second { instant - HOUR } else { instant })
}

/// Only the server knows the rules of its zone, whose name is often `SYSTEM`.
async fn convert<const N: usize>(
    connection: &mut Connection,
    mut times: [i64; N],
    from: &str,
    to: &str,
) -> Result<[i64; N], Failure> {
    let columns = ["CAST(CONVERT_TZ(CAST(? AS DATETIME(6)), ?, ?) AS CHAR)"; N].join(", ");
    let texts = times.map(time::format_timestamp);
    let parameters: Vec<&str> = texts.iter().flat_map(|text| [text.as_str(), from, to]).collect();

    let row = connection.row(Statement::new(format!("SELECT {columns}"), &parameters)).await?;
    for (index, time) in times.iter_mut().enumerate() {
        *time = parse(row.text(index)?)?;
    }
    Ok(times)
}

fn parse(text: &str) -> Result<i64, Failure> {
    time::parse_timestamp(text).ok_or_else(|| Failure::other(format!("its clock shows {text:?}")))
}
