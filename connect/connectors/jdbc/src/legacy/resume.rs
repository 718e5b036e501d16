//! Finds the place that an offset means, which either mapping may have written (docs/internals/mappings.md).
//!
//! 1. The time of an offset has the meaning of its mark, or else that of the table's mapping.
//! 2. If an earlier worker has read the table, an offset without a mark has two meanings, which can be hours apart.
//! 3. Of two, the earlier counts, because it can only repeat rows. The later counts only if the table proves it.

use super::history::History;
use crate::{
    database::{Address, Connection, Failure},
    mapping::Mapping,
    source::{
        Cursor, Mode, Scan,
        resume::{MARK, initial, mark_of, shown, translate},
    },
};
use klamm_connect_api::Position;
use klamm_connect_core::Settings;

pub struct Resume<'a> {
    pub settings: &'a Settings,
    pub address: &'a Address,
    pub topic: &'a str,
    pub offset: Option<&'a Position>,
    pub history: &'a History,
    /// An earlier worker may have written the offset.
    pub is_inherited: bool,
    pub java: &'a Scan,
    /// `None` if this mapping cannot read the table.
    pub legacy: Option<&'a Scan>,
}

impl Resume<'_> {
    fn writer(&self) -> Option<Mapping> {
        self.history
            .mapping_of_fields(&self.java.schema, &self.legacy?.schema)
            .or(self.history.mapping_of_producer())
    }

    /// An offset is the place of a row, which the id identifies. A change moves a row only forward, so a row at the
    /// earlier reading shows the writer. One at the later reading may have come from the earlier one.
    pub async fn writer_of_offset(&self, connection: &mut Connection) -> Result<Option<Mapping>, Failure> {
        let Some(offset) =
            self.offset.filter(|_| self.java.mode == Mode::Both && !self.java.has_mixed_times())
        else {
            return Ok(None);
        };
        connection.set_mapping(Mapping::JAVA).await?;

        let readings = self.readings(connection, offset, self.java).await?;
        let [(early, writer), (late, _)] = readings[..] else { return Ok(None) };
        if early == late || early.time.is_none() || early.id.is_none() {
            return Ok(None);
        }

        Ok(has_row(connection, self.java, early).await?.then_some(writer))
    }

    /// The places on the axis of `scan` that an offset can mean, in ascending order, each with its mapping.
    async fn readings(
        &self,
        connection: &mut Connection,
        offset: &Position,
        scan: &Scan,
    ) -> Result<Vec<(Cursor, Mapping)>, Failure> {
        let meaning = mark_of(self.offset).or((!self.is_inherited).then(|| scan.mapping()));

        let mut readings = Vec::new();
        for writer in self.legacy.into_iter().chain([self.java]) {
            if meaning.is_none_or(|mapping| mapping == writer.mapping()) {
                let stored = Cursor::of_offset(offset, scan.mode, &writer.zone()).map_err(Failure::other)?;
                readings.push((translate(connection, stored, writer, scan).await?, writer.mapping()));
            }
        }

        readings.sort_by_key(|(cursor, _)| cursor.time);
        Ok(readings)
    }

    /// The place on the axis of `scan`.
    pub async fn cursor(&self, connection: &mut Connection, scan: &Scan) -> Result<Cursor, Failure> {
        let Some(offset) = self.offset.filter(|offset| offset.keys().any(|name| name != MARK)) else {
            return initial(self.settings, self.address, connection, scan).await;
        };

        let readings = self.readings(connection, offset, scan).await?;
        let (Some(&(early, _)), Some(&(late, late_mapping))) = (readings.first(), readings.last()) else {
            return Err(Failure::other("the offset has the legacy mapping, which the columns no longer fit"));
        };
        if early == late {
            return Ok(early);
        }

        // An offset is the place of a row, unless that row has changed since, maybe to the later reading. So the topic
        // must agree. If it says nothing, the table's mapping must, and an id must show that it is no other row.
        let writer = self.writer().or(late.id.map(|_| scan.mapping()));
        let has_early = has_row(connection, scan, early).await?;
        let has_late = has_row(connection, scan, late).await?;
        if has_late && !has_early && writer == Some(late_mapping) {
            return Ok(late);
        }
        if has_late || !has_early {
            tracing::warn!(
                topic = self.topic,
                "the time zone of the offset is uncertain, so rows may arrive twice"
            );
        }
        Ok(early)
    }
}

async fn has_row(connection: &mut Connection, scan: &Scan, cursor: Cursor) -> Result<bool, Failure> {
    let cursor = shown(connection, scan, cursor).await?;
    Ok(!connection.run(scan.row_at(cursor)).await?.is_empty())
}
