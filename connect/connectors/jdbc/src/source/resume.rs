//! Converts the place at which a table goes on between offsets, sessions and scans.

use super::{
    clock,
    cursor::Cursor,
    scan::{Axis, Scan},
};
use crate::{
    database::{Address, Connection, Dialect, Failure, SqlType},
    mapping::{LEGACY, MARK, mark_of},
    time::Zone,
};
use klamm_connect_api::Position;
use klamm_connect_core::Settings;

/// The entry of an offset that has its time as MySQL's session showed it, and the instant. The Java connector needs
/// the former, which depends on the server's zone.
pub const INSTANT: &str = "klamm_instant";

/// The place of an offset on the axis of `scan`.
pub async fn stored(
    settings: &Settings,
    address: &Address,
    connection: &mut Connection,
    scan: &Scan,
    offset: Option<&Position>,
) -> Result<Cursor, Failure> {
    let Some(offset) = offset.filter(|offset| offset.keys().any(|name| name != MARK)) else {
        return initial(settings, address, connection, scan).await;
    };
    if mark_of(Some(offset)) == Some(LEGACY) {
        return convert_legacy(address, connection, scan, offset).await;
    }

    let cursor = Cursor::of_offset(offset, scan.mode, &scan.zone()).map_err(Failure::other)?;
    match stored_instant(offset, cursor).filter(|_| scan.axis() == Axis::HiddenUtc) {
        Some(instant) => Ok(Cursor { time: Some(instant), ..cursor }),
        None => to_axis(connection, scan, cursor).await,
    }
}

/// `None` also if somebody has edited the time.
fn stored_instant(offset: &Position, shown: Cursor) -> Option<i64> {
    offset.get(INSTANT)?.as_str()?.strip_prefix(&format!("{} ", shown.time?))?.parse().ok()
}

/// Its writer had a session in UTC, so the time of a `TIMESTAMP` is the instant. Other timestamps had the zone of the
/// URL, unless `db.timezone` was set.
async fn convert_legacy(
    address: &Address,
    connection: &mut Connection,
    scan: &Scan,
    offset: &Position,
) -> Result<Cursor, Failure> {
    let is_local = scan.times.first().is_some_and(|index| scan.columns[*index].kind == SqlType::Local);
    let zone = address.zone().or_else(|| Zone::named(address.url_zone()?)).filter(|_| is_local);
    let mut cursor =
        Cursor::of_offset(offset, scan.mode, &zone.unwrap_or(Zone::UTC)).map_err(Failure::other)?;

    // The zone of the session moves only some of the columns, so the rows have another order. An earlier place can only
    // repeat rows.
    if let Some(time) = &mut cursor.time
        && address.dialect == Dialect::MySql
        && scan.has_mixed_times()
    {
        *time -= (clock::to_server(connection, *time).await? - *time).abs();
    }
    Ok(cursor)
}

/// The place of a table without an offset.
async fn initial(
    settings: &Settings,
    address: &Address,
    connection: &mut Connection,
    scan: &Scan,
) -> Result<Cursor, Failure> {
    let now = clock::now(connection).await?;
    let now = clock::earliest(connection, address, scan, now).await?;
    let now = shown(connection, scan, Cursor { time: Some(now), id: None }).await?;
    let initial = Cursor::initial(settings, &scan.zone(), now.time.unwrap_or_default());
    to_axis(connection, scan, initial).await
}

/// From the axis of `scan` to the time that its session shows.
pub async fn shown(connection: &mut Connection, scan: &Scan, cursor: Cursor) -> Result<Cursor, Failure> {
    match (cursor.time, scan.axis()) {
        (Some(time), Axis::HiddenUtc) => {
            Ok(Cursor { time: Some(clock::to_server(connection, time).await?), ..cursor })
        }
        _ => Ok(cursor),
    }
}

/// The inverse of [`shown`].
async fn to_axis(connection: &mut Connection, scan: &Scan, cursor: Cursor) -> Result<Cursor, Failure> {
    match (cursor.time, scan.axis()) {
        (Some(time), Axis::HiddenUtc) => {
            Ok(Cursor { time: Some(clock::from_server(connection, time).await?), ..cursor })
        }
        _ => Ok(cursor),
    }
}

/// The place after a change of the columns. A `DATETIME` that becomes a `TIMESTAMP` keeps its clock time.
pub async fn carry_over(
    connection: &mut Connection,
    cursor: Cursor,
    old: &Scan,
    new: &Scan,
) -> Result<Cursor, Failure> {
    if old.axis() == new.axis() {
        return Ok(cursor);
    }

    let cursor = shown(connection, old, cursor).await?;
    to_axis(connection, new, cursor).await
}
