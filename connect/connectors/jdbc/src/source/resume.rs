//! Converts the place at which a table goes on between offsets, sessions and scans.

use super::{
    clock,
    cursor::Cursor,
    scan::{Axis, Scan},
};
use crate::{
    database::{Address, Connection, Dialect, Failure},
    mapping::Mapping,
};
use klamm_connect_api::Position;
use klamm_connect_core::Settings;

/// The entry of an offset that names its mapping. The Java connector ignores it, and writes its own offsets without it.
pub const MARK: &str = "klamm_mapping";

pub fn mark_of(offset: Option<&Position>) -> Option<Mapping> {
    Mapping::named(offset?.get(MARK)?.as_str()?)
}

/// The place of a table without an offset, on the axis of `scan`.
pub async fn initial(
    settings: &Settings,
    address: &Address,
    connection: &mut Connection,
    scan: &Scan,
) -> Result<Cursor, Failure> {
    let now = clock::now(connection).await?;
    let now = clock::earliest(connection, address, scan, now).await?;
    let now = shown(connection, scan, Cursor { time: Some(now), id: None }).await?;
    let initial = Cursor::initial(settings, &scan.zone(), now.time.unwrap_or_default());
    translate(connection, initial, scan, scan).await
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

/// From the time that the session of `writer` shows to the axis of `reader`.
pub async fn translate(
    connection: &mut Connection,
    cursor: Cursor,
    writer: &Scan,
    reader: &Scan,
) -> Result<Cursor, Failure> {
    let Some(time) = cursor.time.filter(|_| connection.dialect == Dialect::MySql) else { return Ok(cursor) };

    let time = match (writer.axis(), reader.axis()) {
        // The zone of the session moves only some of the columns, so the rows have another order.
        _ if reader.has_mixed_times() && writer.mapping() != reader.mapping() => {
            time - (clock::to_server(connection, time).await? - time).abs()
        }
        (Axis::HiddenUtc, _) => clock::from_server(connection, time).await?,
        _ => time,
    };
    Ok(Cursor { time: Some(time), ..cursor })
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
    translate(connection, cursor, new, new).await
}
